//! What the nodes have last seen of the hosts. They keep it in the database, for a process that starts without any memory.

use std::collections::BTreeSet;

use tokio_postgres::types::Type;

use super::answer::{Answer, Role, Server};
use crate::postgres::connection::Connection;
use crate::postgres::failure::Failure;
use crate::postgres::own_notes::{self, SIGHTING};

/// It names no host, because each node may know the hosts by other names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::postgres) struct Sighting {
    /// These two are those of the primary's [`Server`].
    pub(super) timeline: i64,
    pub(super) started: i64,
    /// How many other servers could take its place. An old primary cannot, until it is a standby.
    pub(super) successors: usize,
}

impl Sighting {
    pub(super) fn of<'a>(primary: Server, answers: impl IntoIterator<Item = &'a Answer>) -> Self {
        let Server { system, timeline, started } = primary;
        let can_follow = |it: &&Answer| {
            let is_copy = it.server.system == system && it.server.started != started;
            is_copy && (it.role == Role::Standby || it.server.timeline >= timeline)
        };
        let servers = answers.into_iter().filter(can_follow).map(|it| it.server.started);
        Self { timeline, started, successors: BTreeSet::from_iter(servers).len() }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        Some(Self {
            timeline: words.next()?.parse().ok()?,
            started: words.next()?.parse().ok()?,
            successors: words.next()?.parse().ok()?,
        })
    }

    pub(in crate::postgres) async fn store(
        self,
        connection: &mut Connection,
    ) -> Result<(), Failure> {
        let text = format!("{} {} {}", self.timeline, self.started, self.successors);
        connection.query(&own_notes::write(SIGHTING), &[(&text, Type::TEXT)]).await.map(drop)
    }
}
