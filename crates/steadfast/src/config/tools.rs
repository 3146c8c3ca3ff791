//! The commands that do not serve: they answer questions of people.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use clap::{Args, Subcommand, ValueEnum as _};
use clap_complete::Shell;

use super::quota_command::QuotaArguments;
use super::{Dev, OutputFormat, Remote, Security, StoreFlag};

/// Commands for people.
#[derive(Debug, Subcommand)]
pub(crate) enum Tool {
    /// Write a small project with a workflow, a job or a function, and a test.
    #[command(after_help = "\
Examples:
  steadfast init hello                            a workflow in TypeScript, in the new folder hello
  steadfast init hello --kind steps               the same with the small SDK
  steadfast init hello --kind job --language python
  hello/run                                       installs its packages, and runs it")]
    Init(super::init::Init),
    /// What the script `run` of such a project calls.
    #[command(hide = true)]
    Project(super::init::ProjectCommand),
    /// Run a crontab, with retries, timeouts, logs and alerts.
    ///
    /// Each line becomes a schedule on the server, and its command runs on this machine. With --classic, each machine runs
    /// its own file; with the same --name, they share its runs. SIGTERM waits for the commands that run, and a second signal ends them.
    #[command(after_help = "\
Examples:
  steadfast cron my.crontab --classic --check      says when each line runs, or what is wrong
  steadfast cron my.crontab --classic              runs it as cron does, until Ctrl-C
  steadfast dev --cron my.crontab --cron-classic   the same, with a server in the same process")]
    Cron(Box<super::cron::CronCommand>),
    #[command(flatten)]
    Work(Box<super::work::Work>),
    /// Before a deploy, find the open workflows that new code would break. Changes nothing.
    ///
    /// It starts your worker against a stand-in for the server, and has it replay every open run. No activity runs. The exit
    /// code is 0 if all runs fit, 1 if some would break, and 2 if the check is incomplete.
    #[command(after_help = "\
Examples:
  steadfast replay -- python worker.py
  steadfast replay --query \"WorkflowType = 'Order'\" -- node worker.js
  steadfast replay --save histories               one history for each path
  steadfast replay --from histories -- ./worker   needs no server")]
    Replay(Box<super::replay::ReplayCommand>),
    /// Let a coding agent ask a server what is stuck, and why, over MCP.
    ///
    /// An MCP client starts this command, and speaks the Model Context Protocol on its standard input. A server also offers the
    /// same tools itself, at /mcp of its HTTP port.
    #[command(after_help = "\
Examples:
  claude mcp add steadfast -- steadfast mcp                    tools that only read
  claude mcp add steadfast -- steadfast mcp --allow-writes     also start, signal, retry and stop")]
    Mcp(Box<Mcp>),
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
    /// server runs there, doctor asks it. In each bucket, it writes and deletes one empty pack. The exit code is 1 if something must be done.
    #[command(after_help = "\
Examples:
  steadfast doctor                                ./steadfast.db and the default ports
  steadfast doctor -f /data/app.db --port 7300    what `steadfast dev` with these flags would use")]
    #[command(mut_args = with_output_of_doctor)]
    Doctor(Box<Doctor>),
    /// Ask whether the server on this machine is ready. Needs no key.
    ///
    /// It asks /readyz, with or without TLS, and is the health check of the image. The exit code is 0 if the server is ready, and 1 if not.
    #[command(after_help = "\
Examples:
  steadfast health
  steadfast health --config /etc/steadfast/steadfast.toml")]
    Health(super::health::Health),
    /// Create the tables in PostgreSQL or Cassandra, or bring them to the version of this program.
    ///
    /// On PostgreSQL, a start creates the tables by itself if there are none. A SQLite file needs no migration. With --cold-store, it also
    /// creates the pack index, for nodes whose role may not create tables. It asks no bucket.
    #[command(after_help = "\
Examples:
  steadfast migrate --store postgres://steadfast@db.internal/app
  steadfast migrate --store cassandra://db1,db2,db3/steadfast")]
    Migrate(Migrate),
    /// Set up the transactional outbox, which adds work together with a transaction of your application.
    #[command(
        subcommand,
        after_help = "\
Examples:
  steadfast outbox sql | psql postgres://localhost/app
  steadfast dev --outbox postgres://localhost/app"
    )]
    Outbox(super::outbox::OutboxCommand),
    /// Check, recall, purge or find the closed runs that are in object storage.
    #[command(
        subcommand,
        after_help = "\
Examples:
  steadfast cold check                            are all packs there, and sound?
  steadfast cold recall                           bring all runs back into the database
  steadfast cold purge -n billing -w order-1      erase a deleted workflow from the buckets
  steadfast cold find order-1 --cold-store s3://histories --history > order-1.json"
    )]
    Cold(Box<super::cold::ColdCommand>),
    /// Show and change which of two sites works.
    #[command(
        subcommand,
        after_help = "\
Examples:
  steadfast site init --config east.toml
  steadfast site status --config east.toml
  steadfast site guard 30s --config east.toml
  steadfast site hand-over west --config east.toml     a planned switch
  steadfast site take-over --config west.toml          after east was lost"
    )]
    Site(Box<super::site::SiteCommand>),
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

/// Which server `steadfast mcp` calls, and what its tools may do.
#[derive(Debug, Args)]
pub(crate) struct Mcp {
    /// Also offer the tools that start, signal, retry, pause and stop work. The caller's roles still apply.
    #[arg(long)]
    pub allow_writes: bool,

    /// The namespace of calls that name none. Default: the only one in which the caller has roles, or else `default`.
    #[arg(short, long, env = "TEMPORAL_NAMESPACE")]
    pub namespace: Option<String>,

    #[command(flatten)]
    pub remote: Remote,
}

/// The database that `steadfast migrate` prepares.
#[derive(Debug, Args)]
pub(crate) struct Migrate {
    #[command(flatten)]
    pub store: StoreFlag,
    #[command(flatten)]
    pub buckets: super::cold::BucketFlags,
}

/// What `steadfast doctor` checks, and how it calls a server that runs.
#[derive(Debug, Clone, Args)]
pub(crate) struct Doctor {
    #[command(flatten)]
    pub dev: Dev,
    #[command(flatten)]
    pub security: Security,
    /// Whether the command line itself has `-o json`. A variable or a file with that value is meant for the server.
    #[arg(skip)]
    pub prints_json: bool,
}

/// The server's `--output` has the same values, but another meaning.
fn with_output_of_doctor(flag: clap::Arg) -> clap::Arg {
    if flag.get_id() != "output" {
        return flag;
    }
    let values = PossibleValuesParser::new(["text", "json", "jsonl", "none"]);
    let help = "How to print the findings. Only json on the command line differs from text";
    flag.help(help).value_parser(values.try_map(|name| OutputFormat::from_str(&name, true)))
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
