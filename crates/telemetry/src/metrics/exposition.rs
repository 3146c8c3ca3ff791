//! The text format of Prometheus.

use std::collections::BTreeMap;
use std::fmt;

use super::histogram::Histogram;
use super::names::{Kind, Metric};

/// The most characters of a label's value. Callers may choose names of a thousand bytes.
const VALUE_LENGTH_MAX: usize = 200;

/// Appends a name as the value of a label. As in Temporal's server, ASCII characters other than letters and digits become
/// `_`. So different names can have the same value, and no value needs escaping. Other scripts stay, or all their names of
/// one length would be the same.
pub(super) fn push_value(to: &mut String, name: &str) {
    let stays = |letter: char| {
        letter.is_ascii_alphanumeric()
            || !(letter.is_ascii() || letter.is_control() || letter.is_whitespace())
    };
    let letters = name.chars().take(VALUE_LENGTH_MAX);
    to.extend(letters.map(|letter| if stays(letter) { letter } else { '_' }));
}

/// The labels of a series, as they stand between its braces.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Labels(String);

impl Labels {
    pub const NONE: Self = Self(String::new());

    pub fn namespace(name: &str) -> Self {
        Self::NONE.with("namespace", name)
    }

    /// Those of the store's metrics. Temporal's server has an operation for each kind of write, and this one has one kind.
    pub fn commits() -> Self {
        Self::NONE.of("history", "Commit")
    }

    #[must_use]
    pub fn with(&self, label: &'static str, value: &str) -> Self {
        let mut text = format!("{}{label}=\"", self.before_more());
        push_value(&mut text, value);
        text.push('"');
        Self(text)
    }

    /// Adds the labels by which Temporal's dashboards select a part of that server.
    #[must_use]
    pub fn of(&self, service_name: &str, operation: &str) -> Self {
        self.with("service_name", service_name).with("operation", operation)
    }

    fn before_more(&self) -> String {
        if self.0.is_empty() { String::new() } else { format!("{},", self.0) }
    }
}

impl fmt::Display for Labels {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, "{{{}}}", self.0) }
    }
}

/// The series of one scrape. Values with the same metric and labels become one series, because Prometheus drops duplicates.
#[derive(Default)]
pub struct Exposition {
    numbers: BTreeMap<&'static Metric, BTreeMap<Labels, f64>>,
    histograms: BTreeMap<&'static Metric, BTreeMap<Labels, Histogram>>,
}

impl Exposition {
    /// Adds to a counter or a gauge.
    pub fn add(&mut self, metric: &'static Metric, labels: &Labels, value: f64) {
        *self.number(metric, labels) += value;
    }

    /// As [`Self::add`], for whole numbers.
    pub fn count(&mut self, metric: &'static Metric, labels: &Labels, count: u64) {
        self.add(metric, labels, count as f64);
    }

    /// Raises a gauge whose values cannot be added up, such as an age.
    pub fn at_least(&mut self, metric: &'static Metric, labels: &Labels, value: f64) {
        let number = self.number(metric, labels);
        *number = number.max(value);
    }

    /// Adds to a histogram. An empty one is left out, because it has 22 series.
    pub fn merge(&mut self, metric: &'static Metric, labels: &Labels, more: &Histogram) {
        debug_assert_eq!(metric.kind, Kind::Histogram, "{}", metric.name);
        if more.count() > 0 {
            let series = self.histograms.entry(metric).or_default();
            series.entry(labels.clone()).or_default().merge(more);
        }
    }

    fn number(&mut self, metric: &'static Metric, labels: &Labels) -> &mut f64 {
        debug_assert_ne!(metric.kind, Kind::Histogram, "{}", metric.name);
        self.numbers.entry(metric).or_default().entry(labels.clone()).or_default()
    }
}

impl fmt::Display for Exposition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (metric, series) in &self.numbers {
            write_head(f, metric)?;
            for (labels, value) in series {
                writeln!(f, "{}{labels} {value}", metric.name)?;
            }
        }
        for (metric, series) in &self.histograms {
            write_head(f, metric)?;
            for (labels, histogram) in series {
                let (name, others, count) = (metric.name, labels.before_more(), histogram.count());
                for (bound, count) in histogram.cumulative() {
                    writeln!(f, "{name}_bucket{{{others}le=\"{bound}\"}} {count}")?;
                }
                writeln!(f, "{name}_bucket{{{others}le=\"+Inf\"}} {count}")?;
                writeln!(f, "{name}_sum{labels} {}", histogram.sum().as_secs_f64())?;
                writeln!(f, "{name}_count{labels} {count}")?;
            }
        }
        Ok(())
    }
}

fn write_head(f: &mut fmt::Formatter<'_>, Metric { name, kind, help }: &Metric) -> fmt::Result {
    let kind = match kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram => "histogram",
    };
    writeln!(f, "# HELP {name} {help}\n# TYPE {name} {kind}")
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::names::{BACKLOG_AGE, BACKLOG_COUNT, PERSISTENCE_LATENCY};
    use super::*;

    fn series(out: &Exposition) -> Vec<String> {
        out.to_string().lines().filter(|line| !line.starts_with('#')).map(Into::into).collect()
    }

    #[test]
    fn names_with_the_same_label_are_one_series() {
        let mut out = Exposition::default();
        for (name, value) in [("a-b", 3.0), ("a_b", 1.5), ("a\"b", 1.0)] {
            out.add(&BACKLOG_COUNT, &Labels::namespace(name), value);
            out.at_least(&BACKLOG_AGE, &Labels::namespace(name), value);
        }
        let expected = [
            r#"approximate_backlog_age_seconds{namespace="a_b"} 3"#,
            r#"approximate_backlog_count{namespace="a_b"} 5.5"#,
        ];
        assert_eq!(series(&out), expected);
    }

    #[test]
    fn a_bucket_has_all_durations_up_to_its_bound() {
        let (mut out, mut histogram) = (Exposition::default(), Histogram::default());
        for micros in [1_000, 1_001, 2_000_000_000] {
            histogram.add(Duration::from_micros(micros));
        }
        out.merge(&PERSISTENCE_LATENCY, &Labels::NONE, &histogram);
        let series = series(&out);
        let line = |index: usize| series[index].strip_prefix("persistence_latency_").unwrap();
        assert_eq!([line(0), line(1)], [r#"bucket{le="0.001"} 1"#, r#"bucket{le="0.002"} 2"#]);
        assert_eq!([line(18), line(19)], [r#"bucket{le="1000"} 2"#, r#"bucket{le="+Inf"} 3"#]);
        assert_eq!([line(20), line(21)], ["sum 2000.002001", "count 3"]);
    }
}
