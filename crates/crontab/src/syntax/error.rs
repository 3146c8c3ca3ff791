//! What can be wrong with a line of a crontab. Each message has its remedy.

use due_times::SpecError;
use proto::GRACE_PERIODS_IN_WORDS;
use text::mistyped::similar;
use text::typed::Mistake;

#[derive(Debug, thiserror::Error)]
pub(super) enum LineError {
    #[error("the line has a null byte: save the file as text in UTF-8")]
    NullByte,
    #[error("the line is not in UTF-8: save the file in that encoding")]
    NotUtf8,
    #[error("the file mixes a lone CR with other line ends: save it with one kind")]
    MixedLineEnds,
    #[error("a crontab sets a variable without `export`")]
    Export,
    #[error("the value must end with the quote that it begins with; no comment can follow it")]
    OpenQuote,
    #[error("RANDOM_DELAY must be a number of minutes")]
    RandomDelay,
    #[error("a line needs five fields for its times and then a command, or NAME=value")]
    TooFewFields,
    #[error(
        "the times have five fields, without seconds or years; for seconds, write `@every 30s`"
    )]
    TooManyFields,
    #[error(
        "{0:?} is no command; write each part of the times without spaces, such as mon-fri or 1h30m"
    )]
    SplitTimes(String),
    #[error("a system crontab has a user and a command after the times")]
    NoUser,
    #[error("no command follows the times")]
    NoCommand,
    #[error("a command cannot go on in the next line")]
    ContinuedCommand,
    #[error("options need a line of their own, above their command")]
    OptionsAfterCommand,
    #[error("did you mean `# steadfast:` or `# steadfast defaults:`, and then NAME=VALUE?")]
    MistypedLabel,
    #[error("a name is for one line, and cannot be a default")]
    DefaultName,
    #[error("{0} is empty")]
    EmptyVariable(String),
    #[error(transparent)]
    Zone(Mistake),
    #[error(transparent)]
    Times(#[from] SpecError),
    #[error("line {other} has the name {name}, too")]
    NameTaken { name: String, other: usize },
    #[error("{0:?} is no option; write NAME=VALUE without spaces, such as timeout=2h")]
    NoOption(String),
    #[error("{word}: {cause}")]
    WrongOption { word: String, cause: OptionError },
}

/// What is wrong with one `NAME=VALUE`.
#[derive(Debug, thiserror::Error)]
pub(super) enum OptionError {
    #[error("a name has up to 100 letters, digits, and - _ or .")]
    Name,
    #[error("give a number from 1 to 1000; the first counts")]
    Attempts,
    #[error("did you mean attempts? It counts the first")]
    Retries,
    #[error("give numbers from 0 to 255 without spaces, such as 0,1")]
    ExitCodes,
    #[error("give none, always, or a span of up to 366d, such as 2h")]
    CatchUp,
    #[error("the longest span is 366d")]
    SpanTooLong,
    #[error(transparent)]
    Span(#[from] Mistake),
    #[error("give a span {GRACE_PERIODS_IN_WORDS}")]
    Grace,
    #[error("{typed:?} is unknown; {}", hint(.typed, .known))]
    Unknown { typed: String, known: &'static [&'static str] },
}

fn hint(typed: &str, known: &[&str]) -> String {
    match similar(typed, known.iter().copied()).first() {
        Some(meant) => format!("did you mean {meant}?"),
        None => format!("choose from {}", known.join(", ")),
    }
}
