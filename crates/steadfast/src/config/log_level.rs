//! `--log-level`.

use tracing_subscriber::filter::Targets;

/// Filters may name these modules by their path in any release. Each row has such a path, and the present one. The first match counts.
const MOVED: &[(&str, &str)] = &[
    ("steadfast::access", "steadfast_access"),
    ("steadfast::alerts", "steadfast_server::alerts"),
    ("steadfast::audit", "steadfast_telemetry::audit"),
    ("steadfast::background", "steadfast_base::background"),
    ("steadfast::batch", "steadfast_api::batch_driver"),
    ("steadfast::clock", "steadfast_clock"),
    ("steadfast::cluster", "steadfast_node::cluster"),
    ("steadfast::cold_store", "steadfast_server::cold_store"),
    ("steadfast::connections", "steadfast_rpc::connections"),
    ("steadfast::deployments", "steadfast_node::deployments"),
    ("steadfast::dev", "steadfast::run"),
    ("steadfast::drainage", "steadfast_server::drainage"),
    ("steadfast::error", "steadfast_rpc::error"),
    ("steadfast::functions", "steadfast_node::outbound::functions"),
    ("steadfast::grpc", "steadfast_api"),
    ("steadfast::http", "steadfast_http_port"),
    ("steadfast::matching", "steadfast_node::matching"),
    ("steadfast::metrics", "steadfast_telemetry::metrics"),
    ("steadfast::moving", "steadfast_transfer"),
    ("steadfast::namespaces", "steadfast_node::registry::namespaces"),
    ("steadfast::nexus", "steadfast_node::outbound::nexus"),
    ("steadfast::node", "steadfast_node"),
    ("steadfast::offload", "steadfast_base::offload"),
    ("steadfast::peers", "steadfast_node::peers"),
    ("steadfast::quotas", "steadfast_node::quotas"),
    ("steadfast::registry", "steadfast_node::registry"),
    ("steadfast::server::start", "steadfast_server::start"),
    ("steadfast::server", "steadfast_server::server"),
    ("steadfast::shard", "steadfast_node::shard"),
    ("steadfast::statistics", "steadfast_node::statistics"),
    ("steadfast::task_queues", "steadfast_node::registry::task_queues"),
    ("steadfast::time_skipping", "steadfast_node::time_skipping"),
    ("steadfast::tls", "steadfast_net::tls"),
    ("steadfast::traces", "steadfast_telemetry::traces"),
    ("steadfast::web_client", "steadfast_net::web_client"),
    ("steadfast::wire", "steadfast_rpc::frames"),
    ("steadfast::workers", "steadfast_node::workers"),
    ("steadfast_base::clock", "steadfast_clock"),
    ("steadfast_base::error", "steadfast_rpc::error"),
    ("steadfast_http", "steadfast_http_port"),
    ("steadfast_net::connections", "steadfast_rpc::connections"),
    ("steadfast_net::wire", "steadfast_rpc::frames"),
];

/// A level, or a filter by module such as `warn,steadfast_node::shard=debug`.
pub(super) fn parse(text: &str) -> Result<String, &'static str> {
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
        Ok(_) if text.split(',').all(is_known) => {
            Ok(Vec::from_iter(filter.split(',').map(with_present_path)).join(","))
        }
        _ => Err(
            "must be debug, info, warn, error, never, or a filter by module such as warn,steadfast_node::shard=debug",
        ),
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
    let moved = MOVED.iter().find_map(|(released, present)| {
        let rest = directive.strip_prefix(released)?;
        rest.starts_with([':', '=']).then(|| format!("{present}{rest}"))
    });
    moved.unwrap_or_else(|| directive.to_owned())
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
        for (given, filter) in [
            ("warn,steadfast::shard::wake_ups=debug", "warn,steadfast_node::shard::wake_ups=debug"),
            ("steadfast::grpc=info,steadfast::run=info", "steadfast_api=info,steadfast::run=info"),
            ("steadfast::alerts=info", "steadfast_server::alerts=info"),
            ("steadfast_http::jobs=debug", "steadfast_http_port::jobs=debug"),
            ("steadfast_http_port=debug", "steadfast_http_port=debug"),
        ] {
            assert_eq!(super::parse(given).as_deref(), Ok(filter));
        }
    }
}
