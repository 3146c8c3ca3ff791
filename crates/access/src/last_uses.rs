//! When API keys were last used. Each node of a cluster only sees its own callers, so it asks the others before it tells anybody.

use engine::values::time::Timestamp;
use node::peers::{Kind, PeerRequest, Peers};

use super::control::AccessControl;
pub use crate::schemas::accounts::AskLastUses;
use crate::schemas::accounts::LastUses;

impl PeerRequest for AskLastUses {
    const KIND: Kind = Kind::LastUses;
    type Response = LastUses;
}

impl AccessControl {
    pub fn last_uses(&self) -> LastUses {
        let accounts = self.accounts();
        let all = accounts.from("");
        let times = all.filter_map(|(name, it)| Some((name.to_owned(), it.last_use()?.0)));
        LastUses { times: times.collect() }
    }

    /// Takes over the later uses that other nodes know.
    pub async fn learn_last_uses(&self, peers: &Peers) {
        let responses = peers.ask_reachable(&AskLastUses {}).await;
        let accounts = self.accounts();
        for (name, time) in responses.into_iter().flat_map(|(_, uses)| uses.times) {
            if let Some(account) = accounts.get(&name) {
                account.used(Timestamp(time));
            }
        }
    }
}
