//! Runs the command of one step, and prints its result.

use std::collections::VecDeque;
use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// How many of its last lines the error of a suite repeats.
const LINES_REPEATED: usize = 50;

/// Runs a step whose failure ends the test command.
pub(crate) fn run(name: &str, mut command: Command) -> Result<(), String> {
    let began = begin(name);
    let status = spawn(&mut command)?.wait();
    end(name, began, status)
}

/// What becomes of the output of a suite. Of suites that run side by side, only one may print.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Output {
    Printed,
    OnlyInError,
}

/// Runs a step after which others follow in any case. The error has the last lines of the output, because a CI system may
/// keep only the end of a long log.
pub(crate) fn run_suite(name: &str, mut command: Command, output_is: Output) -> Result<(), String> {
    let began = begin(name);
    let no_pipe = |error| format!("{name}: no pipe for its output: {error}");
    let (output, input) = std::io::pipe().map_err(no_pipe)?;
    command.stdout(input.try_clone().map_err(no_pipe)?).stderr(input);
    let mut child = spawn(&mut command)?;
    // The command holds the pipe open.
    drop(command);

    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        let mut lines = BufReader::new(output).split(b'\n').map_while(Result::ok);
        lines.try_for_each(|line| sender.send(String::from_utf8_lossy(&line).into_owned()))
    });
    let mut last = VecDeque::new();
    loop {
        match lines.recv_timeout(Duration::from_secs(1)) {
            Ok(line) => {
                if output_is == Output::Printed {
                    println!("{line}");
                }
                last.push_back(line);
                last.drain(..last.len().saturating_sub(LINES_REPEATED));
            }
            Err(RecvTimeoutError::Timeout) if matches!(child.try_wait(), Ok(None)) => {}
            // A process that the suite has left behind may keep the pipe open for ever.
            Err(_) => break,
        }
    }
    end(name, began, child.wait()).map_err(|failure| {
        format!("{failure}. Its output ends with:\n    {}", Vec::from(last).join("\n    "))
    })
}

/// A step that runs beside others, with the lowest priority. It ends with all its processes when this is dropped.
pub(crate) struct Background {
    name: &'static str,
    child: Child,
    /// When this pipe closes, a guard ends the processes. So they also end if somebody kills this program.
    _lifeline: Option<ChildStdin>,
}

impl Background {
    pub(crate) fn start(name: &'static str, command: &Command) -> Result<Self, String> {
        const GUARDED: &str =
            r#"exec 3<&0 </dev/null; (read line <&3; kill 0) & exec nice -n 19 "$@" 3<&-"#;
        let mut guarded = Command::new("sh");
        guarded.args(["-c", GUARDED, "sh"]).arg(command.get_program()).args(command.get_args());
        let mut child = spawn(guarded.stdin(Stdio::piped()).process_group(0))?;
        Ok(Self { name, _lifeline: child.stdin.take(), child })
    }

    /// Waits for the step. Its printed time is only this wait.
    pub(crate) fn finish(mut self) -> Result<(), String> {
        end(self.name, begin(self.name), self.child.wait())
    }
}

fn begin(name: &str) -> Instant {
    println!("== {name}");
    Instant::now()
}

pub(crate) fn spawn(command: &mut Command) -> Result<Child, String> {
    // Cargo describes this package to us. Build scripts that read these variables would run again, and cargo would compile
    // half of the server again.
    let ours = |name: &str| name.starts_with("CARGO_MANIFEST_") || name.starts_with("CARGO_PKG_");
    for (name, _) in std::env::vars().filter(|(name, _)| ours(name)) {
        command.env_remove(name);
    }
    // Python would hold its output back while it writes to a pipe.
    command.env("PYTHONUNBUFFERED", "1");
    command.spawn().map_err(|error| format!("cannot run {:?}: {error}", command.get_program()))
}

fn end(name: &str, began: Instant, status: std::io::Result<ExitStatus>) -> Result<(), String> {
    let status = status.map_err(|error| format!("{name}: {error}"))?;
    if !status.success() {
        return Err(format!("{name}: failed ({status})"));
    }
    println!("== {name}: passed in {} s", began.elapsed().as_secs());
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_background_step_reports_its_failure() {
        let step = Background::start("step", Command::new("sh").args(["-c", "exit 3"])).unwrap();
        assert_eq!(step.finish().unwrap_err(), "step: failed (exit status: 3)");
    }

    #[test]
    fn the_error_of_a_suite_repeats_the_end_of_its_output() {
        let mut suite = Command::new("sh");
        suite.args(["-c", "seq 100; echo why >&2; exit 3"]);
        let error = run_suite("counting", suite, Output::OnlyInError).unwrap_err();
        let lines: Vec<&str> = error.lines().map(str::trim).collect();
        assert_eq!(lines[0], "counting: failed (exit status: 3). Its output ends with:");
        assert_eq!((lines[1], lines[LINES_REPEATED]), ("52", "why"));
    }
}
