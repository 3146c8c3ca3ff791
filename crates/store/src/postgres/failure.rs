//! Why a statement has no result, and what follows from that.

use std::error::Error as _;
use std::time::Duration;

use tokio_postgres::error::{Severity, SqlState};

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error("{}", describe(.0))]
    Driver(#[from] tokio_postgres::Error),
    #[error("no answer within {0:?}")]
    Silent(Duration),
    /// The host runs, but has no free connection.
    #[error("{0}")]
    Crowded(String),
    #[error("{0}")]
    Other(String),
}

/// PgBouncer has one code for all its errors, and passes those of the database's logins on as texts.
const CROWDED: [&str; 5] = [
    "query_wait_timeout",
    "no more connections allowed",
    "too many clients",
    "too many connections",
    "remaining connection slots",
];

impl Failure {
    /// Makes a refusal because of a limit of connections [`Self::Crowded`].
    pub(super) fn of_login(self) -> Self {
        let text = self.to_string();
        let is_of_pooler = self.has_class(&["08"]) && CROWDED.iter().any(|it| text.contains(it));
        if is_of_pooler || self.has_class(&["53300"]) { Self::Crowded(text) } else { self }
    }

    /// For the failure of a `BEGIN` behind which a statement was sent. That may have run by itself, so the failure must not
    /// pass for a refusal.
    pub(super) fn of_beginning(error: tokio_postgres::Error) -> Self {
        match Self::Driver(error) {
            lost if lost.is_lost_connection() => lost,
            other => Self::Other(other.to_string()),
        }
    }

    /// Whether the database would refuse the same data again: it breaks a constraint, or is too large.
    pub(super) fn is_about_content(&self) -> bool {
        self.has_class(&["22", "23", "54"]) && !self.is_of_wraparound()
    }

    /// Whether the database has written nothing, and a new connection would not help: its disk is full, a permission is
    /// missing, or it needs a vacuum.
    pub(super) fn is_refusal(&self) -> bool {
        self.has_class(&["42", "53", "55"]) || self.is_of_wraparound()
    }

    pub(super) fn is_of_missing_table(&self) -> bool {
        self.has_class(&["42P01"])
    }

    /// Whether the database has ended the connection, or has crashed.
    pub(super) fn has_ended_session(&self) -> bool {
        let Self::Driver(error) = self else { return false };
        let severity = error.as_db_error().and_then(|error| error.parsed_severity());
        matches!(severity, Some(Severity::Fatal | Severity::Panic))
    }

    /// Whether the database cannot read one of its files, or has found it damaged.
    pub(super) fn is_of_damage(&self) -> bool {
        self.has_class(&["58", "XX001", "XX002"])
    }

    /// Whether the database has run out of transaction ids. The code of that error is also that of a value that is too large.
    fn is_of_wraparound(&self) -> bool {
        let Self::Driver(error) = self else { return false };
        let routine = error.as_db_error().and_then(|error| error.routine());
        matches!(routine, Some("GetNewTransactionId" | "GetNewMultiXactId"))
    }

    /// Whether the connection had ended, or a pooler has lost its own. The database ends it when it stops, and after a
    /// transaction was idle for too long.
    pub(super) fn is_lost_connection(&self) -> bool {
        self.has_class(&["57P", "08", "25P03"])
            || matches!(self, Self::Driver(error) if error.code().is_none())
    }

    /// Whether the database has ended the statement, as after its time limit. The connection still works.
    pub(super) fn is_canceled(&self) -> bool {
        self.has_class(&["57014"])
    }

    /// Whether the node's row is gone, or has another number than expected. The fence of a commit divides by zero then.
    pub(super) fn is_of_fence(&self) -> bool {
        matches!(self, Self::Driver(error) if error.code() == Some(&SqlState::DIVISION_BY_ZERO))
    }

    /// Whether another node has changed the registry since the writer chose its revision.
    pub(super) fn is_of_revision(&self) -> bool {
        let Self::Driver(error) = self else { return false };
        let place = error.as_db_error().map(|error| (error.table(), error.column()));
        place == Some((Some("steadfast"), Some("revision")))
    }

    /// Whether the row of a pack has another revision than the statement expects.
    pub(super) fn is_of_pack(&self) -> bool {
        let Self::Driver(error) = self else { return false };
        let table = error.as_db_error().and_then(|error| error.table());
        table == Some("packs") && error.code() == Some(&SqlState::NOT_NULL_VIOLATION)
    }

    /// Whether the role lacks a permission.
    pub(super) fn is_of_permission(&self) -> bool {
        self.has_class(&["42501"])
    }

    /// The class of an error is the beginning of its SQLSTATE.
    fn has_class(&self, classes: &[&str]) -> bool {
        let Self::Driver(error) = self else { return false };
        let code = error.code().filter(|_| !self.is_of_fence());
        code.is_some_and(|code| classes.iter().any(|class| code.code().starts_with(class)))
    }
}

/// The driver's own text only says which kind of error it is.
pub(super) fn describe(error: &tokio_postgres::Error) -> String {
    if let Some(refusal) = error.as_db_error() {
        return refusal.message().to_owned();
    }
    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}
