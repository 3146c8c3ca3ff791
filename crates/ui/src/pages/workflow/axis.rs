//! The time axis: where a moment is, which long waits are folded, and which times are written above it.

use crate::kit::words::span_text;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// Room before the first moment and after the last one, in percent of the width.
const MARGINS: (f64, f64) = (1.7, 4.0);
/// The width of a folded wait.
const FOLD: f64 = 9.0;
const FOLDS_MAX: usize = 3;
/// A folded wait that ends now leaves this room for the time of day.
const NOW: f64 = 7.0;
/// Shorter waits are never folded.
const FOLD_SECONDS_MIN: f64 = 60.0;
/// Widths of the axis in pixels, each with the class that the style sheet shows from this width on.
const WIDTHS: [(f64, &str); 5] =
    [(356.0, ""), (540.0, "medium"), (840.0, "wide"), (ZOOMED, "fine"), (4.0 * ZOOMED, "finest")];
/// The narrowest axis that is zoomed.
const ZOOMED: f64 = 1_400.0;
/// Pixels of a character in a wide font, and of a bold one.
const CHARACTER: (f64, f64) = (6.5, 7.3);
/// Pixels between a tick and the texts beside it.
const GAP: f64 = 6.0;
/// Roughly as many ticks as a wide screen has room for.
const TICKS: f64 = 7.0;
/// Distances between ticks that people read easily, in seconds.
const STEPS: [f64; 28] = [
    0.001,
    0.005,
    0.01,
    0.05,
    0.1,
    0.5,
    1.0,
    2.0,
    5.0,
    10.0,
    30.0,
    60.0,
    120.0,
    300.0,
    600.0,
    900.0,
    1_800.0,
    3_600.0,
    7_200.0,
    10_800.0,
    21_600.0,
    43_200.0,
    86_400.0,
    172_800.0,
    604_800.0,
    2_592_000.0,
    7_776_000.0,
    31_536_000.0,
];

/// A stretch of time, and where it is on the axis in percent.
#[derive(Debug, Clone, Copy)]
struct Segment {
    from: f64,
    to: f64,
    x: f64,
    width: f64,
    folded: bool,
}

#[derive(Debug)]
pub(crate) struct Axis {
    origin: Timestamp,
    segments: Vec<Segment>,
}

/// A wait that is folded: where, and how long it is.
pub(crate) struct Fold {
    pub(crate) x: f64,
    pub(crate) width: f64,
    pub(crate) length: std::time::Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LabelKind {
    /// Now, or when the workflow closed.
    End,
    Fold,
    Tick,
    /// Only for an axis that is zoomed.
    FineTick,
}

/// A text above the axis.
#[derive(Debug)]
pub(crate) struct Label {
    pub(crate) kind: LabelKind,
    pub(crate) x: f64,
    pub(crate) text: String,
}

impl Label {
    /// Whether the text is on the left of its place.
    pub(crate) fn is_before(&self) -> bool {
        self.kind == LabelKind::End && self.x > 50.0
    }

    /// The pixels that it covers on an axis of this width.
    fn covers(&self, width: f64) -> (f64, f64) {
        let (x, characters) = (self.x / 100.0 * width, self.text.len() as f64);
        match self.kind {
            LabelKind::End if self.is_before() => (x - characters * CHARACTER.1, x),
            LabelKind::End => (x, x + characters * CHARACTER.1),
            LabelKind::Fold => (x, x + characters * CHARACTER.0),
            LabelKind::Tick | LabelKind::FineTick => (x, x + characters * CHARACTER.0 + GAP),
        }
    }
}

fn seconds(time: Timestamp, origin: Timestamp) -> f64 {
    time.duration_since(origin).as_secs_f64()
}

impl Axis {
    /// An axis from the first to the last of `moments`. Long waits between them are folded, unless it is to scale.
    pub(crate) fn new(mut moments: Vec<Timestamp>, now: Timestamp, to_scale: bool) -> Self {
        moments.sort_unstable();
        moments.dedup();
        let origin = moments.first().copied().unwrap_or_default();
        let moments: Vec<f64> = moments.into_iter().map(|moment| seconds(moment, origin)).collect();
        let end = moments.last().copied().unwrap_or_default().max(0.001);
        let folded = if to_scale { Vec::new() } else { long_waits(&moments) };

        let folds: f64 = folded.iter().map(|(from, to)| to - from).sum();
        let now = seconds(now, origin);
        let width = |to: f64| if to == now { FOLD + NOW } else { FOLD };
        let room =
            100.0 - MARGINS.0 - MARGINS.1 - folded.iter().map(|(_, to)| width(*to)).sum::<f64>();
        let scale = room / (end - folds).max(0.001);
        let mut segments = Vec::new();
        let (mut time, mut x) = (0.0, MARGINS.0);
        let mut add = |from: f64, to: f64, width: f64, folded: bool| {
            segments.push(Segment { from, to, x, width, folded });
            x += width;
        };
        for (from, to) in folded {
            add(time, from, (from - time) * scale, false);
            add(from, to, width(to), true);
            time = to;
        }
        add(time, end, (end - time) * scale, false);
        Self { origin, segments }
    }

