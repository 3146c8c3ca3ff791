//! `matches`, with patterns in the syntax of RE2.
//!
//! The library that searches is small and compiles fast, but knows classes and case only for ASCII. So each pattern is translated for the
//! text that it will search: of a Unicode class, only the characters of that text remain. Whole classes, with hundreds of ranges, would
//! use up the work of an expression.

use std::fmt::Write as _;

use regex_lite::RegexBuilder;
use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};
use text::cut;

use super::failure::Failure;
use super::work::Work;

/// The sizes that a compiled pattern may have, in bytes.
const SIZES: [usize; 6] = [1 << 9, 1 << 10, 1 << 11, 1 << 12, 1 << 13, 1 << 14];
/// To parse one byte of a pattern, or to put one character into a class.
const CHARACTER_WORK: usize = 64;
/// To look up a Unicode class.
const CLASS_WORK: usize = 16 << 10;

pub(super) fn matches(text: &str, pattern: &str, work: &mut Work) -> Result<bool, Failure> {
    work.add(CHARACTER_WORK * pattern.len())?;
    let translation = Translation {
        pattern,
        rest: pattern,
        text,
        alphabet: None,
        ignores_case: vec![false],
        result: String::new(),
        work,
    };
    let translated = translation.finish()?;
    // A search takes the length of the text times the compiled size, which `a{400}` makes large. The library does not tell that
    // size. It only refuses a pattern that exceeds a limit.
    for size in SIZES {
        work.add(CHARACTER_WORK * translated.len() + 4 * size)?;
        match RegexBuilder::new(&translated).size_limit(size).build() {
            Ok(regex) => {
                work.add(text.len().saturating_mul(size / 4))?;
                return Ok(regex.is_match(text));
            }
            Err(error) if error.to_string().contains("size limit") => {}
            Err(error) => return Err(invalid(pattern, &error.to_string())),
        }
    }
    Err(Failure::Fatal(format!("the pattern {:?} is too large", cut(pattern, 40))))
}

fn invalid(pattern: &str, why: &str) -> Failure {
    Failure::Undefined(format!("the pattern {:?} is not valid: {why}", cut(pattern, 40)))
}

/// What stands for one character of the text, or for a position in it.
enum Atom {
    Character(char),
    /// `\p{…}`, within the alphabet.
    Class(ClassUnicode),
    /// The letter of an escape that the library knows, such as `\d`.
    Escape(char),
}

struct Translation<'t> {
    pattern: &'t str,
    rest: &'t str,
    text: &'t str,
    /// The characters of the text in all their cases, once they were needed.
    alphabet: Option<ClassUnicode>,
    /// The flag `i` of the whole pattern, and of each open group.
    ignores_case: Vec<bool>,
    result: String,
    work: &'t mut Work,
}

impl<'t> Translation<'t> {
    fn finish(mut self) -> Result<String, Failure> {
        while let Some(next) = self.next() {
            match next {
                '\\' if self.skip("Q") => {
                    let quoted =
                        self.until("\\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
                    quoted.chars().try_for_each(|it| self.write_alone(Atom::Character(it)))?;
                }
                '\\' => self.escape().and_then(|atom| self.write_alone(atom))?,
                '[' => self.class()?,
                '(' => self.open_group(),
                ')' => self.close_group(),
                '{' if !self.has_repetition() => self.result.push_str("\\{"),
                _ if next.is_ascii() => self.result.push(next),
                _ => self.write_alone(Atom::Character(next))?,
            }
        }
        Ok(self.result)
    }

    fn next(&mut self) -> Option<char> {
        let mut characters = self.rest.chars();
        let next = characters.next();
        self.rest = characters.as_str();
        next
    }

    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }

    /// What comes before `end`. Skips both.
    fn until(&mut self, end: &str) -> Option<&'t str> {
        let (before, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(before)
    }

