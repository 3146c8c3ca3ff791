//! The arguments of `steadfast access`.

use std::time::Duration;

use access::parse_role;
use clap::{Args, Subcommand};
use proto::steadfast::api::v1::Grant;

use super::span::parse_span;
use super::{Remote, TextOrJson};

const ROLE: &str = "NAMESPACE:ROLE";

#[derive(Debug, Clone, Args)]
pub(crate) struct Access {
    #[command(subcommand)]
    pub command: AccessCommand,

    /// How to print the answer.
    #[arg(short, long, global = true, value_enum, default_value = "text")]
    pub output: TextOrJson,

    #[command(flatten)]
    pub remote: Remote,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum AccessCommand {
    /// Say who you are, and which roles you have.
    Whoami,
    /// List users, API keys and other principals, with their roles.
    List,
    /// Create an API key. Prints the key, and nothing else, to stdout.
    CreateKey {
        /// Such as billing-worker.
        name: String,
        /// A role of the key, such as billing:worker. Repeatable.
        #[arg(long = "role", value_name = ROLE, value_parser = parse_grant, required = true)]
        roles: Vec<Grant>,
        /// How long the key works, such as 90d. Default: until it is revoked.
        #[arg(long, value_name = "SPAN", value_parser = parse_span)]
        expires_in: Option<Duration>,
        /// Create a key for an app with functions. Its role must be NAMESPACE:write.
        #[arg(long = "for", value_name = "PURPOSE")]
        purpose: Option<Purpose>,
        /// Read a key that the app already has from stdin.
        #[arg(long, requires = "purpose")]
        key_stdin: bool,
    },
    /// Revoke an API key. It stops working at once.
    RevokeKey {
        /// The key's name, as `list` shows it.
        name: String,
    },
    /// Create a user of the web UI. Prints a random password, and nothing else, to stdout.
    CreateUser {
        /// Such as alice.
        name: String,
        /// A role of the user, such as billing:read. Repeatable.
        #[arg(long = "role", value_name = ROLE, value_parser = parse_grant)]
        roles: Vec<Grant>,
        /// Read the password from stdin instead.
        #[arg(long)]
        password_stdin: bool,
    },
    /// Give a user a new random password, and sign the user out. Prints the password to stdout.
    SetPassword {
        /// Such as alice.
        name: String,
        /// Read the password from stdin instead.
        #[arg(long)]
        password_stdin: bool,
    },
    /// Sign a principal out of the web UI, in all browsers.
    SignOut {
        /// Such as user:alice or sso:alice@example.com.
        principal: String,
    },
    /// Give a role to a principal.
    Grant(RoleOf),
    /// Take a role from a principal.
    Revoke(RoleOf),
    /// Delete a user, or all stored roles of another principal.
    Delete {
        /// Such as user:alice or group:ops.
        principal: String,
    },
    /// Show or set the namespaces that may call a Nexus endpoint.
    EndpointCallers {
        /// The endpoint's name.
        endpoint: String,
        /// Replace the list by these namespaces. '*' means all; no value means none.
        #[arg(long, value_name = "NAMESPACE", num_args = 0.., value_delimiter = ',')]
        set: Option<Vec<String>>,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct RoleOf {
    /// user:NAME, key:NAME, sso:EMAIL, group:NAME, jwt:SUBJECT or cert:NAME.
    pub principal: String,
    /// Such as billing:write. The roles are read, worker, write and admin. '*' stands for all namespaces.
    #[arg(value_name = ROLE, value_parser = parse_grant)]
    pub role: Grant,
}

fn parse_grant(text: &str) -> Result<Grant, &'static str> {
    let (namespace, role) = text.rsplit_once(':').unwrap_or_default();
    match parse_role(role) {
        Some(role) if !namespace.is_empty() => {
            Ok(Grant { namespace: namespace.to_owned(), role: role.into() })
        }
        _ => Err(
            "give a namespace or '*', a colon, and read, worker, write or admin, such as default:write",
        ),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Purpose {
    /// For INNGEST_EVENT_KEY.
    Events,
    /// For INNGEST_SIGNING_KEY.
    Signing,
}
