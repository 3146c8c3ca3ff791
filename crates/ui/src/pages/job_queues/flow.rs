//! The flow of a job as a tree: its ancestors, and the descendants of the nearest one.

use std::collections::BTreeMap;

use crate::kit::api::Failure;
use crate::kit::component::job::{brief_jobs, style_of_job};
use crate::kit::component::{name, st, style};
use crate::kit::values::Values;
use crate::kit::view::View;
use crate::kit::words::number;
use futures_util::future::try_join_all;
use maud::{Html, html};
use proto::steadfast::api::v1::Condition;
use proto::steadfast::jobs::v1::{Child, ChildState, Job, JobState, ListChildren};

use super::calls::{job_address, queue_name};
use super::state::signed;

const ANCESTORS_MAX: usize = 8;
/// For how many parents the children are read.
const PARENTS_MAX: usize = 12;
/// How many children in one state are shown of the page's job, and of any other.
const CHILDREN_MAX: (u32, u32) = (20, 5);
/// No further parent is opened when the tree has this many jobs.
const JOBS_MAX: usize = 100;

struct Node {
    queue: String,
    id: String,
    /// Missing if it is removed.
    job: Option<Job>,
    /// How its parent has it, if that is known.
    as_child: Option<ChildState>,
    /// Indexes in the tree.
    children: Vec<usize>,
}

/// The first node is the page's job.
pub(super) struct Tree {
    nodes: Vec<Node>,
    root: usize,
    /// How many children in each state are left out before those of the page's job.
    skip: u64,
}

impl Node {
    fn of(queue: &str, id: &str, job: Option<Job>) -> Self {
        Self {
            queue: queue.to_owned(),
            id: id.to_owned(),
            job,
            as_child: None,
            children: Vec::new(),
        }
    }

    /// The states with the most telling one first.
    fn counts(&self) -> [(ChildState, u64); 4] {
        let counts = self.job.as_ref().and_then(|job| job.children).unwrap_or_default();
        [
            (ChildState::Failed, counts.failed),
            (ChildState::Pending, counts.pending),
            (ChildState::Ignored, counts.ignored),
            (ChildState::Completed, counts.completed),
        ]
    }

    fn child_count(&self) -> u64 {
        self.counts().into_iter().map(|(_, count)| count).sum()
    }
}

async fn get(view: &View, queue: String, ids: Vec<String>) -> Result<(String, Vec<Job>), Failure> {
    let jobs = brief_jobs(view, &queue, ids).await?;
    Ok((queue, jobs))
}

async fn children(view: &View, queue: String, list: ListChildren) -> Result<Vec<Child>, Failure> {
    Ok(view.job_queue(&queue).children(list).await?.children)
}

impl Tree {
    /// `None` if the job is in no flow.
    pub(super) async fn read(
        view: &View,
        job: &Job,
        values: &Values,
    ) -> Result<Option<Self>, Failure> {
        if job.parent.is_none() && job.children.is_none() {
            return Ok(None);
        }
        let nodes = vec![Node::of(&queue_name(view), &job.id, Some(job.clone()))];
        let mut tree = Self { nodes, root: 0, skip: values.parsed("children").unwrap_or(0) };
        tree.add_ancestors(view).await?;
        let (mut level, mut room) = (Vec::from_iter(0..tree.nodes.len()), PARENTS_MAX);
        while tree.nodes.len() < JOBS_MAX {
            level.retain(|index| tree.nodes[*index].child_count() > 0);
            level.truncate(room);
            if level.is_empty() {
                break;
            }
            room -= level.len();
            level = tree.add_children(view, &level).await?;
        }
        Ok(Some(tree))
    }

    fn has(&self, queue: &str, id: &str) -> bool {
        self.nodes.iter().any(|node| node.id == id && node.queue == queue)
    }

    async fn add_ancestors(&mut self, view: &View) -> Result<(), Failure> {
        for _ in 0..ANCESTORS_MAX {
            let parent = self.nodes[self.root].job.as_ref().and_then(|job| job.parent.clone());
            // A job can become the child of its own descendant.
            let Some(parent) = parent.filter(|it| !self.has(&it.queue, &it.id)) else { break };
            let (queue, mut found) = get(view, parent.queue, vec![parent.id.clone()]).await?;
            self.nodes.push(Node {
                children: vec![self.root],
                ..Node::of(&queue, &parent.id, found.pop())
            });
            self.root = self.nodes.len() - 1;
        }
        Ok(())
    }

