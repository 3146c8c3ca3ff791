//! A deployment as it is stored, and the change of routing that several verbs make.

use bytes::Bytes;
use proto::temporal::api::deployment::v1::{RoutingConfig, VersionDrainageInfo};
use proto::temporal::api::enums::v1::{
    VersionDrainageStatus, WorkerDeploymentVersionStatus as Status,
};

use super::{UNVERSIONED, Version, version_not_found};
pub use crate::values::formats::deployment::{Deployment, DeploymentVersion, TaskQueue};
use crate::values::rejection::Rejection;
use crate::values::time::Timestamp;

impl Deployment {
    pub fn current(&self) -> Option<Version> {
        let routing = self.routing.as_ref()?;
        Version::from_wire(routing.current_deployment_version.as_ref())
    }

    /// The ramping version. Also `None` while "no version" ramps.
    pub fn ramping(&self) -> Option<Version> {
        let routing = self.routing.as_ref()?;
        Version::from_wire(routing.ramping_deployment_version.as_ref())
    }

    pub fn version(&self, build_id: &str) -> Option<&DeploymentVersion> {
        self.versions.iter().find(|v| v.build_id == build_id)
    }

    pub(super) fn version_mut(
        &mut self,
        build_id: &str,
    ) -> Result<&mut DeploymentVersion, Rejection> {
        let found = self.versions.iter_mut().find(|v| v.build_id == build_id);
        found.ok_or_else(|| version_not_found(build_id, &self.name))
    }

    pub(super) fn routing_config(&self) -> RoutingConfig {
        self.routing.clone().unwrap_or_else(|| RoutingConfig {
            current_version: UNVERSIONED.to_owned(),
            ..RoutingConfig::default()
        })
    }

    pub(super) fn name_of(&self, version: &DeploymentVersion) -> Version {
        Version::new(&self.name, &version.build_id)
    }

    /// Sets a token that differs from all earlier ones.
    pub(super) fn renew_token(&mut self, now: Timestamp) {
        let last = <[u8; 8]>::try_from(self.conflict_token.as_ref()).map_or(0, i64::from_be_bytes);
        let next = now.0.max(last.saturating_add(1));
        self.conflict_token = Bytes::copy_from_slice(&next.to_be_bytes());
    }

    pub(super) fn check_token(&self, token: &[u8]) -> Result<(), Rejection> {
        if token.is_empty() || token == self.conflict_token.as_ref() {
            return Ok(());
        }
        Err(Rejection::FailedPrecondition("conflict token mismatch".into()))
    }

    pub(super) fn check_manager(&self, identity: &str) -> Result<(), Rejection> {
        let manager = &self.manager_identity;
        if manager.is_empty() || manager == identity {
            return Ok(());
        }
        Err(Rejection::FailedPrecondition(format!(
            "ManagerIdentity '{manager}' is set and does not match user identity '{identity}'; \
             to proceed, set your own identity as the ManagerIdentity, remove the ManagerIdentity, \
             or wait for the other client to do so"
        )))
    }

    /// Applies a new routing: versions become current, ramping or draining.
    pub(super) fn take_routing(&mut self, mut routing: RoutingConfig, now: Timestamp) {
        routing.revision_number += 1;
        let current = Version::from_wire(routing.current_deployment_version.as_ref());
        let ramping = Version::from_wire(routing.ramping_deployment_version.as_ref());
        let is = |version: &Option<Version>, build_id: &str| {
            version.as_ref().is_some_and(|v| *v.build_id == *build_id)
        };
        for version in &mut self.versions {
            let was_active =
                version.current_since_time.is_some() || version.ramping_since_time.is_some();
            if is(&current, &version.build_id) {
                let since = routing.current_version_changed_time;
                version.activate(Status::Current, since);
                version.current_since_time = since;
                version.last_current_time = since;
            } else if is(&ramping, &version.build_id) {
                version.activate(Status::Ramping, routing.ramping_version_percentage_changed_time);
                version.ramping_since_time = routing.ramping_version_changed_time;
                version.ramp_percentage = routing.ramping_version_percentage;
            } else if was_active {
                version.drain(now);
            }
        }
        self.routing = Some(routing);
    }
}

impl DeploymentVersion {
    fn activate(&mut self, status: Status, at: Option<proto::Timestamp>) {
        self.status = status.into();
        self.routing_update_time = at;
        self.current_since_time = None;
        self.ramping_since_time = None;
        self.ramp_percentage = 0.0;
        self.first_activation_time = self.first_activation_time.or(at);
        self.last_deactivation_time = None;
        self.drainage = None;
    }

    /// The version takes no new workflows. Workflows that are pinned to it continue.
    fn drain(&mut self, now: Timestamp) {
        let at = Some(now.to_proto());
        self.status = Status::Draining.into();
        self.routing_update_time = at;
        self.current_since_time = None;
        self.ramping_since_time = None;
        self.ramp_percentage = 0.0;
        self.last_deactivation_time = at;
        self.start_drainage(now);
    }

    pub(super) fn start_drainage(&mut self, now: Timestamp) {
        let at = Some(now.to_proto());
        self.status = Status::Draining.into();
        self.drainage = Some(VersionDrainageInfo {
            status: VersionDrainageStatus::Draining.into(),
            last_changed_time: at,
            last_checked_time: at,
        });
    }

    /// Whether its workers have polled this queue.
    pub fn has_queue(&self, queue: &TaskQueue) -> bool {
        self.task_queues.contains(queue)
    }
}
