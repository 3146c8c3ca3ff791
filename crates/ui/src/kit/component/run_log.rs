//! The log of a workflow's or a function's run: its end in a section, and the lines of each step beside that step.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use maud::{Markup, html};
use proto::steadfast::api::v1::{LogLine, ReadLogRequest, StreamAddress};

use super::name;
use crate::kit::view::View;
use crate::kit::words::{counted, time};

/// How many bytes of a page the section may take, how many one step, and how many all steps together.
const SECTION_ROOM: usize = 16_000;
const STEP_ROOM: usize = 4000;
const STEPS_ROOM: usize = 16_000;
/// About what the markup of a line takes.
const LINE_OVERHEAD: usize = 130;
const MESSAGE_CHARACTERS: usize = 1000;

/// It is empty if the run has no log, or if that cannot be read. The page is useful without it.
#[derive(Default)]
pub(crate) struct RunLog {
    lines: Vec<LogLine>,
    /// The offset behind the last line.
    pub(crate) end: String,
    is_full: bool,
    steps_room: AtomicUsize,
}

impl RunLog {
    /// The server bounds the size of a log, so this reads all of it.
    pub(crate) async fn read(view: &View, owner: StreamAddress) -> Self {
        let mut log = Self { steps_room: AtomicUsize::new(STEPS_ROOM), ..Self::default() };
        while let Ok(page) = view.call(request(view, &owner, &log.end)).await {
            log.lines.extend(page.lines);
            (log.end, log.is_full) = (page.next_offset, page.is_full);
            if page.up_to_date {
                break;
            }
        }
        log
    }

    /// What [`Self::end`] would be now, without the cost of the lines.
    pub(crate) async fn end_now(view: &View, owner: StreamAddress) -> String {
        view.call(request(view, &owner, "now")).await.unwrap_or_default().next_offset
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// It is hidden without lines, so that the script can fill it later.
    pub(crate) fn section(&self, view: &View) -> Markup {
        html! {
            section id="run-log" data-live hidden[self.is_empty()] {
                @if !self.is_empty() {
                    h2.head { "Log" }
                    (last_lines(view, &Vec::from_iter(&self.lines), SECTION_ROOM, true).0)
                    @if self.is_full { p.note.is-warn { "The log is full, so later lines were not stored." } }
                }
            }
        }
    }

    /// A line belongs to the step with its name and its id. Without an id, it belongs to each step with its name.
    pub(crate) fn of_step(&self, view: &View, name: &str, id: &str) -> Markup {
        let is_own =
            |line: &&LogLine| line.step == name && (line.step_id.is_empty() || line.step_id == id);
        let lines = Vec::from_iter(self.lines.iter().filter(is_own));
        let (shown, size) =
            last_lines(view, &lines, STEP_ROOM.min(self.steps_room.load(Relaxed)), false);
        self.steps_room.fetch_sub(size, Relaxed);
        html! { @if !lines.is_empty() { figure.pad { figcaption { b { "Log" } } (shown) } } }
    }
}

fn request(view: &View, owner: &StreamAddress, offset: &str) -> ReadLogRequest {
    let (namespace, owner) = (view.namespace.clone(), Some(owner.clone()));
    ReadLogRequest { namespace, owner, offset: offset.to_owned(), wait: None }
}

/// As many of the last lines as fit, and how much of the room they take.
fn last_lines(view: &View, lines: &[&LogLine], room: usize, names_steps: bool) -> (Markup, usize) {
    let (mut first, mut size) = (lines.len(), 0);
    for line in lines.iter().rev() {
        let own = text::cut(&line.message, MESSAGE_CHARACTERS).len() + LINE_OVERHEAD;
        if size + own > room {
            break;
        }
        (first, size) = (first - 1, size + own);
    }
    let shown = html! {
        div.log tabindex="0" role="group" aria-label="Lines of the log" {
            div {
                @if first > 0 { p.soft { code { "steadfast logs" } " prints " (counted(first as i64, "earlier line")) "." } }
                @for line in &lines[first..] { (shown(view, line, names_steps)) }
            }
        }
    };
    (shown, size)
}

fn shown(view: &View, line: &LogLine, names_step: bool) -> Markup {
    let class = match line.level.as_str() {
        "error" | "critical" => "c is-bad",
        "warn" | "warning" => "c is-warn",
        _ => "soft",
    };
    html! {
        p {
            @if let Some(at) = time(line.time.as_ref()) { span.soft { (view.when(at)) } " " }
            span class=(class) { (line.level) } " "
            @if names_step && !line.step.is_empty() { b { (name::shown(&line.step, 60)) } " " }
            @if line.attempt > 1 { span.soft { "attempt " (line.attempt) } " " }
            bdi { (text::cut(&line.message, MESSAGE_CHARACTERS)) }
        }
    }
}
