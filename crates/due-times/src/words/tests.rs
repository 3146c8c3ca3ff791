use super::*;

/// A set such as `0`, `1-5`, `0-45/15` or `*`.
fn ranges(text: &str, [first, last]: [i32; 2]) -> Vec<Range> {
    let range = |text: &str| {
        let (span, step) = text.split_once('/').unwrap_or((text, "0"));
        let (start, end) = span.split_once('-').unwrap_or((span, "0"));
        Range {
            start: start.parse().unwrap(),
            end: end.parse().unwrap(),
            step: step.parse().unwrap(),
        }
    };
    match text {
        "*" => vec![Range { start: first, end: last, step: 1 }],
        text => text.split(',').map(range).collect(),
    }
}

/// A calendar from the fields of a cron string: minute, hour, day of month, month, day of week.
fn cron(text: &str) -> StructuredCalendarSpec {
    let fields: Vec<&str> = text.split(' ').collect();
    StructuredCalendarSpec {
        second: ranges(fields.get(5).unwrap_or(&"0"), [0, 59]),
        minute: ranges(fields[0], [0, 59]),
        hour: ranges(fields[1], [0, 23]),
        day_of_month: ranges(fields[2], [1, 31]),
        month: ranges(fields[3], [1, 12]),
        day_of_week: ranges(fields[4], [0, 6]),
        ..StructuredCalendarSpec::default()
    }
}

fn said(text: &str) -> String {
    words(&ScheduleSpec { structured_calendar: vec![cron(text)], ..ScheduleSpec::default() })
}

fn every(seconds: i64, phase: i64) -> String {
    let span = |seconds| Some(proto::Duration { seconds, nanos: 0 });
    let interval = IntervalSpec { interval: span(seconds), phase: span(phase) };
    words(&ScheduleSpec { interval: vec![interval], ..ScheduleSpec::default() })
}

#[test]
fn intervals_have_their_largest_unit() {
    let cases = [
        (every(1, 0), "every second"),
        (every(900, 0), "every 15 minutes"),
        (every(3600, 0), "every hour"),
        (every(5400, 0), "every 90 minutes"),
        (every(86_400, 7200), "every day, moved by 2 hours"),
        (every(604_800, 0), "every 7 days"),
        (every(61, 0), "every 61 seconds"),
        (every(0, 0), "every second"),
    ];
    for (said, expected) in cases {
        assert_eq!(said, expected);
    }
}

#[test]
fn calendars_are_said_in_words() {
    let cases = [
        ("0 2 * * *", "every day at 02:00"),
        ("30 5 * * 1-5", "Monday to Friday at 05:30"),
        ("0 10 * * 5", "Friday at 10:00"),
        ("0 10 * * 0,6", "Saturday and Sunday at 10:00"),
        ("0 4 1 * *", "first day of the month at 04:00"),
        ("0 4 15 * *", "day 15 of the month at 04:00"),
        ("0 4 1,15 * *", "days 1 and 15 of the month at 04:00"),
        ("0 4 24 12 *", "24 December at 04:00"),
        (
            "0 4 1 1,4,7,10 *",
            "first day of the month at 04:00, only in January, April, July and October",
        ),
        ("0 4 * 3-5 1", "Monday at 04:00, only in March to May"),
        ("0 9 1-7 * 1", "first Monday of the month at 09:00"),
        ("0 9 22-28 * 0", "fourth Sunday of the month at 09:00"),
        ("0 8-18 * * *", "every hour, 08:00 to 18:00"),
        ("10 8-18 * * 1-5", "every hour, 08:10 to 18:10, Monday to Friday"),
        ("0 * * * *", "every hour"),
        ("5 * * * *", "every hour, 5 min past"),
        ("5,35 * * * *", "every hour, 5 and 35 min past"),
        ("0,10 * * * *", "every hour, 0 and 10 min past"),
        ("* * * * *", "every minute"),
        ("0-59/15 * * * *", "every 15 minutes"),
        ("0-59/15 8-17 * * *", "every 15 minutes, 08:00 to 17:45"),
        ("0-59/5 3 * * *", "every 5 minutes, 03:00 to 03:55"),
        ("0 6,12,18 * * *", "every day at 06:00, 12:00 and 18:00"),
        ("0,30 9 * * *", "every day at 09:00 and 09:30"),
        ("0 0-23/2 * * *", "every 2 hours, 00:00 to 22:00"),
        ("30 1-23/2 * * *", "every 2 hours, 01:30 to 23:30"),
        ("0 0-23/6 * * *", "every day at 00:00, 06:00, 12:00 and 18:00"),
        ("* * * * * *", "every second"),
        ("* * * * * 0-59/10", "every 10 seconds"),
        ("0 2 * * * 30", "every day at 02:00:30"),
    ];
    for (text, expected) in cases {
        assert_eq!(said(text), expected, "{text}");
    }
}

