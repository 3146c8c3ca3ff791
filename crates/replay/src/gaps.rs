//! The signals and pending activities that a check could not judge, by their reasons and their names.

use std::collections::BTreeMap;

use text::number;

/// Names may have ids in them, and so may be new in each run.
const NAMES_MAX: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gap {
    HiddenHandlers,
    BufferedSignal,
    UnreadSignal,
    LoggedDrop,
    SilentDrop,
    OtherWorker,
    NoBarrier,
    OmittedInput,
    ArgumentCount,
}

impl Gap {
    fn words(self) -> &'static str {
        match self {
            Self::HiddenHandlers => {
                "Signals whose handlers the worker does not list, as with a codec or an old SDK"
            }
            Self::BufferedSignal => {
                "Signals that the new code has not read yet, but may read later (a running worker with the deployed code would tell)"
            }
            Self::UnreadSignal => {
                "Signals that the deployed code has not read yet, and that the new code may never read"
            }
            Self::LoggedDrop => {
                "The inputs of signals, unless the worker prints its SDK's errors, and this command has started it"
            }
            Self::SilentDrop => {
                "The inputs of signals, which this SDK drops silently if they do not fit"
            }
            Self::OtherWorker => "Pending activities that are left to other workers",
            Self::NoBarrier => {
                "Pending activities that this worker cannot try without running them"
            }
            Self::OmittedInput => "Pending activities in histories over 4 MiB",
            Self::ArgumentCount => {
                "The number of arguments of pending activities, because Python has not loaded the command's hook"
            }
        }
    }
}

#[derive(Default)]
pub(crate) struct Gaps(BTreeMap<Gap, Names>);

#[derive(Default)]
struct Names {
    counts: BTreeMap<String, i64>,
    others: i64,
}

impl Gaps {
    pub(crate) fn add(&mut self, gap: Gap, name: String) {
        let names = self.0.entry(gap).or_default();
        if names.counts.len() < NAMES_MAX || names.counts.contains_key(&name) {
            *names.counts.entry(name).or_default() += 1;
        } else {
            names.others += 1;
        }
    }

    pub(crate) fn sentences(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(gap, Names { counts, others })| {
            let named = counts.iter().map(|(name, count)| format!("{} `{name}`", number(*count)));
            let others = (*others > 0).then(|| format!("{} with other names", number(*others)));
            format!("{}: {}.", gap.words(), Vec::from_iter(named.chain(others)).join(", "))
        })
    }
}
