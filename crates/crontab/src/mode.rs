//! What the flags say about all lines of a file.

use std::time::Duration;

/// A run that begins within this time is on time. A later one catches up.
pub(crate) const ON_TIME: Duration = Duration::from_secs(60);

/// How the lines of a file are read and run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Mode {
    /// A user follows the times, as in /etc/cron.d.
    pub has_users: bool,
    /// All is as in Debian's cron, unless an option says otherwise.
    pub is_classic: bool,
    /// The runner has the variables of a server.
    pub is_in_server: bool,
}