    /// Returns the new nodes.
    async fn add_children(
        &mut self,
        view: &View,
        parents: &[usize],
    ) -> Result<Vec<usize>, Failure> {
        let (mut places, mut reads) = (Vec::new(), Vec::new());
        for &index in parents {
            let node = &self.nodes[index];
            let (limit, skip) =
                if index == 0 { (CHILDREN_MAX.0, self.skip) } else { (CHILDREN_MAX.1, 0) };
            for (state, _) in node.counts().into_iter().filter(|(_, count)| *count > skip) {
                let list = ListChildren {
                    id: node.id.clone(),
                    state: state.into(),
                    limit,
                    skip,
                    ..ListChildren::default()
                };
                places.push((index, state));
                reads.push(children(view, node.queue.clone(), list));
            }
        }
        let (first, mut ids) = (self.nodes.len(), BTreeMap::<String, Vec<String>>::new());
        for ((parent, state), found) in places.into_iter().zip(try_join_all(reads).await?) {
            for Child { queue, id, .. } in found {
                if !self.has(&queue, &id) {
                    let index = self.nodes.len();
                    self.nodes[parent].children.push(index);
                    self.nodes.push(Node { as_child: Some(state), ..Node::of(&queue, &id, None) });
                    ids.entry(queue).or_default().push(id);
                }
            }
        }
        let reads = Vec::from_iter(ids.into_iter().map(|(queue, ids)| get(view, queue, ids)));
        for (queue, jobs) in try_join_all(reads).await? {
            for job in jobs {
                if let Some(node) = self.nodes[first..]
                    .iter_mut()
                    .find(|node| node.id == job.id && node.queue == queue)
                {
                    node.job = Some(job);
                }
            }
        }
        Ok(Vec::from_iter(first..self.nodes.len()))
    }

    pub(super) fn shown(&self, view: &View) -> Html {
        let above = self.nodes[self.root].job.as_ref().and_then(|job| job.parent.as_ref());
        html! {
            section aria-labelledby="flow" {
                div.head {
                    h2 id="flow" { "Flow" }
                    @if let Some(above) = above { a href={ (job_address(view, &above.queue, &above.id)) "#flow" } { "Further up" } }
                }
                ul.tree.of-jobs { (self.branch(view, self.root)) }
            }
        }
    }

    fn branch(&self, view: &View, index: usize) -> Html {
        let node = &self.nodes[index];
        let address = job_address(view, &node.queue, &node.id);
        let next = self.skip.saturating_add(CHILDREN_MAX.0.into());
        let has_next_page = index == 0 && node.counts().into_iter().any(|(_, count)| count > next);
        let hidden = node.child_count().saturating_sub(node.children.len() as u64);
        html! {
            li {
                (line(node, &address, index == 0))
                @if node.child_count() > 0 || !node.children.is_empty() {
                    ul {
                        @for child in &node.children { (self.branch(view, *child)) }
                        @if hidden > 0 {
                            @let counts = node.counts().into_iter().filter(|(_, count)| *count > 0);
                            @let counts = counts.map(|(state, count)| format!("{} {}", number(signed(count)), word(state)));
                            li.soft {
                                "Its children: " (Vec::from_iter(counts).join(", ")) ". "
                                @if has_next_page { a href={ (address) "?children=" (next) "#flow" } { "Show the next ones" } }
                                @else if index > 0 || self.skip > 0 { a href={ (address) "#flow" } { "Show them" } }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn word(state: ChildState) -> &'static str {
    match state {
        ChildState::Pending => "pending",
        ChildState::Completed => "completed",
        ChildState::Ignored => "failed and ignored",
        ChildState::Failed => "failed",
    }
}

fn line(node: &Node, address: &str, is_current: bool) -> Html {
    let place = html! { " " span.soft { "in " (name::shown(&node.queue, 100)) } };
    let Some(job) = &node.job else {
        return html! {
            (st(&style(Condition::Canceled), "Removed")) " " span.id { (name::id(&node.id, 100)) } (place)
            @if let Some(state) = node.as_child { span.soft { ", " (word(state)) } }
        };
    };
    let style = style_of_job(job);
    html! {
        (st(&style, style.word)) " "
        a href=(address) aria-current=[is_current.then_some("page")] { (name::shown(&job.name, 100)) " " span.id { (name::id(&job.id, 100)) } }
        (place)
        @if let Some(error) = job.error.as_ref().filter(|_| job.state() != JobState::Completed) { " " span.c.(style.class) { (name::shown(error, 150)) } }
        @if node.as_child == Some(ChildState::Ignored) { span.soft { ", ignored by its parent" } }
    }
}
