//! Prints a list while its pages arrive, so that one of any length fits into memory.

use std::io::{IsTerminal as _, stdout};
use std::mem::take;

use proto::steadfast::api::v1::SearchProgress;

use super::bar::Bar;
use super::context::{Context, print, remark};
use super::error::Result;
use super::json::{self, Json};
use super::page::printable;
use super::table::{Column, Table};
use super::words::{number, of_wire};
use crate::config::calling::Limit;

/// How many rows people get, unless they ask for more.
const TEXT_LIMIT: usize = 50;
/// This many rows decide on the widths of the columns.
const MEASURED: usize = 1000;

/// What a list can have.
pub(super) trait Item {
    const COLUMNS: &'static [Column];

    fn cells(&self, context: &Context<'_>) -> Vec<String>;

    fn json(&self, context: &Context<'_>) -> Json;
}

pub(super) struct Listing<'s> {
    context: &'s Context<'s>,
    limit: Option<usize>,
    /// Whether the user must be told that the list has a limit.
    is_limit_default: bool,
    count: usize,
    /// How many items the calls of a search have examined.
    examined: i64,
    has_more: bool,
    is_read: bool,
    rows: Vec<Vec<String>>,
    columns: &'static [Column],
    table: Option<Table>,
    bar: Bar,
}

impl<'s> Listing<'s> {
    pub(super) fn new(context: &'s Context<'s>, Limit { limit }: Limit) -> Self {
        Self {
            context,
            limit: limit.or((!context.is_json).then_some(TEXT_LIMIT)).filter(|limit| *limit > 0),
            is_limit_default: limit.is_none(),
            count: 0,
            examined: 0,
            has_more: false,
            is_read: true,
            rows: Vec::new(),
            columns: &[],
            table: None,
            // On one screen, the bar would overwrite the last line of the JSON, which still lacks its comma.
            bar: if context.is_json && stdout().is_terminal() { Bar::hidden() } else { Bar::new() },
        }
    }

    /// Prints all items. `if_empty` is the sentence for people if there are none.
    pub(super) fn of<I: Item>(context: &'s Context<'s>, items: &[I], if_empty: &str) -> Result<()> {
        let mut listing = Self::new(context, Limit { limit: Some(0) });
        listing.add(items)?;
        listing.end(false, if_empty)
    }

    pub(super) fn limit(&self) -> Option<usize> {
        self.limit
    }

    /// How many items to ask for. 0 if it has enough, or if nobody reads them.
    pub(super) fn wanted(&self) -> usize {
        let left = self.limit.map_or(usize::MAX, |limit| limit - self.count);
        if self.is_read { left } else { 0 }
    }

    pub(super) fn add<I: Item>(&mut self, items: &[I]) -> Result<()> {
        self.columns = I::COLUMNS;
        self.has_more |= items.len() > self.wanted();
        let mut text = String::new();
        for item in items.iter().take(self.wanted()) {
            if self.context.is_json {
                text += if self.count == 0 { "[\n" } else { ",\n" };
                text += &json::in_one_line(item.json(self.context).get());
            } else {
                self.rows.push(item.cells(self.context));
            }
            self.count += 1;
        }
        if self.rows.len() >= MEASURED {
            text = self.lines(true);
        }
        if !text.is_empty() {
            self.is_read = self.bar.aside(|| print(&text))?;
        }
        Ok(())
    }

    /// Adds the progress of one call of a search, and shows the sum.
    pub(super) fn searched(&mut self, progress: SearchProgress) {
        self.examined += progress.examined;
        self.searching(SearchProgress { examined: self.examined, ..progress }, 0);
    }

    /// Shows how far a search has got. `examined` counts all its calls, and `held` what it has found but not added.
    pub(super) fn searching(&self, progress: SearchProgress, held: usize) {
        let reached = match self.context.short_time(of_wire(progress.reached_time)) {
            time if time.is_empty() => time,
            time => format!(", back to {time}"),
        };
        let note = format!("{reached}, {} found", number(self.count + held));
        self.bar.count("Searching", progress.examined, progress.total, &note);
    }

    /// `has_more` says whether the server has further pages.
    pub(super) fn end(mut self, has_more: bool, if_empty: &str) -> Result<()> {
        self.bar = Bar::hidden();
        let text = match (self.context.is_json, self.count) {
            (true, 0) => "[]\n".to_owned(),
            (true, _) => "\n]\n".to_owned(),
            (false, 0) => format!("{}\n", printable(if_empty)),
            (false, _) => self.lines(false),
        };
        if self.is_read && print(&text)? && self.is_limit_default && (has_more || self.has_more) {
            remark("There may be more: --limit 0 prints all.\n");
        }
        Ok(())
    }

    /// The rows that wait, after the heading if they are the first ones.
    fn lines(&mut self, has_more: bool) -> String {
        let (rows, mut text) = (take(&mut self.rows), String::new());
        let table = self.table.get_or_insert_with(|| {
            let table = Table::new(self.columns, &rows, has_more);
            text = table.heading(self.context.style);
            table
        });
        text.extend(rows.iter().map(|row| table.line(row)));
        text
    }
}
