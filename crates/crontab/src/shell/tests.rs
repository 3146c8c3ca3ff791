use super::Script;

#[test]
fn a_line_is_named_after_its_work() {
    for (text, name) in [
        ("/usr/bin/backup.sh secret", "backup.sh"),
        ("$HOME/bin/backup 2>&1 | logger", "backup"),
        ("flock -n /run/secret /bin/backup secret", "backup"),
        ("flock -w 5 /run/secret -c 'backup secret'", "backup"),
        ("cd /app && nice -n 10 ionice -c3 timeout -k 5 1h env KEY=secret ./report", "report"),
        ("env KEY='a secret b' report", "report"),
        (r"KEY=a\ secret OTHER=$(echo secret ) report", "report"),
        (
            "/bin/bash -l -c 'cd /app && RAILS_ENV=production bundle exec rake db:backup --silent'",
            "db-backup",
        ),
        (r"bash -lc 'bin/rails runner -e production '\''Shop::Mail.send'\'''", "Shop-Mail.send"),
        (
            "test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; }",
            "cron.daily",
        ),
        (
            "test -x /usr/bin/certbot && perl -e 'sleep int(rand(43200))' && certbot -q renew",
            "certbot",
        ),
        ("if [ -x /usr/bin/sa1 ]; then /usr/bin/sa1 1 1; fi", "sa1"),
        ("php8.2 /srv/artisan schedule:run >> /dev/null 2>&1", "schedule-run"),
        (". /srv/env; /srv/venv/bin/python3 -u manage.py clearsessions", "clearsessions"),
        ("docker exec -u www-data cloud php -f cron.php", "cron.php"),
        ("sleep 5", "sleep"),
    ] {
        assert_eq!(Script::of(text).name().as_deref(), Some(name), "{text}");
    }
}

#[test]
fn a_name_gives_no_argument_away() {
    for text in [
        "timeout --unknown 5 secret backup",
        "env > secret",
        "backup nice secret",
        "python -c secret",
        "php -r secret",
        "bundle config secret",
        "sudo -p secret backup",
        "$PROGRAM secret",
        "backup # secret",
        "cd secret",
    ] {
        assert!(!Script::of(text).name().unwrap_or_default().contains("secret"), "{text}");
    }
}

#[test]
fn a_guard_counts_if_it_can_decide_the_exit_code() {
    for (text, guard) in [
        ("test ! -d /run/systemd && renew", Some("test")),
        ("cd /; [ -x a ] && { b; c || d; }", Some("[")),
        ("command -v sa1 > /dev/null && sa1", Some("command")),
        ("nice flock -xn /run/lock backup", Some("flock -n")),
        ("flock --nonblock /run/lock -c 'a; b'", Some("flock -n")),
        ("sh -c 'test -e a && b'", Some("test")),
        ("backup 2>&1 | grep -v warning", Some("grep")),
        ("flock /run/lock backup", None),
        ("flock -n -E 0 /run/lock backup", None),
        ("test -x a || b", None),
        ("test -x a && b || true", None),
        ("test -x a && b; c", None),
        ("if [ -x a ] && [ -x b ]; then c; fi", None),
        ("a | grep b | c", None),
        ("echo 'test a && b'", None),
        ("", None),
    ] {
        assert_eq!(Script::of(text).guard().map(|it| it.program), guard, "{text}");
    }
}

#[test]
fn a_variable_is_needed_if_nothing_in_the_line_sets_it() {
    for (text, needed) in [
        (r#"rm "$A/old" ${B}x > $C `cat $D` "$(awk '{print $NF}' $E)" $A"#, "A B C D E"),
        (r"echo '$A' \$B $1 $? $$ ${C:-x} ${D-x} # $E", ""),
        ("A=1; export B=2; for C in x; do read D; echo $A $B $C $D $E; done", "E"),
        ("env A=1 sh -c 'echo $A $B'", "B"),
        (". $A/profile; echo $B", "A"),
        (r#"bash -l -c "echo $A "'$B'"#, "A"),
    ] {
        assert_eq!(Script::of(text).needed_variables().join(" "), needed, "{text}");
    }
}

#[test]
fn any_text_can_be_read() {
    let parts = [
        "sh -c ",
        "flock a -c ",
        "$(",
        "`",
        "'",
        "\"",
        "\\",
        "${",
        ")",
        "}",
        "&&",
        ">",
        "-é ",
        "é",
        "env ",
    ];
    for number in 0..parts.len().pow(4) {
        let text = String::from_iter(
            (0..4).map(|place| parts[number / parts.len().pow(place) % parts.len()]),
        );
        let script = Script::of(&text);
        assert!(script.name().is_none_or(|name| crate::name::is_name(&name)), "{text}");
        assert!(
            script.guard().is_none() && script.needed_variables().iter().all(|it| !it.is_empty()),
            "{text}"
        );
    }
    assert_eq!(Script::of(&"$(".repeat(100_000)).name(), None);
}
