//! The navigation at the side. It lists the pages of the features that are in use, and has the others under "More".

use maud::{Html, html};
use proto::steadfast::api::v1::{
    Feature, ListProblemsResponse, ListUsedFeaturesRequest, Problem, Reason,
};

use crate::kit::account::READ;
use crate::kit::component::icon;
use crate::kit::component::problem::needs_attention;
use crate::kit::view::View;
use crate::kit::words::number;

/// A place in the navigation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MenuItem {
    Overview,
    Workflows,
    Activities,
    JobQueues,
    Events,
    Functions,
    Schedules,
    Batches,
    TaskQueues,
    WorkerDeployments,
    Quotas,
    LimitRules,
    Storage,
    Namespaces,
    NexusEndpoints,
    Server,
    Nodes,
    Access,
    Runbooks,
    /// The results of a search. It is not in the navigation.
    Find,
}

struct Entry {
    place: MenuItem,
    name: &'static str,
    /// Below the namespace, unless it begins with a slash.
    path: &'static str,
    shown: Shown,
}

enum Shown {
    Always,
    With(Feature),
    WithSignIn,
    UnderMore,
}

const fn entry(place: MenuItem, name: &'static str, path: &'static str, shown: Shown) -> Entry {
    Entry { place, name, path, shown }
}

/// The work, and what runs it.
#[rustfmt::skip]
const GROUPS: [&[Entry]; 2] = [
    &[
        entry(MenuItem::Overview, "Overview", "", Shown::Always),
        entry(MenuItem::Workflows, "Workflows", "workflows", Shown::With(Feature::Workflows)),
        entry(MenuItem::Activities, "Activities", "activities", Shown::With(Feature::Activities)),
        entry(MenuItem::JobQueues, "Job queues", "job-queues", Shown::With(Feature::Jobs)),
        entry(MenuItem::Functions, "Functions", "functions", Shown::With(Feature::Functions)),
        entry(MenuItem::Events, "Events", "events", Shown::With(Feature::Events)),
        entry(MenuItem::Schedules, "Schedules", "schedules", Shown::Always),
        entry(MenuItem::Batches, "Bulk actions", "batch-operations", Shown::With(Feature::BatchOperations)),
    ],
    &[
        entry(MenuItem::TaskQueues, "Queues and workers", "task-queues", Shown::Always),
        entry(MenuItem::WorkerDeployments, "Deployments", "worker-deployments", Shown::With(Feature::WorkerDeployments)),
        entry(MenuItem::Quotas, "Quotas", "quotas", Shown::With(Feature::Quotas)),
        entry(MenuItem::LimitRules, "Limits per key", "limit-rules", Shown::With(Feature::LimitRules)),
        entry(MenuItem::NexusEndpoints, "Nexus endpoints", "/nexus-endpoints", Shown::With(Feature::NexusEndpoints)),
        entry(MenuItem::Storage, "Storage", "storage", Shown::Always),
        entry(MenuItem::Server, "Server", "/server", Shown::Always),
        entry(MenuItem::Nodes, "Nodes", "/nodes", Shown::With(Feature::Cluster)),
        entry(MenuItem::Access, "Access and audit", "/access", Shown::WithSignIn),
        entry(MenuItem::Runbooks, "Runbooks", "/runbooks", Shown::UnderMore),
    ],
];

/// A namespace that has none of these yet shows all, because their pages say how to begin.
const KINDS_OF_WORK: [Feature; 3] = [Feature::Workflows, Feature::Jobs, Feature::Functions];

impl MenuItem {
    fn entry(self) -> Option<&'static Entry> {
        GROUPS.into_iter().flatten().find(|entry| entry.place == self)
    }

    fn icon(self) -> &'static str {
        match self {
            Self::Overview | Self::Namespaces => "n-home",
            Self::Workflows => "n-flow",
            Self::Activities => "k-act",
            Self::JobQueues => "n-list",
            Self::Events => "k-signal",
            Self::Functions => "k-code",
            Self::Schedules => "k-timer",
            Self::Batches => "n-many",
            Self::TaskQueues => "n-chip",
            Self::WorkerDeployments => "s-next",
            Self::Quotas | Self::LimitRules => "n-gauge",
            Self::Storage => "n-disk",
            Self::NexusEndpoints => "k-update",
            Self::Server | Self::Nodes => "n-rack",
            Self::Access => "i-key",
            Self::Runbooks => "n-book",
            Self::Find => "i-find",
        }
    }

    pub(crate) fn is_in_namespace(self) -> bool {
        self.entry().is_some_and(|entry| !entry.path.starts_with('/'))
    }
}

pub(crate) struct Navigation<'v> {
    view: &'v View,
    current: MenuItem,
    problems: Option<&'v ListProblemsResponse>,
    features: Vec<Feature>,
}

