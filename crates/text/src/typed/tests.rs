use std::borrow::Cow;
use std::time::Duration;

use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp};

use super::*;

#[test]
fn spans_are_read_as_people_write_them() {
    const DAY: f64 = 86_400.0;
    for (text, seconds) in [
        ("10 Min", 600.0),
        ("10\u{a0}min", 600.0),
        (" 10\u{202f}MINUTES\n", 600.0),
        ("10 min.", 600.0),
        ("1 Day", DAY),
        ("1.5 days", 1.5 * DAY),
        ("1,5 days", 1.5 * DAY),
        (".5h", 1800.0),
        ("90D", 90.0 * DAY),
        ("90-day", 90.0 * DAY),
        ("1 year", 365.0 * DAY),
        ("1y", 365.0 * DAY),
        ("P1Y2M3DT1H", 428.0 * DAY + 3600.0),
        ("3 months", 90.0 * DAY),
        ("1H30M", 5400.0),
        ("1M30S", 90.0),
        ("1 hour and 30 minutes", 5400.0),
        ("half an hour", 1800.0),
        ("A week", 7.0 * DAY),
        ("1,000 s", 1000.0),
        ("1,209,600 s", 14.0 * DAY),
        ("86\u{202f}400 s", DAY),
        ("1,000.5 s", 1000.5),
        ("“5m”", 300.0),
        ("0", 0.0),
    ] {
        assert_eq!(span(text), Ok(Duration::from_secs_f64(seconds)), "{text}");
    }
}

#[test]
fn a_span_in_the_standard_forms_keeps_its_meaning() {
    let texts = "5m|5ms|90 s|1h30m|1 h, 30 min|2w 1d|1.25h|1,5h|0,500s|1234,567s|0.000000001s|7µs|\
                 +3d|0s|-0s|PT5M|pt1,5s|P2W|01:30:00|2d 01:30:00.5|1 milli|36500d|3 nanos";
    for text in texts.split('|') {
        let standard = text.parse::<Span>().unwrap();
        let standard = standard.to_duration(SpanRelativeTo::days_are_24_hours()).unwrap();
        assert_eq!(span(text), Ok(standard.unsigned_abs()), "{text}");
    }
}

