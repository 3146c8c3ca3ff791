//! Holds offers back until their limit rules allow them. [`engine::execution::permits`] has the rules.

pub(super) mod by_run;

use engine::events::functions::BUS_ID;
use engine::execution::permits::{Granted, PermitGrant, PermitRequest};
use engine::execution::{AddressedMessage, Effect, Kind, Message, MessageAnswer};
use engine::values::time::Timestamp;
use uuid::Uuid;

use super::Shard;
use crate::shard::commit::release::Release;
use crate::shard::inbox::call::ReplyTo;

impl Shard {
    /// Takes the offers that need permits out of a run's effects, and tells the event bus what has changed. `has_arrived` says that
    /// the run was just opened or loaded.
    pub(super) fn follow_permits(
        &mut self,
        run_id: Uuid,
        effects: &mut Vec<Effect>,
        has_arrived: bool,
        now: Timestamp,
    ) {
        let cell = self.cache.cell(run_id);
        let requests = self.permits.follow(cell, &self.outside.catalogs, effects, has_arrived, now);
        let (namespace, commit) = (cell.key.namespace, cell.last_commit);
        for request in requests {
            self.hold(commit, to_bus(namespace, request));
        }
    }

    pub(super) fn permit_granted(&mut self, run_id: Uuid, grant: &PermitGrant, reply_to: ReplyTo) {
        let cell = self.cache.cell(run_id);
        let granted = self.permits.granted(cell, grant);
        let (key, commit) = (cell.key.clone(), cell.last_commit);
        let mut answer = MessageAnswer::Taken(());
        match granted {
            Granted::Offer(offer) => {
                let mut offers = Vec::new();
                if matches!(offer, Effect::OfferWorkflowTask(_)) {
                    self.follow_permits(run_id, &mut offers, false, self.clock.now());
                }
                offers.push(offer);
                self.hold(commit, Release::Effects(key, offers, None));
            }
            Granted::ReserveAgain(reservation) => {
                self.hold(commit, to_bus(key.namespace, reservation))
            }
            Granted::InUse => {}
            Granted::NotNeeded => answer = MessageAnswer::NotFound(()),
        }
        self.hold(commit, Release::MessageAnswer(reply_to, answer));
    }
}

fn to_bus(namespace_id: Uuid, request: PermitRequest) -> Release {
    let message = Message::PermitRequest(Box::new(request));
    let (kind, id) = (Kind::EventBus, BUS_ID.to_owned());
    Release::Message(Box::new(AddressedMessage {
        seq: 0,
        namespace_id,
        kind,
        id,
        run_id: None,
        message,
    }))
}
