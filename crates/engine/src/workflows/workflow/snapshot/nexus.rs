//! Callbacks in a snapshot.

use std::sync::Arc;

use proto::temporal::api::common::v1::Callback as WireCallback;

use crate::values::formats::workflow::CallbackEntry;
use crate::values::time::Timestamp;
use crate::workflows::nexus::stored::AskingFields;
use crate::workflows::workflow::state::callback::{Callback, Phase};

impl CallbackEntry {
    pub(super) fn of((index, callback): (&u64, &Callback)) -> Self {
        Self {
            index: *index,
            callback: Some(WireCallback::clone(&callback.callback)),
            request_id: callback.request_id.to_string(),
            registration_time: callback.registration_time.0,
            phase: match callback.phase {
                Phase::Standby => 0,
                Phase::Pending => 1,
                Phase::Succeeded => 2,
                Phase::Failed => 3,
            },
            asking: Some(AskingFields::of(&callback.asking)),
            update: callback.update.as_deref().map(str::to_owned),
            outcome: callback.outcome.as_deref().cloned(),
        }
    }

    pub(super) fn into_callback(self) -> Option<(u64, Callback)> {
        let callback = Callback {
            callback: Arc::new(self.callback?),
            request_id: self.request_id.into(),
            registration_time: Timestamp(self.registration_time),
            phase: match self.phase {
                0 => Phase::Standby,
                1 => Phase::Pending,
                2 => Phase::Succeeded,
                3 => Phase::Failed,
                _ => return None,
            },
            asking: self.asking?.into_asking(),
            update: self.update.map(Into::into),
            outcome: self.outcome.map(Arc::new),
        };
        Some((self.index, callback))
    }
}