#[test]
fn what_has_no_words_is_shown_as_it_is() {
    let cases = [
        // Seven does not divide an hour, so the last pause is shorter.
        ("0-59/7 * * * *", "second 0, minute 0-59/7"),
        ("0 0-23/5 * * *", "second 0, minute 0, hour 0-23/5"),
        ("0 9 13 * 5", "second 0, minute 0, hour 9, day of month 13, day of week 5"),
        ("0 9 1-7 * 1,2", "second 0, minute 0, hour 9, day of month 1-7, day of week 1,2"),
        ("0 9,10,12,15,19 * * *", "second 0, minute 0, hour 9,10,12,15,19"),
        ("0,1 * * * * 0,5", "second 0,5, minute 0,1"),
        ("0 1-22 * * * 7", "second 7, minute 0, hour 1-22"),
    ];
    for (text, expected) in cases {
        assert_eq!(said(text), expected, "{text}");
    }
    let empty = StructuredCalendarSpec { hour: Vec::new(), ..cron("0 2 * * *") };
    assert_eq!(calendar(&empty), "never (second 0, minute 0, hour none)");
}

#[test]
fn several_rules_exclusions_and_years_are_all_said() {
    let in_2027 = StructuredCalendarSpec { year: ranges("2027", [0, 0]), ..cron("0 2 * * *") };
    let spec = ScheduleSpec {
        structured_calendar: vec![in_2027, cron("0 4 * * 1")],
        exclude_structured_calendar: vec![
            cron("* * 25 12 * *"),
            cron("* * * * 0,6 *"),
            cron("0 2 1 1 *"),
        ],
        ..ScheduleSpec::default()
    };
    assert_eq!(
        words(&spec),
        "every day at 02:00, only in 2027; also Monday at 04:00; except 25 December, or Saturday and Sunday, \
         or second 0, minute 0, hour 2, day of month 1, month 1"
    );
    assert_eq!(words(&ScheduleSpec::default()), "only when somebody runs it");
}

#[test]
fn times_of_day_have_a_zone() {
    let spec = |name: &str| ScheduleSpec {
        structured_calendar: vec![cron("0 2 * * *")],
        timezone_name: name.to_owned(),
        ..ScheduleSpec::default()
    };
    assert_eq!(zone(&spec("Europe/Berlin")).as_deref(), Some("Berlin time"));
    assert_eq!(zone(&spec("America/New_York")).as_deref(), Some("New York time"));
    assert_eq!(zone(&spec("")).as_deref(), Some("UTC"));
    assert_eq!(zone(&ScheduleSpec::default()), None);
}

#[test]
fn rules_can_be_edited_as_cron_strings() {
    let comment = StructuredCalendarSpec { comment: "nightly".to_owned(), ..cron("0 2 * * 1-5") };
    let span = |seconds| Some(proto::Duration { seconds, nanos: 0 });
    let spec = ScheduleSpec {
        structured_calendar: vec![comment, cron("0-59/15 8,20 1 * * 30")],
        interval: vec![IntervalSpec { interval: span(5400), phase: span(300) }],
        ..ScheduleSpec::default()
    };
    let expected = "@every 90m/5m\n0 2 * * 1-5 # nightly\n30 0-59/15 8,20 1 * * *";
    assert_eq!(lines(&spec).as_deref(), Some(expected));
    let empty = StructuredCalendarSpec { hour: Vec::new(), ..cron("0 2 * * *") };
    assert_eq!(lines(&ScheduleSpec { structured_calendar: vec![empty], ..spec }), None);
}

#[test]
fn an_interval_keeps_its_options_in_its_line() {
    let text = "@every 5s # steadfast: catch-up=once";
    let mut spec = ScheduleSpec { cron_string: vec![text.to_owned()], ..ScheduleSpec::default() };
    crate::spec::canonicalize(&mut spec).unwrap();
    assert_eq!(lines(&spec).as_deref(), Some(text));
    assert!(options::catches_up_once(&spec));
}

#[test]
fn a_numbered_weekday_is_monthly() {
    for (day, expected) in
        [("SUN#L", "last Sunday"), ("5#-1", "last Friday"), ("7#02,", "second Sunday")]
    {
        let mut spec =
            ScheduleSpec { cron_string: vec![format!("0 9 * * {day}")], ..ScheduleSpec::default() };
        crate::spec::canonicalize(&mut spec).unwrap();
        assert_eq!(words(&spec), format!("{expected} of the month at 09:00"));
    }
}
