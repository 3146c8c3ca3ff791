use super::*;

fn parse(line: &str) -> Result<Dev, clap::Error> {
    serve(line).map(|(dev, _)| dev)
}

fn serve(line: &str) -> Result<(Dev, Option<TestServer>), clap::Error> {
    let line = CommandLine::read(line.split(' ').map(OsString::from))?;
    let Command::Serve(serve) = line.command else { panic!("{line:?}") };
    Ok(serve.settings())
}

#[test]
fn the_command_line_of_temporals_server_is_understood() {
    let dev = parse(
        "steadfast server start-dev -f x.db -p 7300 --ip localhost --headless \
         --log-level error \
         -n one -n two --search-attribute A=Keyword --search-attribute B=int --http-port 7301 \
         --dynamic-config-value limit.maxIDLength=10 --sqlite-pragma journal_mode=wal \
         --log-config=true --ui-port 8300 --ui-ip 127.0.0.2 --ui-public-path /t --metrics-port 8301",
    )
    .unwrap();
    assert_eq!(dev.database(), Some(Path::new("x.db")));
    assert_eq!((dev.port, dev.http_port()), (7300, (7301, true)));
    assert_eq!(dev.ip, IpAddr::from(Ipv4Addr::LOCALHOST));
    assert_eq!(dev.namespaces, ["one", "two"]);
    assert_eq!(
        dev.search_attributes()["B"],
        search_attributes::type_to_wire(SearchAttributeType::Int)
    );
    assert_eq!(dev.dynamic_config_values[0].1, serde_json::json!(10));
    assert_eq!((dev.ui(), dev.metrics_port()), (None, Some(8301)));
    let shown = Dev { headless: false, ..dev.clone() };
    assert_eq!(shown.ui(), Some(([127, 0, 0, 2].into(), 8300, true)));
    assert!(dev.log_config);
    let without_effect = dev.accepted.without_effect();
    assert_eq!(without_effect, ["--sqlite-pragma"]);
}

#[test]
fn log_levels() {
    for (given, filter) in [
        ("never", "off"),
        ("ERROR", "ERROR"),
        ("debug", "info,steadfast=debug"),
        ("warn,steadfast=debug", "warn,steadfast=debug"),
    ] {
        let dev = parse(&format!("steadfast dev --log-level {given}")).unwrap();
        assert_eq!(dev.log_level, filter);
    }
}

#[test]
fn defaults() {
    let dev = parse("steadfast dev").unwrap();
    assert_eq!((dev.port, dev.http_port()), (7233, (7243, false)));
    assert_eq!(dev.ui(), Some(([127, 0, 0, 1].into(), 8233, false)));
    assert_eq!(parse("steadfast dev --metrics-port 8233").unwrap().metrics_port(), None);
    assert!(dev.accepted.without_effect().is_empty());
    assert_eq!(dev.log_format, LogFormat::Text);
    assert_eq!(dev.database(), Some(Path::new("steadfast.db")));
    assert_eq!(parse("steadfast dev --in-memory").unwrap().database(), None);
    let theirs = parse("steadfast server start-dev").unwrap();
    assert_eq!(theirs.database(), None);
}

#[test]
fn production_names_one_place_for_its_data() {
    assert_eq!(parse("steadfast start --store postgres://db/app").unwrap().database(), None);
    assert!(!parse("steadfast server start-dev --store postgres://db/app").unwrap().in_memory);
    assert_eq!(parse("steadfast start -f x.db").unwrap().database(), Some(Path::new("x.db")));
    for flags in ["", "--in-memory", "-f x.db --store postgres://db/app"] {
        assert!(parse(&format!("steadfast start {flags}")).is_err(), "{flags}");
    }
}

#[test]
fn sdks_start_a_test_server_with_a_port() {
    let (dev, test) = serve("steadfast 7300").unwrap();
    assert_eq!((dev.port, dev.in_memory), (7300, true));
    assert!(!test.unwrap().enable_time_skipping);
    let (_, test) = serve("steadfast 7300 --enable-time-skipping").unwrap();
    assert!(test.unwrap().enable_time_skipping);
    assert!(serve("steadfast dev --port 7300").unwrap().1.is_none());
    assert!(serve("steadfast 99999").is_err());
}

