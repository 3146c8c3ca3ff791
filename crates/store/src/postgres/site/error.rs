//! Why a step of a command for sites has failed. The commands show it as text, often with advice of their own.

use std::time::Duration;

use crate::postgres::PostgresError;
use crate::postgres::failure::Failure;
use crate::site::{SiteName, Wait};

pub(super) const UNCHANGED: &str = "nothing was changed";

#[derive(Debug, thiserror::Error)]
pub(super) enum SiteError {
    #[error(transparent)]
    Database(#[from] Failure),
    #[error(transparent)]
    Wait(#[from] Wait),
    #[error("{address}: {cause}")]
    Connect { address: String, cause: PostgresError },
    #[error("this cluster has no sites; run `steadfast site init` at the site that works")]
    NoSites,
    #[error("another command has changed the sites meanwhile; see `steadfast site status`")]
    Changed,
    #[error("this needs --other-site, with the URL of the other site's database")]
    NoOtherSite,
    #[error(
        "--store is a standby, and the site \"{active}\" is active; run this command with the database that accepts \
         writes as --store"
    )]
    OwnIsStandby { active: SiteName },
    #[error("the other site cannot be read: {0}")]
    OtherUnreadable(String),
    #[error("--other-site is the database of another cluster")]
    OtherCluster,
    #[error("the database of --other-site accepts writes, so it is no standby of this one")]
    OtherIsNoStandby,
    #[error("these nodes have not left within {timeout:?}: {}", .names.join(", "))]
    NodesStay { timeout: Duration, names: Vec<String> },
    #[error(
        "the standby of the other site has not replayed a commit within {0:?}; check its replication, and the database and schema in --other-site"
    )]
    NotReplayed(Duration),
    #[error(
        "the database of --other-site accepts writes; if it is the promoted standby, it has everything, so start its nodes"
    )]
    MaybePromoted,
    #[error(
        "the standby was promoted too early, so no site works; to lose nothing, make sure that nobody takes over there, run \
         `steadfast site take-over --other-site-is-stopped` here, and make the other database a standby again; a take-over \
         there loses what it lacks"
    )]
    PromotedTooEarly,
    #[error(
        "no node of a site \"{name}\" waits, and the other site is called \"{known}\"; correct the name, or start a node \
         with --site {name} there first; {UNCHANGED}"
    )]
    UnknownName { name: SiteName, known: SiteName },
    #[error(
        "the site \"{0}\" has become active since, and this database lacks its work; make this one its standby, and \
         use `steadfast site hand-over`"
    )]
    ActiveSince(SiteName),
}

/// The commands are public, and their errors are texts.
impl From<SiteError> for String {
    fn from(error: SiteError) -> Self {
        error.to_string()
    }
}
