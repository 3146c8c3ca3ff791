//! `steadfast access`: manages users, API keys and roles.

use std::io::stdin;

use access::changes::{KEY, USER};
use access::role_name;
use base::secret::Secret;
use jiff::tz::TimeZone;
use prost::Name;
use proto::steadfast::api::v1 as own;

use super::connect::Server;
use super::context::remark;
use super::error::{CommandError, Result, user_error};
use super::page::{Style, printable};
use super::print::{json, table};
use crate::config::TextOrJson;
use crate::config::access_command::{Access, AccessCommand, Purpose, RoleOf};

pub(super) async fn access(asked: &Access, style: Style) -> Result<String> {
    let dialog = Dialog { server: Server::connect(&asked.remote).await?, output: asked.output };
    let bare = |kind: &str, name: &str| name.strip_prefix(kind).unwrap_or(name).to_owned();
    match asked.command.clone() {
        AccessCommand::Whoami => dialog.ask(own::DescribeCallerRequest {}, caller).await,
        AccessCommand::List => {
            dialog
                .ask(own::ListPrincipalsRequest {}, |all| principals(&all.principals, style))
                .await
        }
        AccessCommand::CreateKey { name, roles, expires_in, purpose, key_stdin } => {
            let lifetime = expires_in.map(engine::values::time::wire);
            let purpose = match purpose {
                None => own::KeyPurpose::Unspecified,
                Some(Purpose::Events) => own::KeyPurpose::Events,
                Some(Purpose::Signing) => own::KeyPurpose::Signing,
            };
            let secret = if key_stdin { given_key()? } else { String::new() };
            let request = own::CreateApiKeyRequest {
                name: bare(KEY, &name),
                grants: roles,
                lifetime,
                purpose: purpose.into(),
                secret,
            };
            let show = |created: own::CreateApiKeyResponse| {
                let name = created.principal.unwrap_or_default().name;
                note(&format!(
                    "Created {name}. Keep its key now: the server cannot show it again."
                ));
                created.key + "\n"
            };
            dialog.ask(request, show).await
        }
        AccessCommand::RevokeKey { name } => {
            let principal = dialog.key_called(&bare(KEY, &name)).await;
            let done = format!("{principal} is revoked.");
            dialog.change(own::DeletePrincipalRequest { principal }, &done).await
        }
        AccessCommand::CreateUser { name, roles, password_stdin } => {
            let (name, password) = (bare(USER, &name), password(password_stdin)?);
            let done = format!("Created {USER}{name}.");
            let request =
                own::CreateUserRequest { name, password: password.clone(), grants: roles };
            let answer = dialog.change(request, &done).await?;
            Ok(if password_stdin { answer } else { dialog.show_password(&done, &password) })
        }
        AccessCommand::SetPassword { name, password_stdin } => {
            let (name, password) = (bare(USER, &name), password(password_stdin)?);
            let done = format!("{USER}{name} has a new password, and must sign in again.");
            let request =
                own::SetPasswordRequest { name, password: password.clone(), ..Default::default() };
            let answer = dialog.change(request, &done).await?;
            Ok(if password_stdin { answer } else { dialog.show_password(&done, &password) })
        }
        AccessCommand::SignOut { principal } => {
            let done = format!("{principal} is signed out in all browsers.");
            dialog.change(own::EndSessionsRequest { principal }, &done).await
        }
        AccessCommand::Grant(RoleOf { principal, role }) => {
            let done = format!("{principal} has the role {}.", grant(&role));
            dialog.change(own::GrantRoleRequest { principal, grant: Some(role) }, &done).await
        }
        AccessCommand::Revoke(RoleOf { principal, role }) => {
            let done = format!("{principal} no longer has the role {}.", grant(&role));
            dialog.change(own::RevokeRoleRequest { principal, grant: Some(role) }, &done).await
        }
        AccessCommand::Delete { principal } => {
            let done = format!("{principal} is deleted.");
            dialog.change(own::DeletePrincipalRequest { principal }, &done).await
        }
        AccessCommand::EndpointCallers { endpoint, set } => {
            if let Some(namespaces) = set {
                let request =
                    own::SetEndpointCallersRequest { endpoint: endpoint.clone(), namespaces };
                dialog.change(request, "").await?;
            }
            dialog.ask(own::GetEndpointCallersRequest { endpoint }, callers).await
        }
    }
}

/// Makes calls, and prints their answers as `--output` says.
struct Dialog<'a> {
    server: Server<'a>,
    output: TextOrJson,
}