    /// Where a moment is, in percent of the width.
    pub(crate) fn x(&self, time: Timestamp) -> f64 {
        self.place(seconds(time, self.origin))
    }

    fn place(&self, time: f64) -> f64 {
        let segment =
            self.segments.iter().find(|segment| time <= segment.to).or(self.segments.last());
        segment.map_or(0.0, |segment| {
            let share = (time - segment.from) / (segment.to - segment.from).max(f64::MIN_POSITIVE);
            segment.x + share.clamp(0.0, 1.0) * segment.width
        })
    }

    pub(crate) fn folds(&self) -> impl Iterator<Item = Fold> {
        self.segments.iter().filter(|segment| segment.folded).map(|segment| Fold {
            x: segment.x,
            width: FOLD,
            length: std::time::Duration::from_secs_f64(segment.to - segment.from),
        })
    }

    /// The texts above the axis, each with the class of the narrowest axis that has room for it. `text` is for `end`.
    pub(crate) fn labels(
        &self,
        zone: &TimeZone,
        end: Timestamp,
        text: String,
    ) -> Vec<(Label, &'static str)> {
        let folds = self.folds().map(|fold| Label {
            kind: LabelKind::Fold,
            x: fold.x,
            text: span_text(fold.length),
        });
        let mut waiting: Vec<Label> = folds.chain(self.ticks(zone)).collect();
        let mut placed = vec![(Label { kind: LabelKind::End, x: self.x(end), text }, "")];
        for (width, class) in WIDTHS {
            for label in std::mem::take(&mut waiting) {
                let (from, to) = label.covers(width);
                let mut others = placed.iter().map(|(other, _)| other.covers(width));
                let fits = to <= width && others.all(|other| to <= other.0 || other.1 <= from);
                if fits && (label.kind != LabelKind::FineTick || width >= ZOOMED) {
                    placed.push((label, class));
                } else {
                    waiting.push(label);
                }
            }
        }
        placed
    }

    /// Round times of the zone.
    fn ticks(&self, zone: &TimeZone) -> Vec<Label> {
        let open = || self.segments.iter().filter(|segment| !segment.folded);
        let (length, width) = open().fold((0.0, 0.0), |(length, width), segment| {
            (length + segment.to - segment.from, width + segment.width)
        });
        // The part of the axis that is not folded has as many ticks as its width allows.
        let wanted = length / (TICKS * width / 100.0).max(1.0);
        let index = STEPS.iter().position(|step| *step >= wanted).unwrap_or(STEPS.len() - 1);
        let (step, fine) = (STEPS[index], STEPS[index.saturating_sub(2)]);
        let offset = f64::from(zone.to_offset(self.origin).seconds());
        let start = self.origin.as_duration().as_secs_f64() + offset;

        let mut ticks = Vec::new();
        for (distance, kind) in [(step, LabelKind::Tick), (fine, LabelKind::FineTick)] {
            for segment in open() {
                let first = ((start + segment.from) / distance).ceil();
                let last = ((start + segment.to) / distance).floor();
                for number in 0..((last - first).max(-1.0) + 1.0).min(200.0) as u32 {
                    let time = (first + f64::from(number)) * distance - start;
                    ticks.push(Label {
                        kind,
                        x: self.place(time),
                        text: self.text(time, distance, zone),
                    });
                }
            }
        }
        ticks
    }

