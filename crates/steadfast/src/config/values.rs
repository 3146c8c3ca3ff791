//! Reads the values of the server's flags.

use std::net::{IpAddr, Ipv4Addr};

use engine::search::search_attributes::{self, SearchAttributeType};

use super::error::ValueError;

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

pub(super) fn parse_search_attribute(
    text: &str,
) -> Result<(String, SearchAttributeType), ValueError> {
    const FORM: ValueError = ValueError::Form("KEY=TYPE");
    let (name, kind) = text.split_once('=').ok_or(FORM)?;
    let found =
        SearchAttributeType::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(kind));
    let kind = found.ok_or_else(|| ValueError::NoType(kind.to_owned()))?;
    if name.is_empty() {
        return Err(FORM);
    }
    if search_attributes::is_reserved(name) {
        return Err(ValueError::Reserved(name.to_owned()));
    }
    Ok((name.to_owned(), kind))
}

pub(super) fn parse_setting(text: &str) -> Result<(String, serde_json::Value), ValueError> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = pair.ok_or(ValueError::Form("KEY=JSON"))?;
    match serde_json::from_str(&text::typed::json(value).unwrap_or(value.into())) {
        Ok(value) => Ok((name.to_owned(), value)),
        Err(cause) => Err(ValueError::NoJson { name: name.to_owned(), cause }),
    }
}
