//! What happens in a simulation, in order. Two runs of a seed have the same trace.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io;

use crate::scheduler;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A call, a commit, or a line of a server's log.
    Detail,
    /// A fault, or a change of the members.
    Outline,
    /// The seed fails.
    Problem,
}

#[derive(Default)]
pub(crate) struct Trace {
    pub(crate) lines: Vec<(Kind, String)>,
    /// How often things have happened. This shows that the seeds reach what they should.
    pub(crate) counts: BTreeMap<&'static str, u64>,
}

thread_local! {
    static TRACE: RefCell<Trace> = RefCell::default();
}

/// Adds the log of the servers and all panics to the trace.
pub(crate) fn begin() {
    tracing_subscriber::fmt()
        .without_time()
        .with_ansi(false)
        .with_target(false)
        .with_writer(|| Log)
        .init();
    std::panic::set_hook(Box::new(|panic| problem(panic)));
}

pub(crate) fn end() -> Trace {
    TRACE.take()
}

pub(crate) fn detail(text: impl Display) {
    add(Kind::Detail, text);
}

pub(crate) fn outline(text: impl Display) {
    add(Kind::Outline, text);
}

pub(crate) fn problem(text: impl Display) {
    add(Kind::Problem, format_args!("PROBLEM: {text}"));
}

pub(crate) fn count(name: &'static str) {
    TRACE.with_borrow_mut(|trace| *trace.counts.entry(name).or_default() += 1);
}

fn add(kind: Kind, text: impl Display) {
    let (now, process) = (scheduler::now(), scheduler::name(scheduler::current()));
    let line = format!("{:3}.{:03} {process:8} {text}", now / 1000, now % 1000);
    TRACE.with_borrow_mut(|trace| trace.lines.push((kind, line)));
}

/// Gets one line of the log with each write.
struct Log;

impl io::Write for Log {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        detail(String::from_utf8_lossy(line).trim());
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