#[test]
fn the_last_one_counts() {
    let dev = parse(
        "steadfast server start-dev --log-level warn --log-level error --log-format pretty --log-format json \
         --ip 127.0.0.1 --ip 127.0.0.2 --headless --headless --port 1 -p 2 -n one -n two --ui-port 3 --ui-port 4 \
         -f a -f b --output text -o none --search-attribute A=Int --search-attribute B=Int",
    )
    .unwrap();
    assert_eq!((dev.port, dev.ui_port), (2, Some(4)));
    assert_eq!(dev.ip, IpAddr::from([127, 0, 0, 2]));
    assert_eq!((dev.log_level.as_str(), dev.log_format), ("error", LogFormat::Json));
    assert_eq!(dev.database(), Some(Path::new("b")));
    assert_eq!(dev.output, OutputFormat::None);
    // Repeatable flags collect all their values.
    assert_eq!(dev.namespaces, ["one", "two"]);
    assert_eq!(dev.search_attributes.len(), 2);
}

#[test]
fn truth_values_have_many_forms() {
    for (form, expected) in [
        ("", true),
        ("=true", true),
        ("=T", true),
        ("=1", true),
        ("=False", false),
        ("=f", false),
        ("=0", false),
    ] {
        let line = format!("steadfast dev --in-memory{form} --headless{form} --log-config{form}");
        let dev = parse(&line).unwrap();
        assert_eq!((dev.in_memory, dev.log_config), (expected, expected), "{form}");
    }
    assert!(!parse("steadfast dev --in-memory --in-memory=false -f x").unwrap().in_memory);
    assert!(parse("steadfast dev --headless=maybe").is_err());
}

#[test]
fn every_command_has_examples() {
    let all = CommandLine::complete();
    let shown = all.get_subcommands().filter(|command| !command.is_hide_set());
    for command in shown.chain([&all]) {
        let help = command.clone().render_help().to_string();
        let examples: Vec<_> = help.split("Examples:").skip(1).flat_map(str::lines).collect();
        let name = command.get_name();
        assert!(examples.iter().any(|line| line.contains("steadfast ")), "{name}: {help}");
    }
}

#[test]
fn the_flags_of_all_commands_agree_with_each_other() {
    CommandLine::complete().debug_assert();
}

#[test]
fn a_choice_may_have_any_letter_case() {
    assert_eq!(parse("steadfast dev --log-format JSON").unwrap().log_format, LogFormat::Json);
}

#[test]
fn mistakes_are_refused() {
    for line in [
        "steadfast",
        "steadfast dev --ip nowhere",
        "steadfast dev --search-attribute A",
        "steadfast dev --search-attribute A=Number",
        "steadfast dev --search-attribute RunId=Keyword",
        "steadfast dev --dynamic-config-value limit.maxIDLength=ten",
        "steadfast dev --port 99999",
        "steadfast dev --in-memory -f x.db",
        "steadfast dev --log-level wran",
        "steadfast dev --namespace a,,b",
        "steadfast dev --search-attribute =Int",
        "steadfast dev --dynamic-config-value =1",
        "steadfast dev --output yaml",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
}

#[test]
fn a_dynamic_setting_needs_no_json() {
    let settings = |name: &str, text: &str| {
        let (name, value) = parse_setting(&format!("{name}={text}")).unwrap();
        let mut settings = crate::dynamic_config::Settings::default();
        settings.set(&name, &value).unwrap();
        settings
    };
    for (name, typed, json) in [
        ("limit.blobSize.error", "4MB", "4000000"),
        ("history.hostLevelCacheMaxSizeBytes", "1 MiB", "1048576"),
        ("limit.historyCount.error", "10,000", "10000"),
        ("functions.drainTimeout", "1s", "1"),
        ("activity.enableCallbacks", "True", "true"),
        ("history.enableChasm", "True", "true"),
        ("frontend.httpAllowedHosts", "a.test, *.b.test", r#"["a.test", "*.b.test"]"#),
        ("worker.protectedNamespaces", "on", r#"["on"]"#),
    ] {
        assert_eq!(settings(name, typed), settings(name, json), "{name}");
    }
}

#[test]
fn a_wrong_setting_gets_advice_for_its_type() {
    for (typed, advice) in [
        ("limit.blobSize.error=1s", "a size such as 4MB"),
        ("limit.historyCount.error=4MB", "a whole number"),
        ("functions.drainTimeout=soon", "a time such as"),
        ("activity.enableCallbacks=maybe", "true or false"),
        ("frontend.httpAllowedHosts=['a']", "double quotes"),
    ] {
        let error = parse_setting(typed).unwrap_err().to_string();
        assert!(error.contains(advice), "{error}");
    }
}
