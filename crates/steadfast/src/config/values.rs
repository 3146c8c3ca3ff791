//! Reads the values of the server's flags.

use std::net::{IpAddr, Ipv4Addr};

use engine::search::search_attributes::{self, SearchAttributeType};
use server::dynamic_config::{SettingError, Settings};

use super::error::ValueError;

pub(super) fn parse_ip(text: &str) -> Result<IpAddr, &'static str> {
    match text {
        "localhost" => Ok(Ipv4Addr::LOCALHOST.into()),
        _ => text.parse().map_err(|_| "not an IP address"),
    }
}

pub(super) fn parse_truth_value(text: &str) -> Result<bool, &'static str> {
    match text.trim().to_ascii_lowercase().as_str() {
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
    let json = text::typed::json(value).unwrap_or(value.into());
    let value = match serde_json::from_str(&json) {
        Ok(value) => value,
        Err(_) if is_bare(value) => bare_setting(name, value.trim())?,
        Err(error) => return Err(text::typed::json_mistake(&json, &error).into()),
    };
    Ok((name.to_owned(), value))
}

/// Whether the text is a value such as `4MB`, `1s` or `True`, and no attempt at JSON.
fn is_bare(text: &str) -> bool {
    text.trim().starts_with(|first| !"[{\"'“‘".contains(first))
}

/// The type of the setting decides whether `on` is a truth value or a name.
fn bare_setting(name: &str, text: &str) -> Result<serde_json::Value, SettingError> {
    let checked = |value| match Settings::default().set(name, &value) {
        Err(wrong @ SettingError::Value { .. }) => Err(wrong),
        _ => Ok(value),
    };
    let truth = parse_truth_value(text).ok().and_then(|truth| checked(truth.into()).ok());
    truth.map_or_else(|| checked(text.into()), Ok)
}
