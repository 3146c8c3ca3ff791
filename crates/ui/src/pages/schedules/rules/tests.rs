use super::*;

fn clear(line: &str) -> Vec<String> {
    match read(line) {
        Ok(Rule::Clear(lines)) => lines,
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn the_words_of_the_pages_are_read_again() {
    for words in [
        "every day at 02:00",
        "every day at 02:00:30",
        "Monday to Friday at 05:30",
        "Saturday and Sunday at 10:00",
        "first day of the month at 04:00, only in January, April, July and October",
        "days 1 and 15 of the month at 04:00",
        "24 December at 04:00, only in 2027",
        "Monday at 04:00, only in March to May",
        "second Tuesday of the month at 09:00",
        "every hour, 08:10 to 18:10, Monday to Friday",
        "every hour, 5 and 35 min past",
        "every 15 minutes, 08:00 to 17:45",
        "every 10 seconds, Sunday",
        "every 2 hours, 01:30 to 23:30",
        "every day at 06:00, 12:00 and 18:00",
        "every day at 02:00; also Monday at 04:00",
        "second 0, minute 0, hour 9, day of month 13, day of week 5",
    ] {
        assert_eq!(preview::words(&clear(words)), words);
    }
}

#[test]
fn rules_become_those_of_the_api() {
    for (typed, expected) in [
        ("every 15 minutes", "@every 900s/0s"),
        ("Every Hour", "@every 3600s/0s"),
        ("@every 1.5 Days", "@every 129600s/0s"),
        ("@every 90m/5m", "@every 5400s/300s"),
        ("@every 30m1h", "@every 30m1h"),
        ("every day, moved by 2 hours", "@every 86400s/7200s"),
        ("every day", "@daily"),
        ("Weekly", "@weekly"),
        ("daily at 9am", "0 0 9 * * * *"),
        ("every Mon-Fri at 5:30 PM", "0 30 17 * * 1-5 *"),
        ("weekends at 9:00 and 17:30", "0 0 9 * * 0,6 *|0 30 17 * * 0,6 *"),
        ("on the 15th of every month", "0 0 0 15 * * *"),
        ("every 30 min from 9:00 to 17:00", "0 0 17 * * * *|0 0,30 9-16 * * * *"),
        ("every day at 02:00, New York time", "CRON_TZ=America/New_York 0 0 2 * * * *"),
        ("TZ=europe/berlin 0\u{a0}9 ? * mon–fri # a", "CRON_TZ=Europe/Berlin 0 9 * * mon-fri # a"),
        ("“0 9 * * *”", "0 9 * * *"),
        ("0 9 * * SUN#1 # a", "0 9 * * SUN#1 # a"),
        ("0 9 * * mon-sun", "0 9 * * *"),
        ("0 9 L * *", "0 9 28-31 * * # steadfast: month-end=day"),
        ("0 9 * * * 2030", "0 9 * * * 2030"),
        ("30 0 9 * * * *", "30 0 9 * * * *"),
    ] {
        assert_eq!(clear(typed).join("|"), expected, "{typed}");
    }
}

#[test]
fn what_is_not_understood_gets_a_right_form() {
    for (typed, expected) in [
        ("0 9 * *", "this has 4"),
        ("30 2 * * * /usr/bin/backup --all now", "only the times here: “30 2 * * *”"),
        ("@daily root backup", "steadfast cron FILE"),
        ("every 2 months", "differ in length"),
        ("@every 5M", "minutes or months"),
        ("TZ=Berlin 0 9 * * *", "did you mean Europe/Berlin?"),
        ("every month at 09:00", "every 15 minutes"),
        ("every 2 days at 09:00", "cannot be read"),
        ("every other Monday", "cannot be read"),
        ("every second Tuesday", "cannot be read"),
        ("last day of the month", "cannot be read"),
        ("every day at 25:00", "cannot be read"),
        ("every hour, 22:00 to 02:00", "cannot be read"),
        ("every day at 02:00; except Sunday", "cannot be read"),
    ] {
        let error = read(typed).unwrap_err().to_string();
        assert!(error.contains(expected), "{typed}: {error}");
    }
}

#[test]
fn an_unclear_rule_has_readings() {
    for (typed, expected) in [
        ("0 0 9 * * *", &["every day at 09:00", "day 9 of the month at 00:00"][..]),
        ("0 30 5 ? * MON-FRI", &["Monday to Friday at 05:30"]),
        (
            "0 9 1-7 * 1",
            &[
                "first Monday of the month at 09:00",
                "days 1, 2, 3, 4, 5, 6 and 7 of the month at 09:00; also Monday at 09:00",
            ],
        ),
    ] {
        let Ok(Rule::Unclear(readings)) = read(typed) else { panic!("{typed}") };
        assert_eq!(Vec::from_iter(readings.iter().map(|it| preview::words(&it.lines))), expected);
    }
}

#[test]
fn an_unclear_rule_needs_a_choice_unless_it_is_saved_already() {
    let strings = |choice: &str, saved| {
        let mut typed = Typed::new([("rules", "0 0 9 * * *".into()), ("reading0", choice.into())]);
        let strings = cron_strings(&mut typed, saved);
        typed.is_fine().then(|| strings.concat())
    };
    assert_eq!(strings("", ""), None);
    assert_eq!(strings("0 0 8 * * * *", ""), None);
    assert_eq!(strings("0 0 9 * * * *", "").as_deref(), Some("0 0 9 * * * *"));
    assert_eq!(strings("", "0 0 9 * * *").as_deref(), Some("0 0 9 * * *"));
}

#[test]
fn the_next_times_are_in_the_zone_of_the_schedule() {
    let (now, zone) =
        ("2026-03-13T08:30:00Z".parse().unwrap(), typed::zone("Europe/Berlin").unwrap());
    assert_eq!(
        preview::next_times(&["0 0 9 * * 5-7 *".to_owned()], now, &zone, None).unwrap(),
        "Next: Sat 14 Mar 2026 09:00:00, Sun 15 Mar 2026 09:00:00, Fri 20 Mar 2026 09:00:00 (Europe/Berlin)."
    );
    let never = preview::next_times(&["0 0 9 30 2 * *".to_owned()], now, &zone, None).unwrap();
    assert_eq!(never, "It is not due in the next years.");
    let once = clocks::chosen(&Typed::default());
    let skipped = preview::next_times(&["30 2 29 * *".to_owned()], now, &zone, once).unwrap();
    assert!(skipped.starts_with("Next: Sun 29 Mar 2026 03:00:00,"), "{skipped}");
}