    fn text(&self, time: f64, distance: f64, zone: &TimeZone) -> String {
        let time = SignedDuration::try_from_secs_f64(time).unwrap_or_default();
        // Half a millisecond more, because a fraction may be just below a whole second.
        let time =
            self.origin.checked_add(time + SignedDuration::from_micros(500)).unwrap_or(self.origin);
        // Always with the hour, because people read "17:00" as five o'clock.
        let format = match distance {
            ..0.1 => "%H:%M:%S%.3f",
            ..1.0 => "%H:%M:%S%.1f",
            ..60.0 => "%H:%M:%S",
            ..86_400.0 => "%H:%M",
            _ => "%-d %b",
        };
        time.to_zoned(zone.clone()).strftime(format).to_string()
    }
}

/// The waits that would leave no room for the rest: each is longer than everything that remains, in order of time.
fn long_waits(moments: &[f64]) -> Vec<(f64, f64)> {
    let mut waits: Vec<(f64, f64)> = moments.windows(2).map(|pair| (pair[0], pair[1])).collect();
    waits.sort_by(|a, b| (b.1 - b.0).total_cmp(&(a.1 - a.0)));
    let total: f64 = waits.iter().map(|(from, to)| to - from).sum();
    let mut rest = total;
    let mut folded = 0;
    for (index, (from, to)) in waits.iter().take(FOLDS_MAX).enumerate() {
        rest -= to - from;
        // If only one other wait remains, the room would show nothing.
        let next = waits.get(index + 1).map_or(0.0, |(from, to)| to - from);
        if to - from >= FOLD_SECONDS_MIN && to - from > 2.0 * rest && rest - next > 0.001 {
            folded = index + 1;
        }
    }
    waits.truncate(folded);
    waits.sort_by(|a, b| a.0.total_cmp(&b.0));
    waits
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_second(1_773_700_000 + seconds).expect("valid")
    }

    fn axis(seconds: &[i64]) -> Axis {
        Axis::new(seconds.iter().copied().map(at).collect(), at(0), false)
    }

    #[test]
    fn positions_follow_time() {
        let axis = axis(&[0, 10, 20, 30, 40]);
        let places = [0, 10, 20, 30, 40].map(|second| axis.x(at(second)));
        assert!(
            (places[0] - MARGINS.0).abs() < 0.01 && (places[4] - 96.0).abs() < 0.01,
            "{places:?}"
        );
        assert!((places[2] - places[1] - (places[4] - places[3])).abs() < 0.01, "{places:?}");
        assert_eq!(axis.folds().count(), 0);
        assert!(axis.x(at(-100)) >= 0.0 && axis.x(at(1_000_000)) <= 100.0);
    }

    #[test]
    fn long_waits_are_folded_unless_the_axis_is_to_scale() {
        // 40 minutes of work, 10 hours until now, 13 hours until one timer, and 13 days until the other.
        let moments = [0, 660, 1_700, 2_500, 38_500, 85_300, 1_208_500];
        let axis = axis(&moments);
        let lengths: Vec<_> = axis.folds().map(|fold| fold.length.as_secs()).collect();
        assert_eq!(lengths, [36_000, 46_800, 1_123_200]);
        assert!(axis.x(at(2_500)) - axis.x(at(0)) > 50.0);
        let to_scale = Axis::new(moments.into_iter().map(at).collect(), at(0), true);
        assert_eq!(to_scale.folds().count(), 0);
    }

    #[test]
    fn short_or_equal_waits_are_not_folded() {
        assert_eq!(axis(&[0, 1, 50]).folds().count(), 0);
        assert_eq!(axis(&[0, 300, 600, 900, 1_200]).folds().count(), 0);
        assert_eq!(axis(&[0, 100_000]).folds().count(), 0);
        assert_eq!(axis(&[]).folds().count(), 0);
    }

    #[test]
    fn no_wait_is_folded_to_make_room_for_a_shorter_one() {
        let axis = axis(&[0, 1, 75, 1_209_601]);
        assert_eq!(axis.folds().count(), 1);
        assert!(axis.x(at(1)) < 5.0);
    }

    #[test]
    fn ticks_are_round_times_of_day() {
        let zone = TimeZone::get("Asia/Kolkata").expect("bundled");
        let first = |end| axis(&[0, end]).ticks(&zone).remove(0).text;
        assert_eq!([2, 100, 3_700].map(first), ["03:56:40.0", "03:57:00", "04:00"]);
    }
}
