use super::*;

/// Random calendars, in zones with different changes of clocks.
#[test]
fn the_next_time_is_the_one_that_looking_at_each_minute_finds() {
    const ZONES: [&str; 8] = [
        "UTC",
        "America/New_York",
        "Australia/Lord_Howe",
        "America/Santiago",
        "Africa/Casablanca",
        "Pacific/Apia",
        "Asia/Kathmandu",
        "Europe/Dublin",
    ];
    let mut seed = 7_u64;
    let mut pick = |most: u64| {
        seed = seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        (seed >> 33) % most
    };
    let mut found = 0;
    for round in 0..300 {
        let (minute, hour, day) = (pick(60), pick(24), 1 + pick(31));
        let fields = match pick(6) {
            0 => format!("{minute} {} * * *", hour % 4),
            1 => format!("{minute} {hour} {day} * *"),
            2 => format!("{minute} * * * {}", day % 7),
            3 => format!("*/7 0-3 * {} *", 1 + pick(12)),
            4 => format!("0,{minute} 0-3,23 * * *"),
            _ => format!("{minute} {hour} */5 * 1-5"),
        };
        let (zone, choice) = (ZONES[pick(8) as usize], ["once", "follow"][round % 2]);
        let text = format!("TZ={zone} {fields} # steadfast: clock-changes={choice}");
        let spec = ScheduleSpec { cron_string: vec![text.clone()], ..ScheduleSpec::default() };
        let table = Timetable::compile(&spec).unwrap();
        // From 2010 on, mostly shortly before a change.
        let any =
            Timestamp::from_second(1_262_304_000 + pick(35 * 365 * 24) as i64 * 3600).unwrap();
        let change = table.zone.following(any).next().filter(|_| pick(4) > 0);
        let mut last = change.map_or(any, |it| it.timestamp()).as_second() - pick(3000) as i64 * 60;
        last -= 60;
        for expected in minute_by_minute(&table, last) {
            let next = table.next(last * SECOND_NS, &mut Budget::new());
            assert_eq!(next, Nominal::At(expected), "{text} after {last}");
            last = expected;
            found += 1;
        }
    }
    assert!(found > 1000);
}

/// The times of three days, as a daemon finds them that wakes each minute and remembers how far the clocks have come.
fn minute_by_minute(table: &Timetable, after: i64) -> impl Iterator<Item = i64> {
    let local = |second| table.zone.to_datetime(Timestamp::from_second(second).unwrap());
    let (calendar, mut reached) = (&table.calendars[0], local(after));
    (1..3 * 24 * 60).map(move |minute| after + minute * 60).filter(move |second| {
        let now = local(*second);
        if !calendar.is_once() {
            return calendar.covers(now).is_some();
        }
        let mut is_due = false;
        while reached < now {
            reached += SignedDuration::from_mins(1);
            is_due |= calendar.covers(reached).is_some();
        }
        is_due
    })
}
