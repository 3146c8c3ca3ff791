//! The builds of deployments: their share of new workflows, and whether their workers are still needed.

use crate::kit::component::chart::{bar, fine};
use crate::kit::component::name;
use crate::kit::component::workflows_address;
use crate::kit::listing::count;
use crate::kit::listing::filter::quoted;
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::{number, time};
use futures_util::future::join_all;
use jiff::Timestamp;
use maud::{Html, html};
use proto::temporal::api::deployment::v1::worker_deployment_info::WorkerDeploymentVersionSummary;
use proto::temporal::api::deployment::v1::{RoutingConfig, WorkerDeploymentVersion};
use proto::temporal::api::enums::v1::WorkerDeploymentVersionStatus as Status;
use proto::temporal::api::workflowservice::v1::DescribeWorkerDeploymentResponse;

/// How many old builds of a deployment a list shows.
const OLD_MAX: usize = 3;

#[derive(Debug, Clone, Default)]
pub(crate) struct Build {
    pub(crate) deployment: String,
    /// Empty for workers without a version.
    pub(crate) id: String,
    pub(crate) status: Status,
    /// The percentage of new workflows that go to this build.
    pub(crate) share: f32,
    /// Open workflows that last ran on this build.
    running: Option<i64>,
    since: Option<Timestamp>,
    last_current: Option<Timestamp>,
    /// The build that was current before. Only for the current one.
    previous: Option<String>,
}

impl Build {
    /// The builds of a deployment: first those with new workflows, then the latest. `all` includes all old ones.
    pub(crate) async fn read(
        view: &View,
        described: &DescribeWorkerDeploymentResponse,
        all: bool,
    ) -> Vec<Self> {
        let Some(info) = &described.worker_deployment_info else { return Vec::new() };
        let routing = info.routing_config.clone().unwrap_or_default();
        let summaries = info.version_summaries.iter();
        let builds = summaries.map(|summary| Self::of(&info.name, summary, &routing));
        let mut builds = sorted(builds.collect());
        if !all {
            let is_old = |build: &Self| matches!(build.status, Status::Inactive | Status::Drained);
            let mut old = 0;
            builds.retain(|build| {
                old += usize::from(is_old(build));
                !is_old(build) || old <= OLD_MAX
            });
        }
        let counts = join_all(builds.iter().map(|build| count(view, build.filter()))).await;
        builds.iter_mut().zip(counts).for_each(|(build, count)| build.running = count.ok());
        let unversioned = 100.0 - builds.iter().map(|build| build.share).sum::<f32>();
        if unversioned > 0.0 && !builds.is_empty() {
            let build =
                Self { deployment: info.name.clone(), share: unversioned, ..Self::default() };
            builds.insert(0, build);
        }
        builds
    }

    fn of(
        deployment: &str,
        summary: &WorkerDeploymentVersionSummary,
        routing: &RoutingConfig,
    ) -> Self {
        let id = summary.deployment_version.clone().unwrap_or_default().build_id;
        let is = |version: &Option<WorkerDeploymentVersion>| {
            version.as_ref().is_some_and(|version| version.build_id == id)
        };
        let ramp = routing.ramping_version_percentage;
        let share = if is(&routing.current_deployment_version) {
            100.0 - ramp
        } else if is(&routing.ramping_deployment_version) {
            ramp
        } else {
            0.0
        };
        let since = match summary.status() {
            Status::Current => &summary.current_since_time,
            Status::Ramping => &summary.ramping_since_time,
            Status::Draining | Status::Drained => &summary.last_deactivation_time,
            _ => &summary.create_time,
        };
        Self {
            deployment: deployment.to_owned(),
            status: summary.status(),
            share,
            running: None,
            since: time(since.as_ref()),
            last_current: time(summary.last_current_time.as_ref()),
            previous: None,
            id,
        }
    }

    fn filter(&self) -> String {
        let version = format!("{}:{}", self.deployment, self.id);
        format!(
            "TemporalWorkerDeploymentVersion = {} AND ExecutionStatus = 'Running'",
            quoted(&version)
        )
    }

    fn state(&self, view: &View) -> Html {
        let since = self.since.map_or_else(String::new, |at| format!(" since {}", view.when(at)));
        html! {
            @match self.status {
                Status::Current => { "current" (since) },
                Status::Ramping => { "ramping" (since) },
                Status::Draining => { "draining: keep its workers until it reaches 0" },
                Status::Drained => (fine("drained: its workers can be stopped")),
                Status::Inactive | Status::Created => { "has not had workflows yet" },
                Status::Unspecified => { "workers without a version" },
            }
        }
    }

