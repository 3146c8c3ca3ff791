//! Lines of CSV files that are safe to open in a spreadsheet.

/// A line, with its end.
pub fn line(values: impl Iterator<Item = String>) -> String {
    let values = values.map(|value| {
        // Spreadsheets run a text that begins like a formula. Anyone who starts workflows can choose such an id.
        let is_formula = value.starts_with(['\t', '\r']) || value.trim_start().starts_with(FORMULA);
        let is_text = value.parse::<f64>().is_err();
        let value = defused_inside(&value);
        let value = if is_formula && is_text { format!("'{value}") } else { value };
        match value.contains([',', ';', '"', '\n', '\r']) {
            true => format!("\"{}\"", value.replace('"', "\"\"")),
            false => value,
        }
    });
    values.collect::<Vec<_>>().join(",") + "\r\n"
}

const FORMULA: [char; 4] = ['=', '+', '-', '@'];

/// In many countries, spreadsheets separate cells by semicolons. They ignore our quotes then, and begin a new cell after each
/// semicolon and each line break.
fn defused_inside(value: &str) -> String {
    let mut parts = value.split_inclusive([';', '\n', '\r']);
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        let is_formula = part.trim_start_matches([' ', '\t', '"']).starts_with(FORMULA);
        text + if is_formula { "'" } else { "" } + part
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_formula_begins_after_a_line_break_or_behind_a_tab() {
        assert_eq!(defused_inside("a\n=1\r\n+2;\t@x\nb"), "a\n'=1\r\n'+2;'\t@x\nb");
    }

    #[test]
    fn a_line_keeps_its_columns_and_runs_no_formula() {
        let values = ["a,\"b\"\n", "=1+1", "-12.5", "ä", " @x", "a;b;=1"];
        let line = line(values.map(str::to_owned).into_iter());
        assert_eq!(line, "\"a,\"\"b\"\"\n\",'=1+1,-12.5,ä,' @x,\"a;b;'=1\"\r\n");
    }
}
