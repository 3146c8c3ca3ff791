//! Decides which refusals get an entry of their own, and folds the others into entries that count them.
//!
//! Anybody on the network can cause refusals. So each hour has an allowance of entries: one for each source, and one for
//! all sources together, of which a part is reserved for the first entries of each source. Strangers, failed sign-ins and
//! known principals have separate allowances, so that a flood from the network cannot hide what an insider tries. A kind
//! of refusal is only remembered after it has used an allowance, which bounds the memory, too. Every refusal is counted by
//! exactly one entry.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use base::hosts::network;
use engine::values::time::Timestamp;
use store::AuditEntry;
use uuid::Uuid;

use super::action::SIGN_IN;
use super::event::Event;

/// After this time, the allowances begin again and all kinds are forgotten.
const PERIOD: Duration = Duration::from_secs(3600);
const STRANGERS: Allowance = Allowance {
    reserved_per_source: 3,
    per_source: 250,
    group_max: 300,
    group_max_with_reserve: 600,
};
const SIGN_INS: Allowance = Allowance {
    reserved_per_source: 3,
    per_source: 100,
    group_max: 300,
    group_max_with_reserve: 600,
};
const PRINCIPALS: Allowance = Allowance {
    reserved_per_source: 20,
    per_source: 400,
    group_max: 2000,
    group_max_with_reserve: 12_000,
};
/// This many refusals of a kind get an entry at once if they differ, for example in their subject.
const VARIANTS_MAX: usize = 8;
/// The pause between two entries for the repeats of a kind: the first one, and by which factor it grows.
const PAUSE: (Duration, u32) = (Duration::from_secs(1), 4);
/// This many repeats are a burst. It gets its entry as soon as it is over.
const BURST: i64 = 10;
/// Stands for what differs among the refusals that are over the allowance.
pub const VARIOUS: &str = "(various)";

/// How many entries the sources of a group may cause in a period.
#[derive(Clone, Copy)]
struct Allowance {
    /// Each source may cause this many entries even after its group has reached `group_max`.
    reserved_per_source: u32,
    /// The limit of one source.
    per_source: u32,
    /// The limit of the group, apart from reserved entries.
    group_max: u32,
    /// The limit of the group, including reserved entries.
    group_max_with_reserve: u32,
}

impl Allowance {
    /// Whether a source may cause one more entry, after this many of its own and of its group.
    fn has_room(self, of_source: u32, of_group: u32) -> bool {
        let group_max = if of_source < self.reserved_per_source {
            self.group_max_with_reserve
        } else {
            self.group_max
        };
        of_source < self.per_source && of_group < group_max
    }
}

/// Who causes a refusal.
#[derive(Clone, PartialEq, Eq, Hash)]
enum Source {
    /// One principal, or all keys of a namespace.
    Known(String),
    /// Strangers choose their names, so only their address tells them apart.
    Stranger(Option<IpAddr>),
}

/// The refusals of the present period.
pub(super) struct Refusals {
    began: Timestamp,
    strangers: Group,
    /// The failed sign-ins of strangers.
    sign_ins: Group,
    principals: Group,
}

/// The sources that share an allowance.
struct Group {
    allowance: Allowance,
    written: u32,
    sources: HashMap<Source, Kinds>,
    /// The refusals of sources that came when the allowance was used up.
    excess: Option<Repeats>,
    hasher: RandomState,
}

/// The refusals of one source.
#[derive(Default)]
struct Kinds {
    written: u32,
    /// By action, namespace and the hash of the principal. So a stranger's attack on a user is not folded into the other
    /// refusals from its address.
    kinds: HashMap<(&'static str, Uuid, u64), Kind>,
    /// Its refusals of new kinds when an allowance was used up.
    excess: Option<Repeats>,
}

struct Kind {
    /// The hashes of the refusals that have an entry of their own.
    variants: Vec<u64>,
    repeats: Repeats,
}

/// Refusals that have no entry yet.
struct Repeats {
    /// The last of them, and its hash.
    last: Option<(Event, u64)>,
    count: i64,
    /// Whether they differ from each other.
    differ: bool,
    last_time: Timestamp,
    /// When they get an entry.
    due: Timestamp,
    pause: Duration,
}

impl Refusals {
    pub(super) fn new(now: Timestamp) -> Self {
        let [strangers, sign_ins, principals] = [STRANGERS, SIGN_INS, PRINCIPALS].map(Group::new);
        Self { began: now, strangers, sign_ins, principals }
    }

    /// Counts a refusal, and returns the entries to write now. `known_as` names the source, unless it is a stranger.
    pub(super) fn add(
        &mut self,
        event: Event,
        known_as: Option<String>,
        now: Timestamp,
    ) -> Vec<AuditEntry> {
        let mut entries = self.end_period_if_over(now);
        let event = event.shortened();
        let stranger = Source::Stranger(event.address.map(network));
        let (group, source) = match known_as {
            Some(name) => (&mut self.principals, Source::Known(name)),
            None if event.action == SIGN_IN => (&mut self.sign_ins, stranger),
            None => (&mut self.strangers, stranger),
        };
        entries.extend(group.add(source, event, now));
        entries
    }

