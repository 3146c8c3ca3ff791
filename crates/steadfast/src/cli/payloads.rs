//! The arguments and results of workflows and activities, from and to JSON.

use proto::temporal::api::common::v1::{Payload, Payloads};
use serde_json::value::RawValue;

use super::data::Given;
use super::error::Result;
use super::json::{self, Json};
use super::print;
use crate::config::calling::Input;

/// One payload for each argument. `None` without arguments.
pub(super) fn read(input: &Input) -> Result<Option<Payloads>> {
    let typed = input.values.iter().map(|text| Given::of_argument("--input", text));
    let mut payloads = Vec::new();
    for given in typed.chain(input.input_files.iter().map(|file| Given::of_file(file))) {
        payloads.extend(client::payload::of_bytes(given?.json()?.into()).payloads);
    }
    Ok((!payloads.is_empty()).then_some(Payloads { payloads }))
}

fn each(payloads: Option<&Payloads>) -> impl Iterator<Item = &Payload> {
    payloads.into_iter().flat_map(|all| &all.payloads)
}

fn encoding(payload: &Payload) -> &str {
    payload.metadata.get("encoding").and_then(|it| str::from_utf8(it).ok()).unwrap_or("binary")
}

/// `None` for bytes, and for what a codec has encoded.
fn decoded(payload: &Payload) -> Option<&str> {
    match encoding(payload) {
        "binary/null" => Some("null"),
        "json/plain" | "json/protobuf" => {
            serde_json::from_slice(&payload.data).ok().map(RawValue::get)
        }
        _ => None,
    }
}

/// For scripts. A payload that is not JSON has its `metadata` and `data` in Base64.
pub(super) fn values(payloads: Option<&Payloads>) -> Result<Vec<Json>> {
    let value = |payload| match decoded(payload) {
        Some(text) => Ok(json::raw(text)),
        None => print::json(payload).map(|text| json::raw(&text)),
    };
    each(payloads).map(value).collect()
}

/// For people. Each value begins a line.
pub(super) fn indented(payloads: Option<&Payloads>) -> String {
    shown(payloads, json::indented).join("\n")
}

/// As [`indented`], among other fields. A large value would push those off the screen.
pub(super) fn excerpt(payloads: Option<&Payloads>) -> String {
    const CHARACTERS_MAX: usize = 4000;
    let layout = |json: &str| match json.char_indices().nth(CHARACTERS_MAX) {
        None => json::indented(json),
        Some((end, _)) => {
            let size = text::size(json.len() as u64);
            format!("{}… (-o json prints all {size})", json::indented(&json[..end]))
        }
    };
    shown(payloads, layout).join("\n")
}

/// For a cell of a table.
pub(super) fn in_short(payloads: Option<&Payloads>) -> String {
    shown(payloads, |json| json::in_one_line(&text::cut(json, 200))).join(", ")
}

fn shown(payloads: Option<&Payloads>, layout: fn(&str) -> String) -> Vec<String> {
    let opaque = |payload: &Payload| {
        let size = text::size(payload.data.len() as u64);
        super::page::printable(&format!("({size} of {})", encoding(payload)))
    };
    each(payloads).map(|it| decoded(it).map_or_else(|| opaque(it), layout)).collect()
}
