//! `steadfast site status`: what the databases of both sites say.

use std::process::ExitCode;
use std::time::Duration;

use store::site::{Database, GuardState, Phase, Site};
use store::survey::Survey;
use text::duration::{precise, rounded};
use tokio::time::{Instant, sleep};

use super::both::Both;
use super::say;
use crate::cli::NEEDS_ATTENTION;
use crate::cli::error::{CommandError, Result};
use crate::cli::json::{self, Json, object};
use crate::cli::page::{Style, printable};
use crate::cli::words::{counted, of_millis, rfc_3339};
use crate::config::TextOrJson;
use crate::config::site::Status;

/// How long a site may be silent. A busy node may renew its lease late, and one that cannot start says why only between its attempts.
const SILENCE_MAX: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(300);

pub(super) async fn status(asked: &Status, style: Style) -> Result<ExitCode> {
    let (own, other) = (asked.databases.own()?, asked.databases.sites.other()?);
    let deadline = Instant::now() + SILENCE_MAX;
    let both = loop {
        let both = Both::read(&own, other.as_ref()).await;
        if !both.is_silent() || Instant::now() >= deadline {
            break both;
        }
        sleep(PAUSE).await;
    };
    if let (Err(error), None) = (&both.own.database, both.databases().next()) {
        return Err(CommandError::Store { address: own.to_string(), cause: error.clone() });
    }
    match asked.output {
        TextOrJson::Text => both.lines(style).iter().for_each(|line| say(line)),
        TextOrJson::Json => say(json::document(&both.json()).trim_end()),
    }
    Ok(ExitCode::from(if both.problems().is_empty() { 0 } else { NEEDS_ATTENTION }))
}

impl Both {
    fn lines(&self, style: Style) -> Vec<String> {
        let row = |name: &str, text: &str| format!("{name:<12}{}", printable(text));
        let mut lines = match self.newest() {
            Some((site, _)) => {
                let (active, generation) = (&site.active, site.generation);
                let title = format!("{active} is the active site, with generation {generation}.");
                vec![style.bold(&title), row("Guard", &guard(site))]
            }
            None => vec![style.bold("The database has no sites; `steadfast site init` adds them.")],
        };
        lines.extend(self.lag().map(|lag| row("Lag", &rounded(lag))));
        for (name, side) in ["This site", "Other site"].into_iter().zip(self.sides()) {
            let state = side.database.as_ref().map_or_else(Clone::clone, state);
            lines.extend([row(name, &side.address), row("", &state)]);
        }
        if self.other.is_none() {
            lines.push(row("Other site", "not read; add --other-site URL"));
        }
        lines.extend(
            self.problems()
                .iter()
                .map(|problem| format!("{} {}", style.red("!"), printable(problem))),
        );
        lines.extend(self.warnings().iter().map(|warning| row("Warning", warning)));
        lines
    }

    fn json(&self) -> Json {
        let site = self.newest().map(|(site, _)| site);
        object! {
            "active": site.map(|site| site.active.as_str()),
            "generation": site.map(|site| site.generation),
            "isHandingOver": site.is_some_and(|site| matches!(site.phase, Phase::HandingOver | Phase::Withdrawn)),
            "changedAt": rfc_3339(of_millis(site.map(|site| site.changed_at / 1_000_000))),
            "guardSeconds": site.and_then(|site| site.guard).map(|span| span.as_secs_f64()),
            "isGuarded": site.and_then(Site::guard_in_force).is_some(),
            "lagSeconds": self.lag().map(|lag| lag.as_secs_f64()),
            "thisSite": side_json(&self.own),
            "otherSite": self.other.as_ref().map(side_json),
            "problems": self.problems(),
            "warnings": self.warnings(),
        }
    }
}

fn guard(site: &Site) -> String {
    let Some(span) = site.guard.map(precise) else { return "off".to_owned() };
    match site.guard_state {
        GuardState::On => span,
        GuardState::Paused => {
            format!("{span}, but paused until the other site follows as a standby")
        }
        GuardState::Ending => format!("{span}; `steadfast site guard off` has not ended"),
    }
}

/// Such as "standby; has east as active (generation 1); lists 3 nodes; last commit 0.4 s ago".
fn state(database: &Database) -> String {
    let role = if database.is_standby { "standby" } else { "primary" };
    let row = database.site.as_ref();
    let row =
        row.map(|site| format!("has {} as active (generation {})", site.active, site.generation));
    let age = database.last_commit_age.map(|age| format!("last commit {} ago", rounded(age)));
    let waiting = database.waiting.iter().map(|name| format!("nodes of {name} wait"));
    let nodes = format!("lists {}", counted(database.members.len(), "node"));
    let parts = [Some(role.to_owned()), row, Some(nodes), age];
    Vec::from_iter(parts.into_iter().flatten().chain(waiting)).join("; ")
}

fn side_json(side: &Survey) -> Json {
    let database = side.database.as_ref().ok();
    let site = database.and_then(|it| it.site.as_ref());
    object! {
        "database": side.address,
        "error": side.database.as_ref().err(),
        "isStandby": database.map(|it| it.is_standby),
        "active": site.map(|site| site.active.as_str()),
        "generation": site.map(|site| site.generation),
        "members": database.map(|it| Vec::from_iter(it.members.iter().map(|member| &member.name))),
        "waitingSites": database.map(|it| Vec::from_iter(it.waiting.iter().map(|name| name.as_str()))),
        "lastCommitAgeSeconds": database.and_then(|it| it.last_commit_age).map(|age| age.as_secs_f64()),
    }
}
