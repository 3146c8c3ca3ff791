//! Durations.

use std::time::Duration;

/// A duration at a glance: "0.9 s", "41 min", "2 min 5 s", "13 days".
pub fn rounded(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let (large, small, names) = match seconds {
        0 if duration.subsec_millis() < 100 => return format!("{} ms", duration.as_millis()),
        0..10 => return format!("{:.1} s", duration.as_secs_f64()).replace(".0 s", " s"),
        10..60 => return format!("{seconds} s"),
        60..600 => (seconds / 60, seconds % 60, ["min", "s"]),
        600..3600 => (seconds / 60, 0, ["min", ""]),
        3600..36_000 => (seconds / 3600, seconds % 3600 / 60, ["h", "min"]),
        36_000..172_800 => (seconds / 3600, 0, ["h", ""]),
        _ => (seconds / 86_400, 0, ["days", ""]),
    };
    let [large_name, small_name] = names;
    match small {
        0 => format!("{large} {large_name}"),
        _ => format!("{large} {large_name} {small} {small_name}"),
    }
}

/// A duration in its two largest units, for limits that people have set: "90 ms", "11 min 5 s".
pub fn precise(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let pair = |large: u64, name: &str, small: u64, small_name: &str| match small {
        0 => format!("{large} {name}"),
        _ => format!("{large} {name} {small} {small_name}"),
    };
    match seconds {
        0 => format!("{} ms", duration.as_millis()),
        1..60 => format!("{seconds} s"),
        60..3600 => pair(seconds / 60, "min", seconds % 60, "s"),
        3600..172_800 => pair(seconds / 3600, "h", seconds % 3600 / 60, "min"),
        _ => format!("{} days", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_their_largest_units() {
        let text = |seconds: f64| rounded(Duration::from_secs_f64(seconds));
        let shown = [0.012, 0.9, 4.0, 59.0, 65.0, 660.0, 7_500.0, 100_000.0, 1_200_000.0].map(text);
        let expected = [
            "12 ms",
            "0.9 s",
            "4 s",
            "59 s",
            "1 min 5 s",
            "11 min",
            "2 h 5 min",
            "27 h",
            "13 days",
        ];
        assert_eq!(shown, expected);
    }
}