    /// The entries for repeats that are due, and whether others still wait.
    pub(super) fn take_due(&mut self, now: Timestamp) -> (Vec<AuditEntry>, bool) {
        let (mut entries, mut waits) = (self.end_period_if_over(now), false);
        for group in [&mut self.strangers, &mut self.sign_ins, &mut self.principals] {
            waits |= group.take_due(now, &mut entries);
        }
        (entries, waits)
    }

    /// Begins a new period. Returns the entries for all repeats of the last one.
    pub(super) fn end_period(&mut self, now: Timestamp) -> Vec<AuditEntry> {
        let Self { strangers, sign_ins, principals, .. } = std::mem::replace(self, Self::new(now));
        let mut all = Vec::new();
        for group in [strangers, sign_ins, principals] {
            all.extend(group.excess);
            for source in group.sources.into_values() {
                all.extend(source.kinds.into_values().map(|kind| kind.repeats));
                all.extend(source.excess);
            }
        }
        all.iter_mut().filter_map(|repeats| repeats.take(now)).collect()
    }

    fn end_period_if_over(&mut self, now: Timestamp) -> Vec<AuditEntry> {
        if now.since(self.began) >= PERIOD { self.end_period(now) } else { Vec::new() }
    }
}

impl Group {
    fn new(allowance: Allowance) -> Self {
        let (sources, hasher) = (HashMap::new(), RandomState::new());
        Self { allowance, written: 0, sources, excess: None, hasher }
    }

    fn add(&mut self, source: Source, event: Event, now: Timestamp) -> Option<AuditEntry> {
        let Event { principal, namespace, subject, detail, address, .. } = &event;
        let hash = self.hasher.hash_one((principal, namespace, subject, detail, address));
        let of_source = self.sources.get(&source).map_or(0, |source| source.written);
        let has_room = self.allowance.has_room(of_source, self.written);
        if !has_room && of_source == 0 {
            let event = Event { principal: VARIOUS.into(), address: None, ..excess() };
            self.excess.get_or_insert_with(|| Repeats::new(now)).add(event, 0, now);
            return None;
        }
        let source = self.sources.entry(source).or_default();
        let key = (event.action, event.namespace_id, self.hasher.hash_one(&event.principal));
        if !has_room && !source.kinds.contains_key(&key) {
            let event = Event { principal: event.principal, address: event.address, ..excess() };
            let hash = self.hasher.hash_one(&event.principal);
            source.excess.get_or_insert_with(|| Repeats::new(now)).add(event, hash, now);
            return None;
        }
        let new = || Kind { variants: Vec::new(), repeats: Repeats::new(now) };
        let kind = source.kinds.entry(key).or_insert_with(new);
        if !has_room || kind.variants.len() >= VARIANTS_MAX || kind.variants.contains(&hash) {
            kind.repeats.add(event, hash, now);
            return None;
        }
        kind.variants.push(hash);
        source.written += 1;
        self.written += 1;
        Some(event.refused(0, now))
    }

    /// Returns whether repeats still wait.
    fn take_due(&mut self, now: Timestamp, entries: &mut Vec<AuditEntry>) -> bool {
        let mut waits = false;
        for source in self.sources.values_mut() {
            let kinds = source.kinds.values_mut().map(|kind| &mut kind.repeats);
            for repeats in kinds.chain(&mut source.excess) {
                // The second half of each allowance is for new kinds. Repeats then wait for the end of the period.
                let has_room = source.written < self.allowance.per_source / 2
                    && self.written < self.allowance.group_max / 2;
                if has_room && (repeats.is_due(now) || repeats.is_burst_over(now)) {
                    entries.extend(repeats.take(now));
                    source.written += 1;
                    self.written += 1;
                }
                waits |= repeats.count > 0;
            }
        }
        // The growing pause bounds these entries. They tell the auditor that the log is flooded.
        if let Some(excess) = &mut self.excess {
            if excess.is_due(now) {
                entries.extend(excess.take(now));
            }
            waits |= excess.count > 0;
        }
        waits
    }
}

/// What is recorded of refusals that are over the allowance. They may concern any namespace, so none may read them.
fn excess() -> Event {
    let detail = "more kinds of refusals than the audit log takes in an hour".to_owned();
    Event { action: VARIOUS, detail, ..Event::default() }
}

impl Repeats {
    fn new(now: Timestamp) -> Self {
        let (due, pause) = (now.after(PAUSE.0), PAUSE.0);
        Self { last: None, count: 0, differ: false, last_time: now, due, pause }
    }

    fn add(&mut self, event: Event, hash: u64, now: Timestamp) {
        self.differ |= self.last.as_ref().is_some_and(|(_, last)| *last != hash);
        self.last = Some((event, hash));
        self.count += 1;
        self.last_time = now;
    }

    fn is_due(&self, now: Timestamp) -> bool {
        self.count > 0 && now >= self.due
    }

    fn is_burst_over(&self, now: Timestamp) -> bool {
        self.count >= BURST && now.since(self.last_time) >= PAUSE.0
    }

