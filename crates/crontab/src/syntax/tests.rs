use std::time::Duration;

use super::*;
use crate::line::Overlap;

fn lines(text: &str) -> Vec<Line> {
    let parsed = parse(text.as_bytes(), Mode::default());
    assert!(parsed.errors.is_empty(), "{:?}", parsed.errors);
    parsed.lines
}

#[test]
fn a_command_ends_at_a_percent_sign() {
    for (written, text, input) in [
        (r"date +\%F # today", "date +%F # today", ""),
        (r"cat%a%b \%", "cat", "a\nb %\n"),
        ("cat %a%", "cat", "a\n"),
        ("cat%", "cat", ""),
        (r"echo a\\%b", r"echo a\\", "b\n"),
        (r"-n A=1 printf '\n'", r"A=1 printf '\n'", ""),
    ] {
        let line = lines(&format!(" -0\t9 * *  SUN#1\t{written}\r\n")).remove(0);
        assert_eq!((&*line.times, &*line.text, &*line.input), ("0 9 * * SUN#1", text, input));
    }
}

#[test]
fn a_variable_applies_to_the_lines_below_as_it_is_written() {
    let all = lines("A=0\n@daily a\nA = ' 1 ' \nB=$A # b\n\"C D\"=\nCRON_TZ=asia/tokyo\n@daily b");
    let shown = |line: &Line| {
        Vec::from_iter(line.variables.iter().map(|(name, value)| format!("{name}={value}")))
    };
    assert_eq!(shown(&all[0]), ["A=0"]);
    assert_eq!(shown(&all[1]), ["A= 1 ", "B=$A # b", "C D=", "CRON_TZ=asia/tokyo"]);
    assert_eq!((all[0].zone.as_deref(), all[1].zone.as_deref()), (None, Some("Asia/Tokyo")));
}

#[test]
fn options_apply_to_one_line_and_defaults_to_all_below() {
    let all = lines(
        "# steadfast defaults: timeout=1m\n#Steadfast: name = a, timeout=none\n# A note\n@daily a\n\
         # steadfast: name=b\n# @daily b\nRANDOM_DELAY=1\n@daily c",
    );
    let minute = Some(Duration::from_secs(60));
    let [a, c] = [&all[0].options, &all[1].options];
    assert_eq!((a.name.as_deref(), a.timeout, a.jitter), (Some("a"), None, None));
    assert_eq!((c.name.as_deref(), c.timeout, c.jitter), (None, minute, minute));
}

#[test]
fn each_mistake_has_its_line_and_its_remedy() {
    for (text, part) in [
        ("0 25 * * * a", "25"),
        ("0 2 * * /bin/a", "five fields"),
        ("0 0 2 * * * a", "@every"),
        ("@daily", "no command"),
        ("@daily a \\", "next line"),
        ("@daily a # steadfast: attempts=3", "above"),
        ("# nightly\r0 9 * * * a\r0 10 * * * b\n", "lone CR"),
        ("@daily a\r\n@daily b\r@daily c\r\n", "lone CR"),
        ("0 9 * * mon - fri /bin/backup", "without spaces"),
        ("0 9 * * mon ,fri /bin/backup", "without spaces"),
        ("@every 1h 30m a", "without spaces"),
        ("# steadfast timeout: 10m", "NAME=VALUE"),
        ("# steadfast defaults attempts 3", "NAME=VALUE"),
        ("export A=1", "without `export`"),
        ("A=\"1", "quote"),
        ("CRON_TZ=Berlin", "Europe/Berlin"),
        ("# steadfast: atempts=3", "did you mean attempts?"),
        ("# steadfast: attempts=0", "from 1"),
        ("# steadfast: overlap=alow", "did you mean allow?"),
        ("# steadfast: timeout=soon", "timeout=soon"),
        ("# steadfast: exit-codes=0,256", "0 to 255"),
        ("# steadfast: catchup=none", "did you mean catch-up?"),
        ("# steadfast: catch-up=yes", "none, always"),
        ("# steadfast catch-up=none", "did you mean"),
        ("# stedfast: attempts=3", "did you mean"),
        ("# steadfast attempts=3", "did you mean"),
        ("# steadfast default: attempts=3", "did you mean"),
        ("# steadfast defaults: name=a", "one line"),
        ("# steadfast: name=a\n@daily a\n# steadfast: name=a\n@daily b", "line 2"),
    ] {
        let errors = parse(text.as_bytes(), Mode::default()).errors;
        let [error] = &errors[..] else { panic!("{text}: {errors:?}") };
        assert!(error.message.contains(part), "{text}: {error:?}");
        assert_eq!(error.line, text.lines().count());
    }
}

#[test]
fn what_only_looks_like_a_mistake_is_none() {
    assert_eq!(lines("# Steadfast name is short\n@every 1h 7z a\n@daily -q b\r\r\n").len(), 2);
    let comments = "# Steadfast env: production\n# Steadfast timeout 10m was too short";
    assert_eq!(lines(&format!("{comments}\n@daily ,backup")).len(), 1);
}

#[test]
fn what_may_be_misread_gets_a_warning() {
    for text in [
        "CRONTZ=UTC",
        "cron_tz=UTC",
        "@daily sleep $((RANDOM % 600))",
        "@daily echo 100%",
        "@daily printf 'a\rb'\n",
    ] {
        let Parsed { errors, warnings, .. } = parse(text.as_bytes(), Mode::default());
        assert_eq!((errors.len(), warnings.len()), (0, 1), "{text}");
    }
}

#[test]
fn classic_is_a_set_of_defaults_that_options_replace() {
    let text = "@daily a\n# steadfast: overlap=skip catch-up=2h rerun=yes\n@daily b\n# steadfast: catch-up=always\n@daily c";
    let all = parse(text.as_bytes(), Mode { is_classic: true, ..Mode::default() }).lines;
    let shown = |line: &Line| {
        (
            line.options.overlap,
            line.options.catch_up.map(|it| it.as_secs()),
            line.options.forbids_rerun,
        )
    };
    let expected = [
        (Overlap::Allow, Some(60), true),
        (Overlap::Skip, Some(7200), false),
        (Overlap::Allow, None, true),
    ];
    assert_eq!(Vec::from_iter(all.iter().map(shown)), expected);
}

#[test]
fn classic_reads_backslashes_as_debian_does() {
    let line =
        parse(br"@daily echo a\\b\%\n%c\\%d%e", Mode { is_classic: true, ..Mode::default() })
            .lines
            .remove(0);
    assert_eq!((&*line.text, &*line.input), (r"echo a\b%\n", "c\\%d\ne\n"));
}

#[test]
fn the_name_of_a_program_gives_no_secret_away() {
    for (text, program) in [
        ("/usr/bin/backup.sh secret", "backup.sh"),
        ("cd /app && KEY=a/secret ./report", "report"),
        ("date>>/tmp/secret", "date"),
        ("KEY='a secret b' report", "line"),
        (r"KEY=a\ secret report", "line"),
        ("KEY=$(echo secret ) report", "line"),
    ] {
        assert_eq!(lines(&format!("@daily {text}"))[0].program(), program);
    }
}

#[test]
fn mailto_has_addresses_as_people_write_them() {
    let line =
        lines("MAILTO=Ops Team <a@example.com>, b@example.com root@localhost # ops\n@daily a")
            .remove(0);
    assert_eq!(line.mail_rule().unwrap().recipients, ["a@example.com", "b@example.com", "root"]);
}