impl Dialog<'_> {
    /// Makes a call, and returns its answer as JSON, or as `text` writes it.
    async fn ask<R: proto::Request<Response: Name> + 'static>(
        &self,
        request: R,
        text: impl FnOnce(R::Response) -> String,
    ) -> Result<String> {
        let answer = self.server.call(request).await?;
        match self.output {
            TextOrJson::Text => Ok(text(answer)),
            TextOrJson::Json => json(&answer),
        }
    }

    async fn change<R: proto::Request<Response: Name> + 'static>(
        &self,
        request: R,
        done: &str,
    ) -> Result<String> {
        self.ask(request, |_| printable(done) + "\n").await
    }

    /// The whole name of a key. The admin of a namespace may leave out `NAMESPACE/`.
    async fn key_called(&self, name: &str) -> String {
        let whole = format!("{KEY}{name}");
        // Without the list, the next call says what is wrong.
        let all = self.server.call(own::ListPrincipalsRequest {}).await.unwrap_or_default();
        let names = || all.principals.iter().map(|principal| &principal.name);
        let ending = format!("/{name}");
        let mut found = names().filter(|it| it.starts_with(KEY) && it.ends_with(&ending));
        match (found.next(), found.next()) {
            (Some(only), None) if !names().any(|it| *it == whole) => only.clone(),
            _ => whole,
        }
    }

    fn show_password(&self, done: &str, password: &str) -> String {
        if self.output == TextOrJson::Json {
            return format!("{:#}\n", serde_json::json!({ "password": password }));
        }
        note(&format!("{done} Pass this password on now: the server cannot show it again."));
        format!("{password}\n")
    }
}

/// Tells the person something while stdout has a secret, which a script may capture.
fn note(text: &str) {
    remark(&(printable(text) + "\n"));
}

fn password(from_stdin: bool) -> Result<String> {
    if !from_stdin {
        return Ok(Secret::password().expose().to_owned());
    }
    given_line("password")
}

/// The first line of the standard input.
fn given_line(what: &str) -> Result<String> {
    let mut line = String::new();
    stdin().read_line(&mut line).map_err(CommandError::unreadable("stdin"))?;
    match line.trim_end_matches(['\r', '\n']) {
        "" => Err(nothing_given(what)),
        line => Ok(line.to_owned()),
    }
}

/// No key has spaces. For an empty one, the server would make a random key.
fn given_key() -> Result<String> {
    match given_line("key")?.trim_start_matches('\u{feff}').trim() {
        "" => Err(nothing_given("key")),
        key => Ok(key.to_owned()),
    }
}

fn nothing_given(what: &str) -> CommandError {
    user_error!(
        "--{what}-stdin needs the {what} in the first line of the standard input, but that is empty"
    )
}

fn grant(grant: &own::Grant) -> String {
    format!("{}:{}", grant.namespace, role_name(grant.role()))
}

fn grants(grants: &[own::Grant]) -> String {
    match grants {
        [] => "none".to_owned(),
        grants => grants.iter().map(grant).collect::<Vec<_>>().join(" "),
    }
}

fn caller(caller: own::DescribeCallerResponse) -> String {
    if !caller.access_control {
        return "This server has no access control, so everybody may do everything. --auth switches it on.\n".to_owned();
    }
    format!("{}\nRoles: {}\n", printable(&caller.principal), printable(&grants(&caller.grants)))
}

fn callers(callers: own::GetEndpointCallersResponse) -> String {
    if callers.namespaces.is_empty() {
        note("No other namespace may call this endpoint.");
    }
    callers.namespaces.iter().map(|name| printable(name) + "\n").collect()
}

fn principals(all: &[own::Principal], style: Style) -> String {
    let zone = TimeZone::system();
    let time = |time: Option<proto::Timestamp>| {
        let time = time.and_then(|time| jiff::Timestamp::from_second(time.seconds).ok());
        let text = time.map(|time| time.to_zoned(zone.clone()).strftime("%F %R %Z").to_string());
        text.unwrap_or_else(|| "-".to_owned())
    };
    let rows = all.iter().map(|it| {
        // The admin of a namespace gets no times of the principals of others.
        let time = |at| if it.create_time.is_some() { time(at) } else { "hidden".to_owned() };
        [it.name.clone(), grants(&it.grants), time(it.expire_time), time(it.last_use_time)]
    });
    table(["PRINCIPAL", "ROLES", "EXPIRES", "LAST USED"], rows, style)
}
