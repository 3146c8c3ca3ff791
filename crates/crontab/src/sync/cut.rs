//! Tells a file that was cut off from an edit without a last line break, without I/O (docs/internals/crontabs.md#files).

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::plan::{Content, Pause, Stored, pair};
use crate::digest::Digest;
use crate::line::Line;
use crate::syntax::Parsed;

/// The last line with times, in a version that ends with a line break.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Ending {
    pub version: Digest,
    command: Digest,
    /// A digest cannot show that another command is the beginning of this one.
    length: usize,
}

impl Ending {
    pub(super) fn of(content: &Content) -> Self {
        let last = content.lines.last();
        let (command, length) =
            last.map(|it| (it.command_digest(), length(it))).unwrap_or_default();
        Self { version: content.version, command, length }
    }
}

fn length(line: &Line) -> usize {
    line.text.len() + line.input.len()
}

/// A file whose last row has no line break.
pub(super) struct Unended<'a> {
    pub content: &'a Content,
    pub commented: &'a BTreeSet<Digest>,
    pub row: usize,
}

impl Unended<'_> {
    /// `stored` has the former lines, and `ending` is `None` if no line break is known to have ended them.
    pub(super) fn is_cut(&self, stored: &[Stored], ending: Option<Ending>) -> bool {
        // Some tools never write a last line break.
        let Some(ending) = ending else { return false };
        let Content { lines, marks, .. } = self.content;
        let paired = pair(marks, stored);
        let kept = BTreeSet::from_iter(paired.iter().flatten().map(|it| &it.id));
        let has_lost_lines = stored.iter().any(|it| {
            let has_run = it.marks.is_some() && it.pause != Some(Pause::ByComment);
            has_run && !kept.contains(&it.id) && !it.has_one_of(self.commented)
        });
        let Some(last) = lines.iter().position(|line| line.number == self.row) else {
            return has_lost_lines;
        };
        let Some(old) = paired[last].and_then(|it| it.marks) else { return has_lost_lines };
        let is_shorter = ending.command == old.command && length(&lines[last]) < ending.length;
        // With another program, it may be a new line that only has the times of a lost one.
        let has_displaced = is_shorter || old.program != marks[last].program;
        old.command != marks[last].command && (has_lost_lines || has_displaced)
    }
}

/// For a runner that has the former text. It finds a shortened line by that text, and not by its length.
pub(crate) fn is_cut_edit(former: Parsed, new: Parsed) -> bool {
    let Some(row) = new.open_row else { return false };
    let marks = Content::of(former.lines).marks.into_iter().enumerate();
    let stored = Vec::from_iter(marks.map(|(id, marks)| Stored {
        id: id.to_string(),
        marks: Some(marks),
        settings: Digest::NONE,
        pause: None,
    }));
    let file = Unended { content: &Content::of(new.lines), commented: &new.commented, row };
    file.is_cut(&stored, former.open_row.is_none().then(Ending::default))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::plan::tests::{content, stored};

    fn parsed(text: &str) -> Parsed {
        crate::syntax::parse(text.replace(';', "\n").as_bytes(), crate::Mode::default())
    }

    fn is_cut_at_start(old: &str, new: &str) -> bool {
        let Parsed { commented, open_row, .. } = parsed(new);
        let ending = old.ends_with(';').then(|| Ending::of(&content(old)));
        let (content, commented) = (&content(new), &commented);
        open_row.is_some_and(|row| Unended { content, commented, row }.is_cut(&stored(old), ending))
    }

    #[test]
    fn a_file_that_breaks_off_and_lacks_lines_is_cut() {
        for new in [
            "@daily rm /va",
            "@daily rm /var/a;@weekly rm /",
            "@daily rm /var/a;@hourly rm /",
            "@daily rm /var/a;# A no",
        ] {
            let old = "@daily rm /var/a;@hourly b;";
            assert!(is_cut_at_start(old, new) && is_cut_edit(parsed(old), parsed(new)), "{new}");
        }
    }

    #[test]
    fn a_start_finds_a_shortened_last_line() {
        assert!(is_cut_at_start("@hourly b;@daily rm /var/a;", "@hourly b;@daily rm /var"));
    }

    #[test]
    fn a_whole_file_needs_no_last_line_break() {
        for (old, new) in [
            ("", "@daily a"),
            ("@daily a;", "@daily a"),
            ("@daily a;", "@daily a -v"),
            ("@daily a;", "@daily a;@hourly b"),
            ("@daily a;@hourly b;", "@hourly b"),
            ("@daily a;@hourly b;", "@daily a;#@hourly b"),
            ("@daily a;@hourly b;", "@daily c;"),
            ("@daily a -v", "@daily a"),
            ("@daily a", "@daily b"),
            ("@daily a;@hourly b;@weekly c", "@daily a;@weekly c -v"),
            ("@daily a;@hourly b;# End", "@daily a;# End"),
        ] {
            assert!(!is_cut_at_start(old, new) && !is_cut_edit(parsed(old), parsed(new)), "{new}");
        }
    }
}
