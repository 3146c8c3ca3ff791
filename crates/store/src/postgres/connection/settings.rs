//! The settings that our statements need. A connection of our own gets them once. Behind a pooler, each transaction gets them,
//! because other programs use the same backend before and after it (docs/internals/postgresql.md#poolers).

/// The settings of a role or a database must not change what the statements mean. Without the check, a backend that waits for
/// a lock stays after its connection has ended.
const FOR_ALL: &[&str] = &[
    "jit = off",
    "lock_timeout = 0",
    "client_min_messages = warning",
    "client_connection_check_interval = 1000",
];
/// A prepared statement keeps its plan, also if that was made while the tables were empty. All of them go by keys.
const BY_KEY: &[&str] = &[
    "plan_cache_mode = force_generic_plan",
    "enable_seqscan = off",
    "enable_bitmapscan = off",
    "enable_hashjoin = off",
    "enable_mergejoin = off",
];
/// A timeout would end the wait for a synchronous standby.
const DURABLE: &[&str] = &["statement_timeout = 0", "synchronous_commit = on"];
/// Less than the time for which a connection waits, so that a read which waits for a lock does not cost its connection.
const BRIEF: &[&str] = &["statement_timeout = '15s'"];
/// While a statement runs, the database keeps old versions of all rows, and commits become slower.
const LIMITED: &[&str] = &["statement_timeout = '60s'"];

/// The server may not be able to open a connection again that the database has ended.
const OF_SESSION: &[&str] =
    &["default_transaction_isolation = 'read committed'", "idle_session_timeout = 0"];
/// They free the locks of a host that has vanished.
const KEEPALIVES: &[&str] =
    &["tcp_keepalives_idle = 5", "tcp_keepalives_interval = 1", "tcp_user_timeout = 10000"];

/// Another program may have made its session read-only. That must not count, but the database's own setting must.
const AS_WRITABLE_AS_THE_DATABASE: &str = "SET LOCAL transaction_read_only = off; \
    SET LOCAL default_transaction_read_only TO DEFAULT; \
    SELECT set_config('transaction_read_only', current_setting('default_transaction_read_only'), true)";

/// What a connection is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::postgres) enum Purpose {
    Write,
    /// Reads by a key.
    Point,
    /// Lists and counts. The database plans each one for its values.
    List,
}

impl Purpose {
    /// The first setting replaces a time limit that another program has left.
    fn settings(self, schema: &str) -> Vec<String> {
        let own = match self {
            Self::Write => [DURABLE, BY_KEY, FOR_ALL].concat(),
            Self::Point => [BRIEF, BY_KEY, FOR_ALL].concat(),
            Self::List => [LIMITED, FOR_ALL].concat(),
        };
        // Unless the path names temporary tables, they come first.
        let path = format!("search_path = \"{schema}\", pg_temp");
        own.into_iter().map(str::to_owned).chain([path]).collect()
    }

    /// For a connection that has its backend to itself.
    pub(super) fn session(self, schema: &str) -> String {
        let keepalives = if self == Self::Write { KEEPALIVES } else { &[] };
        let more = OF_SESSION.iter().chain(keepalives).map(|setting| (*setting).to_owned());
        let all = self.settings(schema).into_iter().chain(more);
        Vec::from_iter(all.map(|setting| format!("SET {setting}"))).join("; ")
    }
}

/// The texts that begin each kind of transaction.
pub(super) struct Beginnings {
    /// For a statement by itself. Only a connection to a pooler needs one.
    pub(super) single: Option<String>,
    pub(super) explicit: String,
    pub(super) snapshot: String,
}

/// Its reader may wait for a slow pipe.
const SNAPSHOT: &str = "SET LOCAL transaction_isolation = 'repeatable read'; \
    SET LOCAL transaction_read_only = on; \
    SET LOCAL statement_timeout = 0; SET LOCAL idle_in_transaction_session_timeout = 0";

impl Beginnings {
    /// For a connection that has the settings of [`Purpose::session`].
    pub(super) fn direct() -> Self {
        Self { single: None, explicit: "BEGIN".to_owned(), snapshot: format!("BEGIN; {SNAPSHOT}") }
    }

    /// `BEGIN` has no options: if one failed, no transaction would be open, and the next statement would run by itself.
    pub(super) fn pooled(
        purpose: Purpose,
        schema: &str,
        role: Option<&str>,
        is_standby: bool,
    ) -> Self {
        let settings = purpose.settings(schema).join("; SET LOCAL ");
        let role = role.unwrap_or("DEFAULT");
        let begin = format!("BEGIN; SET LOCAL {settings}; SET LOCAL role TO {role}");
        let access = if is_standby { "" } else { AS_WRITABLE_AS_THE_DATABASE };
        let idle_for = |limit: &str| {
            format!(
                "{begin}; SET LOCAL idle_in_transaction_session_timeout = '{limit}'; \
                 SET LOCAL transaction_isolation = 'read committed'; {access}"
            )
        };
        Self {
            // A node may freeze between a statement and its COMMIT. Nobody can fence it while it has the lock of its row.
            single: Some(idle_for("2s")),
            explicit: idle_for("20s"),
            snapshot: format!("{begin}; {SNAPSHOT}"),
        }
    }
}
