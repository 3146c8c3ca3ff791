//! The commands that do not serve: they answer questions of people.

use clap::{Args, Subcommand};
use clap_complete::Shell;

use super::quota_command::QuotaArguments;
use super::{Dev, PostgresFlag, Remote, Security};

/// Commands for people.
#[derive(Debug, Subcommand)]
pub(crate) enum Tool {
    /// Write a small project with a workflow, a job or a function, and a test.
    #[command(after_help = "\
Examples:
  steadfast init hello                            a workflow in TypeScript, in the new folder hello
  steadfast init hello --kind job --language python
  hello/run                                       installs its packages, and runs it")]
    Init(super::init::Init),
    /// Say why a workflow does not progress, or how it ended, and what to do.
    #[command(after_help = "\
Examples:
  steadfast why order-1                           a workflow
  steadfast why order-1 --activity-id 5           one of its activities
  steadfast why --schedule-id nightly             a schedule
  steadfast why --job-queue emails --job-id 7     a job, or without its id the queue
  steadfast why order-1 -n billing --address steadfast.internal:7233")]
    Why(Box<Why>),
    /// Show and change how much of a server each namespace and each caller may use.
    #[command(after_help = "\
Examples:
  steadfast quota list
  steadfast quota set -n '*' --requests-per-second 500         each namespace
  steadfast quota set -n billing --open-executions 100000      one namespace
  steadfast quota set --principal key:ci --starts-per-second 5
  steadfast quota remove -n billing")]
    Quota(Box<QuotaArguments>),
    /// List or export the audit log: who changed what, and what was refused.
    #[command(after_help = "\
Examples:
  steadfast audit -n billing --subject order-1    who did something to this workflow?
  steadfast audit --outcome refused --since 1h    what was refused in the last hour?
  steadfast audit --principal key:ci              what did this key do?
  steadfast audit --oldest-first -o csv > audit.csv")]
    Audit(Box<super::audit::Audit>),
    /// Check the data file, the settings and the clock, and say what to do. Changes nothing.
    ///
    /// Takes the flags and environment variables of `steadfast dev`, and checks what a start with them would use. If a
    /// server runs there, doctor asks it. The exit code is 1 if something must be done.
    #[command(after_help = "\
Examples:
  steadfast doctor                                ./steadfast.db and the default ports
  steadfast doctor -f /data/app.db --port 7300    what `steadfast dev` with these flags would use")]
    Doctor(Box<Doctor>),
    /// Create the tables in a PostgreSQL database, or bring them to the version of this program.
    ///
    /// A start creates the tables by itself if there are none. A SQLite file needs no migration.
    #[command(after_help = "\
Examples:
  steadfast migrate --store postgres://steadfast@db.internal/app")]
    Migrate(PostgresFlag),
    #[command(flatten)]
    Moving(super::moving::Moving),
    /// Print what to do about a problem, step by step. Needs no server.
    #[command(after_help = "\
Examples:
  steadfast runbook                               the list of all
  steadfast runbook full-disk                     one of them")]
    Runbook {
        /// Its name, such as stuck-workflow or upgrade.
        name: Option<String>,
    },
    /// Manage users, API keys and roles.
    #[command(after_help = "\
Examples:
  steadfast access create-key billing-worker --role billing:worker
  steadfast access create-user alice --role billing:write --role '*:read'
  steadfast access grant group:platform-team billing:admin
  steadfast access revoke-key billing-worker

The roles are read, worker, write (which includes both) and admin.")]
    Access(Box<super::access_command::Access>),
    /// Try the receivers of the server's alerts.
    #[command(
        subcommand,
        after_help = "\
Examples:
  steadfast alerts test --alert-webhook https://hooks.example.com/T0/B0/secret"
    )]
    Alerts(AlertsCommand),
    /// Print a script that completes the commands and flags of steadfast in a shell.
    #[command(after_help = "\
Examples:
  source <(steadfast completions bash)            in ~/.bashrc
  source <(steadfast completions zsh)             in ~/.zshrc, after compinit
  steadfast completions fish > ~/.config/fish/completions/steadfast.fish")]
    Completions {
        /// The shell.
        shell: Shell,
    },
}

/// What `steadfast doctor` checks, and how it calls a server that runs.
#[derive(Debug, Clone, Args)]
pub(crate) struct Doctor {
    #[command(flatten)]
    pub dev: Dev,
    #[command(flatten)]
    pub security: Security,
}

/// What `steadfast alerts` does.
#[derive(Debug, Subcommand)]
pub(crate) enum AlertsCommand {
    /// Send a test alert to each receiver. The exit code is 1 if one of them has not got it.
    ///
    /// Takes the flags and environment variables of `steadfast dev`. It needs no server, and opens no database.
    #[command(mut_args = hide_unless_for_alerts)]
    Test(Box<Dev>),
}

/// The command accepts all flags of a server, but its help lists only those that it uses.
fn hide_unless_for_alerts(flag: clap::Arg) -> clap::Arg {
    let is_used =
        flag.get_help_heading() == Some(super::alerts::HEADING) || flag.get_id() == "ui_url";
    flag.hide(!is_used)
}

/// What `steadfast why` is about.
#[derive(Debug, Clone, Args)]
pub(crate) struct Why {
    /// The workflow.
    #[arg(required_unless_present_any = ["activity_id", "schedule_id", "job_queue", "job_id", "function_run"])]
    pub workflow_id: Option<String>,

    /// Temporal's command line has this flag before the workflow id.
    #[arg(short = 'w', long = "workflow-id", hide = true, requires = "workflow_id")]
    _id_follows: bool,

    /// One run of the workflow. Default: the latest.
    #[arg(short, long)]
    pub run_id: Option<String>,

    /// An activity of the workflow, or one without a workflow.
    #[arg(short, long)]
    pub activity_id: Option<String>,

    /// A schedule.
    #[arg(short, long, conflicts_with_all = ["workflow_id", "run_id", "activity_id"])]
    pub schedule_id: Option<String>,

    /// A job queue.
    #[arg(short = 'q', long, conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id"])]
    pub job_queue: Option<String>,

    /// A job in that queue.
    #[arg(short, long, requires = "job_queue")]
    pub job_id: Option<String>,

    /// The run of a function, by its id.
    #[arg(short, long, value_name = "RUN_ID")]
    #[arg(conflicts_with_all = ["workflow_id", "run_id", "activity_id", "schedule_id", "job_queue"])]
    pub function_run: Option<String>,

    /// The namespace.
    #[arg(short, long, env = "TEMPORAL_NAMESPACE", default_value = "default")]
    pub namespace: String,

    #[command(flatten)]
    pub remote: Remote,
}
