//! Reads the values of the server's flags.

use std::net::{IpAddr, Ipv4Addr};

use engine::search::search_attributes::{self, SearchAttributeType};

pub(super) fn parse_ip(text: &str) -> Result<IpAddr, &'static str> {
    match text {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        _ => text.parse().map_err(|_| "not an IP address"),
    }
}

/// A scheme and a host, without a slash at the end. The pages link to each other from the root, so a path cannot work.
pub(super) fn parse_origin(text: &str) -> Result<String, &'static str> {
    let origin = text.trim_end_matches('/').to_ascii_lowercase();
    let host = origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://"));
    match host.map(str::parse::<http::uri::Authority>) {
        Some(Ok(host)) if !host.as_str().contains('@') => Ok(origin),
        _ => Err("must be http://HOST or https://HOST, with a port or without, and no path"),
    }
}

pub(super) fn parse_truth_value(text: &str) -> Result<bool, &'static str> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "1" | "yes" | "on" => Ok(true),
        "false" | "f" | "0" | "no" | "off" => Ok(false),
        _ => Err("must be true or false"),
    }
}

pub(super) fn parse_search_attribute(text: &str) -> Result<(String, SearchAttributeType), String> {
    let Some((name, kind)) = text.split_once('=') else {
        return Err("must be KEY=TYPE".to_owned());
    };
    let found =
        SearchAttributeType::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(kind));
    let Some(kind) = found else {
        let known: Vec<_> = SearchAttributeType::ALL.map(SearchAttributeType::name).to_vec();
        return Err(format!("{kind} is not a type; types are {}", known.join(", ")));
    };
    if name.is_empty() {
        return Err("must be KEY=TYPE".to_owned());
    }
    if search_attributes::is_reserved(name) {
        return Err(format!("{name} is reserved by the system"));
    }
    Ok((name.to_owned(), kind))
}

pub(super) fn parse_setting(text: &str) -> Result<(String, serde_json::Value), String> {
    let Some((name, value)) = text.split_once('=') else {
        return Err("must be KEY=JSON".to_owned());
    };
    if name.is_empty() {
        return Err("must be KEY=JSON".to_owned());
    }
    match serde_json::from_str(&text::typed::json(value).unwrap_or(value.into())) {
        Ok(value) => Ok((name.to_owned(), value)),
        Err(error) => {
            Err(format!("the value is not JSON: {error}; quote strings, as in {name}='\"1s\"'"))
        }
    }
}
