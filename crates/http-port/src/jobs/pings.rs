//! When the server pings a WebSocket, and when its client counts as gone (docs/reference/job-protocol.md#moving-to-another-node). It has no I/O.

use std::time::Duration;

pub(super) const TICK: Duration = Duration::from_secs(1);
const PING_TICKS: u32 = 10;
/// A client that has found no other node is asked again after this many ticks.
const MOVE_TICKS: u32 = 3;
/// A job may keep the client's only thread busy for a while.
const SILENT_TICKS_MAX: u32 = 60;
/// The text of a ping that asks the client to connect again. One that does not know it answers as to any ping, and stays.
const MOVE: &str = "reconnect";

#[derive(Debug, Clone, Copy)]
pub(super) struct Situation {
    /// The server does not read while it has too many calls of the client.
    pub(super) is_reading: bool,
    /// A large message is on its way from the client.
    pub(super) is_receiving: bool,
    pub(super) is_retired: bool,
}

#[derive(Default)]
pub(super) struct Pings {
    silent_ticks: u32,
    ticks_since_ping: u32,
    /// Ticks until the next request to move.
    move_in: u32,
}

impl Pings {
    pub(super) fn heard(&mut self) {
        self.silent_ticks = 0;
    }

    /// Returns the text of a ping, if one is due.
    pub(super) fn tick(&mut self, now: Situation) -> Option<&'static str> {
        // A pong cannot arrive while the server does not read.
        self.silent_ticks += u32::from(now.is_reading);
        self.ticks_since_ping += 1;
        self.move_in = self.move_in.saturating_sub(1);
        // The client's own pings get no answer meanwhile, and it would take the server for silent.
        let is_behind = !now.is_reading || now.is_receiving;
        let text = if now.is_retired && self.move_in == 0 {
            self.move_in = MOVE_TICKS;
            MOVE
        } else if is_behind || self.ticks_since_ping >= PING_TICKS {
            ""
        } else {
            return None;
        };
        self.ticks_since_ping = 0;
        Some(text)
    }

    pub(super) fn is_client_gone(&self) -> bool {
        self.silent_ticks > SILENT_TICKS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const USUAL: Situation = Situation { is_reading: true, is_receiving: false, is_retired: false };

    /// The pings of 90 ticks without a word from the client, and whether it then counts as gone.
    fn pings_in(situation: Situation) -> (Vec<&'static str>, bool) {
        let mut pings = Pings::default();
        let sent = (0..90).filter_map(|_| pings.tick(situation)).collect();
        (sent, pings.is_client_gone())
    }

    #[test]
    fn a_server_that_is_behind_shows_each_second_that_it_is_there() {
        assert_eq!(pings_in(USUAL), (vec![""; 9], true));
        assert_eq!(pings_in(Situation { is_reading: false, ..USUAL }), (vec![""; 90], false));
        assert_eq!(pings_in(Situation { is_receiving: true, ..USUAL }).0.len(), 90);
    }

    #[test]
    fn the_client_of_a_retired_connection_is_asked_until_it_moves() {
        assert_eq!(pings_in(Situation { is_retired: true, ..USUAL }).0, [MOVE; 30]);
    }
}
