//! What programs write for a terminal, as plain text. An entry of a log has one line or several, without the last line break.

use anstream::adapter::strip_str;

/// The entries without colours and other control codes. Each line ends with a line break.
pub fn plain(entries: &[String]) -> String {
    lines(entries).map(|line| line + "\n").collect()
}

/// As [`plain`], but of a line that was written again and again, such as a progress bar, only the last form.
pub fn on_screen(entries: &[String]) -> String {
    let last_form = |line: String| {
        format!("{}\n", line.rsplit('\r').find(|form| !form.is_empty()).unwrap_or_default())
    };
    lines(entries).map(last_form).collect()
}

/// Line by line, so that a code without an end cannot swallow the lines after it.
fn lines(entries: &[String]) -> impl Iterator<Item = String> {
    entries.iter().flat_map(|entry| entry.split('\n')).map(|line| strip_str(line).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_go_and_text_stays() {
        let entries =
            ["\x1b[1;31mgröße\x1b[0m\t<b>", "\x1b]0;cut\n\n1%\r\x1b[K100%\r"].map(String::from);
        assert_eq!(plain(&entries), "größe\t<b>\n\n\n1%\r100%\r\n");
        assert_eq!(on_screen(&entries), "größe\t<b>\n\n\n100%\n");
    }
}