impl<'v> Navigation<'v> {
    /// It does without what the server does not tell in time.
    pub(crate) async fn read(view: &'v View, current: MenuItem) -> Self {
        let (problems, features) = tokio::join!(view.known_problems(), used_features(view));
        let mut features = features.unwrap_or_default();
        if !KINDS_OF_WORK.iter().any(|kind| features.contains(kind)) {
            features.extend(KINDS_OF_WORK);
        }
        Self { view, current, problems, features }
    }

    /// On a phone, the button opens the list of pages. A popover needs no script.
    pub(crate) fn show(&self) -> Html {
        let problems = self.problems.iter().flat_map(|found| &found.problems);
        let count = problems.filter(|problem| needs_attention(problem)).count();
        let unused = GROUPS.into_iter().flatten().filter(|entry| !self.lists(entry));
        html! {
            nav.nav aria-label="Pages" {
                button type="button" popovertarget="pages" {
                    (icon("i-menu")) "Menu" @if let Some(entry) = self.current.entry() { " " b { (entry.name) } }
                    (badge(i64::try_from(count).unwrap_or(i64::MAX), "to look at"))
                }
                div id="pages" popover {
                    ul { li {
                        a href="/namespaces" title="All namespaces and their settings" aria-current=[self.marks(MenuItem::Namespaces)] {
                            span.soft { "Namespace" } " " b { (self.view.namespace) }
                        }
                    } }
                    @for group in GROUPS {
                        ul { @for entry in group.iter().filter(|entry| self.lists(entry)) { (self.item(entry)) } }
                    }
                    details { summary { "More" } ul { @for entry in unused { (self.item(entry)) } } }
                }
            }
        }
    }

    fn lists(&self, entry: &Entry) -> bool {
        let is_used = match entry.shown {
            Shown::Always => true,
            Shown::With(feature) => self.features.contains(&feature),
            Shown::WithSignIn => self.view.sign_in().is_some(),
            Shown::UnderMore => false,
        };
        is_used || entry.place == self.current || self.attention(entry.place).0 > 0
    }

    fn marks(&self, place: MenuItem) -> Option<&'static str> {
        (place == self.current).then_some("page")
    }

    fn attention(&self, place: MenuItem) -> (i64, &'static str) {
        self.problems.map(|found| attention(found, place)).unwrap_or_default()
    }

    fn item(&self, entry: &Entry) -> Html {
        let address = match entry.path {
            "" => self.view.link([]),
            path if path.starts_with('/') => path.to_owned(),
            path => self.view.link([path]),
        };
        let (count, what) = self.attention(entry.place);
        html! { li { a href=(address) aria-current=[self.marks(entry.place)] { (icon(entry.place.icon())) (entry.name) (badge(count, what)) } } }
    }
}

async fn used_features(view: &View) -> Option<Vec<Feature>> {
    if !view.may(READ) {
        return None;
    }
    let request = ListUsedFeaturesRequest { namespace: view.namespace.clone() };
    Some(view.in_time(view.call(request)).await?.ok()?.features().collect())
}

/// Whether tasks wait in a task queue that no worker polls.
pub(crate) fn lacks_worker(problem: &Problem) -> bool {
    let reason = problem.reason();
    matches!(reason, Reason::NoWorker | Reason::NeverAWorker | Reason::NoWorkerOfBuild)
}

/// How many pieces of recurring work are failing or overdue. A problem whose key has no id stands for many.
pub(crate) fn recurring_problems(found: &ListProblemsResponse) -> i64 {
    let count = |problem: &Problem| match &problem.recurring {
        Some(key) if key.id.is_empty() => problem.count,
        key => i64::from(key.is_some()),
    };
    found.problems.iter().filter(|problem| needs_attention(problem)).map(count).sum()
}

/// How many things of a page need attention, and what they are.
fn attention(found: &ListProblemsResponse, place: MenuItem) -> (i64, &'static str) {
    let count = |is_there: fn(&&Problem) -> bool| {
        let problems = found.problems.iter().filter(|problem| needs_attention(problem));
        i64::try_from(problems.filter(is_there).count()).unwrap_or(i64::MAX)
    };
    match place {
        MenuItem::Workflows => (found.stuck_count, "not progressing"),
        MenuItem::Schedules => (recurring_problems(found), "failing or overdue"),
        MenuItem::JobQueues => (count(|problem| !problem.job_queue.is_empty()), "stuck or failed"),
        MenuItem::Functions => {
            (count(|problem| !problem.function_id.is_empty()), "stuck or failed")
        }
        MenuItem::TaskQueues => (
            count(|problem| lacks_worker(problem) || problem.reason() == Reason::NoJobWorker),
            "without a worker",
        ),
        _ => (0, ""),
    }
}

fn badge(count: i64, what: &str) -> Html {
    html! {
        @if count > 0 { span.n.is-warn title={ (number(count)) " " (what) } { (icon("s-stuck")) (number(count)) } }
    }
}
