//! A message that is printed if this program is interrupted or killed.
//!
//! A signal handler would need unsafe code, and would miss `kill -9`. So a second process keeps the latest message, and prints
//! it when its input closes.

use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use crate::step;

/// Each line replaces the message. `read` fails for a line that a kill has cut off, so the one before it is printed.
/// The process is in the background of the terminal, which may stop it with TTOU when it prints.
const PRINTER: &str =
    r#"trap '' TTOU; text=; while IFS= read -r line; do text=$line; done; printf %b "$text""#;

pub(super) struct ExitMessage {
    printer: Child,
}

impl ExitMessage {
    pub(super) fn start(output: impl Into<Stdio>) -> Result<Self, String> {
        let mut printer = Command::new("sh");
        printer.args(["-c", PRINTER]).stdin(Stdio::piped()).stdout(output).stderr(Stdio::null());
        // Ctrl-C goes to the process group of this program, so the printer has its own.
        Ok(Self { printer: step::spawn(printer.process_group(0))? })
    }

    pub(super) fn set(&mut self, text: &str) {
        let line = text.replace('\\', r"\\").replace('\n', r"\n") + "\n";
        if let Some(input) = &mut self.printer.stdin {
            // The tests go on if somebody has killed the printer.
            let _ = input.write_all(line.as_bytes());
        }
    }

    /// Ends the printer without a message.
    pub(super) fn cancel(mut self) {
        self.set("");
        let _ = self.printer.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(end: impl Fn(ExitMessage)) -> String {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut message = ExitMessage::start(writer).unwrap();
        message.set("first");
        message.set(" 100% \\c\nsecond\n");
        end(message);
        std::io::read_to_string(reader).unwrap()
    }

    #[test]
    fn the_last_whole_message_is_printed_unless_it_is_cancelled() {
        let cut_off =
            |message: ExitMessage| message.printer.stdin.unwrap().write_all(b"thi").unwrap();
        assert_eq!(printed(cut_off), " 100% \\c\nsecond\n");
        assert_eq!(printed(ExitMessage::cancel), "");
    }
}
