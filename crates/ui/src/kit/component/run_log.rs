//! The log of a workflow's or a function's run: its end in a section, and the lines of each step beside that step.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use maud::{Html, html};
use proto::steadfast::api::v1::{LogLine, ReadLogRequest, StreamAddress};

use super::name;
use crate::kit::api::Failure;
use crate::kit::view::View;
use crate::kit::words::{counted, time};

/// How many bytes of a page the section may take, how many one step, and how many all steps together.
const SECTION_ROOM: usize = 16_000;
const STEP_ROOM: usize = 4000;
const STEPS_ROOM: usize = 16_000;
/// About what the markup of a line takes.
const LINE_OVERHEAD: usize = 130;
const MESSAGE_CHARACTERS: usize = 1000;

/// It is empty if the run has no log.
#[derive(Default)]
pub(crate) struct RunLog {
    lines: Vec<LogLine>,
    /// The offset behind the last line.
    pub(crate) end: String,
    is_full: bool,
    /// Why its end is missing. The page is useful without it.
    error: Option<String>,
    /// The lines before this one are not shown beside their steps.
    first_beside_step: usize,
    /// What is left of [`STEPS_ROOM`]. A line without a step id takes room beside each step with its name.
    steps_room: AtomicUsize,
}

impl RunLog {
    /// The server bounds the size of a log, so this reads all of it.
    pub(crate) async fn read(view: &View, owner: StreamAddress) -> Self {
        let mut log = Self { steps_room: AtomicUsize::new(STEPS_ROOM), ..Self::default() };
        log.error = log.read_pages(view, &owner).await.err().map(|error| error.message);
        log.first_beside_step = first_beside_step(&log.lines);
        log
    }

    async fn read_pages(&mut self, view: &View, owner: &StreamAddress) -> Result<(), Failure> {
        loop {
            let page = view.call(request(view, owner, &self.end)).await?;
            self.lines.extend(page.lines);
            (self.end, self.is_full) = (page.next_offset, page.is_full);
            if page.up_to_date {
                return Ok(());
            }
        }
    }

    /// What [`Self::end`] would be now, without the cost of the lines.
    pub(crate) async fn end_now(view: &View, owner: StreamAddress) -> String {
        view.call(request(view, &owner, "now")).await.unwrap_or_default().next_offset
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty() && self.error.is_none()
    }

    /// It is hidden without lines, so that the script can fill it later.
    pub(crate) fn section(&self, view: &View) -> Html {
        html! {
            section id="run-log" data-live hidden[self.is_empty()] {
                @if !self.is_empty() {
                    h2.head { "Log" }
                    (last_lines(view, &Vec::from_iter(&self.lines), SECTION_ROOM, true).0)
                    @if self.is_full { p.note.is-warn { "The log is full, so later lines were not stored." } }
                    @if let Some(error) = &self.error { p.note.is-warn { "The log could not be read: " (error) } }
                }
            }
        }
    }

    /// A line belongs to the step with its name and its id. Without an id, it belongs to each step with its name.
    pub(crate) fn of_step(&self, view: &View, name: &str, id: &str) -> Html {
        let is_own =
            |line: &&LogLine| line.step == name && (line.step_id.is_empty() || line.step_id == id);
        let lines = Vec::from_iter(self.lines.iter().filter(is_own));
        let recent = self.lines[self.first_beside_step..].iter().filter(is_own);
        let room =
            recent.map(bytes_of).sum::<usize>().min(STEP_ROOM).min(self.steps_room.load(Relaxed));
        let (shown, size) = last_lines(view, &lines, room, false);
        self.steps_room.fetch_sub(size, Relaxed);
        html! { @if !lines.is_empty() { figure.pad { figcaption { b { "Log" } } (shown) } } }
    }
}

fn request(view: &View, owner: &StreamAddress, offset: &str) -> ReadLogRequest {
    let (namespace, owner) = (view.namespace.clone(), Some(owner.clone()));
    ReadLogRequest { namespace, owner, offset: offset.to_owned(), wait: None }
}

/// About how many bytes of the page a line takes.
fn bytes_of(line: &LogLine) -> usize {
    text::cut(&line.message, MESSAGE_CHARACTERS).len() + LINE_OVERHEAD
}

/// Gives the room beside the steps to the latest lines, because the step that has failed or still runs has written last.
fn first_beside_step(lines: &[LogLine]) -> usize {
    let (mut by_step, mut total) = (HashMap::new(), 0);
    let overflows = |line: &LogLine| {
        let of_step = by_step.entry((line.step.clone(), line.step_id.clone())).or_insert(0);
        let size = if line.step.is_empty() { 0 } else { bytes_of(line).min(STEP_ROOM - *of_step) };
        *of_step += size;
        total += size;
        total > STEPS_ROOM
    };
    lines.iter().rposition(overflows).map_or(0, |last_hidden| last_hidden + 1)
}

/// As many of the last lines as fit, and how much of the room they take.
fn last_lines(view: &View, lines: &[&LogLine], room: usize, names_steps: bool) -> (Html, usize) {
    let (mut first, mut size) = (lines.len(), 0);
    for line in lines.iter().rev() {
        let own = bytes_of(line);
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

fn shown(view: &View, line: &LogLine, names_step: bool) -> Html {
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
