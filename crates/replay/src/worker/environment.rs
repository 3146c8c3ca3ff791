//! The variables that lead a worker to the stand-in (docs/reference/replay.md#the-workers-environment).

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::SocketAddr;

const ADDRESSES: [&str; 5] = [
    "TEMPORAL_ADDRESS",
    "STEADFAST_ADDRESS",
    "TEMPORAL_CLI_ADDRESS",
    "TEMPORAL_GRPC_ENDPOINT",
    "SPRING_TEMPORAL_CONNECTION_TARGET",
];
const NAMESPACES: [&str; 2] = ["TEMPORAL_NAMESPACE", "STEADFAST_NAMESPACE"];
/// The same program may process jobs or functions, and must not get real ones.
const URLS: [&str; 3] = ["STEADFAST_URL", "STEADFAST_JOBS_URL", "INNGEST_BASE_URL"];
/// A key or a certificate would turn TLS on, and would open the real server.
const CREDENTIAL_PREFIXES: [&str; 3] = ["TEMPORAL_API_KEY", "STEADFAST_API_KEY", "TEMPORAL_TLS"];

pub(super) fn of_worker(
    own: impl Iterator<Item = (OsString, OsString)>,
    real_server: &str,
    stand_in: SocketAddr,
    namespace: &str,
) -> BTreeMap<OsString, OsString> {
    let (address, url) = (stand_in.to_string(), format!("http://{stand_in}"));
    let is_credential = |name: &OsString| {
        CREDENTIAL_PREFIXES.iter().any(|it| name.to_string_lossy().starts_with(it))
    };
    let mut variables = BTreeMap::from_iter(own.filter(|(name, _)| !is_credential(name)));
    for value in variables.values_mut().filter(|value| *value == real_server) {
        *value = address.clone().into();
    }
    let mut set = |names: &[&str], value: &str| {
        variables.extend(names.iter().map(|name| (name.into(), value.into())))
    };
    set(&ADDRESSES, &address);
    set(&NAMESPACES, namespace);
    set(&URLS, &url);
    set(&["TEMPORAL_TLS"], "false");
    set(&["STEADFAST_REPLAY"], "1");
    variables
}
