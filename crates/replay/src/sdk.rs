//! What differs among SDKs: how each is kept from running local activities, and how its users patch code.

use crate::probe::Form;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sdk {
    pub(crate) form: Form,
    /// Whether its stack traces reach into the code of a workflow that waits.
    pub(crate) has_traces: bool,
    /// Of its source files.
    pub(crate) extensions: &'static [&'static str],
    patch: &'static str,
}

const UNKNOWN: Sdk =
    Sdk { form: Form::TraceQuery, has_traces: true, extensions: &[], patch: "a patch" };

impl Sdk {
    /// `client` is the header `client-name` of the worker's polls.
    pub(crate) fn of(client: &str) -> Self {
        match client {
            "temporal-typescript" => Self {
                form: Form::CoreSentinel,
                extensions: &["ts", "mts", "js", "mjs"],
                patch: "`if (patched('my-change'))`",
                ..UNKNOWN
            },
            "temporal-python" => Self {
                form: Form::CoreSentinel,
                has_traces: false,
                extensions: &["py"],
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
                patch: "`if (Workflow.getVersion(\"my-change\", Workflow.DEFAULT_VERSION, 1) == 1)`",
                ..UNKNOWN
            },
            sdk_failures::small::NAME => Self {
                form: Form::ReplayQuery,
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
