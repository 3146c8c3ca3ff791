//! Shows how far long work has got: on the standard error, and only if that is a terminal.

use std::io::{IsTerminal as _, stderr};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use transfer::{Progress, Total};

const TICK: Duration = Duration::from_millis(100);

/// It appears with its first report, and disappears when it is dropped.
pub(super) struct Bar(ProgressBar);

impl Bar {
    pub(super) fn new() -> Self {
        let is_dumb = std::env::var_os("TERM").is_some_and(|name| name == "dumb");
        if is_dumb || !stderr().is_terminal() {
            return Self::hidden();
        }
        let terminal = Box::new(console::Term::buffered_stderr());
        Self(ProgressBar::with_draw_target(
            None,
            ProgressDrawTarget::term_like_with_hz(terminal, 10),
        ))
    }

    pub(super) fn hidden() -> Self {
        Self(ProgressBar::hidden())
    }

    /// Shows a count. The total is 0 if it is not known. `doing` and `note` must not have users' text.
    pub(super) fn count(&self, doing: &str, done: i64, total: i64, note: &str) {
        let template = match total {
            0 => "{spinner} {prefix} {human_pos}{msg}",
            _ => "{prefix} [{wide_bar}] {human_pos} of {human_len}{msg}",
        };
        self.lay_out(template, doing, Some(total.max(done).unsigned_abs()));
        self.0.set_position(done.unsigned_abs());
        self.0.set_message(note.to_owned());
        self.0.enable_steady_tick(TICK);
    }

    /// Takes the bar off the screen while `write` prints.
    pub(super) fn aside<T>(&self, write: impl FnOnce() -> T) -> T {
        if self.0.length().is_some() { self.0.suspend(write) } else { write() }
    }

    /// Takes the bar off the screen, although a thread may still have it.
    pub(super) fn end(&self) {
        if self.0.length().is_some() {
            self.0.finish_and_clear();
        }
    }

    fn lay_out(&self, template: &str, doing: &str, length: Option<u64>) {
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.0.set_style(style.progress_chars("=> ").tick_chars("-\\|/ "));
        }
        self.0.set_length(length.unwrap_or(0));
        self.0.set_prefix(doing.to_owned());
    }
}

impl Progress for Bar {
    fn begin(&self, stage: &'static str, total: Total) {
        let (template, length) = match total {
            Total::Bytes(bytes) => (
                "{prefix} [{wide_bar}] {decimal_bytes} of {decimal_total_bytes}, {eta} left",
                Some(bytes),
            ),
            Total::About(bytes) => (
                "{prefix} [{wide_bar}] {decimal_bytes} of about {decimal_total_bytes}",
                Some(bytes),
            ),
            Total::Unknown => ("{spinner} {prefix} {decimal_bytes}, {decimal_bytes_per_sec}", None),
            Total::Unmeasured => ("{spinner} {prefix}, {elapsed}", None),
        };
        self.lay_out(template, stage, length);
        self.0.reset();
        self.0.enable_steady_tick(TICK);
    }

    fn reach(&self, bytes: u64) {
        self.0.set_position(bytes);
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.end();
    }
}
