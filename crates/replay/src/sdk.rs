//! What differs among SDKs: how each is kept from running local activities, what it tells about signals and activities, and how its users patch code.

use crate::probe::Form;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sdk {
    pub(crate) form: Form,
    /// Whether its stack traces reach into the code of a workflow that waits.
    pub(crate) has_traces: bool,
    /// Of its source files.
    pub(crate) extensions: &'static [&'static str],
    /// Whether workflows usually declare their signal handlers, and so have them from their start.
    pub(crate) declares_handlers: bool,
    pub(crate) drops: Drops,
    /// `None` if no task makes it look for an activity without calling it.
    pub(crate) barrier: Option<Barrier>,
    /// Whether `worker/sitecustomize.py` is for it.
    pub(crate) has_hook: bool,
    patch: &'static str,
}

/// The part of an activity task at which a worker gives up, after it has found the activity.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Barrier {
    Input,
    /// The input, unless the user's converter accepts anything.
    ConvertedInput,
    /// The details of the last heartbeat, which Python decodes after the arguments.
    Heartbeat,
}

/// What shows that the input of a signal cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Drops {
    /// The workflow task fails.
    Fail,
    Log,
    /// Go logs nothing during a replay.
    Silent,
}

const UNKNOWN: Sdk = Sdk {
    form: Form::TraceQuery,
    has_traces: true,
    extensions: &[],
    declares_handlers: false,
    drops: Drops::Silent,
    barrier: None,
    has_hook: false,
    patch: "a patch",
};

impl Sdk {
    /// `client` is the header `client-name` of the worker's polls.
    pub(crate) fn of(client: &str) -> Self {
        match client {
            "temporal-typescript" => Self {
                form: Form::CoreSentinel,
                extensions: &["ts", "mts", "js", "mjs"],
                barrier: Some(Barrier::ConvertedInput),
                drops: Drops::Fail,
                patch: "`if (patched('my-change'))`",
                ..UNKNOWN
            },
            "temporal-python" => Self {
                form: Form::CoreSentinel,
                has_traces: false,
                extensions: &["py"],
                declares_handlers: true,
                drops: Drops::Log,
                barrier: Some(Barrier::Heartbeat),
                has_hook: true,
                patch: "`if workflow.patched(\"my-change\"):`",
            },
            "temporal-go" => Self {
                form: Form::GoSentinel,
                extensions: &["go"],
                patch: "`if workflow.GetVersion(ctx, \"my-change\", workflow.DefaultVersion, 1) == 1`",
                ..UNKNOWN
            },
            "temporal-java" => Self {
                form: Form::UnstartedTask,
                extensions: &["java"],
                declares_handlers: true,
                drops: Drops::Log,
                patch: "`if (Workflow.getVersion(\"my-change\", Workflow.DEFAULT_VERSION, 1) == 1)`",
                ..UNKNOWN
            },
            sdk_failures::small::NAME => Self {
                form: Form::ReplayQuery,
                barrier: Some(Barrier::Input),
                drops: Drops::Fail,
                patch: "`if (ctx.patched('my-change'))`",
                ..UNKNOWN
            },
            _ => UNKNOWN,
        }
    }

    pub(crate) fn remedy(self) -> String {
        format!("Put the change behind {}, so that these runs keep their old steps.", self.patch)
    }
}
