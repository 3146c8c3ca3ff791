//! The arguments of `steadfast quota`.

use access::normal_name;
use clap::builder::{NonEmptyStringValueParser, TypedValueParser as _};
use clap::{Args, Subcommand};

use super::{Remote, TextOrJson};

#[derive(Debug, Clone, Args)]
pub(crate) struct QuotaArguments {
    #[command(subcommand)]
    pub command: QuotaCommand,

    /// How to print the answer.
    #[arg(short, long, global = true, value_enum, default_value = "text")]
    pub output: TextOrJson,

    #[command(flatten)]
    pub remote: Remote,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum QuotaCommand {
    /// List quotas, and how much of them is in use.
    List {
        /// Only the quota of this namespace. Default: all, which needs the role read in *.
        #[arg(short, long)]
        namespace: Option<String>,
    },
    /// Set limits. The other limits stay as they are, and 0 means no limit.
    ///
    /// A quota without any limit shows the usage, and refuses nothing.
    Set {
        #[command(flatten)]
        whose: Whose,
        /// Calls of clients. Workers' polls and reports do not count.
        #[arg(long, value_name = "RATE")]
        requests_per_second: Option<f64>,
        /// Calls that start a workflow, a standalone activity or a Nexus operation.
        #[arg(long, value_name = "RATE")]
        starts_per_second: Option<f64>,
        /// Calls of clients in progress at the same time, also those that wait for a result.
        #[arg(long, value_name = "COUNT")]
        concurrent_requests: Option<u32>,
        /// Workflows and standalone activities that have not ended. Only for namespaces.
        #[arg(long, value_name = "COUNT")]
        open_executions: Option<u32>,
    },
    /// Remove a quota. The default quota (*) then applies, if there is one.
    Remove(Whose),
}

#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Whose {
    /// A namespace, or '*' for each namespace that has no quota of its own.
    #[arg(short, long, value_parser = NonEmptyStringValueParser::new())]
    pub namespace: Option<String>,
    /// A caller such as key:ci, or '*' for each caller that has no quota of its own.
    #[arg(long, value_parser = NonEmptyStringValueParser::new().map(|name| normal_name(&name).into_owned()))]
    pub principal: Option<String>,
}