    /// The entry that stands for all of them.
    fn take(&mut self, now: Timestamp) -> Option<AuditEntry> {
        let (mut event, _) = self.last.take()?;
        if std::mem::take(&mut self.differ) {
            event.detail += " (these refusals differ; this is the last one)";
        }
        self.pause = (self.pause * PAUSE.1).min(PERIOD);
        self.due = now.after(self.pause);
        Some(event.refused(std::mem::take(&mut self.count) - 1, now))
    }
}

#[cfg(test)]
mod tests {
    use super::super::event::shown;
    use super::*;

    fn at(seconds: u64) -> Timestamp {
        Timestamp(0).after(Duration::from_secs(seconds))
    }

    fn refusal(host: u32, namespace: u32, subject: impl ToString) -> Event {
        Event {
            principal: "user:mallory".into(),
            action: "SignalWorkflowExecution",
            namespace_id: Uuid::from_u128(namespace.into()),
            subject: subject.to_string(),
            address: Some(IpAddr::V4(host.into())),
            ..Event::default()
        }
    }

    fn known() -> Option<String> {
        Some("user:mallory".to_owned())
    }

    fn counted(entries: &[AuditEntry]) -> i64 {
        entries.iter().map(|entry| 1 + shown(entry.clone()).repeats).sum()
    }

    #[test]
    fn the_first_refusal_is_written_at_once_and_repeats_ever_more_rarely() {
        let mut refusals = Refusals::new(at(0));
        let (mut entries, mut times) = (Vec::new(), Vec::new());
        for second in 0..=3600 {
            let mut due = refusals.add(refusal(1, 1, "w"), known(), at(second));
            due.extend(refusals.add(refusal(1, 1, "w"), known(), at(second)));
            due.extend(refusals.take_due(at(second)).0);
            times.extend(due.iter().map(|_| second));
            entries.extend(due);
        }
        assert_eq!(times, [0, 1, 5, 21, 85, 341, 1365, 3600, 3600]);
        entries.extend(refusals.end_period(at(3600)));
        assert_eq!(counted(&entries), 2 * 3601);
    }

    #[test]
    fn a_burst_is_counted_when_it_is_over() {
        let mut refusals = Refusals::new(at(0));
        let mut entries = Vec::new();
        for second in [0, 2] {
            (0..100).for_each(|id| {
                entries.extend(refusals.add(refusal(1, 1, id), known(), at(second)))
            });
            let (due, waits) = refusals.take_due(at(second + 1));
            assert!(!waits);
            assert!(shown(due[0].clone()).detail.contains("differ"));
            entries.extend(due);
        }
        assert_eq!((entries.len(), counted(&entries)), (VARIANTS_MAX + 2, 200));
    }

    #[test]
    fn floods_leave_each_other_source_its_first_entries() {
        let sign_in = |host, number| Event { action: SIGN_IN, ..refusal(host, number, "") };
        let mut refusals = Refusals::new(at(0));
        let mut written = |host: u32, count| {
            let mut written = [0; 3];
            for number in 0..count {
                let name = Some(host.to_string());
                written[0] += refusals.add(refusal(host, number, ""), None, at(0)).len() as u32;
                written[1] += refusals.add(sign_in(host, number), None, at(0)).len() as u32;
                written[2] += refusals.add(refusal(host, number, ""), name, at(0)).len() as u32;
            }
            written
        };
        let groups = [STRANGERS, SIGN_INS, PRINCIPALS];
        assert_eq!(written(0, 500), groups.map(|group| group.per_source));
        for host in 1..10 {
            written(host, 500);
        }
        for host in 10..90 {
            assert_eq!(written(host, 50), groups.map(|group| group.reserved_per_source));
        }
    }

    #[test]
    fn a_flood_is_bounded_and_hides_nobody_else() {
        let mut refusals = Refusals::new(at(0));
        let mut entries = Vec::new();
        for number in 0..5_000 {
            entries.extend(refusals.add(refusal(1, number, number), None, at(0)));
        }
        assert_eq!(entries.len(), STRANGERS.per_source as usize);
        entries.extend(refusals.add(refusal(2, 1, "another stranger"), None, at(0)));
        assert_eq!(entries.last().unwrap().subject, "another stranger");
        for number in 0..20_000 {
            let now = at(u64::from(number) / 100);
            entries.extend(refusals.add(refusal(number % 5000, number, number), None, now));
            if number % 100 == 0 {
                entries.extend(refusals.take_due(now).0);
            }
        }
        assert!(refusals.strangers.sources.len() <= STRANGERS.group_max_with_reserve as usize);
        assert!(entries.iter().any(|entry| entry.principal == VARIOUS));
        assert_eq!(refusals.add(refusal(1, 1, "an insider"), known(), at(200)).len(), 1);
        entries.extend(refusals.take_due(at(3600)).0);
        assert!(entries.len() <= 3 * STRANGERS.group_max_with_reserve as usize + 10);
        assert_eq!(counted(&entries), 25_001);
        assert_eq!(refusals.add(refusal(1, 1, "an hour later"), None, at(3600)).len(), 1);
    }
}
