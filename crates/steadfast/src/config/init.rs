//! The flags of `steadfast init`, and of the scripts in its projects.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

#[derive(Debug, Clone, Args)]
pub(crate) struct Init {
    /// Where to write the project: a new folder, or an empty one.
    #[arg(default_value = ".")]
    pub folder: PathBuf,

    /// What the project does.
    #[arg(short, long, alias = "template", ignore_case = true, default_value = "workflow")]
    pub kind: Kind,

    /// Its language. Go has a workflow and a function, Java has only a workflow, and only TypeScript has steps.
    #[arg(short, long, alias = "lang", ignore_case = true, default_value = "typescript")]
    pub language: Language,
}

/// Users commit the scripts that pass these flags, so the flags must stay.
#[derive(Debug, Clone, Args)]
pub(crate) struct ProjectCommand {
    /// The calling script, which is in the project's folder.
    #[arg(long)]
    pub script: PathBuf,

    /// As for `init`.
    #[arg(long)]
    pub kind: Kind,

    /// As for `init`.
    #[arg(long)]
    pub language: Language,

    /// The arguments of the script.
    #[arg(last = true)]
    pub words: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// A workflow with an activity, for Temporal's SDK.
    #[value(alias = "workflows", alias = "temporal")]
    Workflow,
    /// A background job and its worker. In TypeScript, it uses BullMQ.
    #[value(alias = "jobs")]
    Job,
    /// A function that an event starts, for Inngest's SDK.
    #[value(alias = "functions", alias = "inngest")]
    Function,
    /// A workflow with steps, for the small SDK steadfast-workflows. It needs no bundler.
    #[value(alias = "step", alias = "small-sdk", alias = "steadfast-workflows")]
    Steps,
    /// A job that uses BullMQ in Python too.
    Bullmq,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Language {
    #[value(name = "typescript", alias = "ts", alias = "node")]
    TypeScript,
    #[value(alias = "py", alias = "python3")]
    Python,
    #[value(alias = "golang")]
    Go,
    Java,
}