#[test]
fn a_wrong_span_gets_the_cause_and_a_right_form() {
    for (text, expected) in [
        ("5", "\"5\" has no unit: write a time span, such as 90 s"),
        ("", "must be a time span"),
        ("soon", "must be a time span"),
        ("min", "must be a time span"),
        ("1h30", "must be a time span"),
        ("1 2 h", "must be a time span"),
        ("1-2 h", "must be a time span"),
        ("5m 5m", "must be a time span"),
        ("1.2.3s", "must be a time span"),
        ("-5 min", "is negative"),
        ("−P1Y", "is negative"),
        ("5 min ago", "is negative"),
        ("6M", "minutes or months"),
        ("1,500 s", "write 1500 or 1.5"),
        ("99999999999999999999999999999999999999999 years", "is too long"),
    ] {
        let message = span(text).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

fn in_berlin(text: &str) -> Result<String, Mistake> {
    let now: Timestamp = "2026-03-17T12:00:00Z".parse().unwrap();
    moment(text, now, &TimeZone::get("Europe/Berlin").unwrap()).map(|time| time.to_string())
}

#[test]
fn moments_are_read_as_people_write_them() {
    for (texts, expected) in [
        ("now|Now|0s|13:00|1 PM|today at 1pm|13:00:00|12:00 UTC", "2026-03-17T12:00:00Z"),
        (
            "1h|-1h|1 Hour ago|an hour ago|in the last hour|past 60 min|now-1h",
            "2026-03-17T11:00:00Z",
        ),
        ("in 1 hour|+1h|1h from now|now + 1h", "2026-03-17T13:00:00Z"),
        ("Yesterday|2026-03-16|20260316|2026/3/16|16.03.2026|3/16/2026", "2026-03-15T23:00:00Z"),
        ("16/03/2026|16 Mar 2026|Mon, March 16th|16-Mar-2026|“2026‑03‑16”", "2026-03-15T23:00:00Z"),
        (
            "tomorrow noon|2026-03-18 12:00|2026-03-18T12:00|Mar 18, 2026 12:00 PM",
            "2026-03-18T11:00:00Z",
        ),
        ("2026-07-01 4:00|2026-07-01T02:00Z|2026-07-01 02:00:00 utc", "2026-07-01T02:00:00Z"),
        ("2026-07-01 07:30 +05:30|2026-07-01 11:00 Asia/Tokyo", "2026-07-01T02:00:00Z"),
        ("Wed, 01 Jul 2026 02:00:00 GMT|2026-07-01T11:00[Asia/Tokyo]", "2026-07-01T02:00:00Z"),
        ("1767225600|1767225600000|1767225600000000|1767225600000000000", "2026-01-01T00:00:00Z"),
        ("1767225600.25|1767225600250", "2026-01-01T00:00:00.25Z"),
    ] {
        for text in texts.split('|') {
            assert_eq!(in_berlin(text).as_deref(), Ok(expected), "{text}");
        }
    }
}

#[test]
fn a_wrong_moment_gets_the_cause_and_a_right_form() {
    for (text, expected) in [
        ("03/04/2026", "write 2026-03-04 or 2026-04-03"),
        ("6M ago", "minutes or months"),
        ("19000 years ago", "too far from now"),
        ("2026-02-30", "such as 2026-03-17"),
        ("2026-03-17 04:00 PST", "must be a date"),
        ("17.03.2026 04:00+02:00", "must be a date"),
        ("13 pm", "must be a date"),
        ("2026", "must be a date"),
        ("0", "must be a date"),
        ("", "must be a date"),
        ("İ ago", "must be a date"),
    ] {
        let message = in_berlin(text).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn zones_are_read_or_suggested() {
    for (text, name) in [
        ("utc", "UTC"),
        ("Z", "UTC"),
        ("+00:00", "UTC"),
        (" europe/berlin ", "Europe/Berlin"),
        ("America/New York", "America/New_York"),
        ("UTC+2", "Etc/GMT-2"),
        ("GMT-10", "Etc/GMT+10"),
        ("-0500", "Etc/GMT+5"),
        ("Etc/GMT+5", "Etc/GMT+5"),
    ] {
        assert_eq!(zone_name(text).as_deref(), Ok(name), "{text}");
    }
    for (text, expected) in [
        ("Berlin", "did you mean Europe/Berlin?"),
        ("Europe/Berln", "did you mean Europe/Berlin?"),
        ("new york", "did you mean America/New_York?"),
        ("PST", "did you mean America/Los_Angeles?"),
        ("+05:30", "such as Europe/Berlin"),
        ("Etc/Unknown", "unknown time zone"),
        ("", "such as Europe/Berlin"),
    ] {
        let message = zone(text).unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn only_the_quotes_around_strings_become_straight() {
    for (text, expected) in [
        ("Type\u{a0}= “Payment”", "Type = \"Payment\""),
        ("a == ‘it’s’ && b == „ü“", "a == 'it’s' && b == \"ü\""),
        ("a = \"Payment”", "a = \"Payment\""),
        ("a = 'say “hi”\u{a0}' or b = “x”", "a = 'say “hi”\u{a0}' or b = \"x\""),
        (r#""a\"“b”""#, r#""a\"“b”""#),
        ("it’s “open", "it’s \"open"),
    ] {
        assert_eq!(plain_quotes(text), expected);
    }
}

#[test]
fn valid_json_stays_as_it_is_and_pasted_json_is_mended() {
    let valid = "{\"a\": \"“b”\u{a0}\u{feff}\", \"n\": 1e999}";
    assert!(matches!(json(valid), Ok(Cow::Borrowed(text)) if text == valid));
    for (text, expected) in [
        ("\u{feff}{\"a\": 1}", r#"{"a": 1}"#),
        ("{“a”:\u{a0}“it’s”}", r#"{"a": "it’s"}"#),
        ("{“a”: \"say “hi”\"}", r#"{"a": "say “hi”"}"#),
        ("{\"a”: \"b”}", r#"{"a": "b"}"#),
    ] {
        assert_eq!(json(text).as_deref(), Ok(expected));
    }
}

#[test]
fn wrong_json_gets_the_place_and_advice() {
    for (text, expected) in [
        ("{'a': 1}", "line 1 column 2): put names and texts in double quotes"),
        ("{a: 1}", "put each name in double quotes"),
        ("{\"ü\": True}", "write true, false or null"),
        ("[1,\n2,]", "line 2 column 3): remove the comma"),
        ("{\"a\": 1", "close each quote"),
        ("{\"a\": 1 // one\n}", "remove the comment"),
        (r#""C:\data""#, "write a backslash"),
        ("über", "such as {\"order\": 7}"),
        (" ", "it is empty"),
    ] {
        let message = json(text).unwrap_err().sentence();
        assert!(message.starts_with("This is not JSON"), "{message}");
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_byte_order_mark_tells_the_encoding() {
    let units = || "\u{feff}[\"ü😀\"]".encode_utf16();
    let little: Vec<u8> = units().flat_map(u16::to_le_bytes).collect();
    let big: Vec<u8> = units().flat_map(u16::to_be_bytes).collect();
    for bytes in [&little[..], &big[..], "\u{feff}[\"ü😀\"]".as_bytes(), "[\"ü😀\"]".as_bytes()]
    {
        assert_eq!(&*utf8(bytes).unwrap(), "[\"ü😀\"]".as_bytes());
    }
    assert!(utf8(&little[..5]).unwrap_err().to_string().contains("UTF-16"));
    assert!(utf8(b"\xff\xfe\0\0").unwrap_err().to_string().contains("UTF-32"));
}

#[test]
fn numbers_may_have_separators() {
    let whole = ["1500", "1,500", "1\u{a0}500", "1_500", "1,5", "15,00", "x"].map(number::<u32>);
    assert_eq!(whole, [Some(1500), Some(1500), Some(1500), Some(1500), None, None, None]);
    let any = ["1,5", "1,000", "1,000.5", "−2", "1,500"].map(number::<f64>);
    assert_eq!(any, [Some(1.5), Some(1000.0), Some(1000.5), Some(-2.0), None]);
    assert_eq!(["10%", "10 %", "10", "%"].map(percent::<u8>), [Some(10), Some(10), Some(10), None]);
}
