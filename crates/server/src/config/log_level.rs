//! `--log-level`.

use tracing_subscriber::filter::Targets;

/// Filters may name these modules as parts of `steadfast`. Each lies below the path in front of it.
const IN_OTHER_CRATES: [(&str, &[&str]); 6] = [
    ("steadfast_base", &["background", "clock", "error", "offload"]),
    ("steadfast_net", &["connections", "tls", "web_client", "wire"]),
    ("steadfast_telemetry", &["audit", "metrics", "traces"]),
    (
        "steadfast_node",
        &[
            "deployments",
            "matching",
            "peers",
            "quotas",
            "registry",
            "shard",
            "statistics",
            "time_skipping",
            "workers",
        ],
    ),
    ("steadfast_node::outbound", &["functions", "nexus"]),
    ("steadfast_node::registry", &["namespaces", "task_queues"]),
];
/// The same for modules that have another name.
const RENAMED: [(&str, &str); 7] = [
    ("access", "steadfast_access"),
    ("batch", "steadfast_api::batch_driver"),
    ("dev", "steadfast::run"),
    ("grpc", "steadfast_api"),
    ("http", "steadfast_http"),
    ("moving", "steadfast_transfer"),
    ("node", "steadfast_node"),
];

/// A level, or a filter by module such as `warn,steadfast_node::shard=debug`.
pub(super) fn parse(text: &str) -> Result<String, String> {
    const LEVELS: [&str; 7] = ["trace", "debug", "info", "warn", "error", "never", "off"];
    let text = Vec::from_iter(text.split(',').map(with_own_level)).join(",");
    // The filter takes a misspelt level for the name of a module, and then nothing else is logged.
    let is_known =
        |part: &str| part.contains('=') || LEVELS.contains(&part.to_ascii_lowercase().as_str());
    let filter = match text.to_ascii_lowercase().as_str() {
        "never" => "off",
        // At these levels, libraries log a line for each frame of each connection.
        "debug" => "info,steadfast=debug",
        "trace" => "info,steadfast=trace",
        _ => &text,
    };
    match filter.parse::<Targets>() {
        Ok(_) if text.split(',').all(is_known) => Ok(Vec::from_iter(filter.split(',').map(with_present_path)).join(",")),
        _ => Err("must be debug, info, warn, error, never, or a filter by module such as warn,steadfast_node::shard=debug".to_owned()),
    }
}

/// Other programs have other names for the levels: `warning` becomes `warn`.
fn with_own_level(directive: &str) -> String {
    let directive = directive.trim();
    let (module, level) = directive.split_at(directive.rfind('=').map_or(0, |at| at + 1));
    let level = match level.to_ascii_lowercase().as_str() {
        "warning" => "warn",
        "information" | "notice" => "info",
        "err" | "fatal" | "critical" => "error",
        "none" | "silent" => "off",
        _ => level,
    };
    format!("{module}{level}")
}

/// `steadfast::shard=debug` becomes `steadfast_node::shard=debug`.
fn with_present_path(directive: &str) -> String {
    let Some(path) = directive.strip_prefix("steadfast::") else { return directive.to_owned() };
    let (module, rest) = path.split_at(path.find([':', '=']).unwrap_or(path.len()));
    if let Some((parent, _)) = IN_OTHER_CRATES.iter().find(|(_, all)| all.contains(&module)) {
        return format!("{parent}::{path}");
    }
    let renamed = RENAMED.iter().find(|(name, _)| *name == module);
    renamed.map_or_else(|| directive.to_owned(), |(_, present)| format!("{present}{rest}"))
}

#[cfg(test)]
mod tests {
    #[test]
    fn levels_have_the_names_of_other_programs_too() {
        for (given, filter) in [("WARNING", "warn"), ("fatal, hyper=Warning", "error,hyper=warn")] {
            assert_eq!(super::parse(given).as_deref(), Ok(filter));
        }
    }

    #[test]
    fn a_filter_finds_modules_in_other_crates() {
        let given = "warn,steadfast::shard::step=debug,steadfast::grpc=info,steadfast::alerts=info";
        let filter =
            "warn,steadfast_node::shard::step=debug,steadfast_api=info,steadfast::alerts=info";
        assert_eq!(super::parse(given).as_deref(), Ok(filter));
    }
}
