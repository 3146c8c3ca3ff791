//! Writes the answers of a server as tables for people, and as JSON for scripts.

use base::descriptors;
use prost::Name;
use prost_reflect::DynamicMessage;

use super::error::{CommandError, Result};
use super::page::{Style, printable};

/// A message as the HTTP API has it.
pub(super) fn json<M: Name>(message: &M) -> Result<String> {
    let name = M::full_name();
    let kind = descriptors::pool()?.get_message_by_name(&name);
    let mut dynamic = DynamicMessage::new(kind.ok_or(CommandError::Undefined(name))?);
    dynamic.transcode_from(message)?;
    let text = serde_json::to_string_pretty(&dynamic)?;
    Ok(text + "\n")
}

/// Columns that are as wide as their longest cell.
pub(super) fn table<const COLUMNS: usize>(
    heading: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
    style: Style,
) -> String {
    let heading = heading.map(str::to_owned);
    let rows: Vec<_> = rows.into_iter().map(|row| row.map(|cell| printable(&cell))).collect();
    let widths: [usize; COLUMNS] = std::array::from_fn(|column| {
        let cells = rows.iter().chain([&heading]).map(|row| row[column].chars().count());
        cells.max().unwrap_or(0)
    });
    let line = |row: &[String; COLUMNS]| {
        let padding = |cell: &String, width: usize| " ".repeat(width + 2 - cell.chars().count());
        let cells =
            row.iter().zip(widths).map(|(cell, width)| cell.clone() + &padding(cell, width));
        cells.collect::<String>().trim_end().to_owned()
    };
    let lines = [style.bold(&line(&heading))].into_iter().chain(rows.iter().map(line));
    lines.map(|line| line + "\n").collect()
}