    fn actions(&self, view: &View, actions: Actions) -> Html {
        let change = view.link(["worker-deployments", &self.deployment, "change"]);
        let link = |action: &str, build: &str| {
            Values::of([("do", action), ("build", build)]).after(&change)
        };
        let is_old = matches!(self.status, Status::Drained | Status::Inactive | Status::Created);
        let all = actions == Actions::All;
        let is_other = !self.id.is_empty() && self.status != Status::Current;
        html! {
            span.nw {
                @if let Some(previous) = &self.previous { a.btn href=(link("current", previous)) { "Roll back…" } " " }
                @if self.status == Status::Ramping { a.btn href=(link("ramp", &self.id)) { "Change ramp…" } " " }
                @else if is_other && all { a.btn href=(link("ramp", &self.id)) { "Ramp…" } " " }
                @if is_other && all { a.btn href=(link("current", &self.id)) { "Make current…" } " " }
                @if self.status == Status::Drained || (is_old && all) {
                    a.btn.kill href=(link("remove", &self.id)) { "Remove…" }
                }
            }
        }
    }
}

/// Which actions a table of builds offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Actions {
    None,
    /// Those that most people need now.
    Usual,
    All,
}

/// Builds with new workflows come first, then the latest ones. The current build knows the one before it.
fn sorted(mut builds: Vec<Build>) -> Vec<Build> {
    builds.sort_by(|one, other| {
        let key = |build: &Build| (build.status == Status::Draining, build.since);
        other.share.total_cmp(&one.share).then_with(|| key(other).cmp(&key(one)))
    });
    let others = builds.iter().filter(|build| build.status != Status::Current);
    let previous =
        others.filter(|build| build.last_current.is_some()).max_by_key(|build| build.last_current);
    let previous = previous.map(|build| build.id.clone());
    if let Some(current) = builds.iter_mut().find(|build| build.status == Status::Current) {
        current.previous = previous;
    }
    builds
}

/// A table of builds, also for the page of task queues.
pub(crate) fn table(view: &View, builds: &[Build], actions: Actions) -> Html {
    html! {
        table.cards {
            thead {
                tr {
                    th { "Deployment" } th { "Build" } th { "Share of new workflows" } th.r { "Running" } th { "State" }
                    @if actions != Actions::None { th { span.sr { "Action" } } }
                }
            }
            tbody {
                @for build in builds {
                    tr {
                        td {
                            a href=(view.link(["worker-deployments", &build.deployment])) {
                                b { (name::short(&build.deployment, 30)) }
                            }
                        }
                        td { @if build.id.is_empty() { span.soft { "none" } } @else { (name::short(&build.id, 30)) } }
                        td.all { (bar(build.share.into(), 100.0)) " " (percent(build.share)) " %" }
                        td.r data-l="running" {
                            @if let Some(running) = build.running {
                                a href=(workflows_address(view, &build.filter())) { (number(running)) }
                            }
                        }
                        td.all { (build.state(view)) }
                        @if actions != Actions::None { td { (build.actions(view, actions)) } }
                    }
                }
            }
        }
    }
}

/// A percentage with at most two decimals.
pub(super) fn percent(value: f32) -> String {
    let text = format!("{value:.2}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build(id: &str, status: Status, share: f32, last_current: i64) -> Build {
        let last_current =
            Timestamp::from_second(last_current).ok().filter(|at| at.as_second() > 0);
        Build { id: id.to_owned(), status, share, last_current, ..Build::default() }
    }

    #[test]
    fn a_rollback_goes_to_the_last_build_that_was_current() {
        let builds = sorted(vec![
            build("new", Status::Current, 90.0, 9),
            build("old", Status::Drained, 0.0, 2),
            build("last", Status::Draining, 0.0, 5),
            build("next", Status::Ramping, 10.0, 0),
        ]);
        let ids: Vec<&str> = builds.iter().map(|build| &build.id[..]).collect();
        assert_eq!(ids, ["new", "next", "last", "old"]);
        assert_eq!(builds[0].previous.as_deref(), Some("last"));
        assert_eq!(builds[1].previous, None);
    }

    #[test]
    fn percentages_are_short() {
        assert_eq!([100.0, 0.0, 12.5, 33.333].map(percent), ["100", "0", "12.5", "33.33"]);
    }
}
