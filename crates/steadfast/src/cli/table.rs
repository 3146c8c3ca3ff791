//! Tables that fit the terminal, and the fields of one thing.

use std::io::{IsTerminal as _, stdout};

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use super::page::{Style, printable};

const GAP: usize = 2;
/// A column that may be cut keeps this much, or else it is left out.
const CUT_MIN: usize = 12;
/// Such a column has no more, also in a pipe.
const CUT_MAX: usize = 200;

/// A column with its heading.
#[derive(Debug, Clone, Copy)]
pub(super) enum Column {
    /// People copy its cells, or need all of them.
    Whole(&'static str),
    /// The beginning of its cells is of use, too.
    Cut(&'static str),
}

impl Column {
    fn heading(self) -> &'static str {
        match self {
            Self::Whole(heading) | Self::Cut(heading) => heading,
        }
    }
}

/// The widths of columns. One of width 0 is left out.
pub(super) struct Table {
    columns: &'static [Column],
    widths: Vec<usize>,
    room: Option<usize>,
}

impl Table {
    /// Fits these rows. A column that is empty in all of them is left out, unless more rows follow.
    pub(super) fn new(columns: &'static [Column], rows: &[Vec<String>], has_more: bool) -> Self {
        Self::within(terminal_width(), columns, rows, has_more)
    }

    fn within(
        room: Option<usize>,
        columns: &'static [Column],
        rows: &[Vec<String>],
        has_more: bool,
    ) -> Self {
        let width = |(index, column): (usize, &Column)| {
            let cells = rows.iter().map(|row| cell(&row[index], *column).width());
            match cells.max().unwrap_or(0) {
                0 if !has_more => 0,
                widest => widest.max(column.heading().len()),
            }
        };
        let widths = columns.iter().enumerate().map(width).collect();
        let mut table = Self { columns, widths, room };
        if let Some(room) = room {
            table.fit(room);
        }
        table
    }

    fn width(&self) -> usize {
        let shown = self.widths.iter().filter(|width| **width > 0);
        shown.map(|width| width + GAP).sum::<usize>().saturating_sub(GAP)
    }

    /// Leaves out the last columns that may be cut until the others have enough room, and then narrows the widest.
    fn fit(&mut self, room: usize) {
        let may_be_cut = |index: &usize| matches!(self.columns[*index], Column::Cut(_));
        let mut cut = Vec::from_iter((0..self.columns.len()).filter(may_be_cut));
        loop {
            let spare: usize =
                cut.iter().map(|index| self.widths[*index].saturating_sub(CUT_MIN)).sum();
            match cut.pop_if(|_| self.width() - spare > room) {
                Some(last) => self.widths[last] = 0,
                None => break,
            }
        }
        while self.width() > room
            && let Some(&widest) = cut.iter().max_by_key(|index| self.widths[**index])
        {
            self.widths[widest] -= 1;
        }
    }

    pub(super) fn heading(&self, style: Style) -> String {
        let headings = Vec::from_iter(self.columns.iter().map(|it| it.heading().to_owned()));
        style.bold(self.line(&headings).trim_end()) + "\n"
    }

    pub(super) fn line(&self, row: &[String]) -> String {
        let mut line = String::new();
        let all = row.iter().zip(self.columns).zip(&self.widths);
        for ((text, column), &width) in all.filter(|(_, width)| **width > 0) {
            let text = match (column, self.room) {
                (Column::Cut(_), Some(_)) => narrowed(&cell(text, *column), width),
                _ => cell(text, *column),
            };
            line.extend([text.as_str(), &" ".repeat(width.saturating_sub(text.width()) + GAP)]);
        }
        let line = line.trim_end();
        self.room.map_or_else(|| line.to_owned(), |room| narrowed(line, room)) + "\n"
    }
}

/// A whole table with its heading.
pub(super) fn table(columns: &'static [Column], rows: &[Vec<String>], style: Style) -> String {
    let table = Table::new(columns, rows, false);
    table.heading(style) + &String::from_iter(rows.iter().map(|row| table.line(row)))
}

/// Names with their values, which may have several lines. Empty values are left out.
pub(super) fn fields(fields: &[(&str, String)], style: Style) -> String {
    let fields = Vec::from_iter(fields.iter().filter(|(_, value)| !value.is_empty()));
    let width = fields.iter().map(|(name, _)| name.len() + GAP).max().unwrap_or(0);
    let mut text = String::new();
    for (name, value) in fields {
        let mut margin = style.bold(name) + &" ".repeat(width - name.len());
        for line in value.lines() {
            text.extend([margin.as_str(), &printable(&line.replace('\t', "    ")), "\n"]);
            margin = " ".repeat(width);
        }
    }
    text
}

fn terminal_width() -> Option<usize> {
    let named = || std::env::var("COLUMNS").ok()?.parse().ok().filter(|width| *width > 0);
    let measured = || console::Term::stdout().size_checked().map(|(_, width)| width.into());
    stdout().is_terminal().then(|| measured().or_else(named).unwrap_or(80))
}

fn cell(text: &str, column: Column) -> String {
    let text = match column {
        Column::Whole(_) => text.to_owned(),
        Column::Cut(_) => text::cut(text, CUT_MAX),
    };
    printable(&text.replace(['\n', '\r', '\t'], " "))
}

/// At most this many places of a terminal, with "…" if that is not all.
fn narrowed(text: &str, width: usize) -> String {
    if text.width() <= width {
        return text.to_owned();
    }
    let mut used = 0;
    let fits = |letter: &char| {
        used += letter.width().unwrap_or(0);
        used < width
    };
    text.chars().take_while(fits).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::Column::{Cut, Whole};
    use super::*;

    fn printed(room: Option<usize>, row: [&str; 4]) -> String {
        let columns = &[Whole("ID"), Cut("NAME"), Cut("ERROR"), Cut("DATA")];
        let rows = [row.map(str::to_owned).to_vec()];
        Table::within(room, columns, &rows, false).line(&rows[0])
    }

    #[test]
    fn ids_stay_whole_and_the_last_columns_give_way() {
        let row = ["order-1009", "mail", "the server\nhas refused it", "{\"to\":\"ada@example\"}"];
        let line = |room| printed(room, row);
        assert_eq!(
            line(None),
            "order-1009  mail  the server has refused it  {\"to\":\"ada@example\"}\n"
        );
        assert_eq!(line(Some(44)), "order-1009  mail  the server …  {\"to\":\"ada@…\n");
        assert_eq!(line(Some(32)), "order-1009  mail  the server ha…\n");
        assert_eq!(line(Some(6)), "order…\n");
    }

    #[test]
    fn wide_letters_count_twice_and_codes_do_nothing() {
        let line = printed(Some(17), ["1", "", "\x1b[2J注文が見つかりません", ""]);
        assert_eq!(line, "1   \u{fffd}[2J注文が見…\n");
    }
}