    /// What follows in braces, or else this many bytes.
    fn argument(&mut self, bytes: usize) -> Option<&'t str> {
        if self.skip("{") {
            return self.until("}");
        }
        let (argument, rest) = self.rest.split_at_checked(bytes)?;
        self.rest = rest;
        Some(argument)
    }

    /// After `{`. In RE2, that is an ordinary character unless a count follows.
    fn has_repetition(&self) -> bool {
        let after = self.rest.trim_start_matches(|it: char| it.is_ascii_digit() || it == ',');
        self.rest.starts_with(|it: char| it.is_ascii_digit()) && after.starts_with('}')
    }

    fn ignores_case(&self) -> bool {
        self.ignores_case.last() == Some(&true)
    }

    fn open_group(&mut self) {
        self.result.push('(');
        let mut ignores_case = self.ignores_case();
        if let Some(rest) = self.rest.strip_prefix('?') {
            let after = rest.trim_start_matches(['i', 'm', 's', 'U', 'u', 'x', 'R', '-']);
            let flags = &rest[..rest.len() - after.len()];
            let (on, off) = flags.split_once('-').unwrap_or((flags, ""));
            ignores_case = (ignores_case || on.contains('i')) && !off.contains('i');
            // Flags without a group hold for the rest of the group around them.
            if let Some(outer) = self.ignores_case.last_mut().filter(|_| after.starts_with(')')) {
                *outer = ignores_case;
            }
        }
        self.ignores_case.push(ignores_case);
    }

    fn close_group(&mut self) {
        self.result.push(')');
        self.ignores_case.pop();
    }

    /// After `\`.
    fn escape(&mut self) -> Result<Atom, Failure> {
        let pattern = self.pattern;
        let malformed = || invalid(pattern, "an escape is malformed");
        Ok(Atom::Character(match self.next().ok_or_else(malformed)? {
            letter @ ('p' | 'P') => {
                let name = self.argument(1).ok_or_else(malformed)?;
                let positive = name.strip_prefix('^');
                let is_negated = (letter == 'P') != positive.is_some();
                return self.named_class(positive.unwrap_or(name), is_negated).map(Atom::Class);
            }
            'x' => self.coded(2).ok_or_else(malformed)?,
            'u' => self.coded(4).ok_or_else(malformed)?,
            'U' => self.coded(8).ok_or_else(malformed)?,
            'a' => '\x07',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            letter if letter.is_alphanumeric() => return Ok(Atom::Escape(letter)),
            punctuation => punctuation,
        }))
    }

    /// The character whose code follows in hexadecimal digits.
    fn coded(&mut self, digits: usize) -> Option<char> {
        char::from_u32(u32::from_str_radix(self.argument(digits)?, 16).ok()?)
    }

    fn named_class(&mut self, name: &str, is_negated: bool) -> Result<ClassUnicode, Failure> {
        self.work.add(CLASS_WORK)?;
        let parsed = regex_syntax::parse(&format!("\\p{{{name}}}")).map(|it| it.into_kind());
        let whole = match parsed {
            Ok(HirKind::Class(Class::Unicode(class))) => class,
            Ok(HirKind::Literal(only)) => class_of(String::from_utf8_lossy(&only.0).chars()),
            _ => return Err(invalid(self.pattern, "it names an unknown Unicode class")),
        };
        let class = self.in_text(&whole)?;
        if !is_negated {
            return Ok(class);
        }
        let mut others = self.alphabet()?;
        others.difference(&class);
        Ok(others)
    }

    /// After `[`. In RE2, a class contains no class, and `-` is an ordinary character where it makes no range.
    fn class(&mut self) -> Result<(), Failure> {
        let opening = if self.skip("^") { "[^" } else { "[" };
        self.result.push_str(opening);
        let mut is_first = true;
        while is_first || !self.skip("]") {
            is_first = false;
            if let Some(name) = self.ascii_class() {
                self.result.extend(["[:", name, ":]"]);
                continue;
            }
            match self.member()? {
                Atom::Character(first) if !self.rest.starts_with("-]") && self.skip("-") => {
                    match self.member()? {
                        Atom::Character(last) if first <= last => self.write_range(first, last)?,
                        _ => return Err(invalid(self.pattern, "a range is malformed")),
                    }
                }
                atom => self.write_member(atom)?,
            }
        }
        self.result.push(']');
        Ok(())
    }

    /// The name in a class such as `[:alpha:]`, if one follows.
    fn ascii_class(&mut self) -> Option<&'t str> {
        let inside = self.rest.strip_prefix("[:")?;
        let after = inside.trim_start_matches(|it: char| it.is_ascii_lowercase() || it == '^');
        self.rest = after.strip_prefix(":]")?;
        Some(&inside[..inside.len() - after.len()])
    }

    fn member(&mut self) -> Result<Atom, Failure> {
        match self.next() {
            Some('\\') => self.escape(),
            Some(character) => Ok(Atom::Character(character)),
            None => Err(invalid(self.pattern, "a class is not closed")),
        }
    }

    fn write_alone(&mut self, atom: Atom) -> Result<(), Failure> {
        let is_class = match atom {
            Atom::Character(character) => self.ignores_case() && !character.is_ascii(),
            Atom::Class(_) => true,
            Atom::Escape(_) => false,
        };
        self.result.extend(is_class.then_some('['));
        self.write_member(atom)?;
        self.result.extend(is_class.then_some(']'));
        Ok(())
    }

    fn write_member(&mut self, atom: Atom) -> Result<(), Failure> {
        match atom {
            Atom::Character(character) => return self.write_range(character, character),
            Atom::Escape(letter) => self.result.extend(['\\', letter]),
            Atom::Class(class) if class.ranges().is_empty() => {
                // A class must have a member. One that the text lacks does no harm.
                let mut absent = self.alphabet()?;
                absent.negate();
                absent.iter().take(1).for_each(|range| self.write(range.start(), range.start()));
            }
            Atom::Class(class) => class.iter().for_each(|it| self.write(it.start(), it.end())),
        }
        Ok(())
    }

    fn write_range(&mut self, first: char, last: char) -> Result<(), Failure> {
        self.write(first, last);
        if self.ignores_case() && !last.is_ascii() {
            let cases = self.in_text(&ClassUnicode::new([ClassUnicodeRange::new(first, last)]))?;
            cases.iter().for_each(|range| self.write(range.start(), range.end()));
        }
        Ok(())
    }

    fn write(&mut self, first: char, last: char) {
        self.write_character(first);
        if last != first {
            self.result.push('-');
            self.write_character(last);
        }
    }

    fn write_character(&mut self, character: char) {
        if character.is_alphanumeric() {
            self.result.push(character);
        } else {
            // A write to memory cannot fail.
            let _ = write!(self.result, "\\x{{{:x}}}", u32::from(character));
        }
    }

    /// The characters of the alphabet that a class matches under the current flags.
    fn in_text(&mut self, class: &ClassUnicode) -> Result<ClassUnicode, Failure> {
        let mut found = self.alphabet()?;
        found.intersect(class);
        if self.ignores_case() {
            found.case_fold_simple();
        }
        Ok(found)
    }

    /// Counts the work of a pass over it.
    fn alphabet(&mut self) -> Result<ClassUnicode, Failure> {
        if self.alphabet.is_none() {
            self.work.add(self.text.len().saturating_mul(CHARACTER_WORK))?;
        }
        let alphabet = self.alphabet.get_or_insert_with(|| {
            let mut characters = class_of(self.text.chars());
            characters.case_fold_simple();
            characters
        });
        self.work
            .add(CHARACTER_WORK * alphabet.iter().map(ClassUnicodeRange::len).sum::<usize>())?;
        Ok(alphabet.clone())
    }
}

fn class_of(characters: impl Iterator<Item = char>) -> ClassUnicode {
    ClassUnicode::new(characters.map(|it| ClassUnicodeRange::new(it, it)))
}
