//! The tokens of a query, and their positions.

use logos::Logos;

use super::FilterError;
use super::token::Token;

/// Temporal's server puts this before a query to make it a statement. Positions in errors count from there.
const PREFIX: &str = "select * from table1 ";
const PREFIX_WHERE: &str = "select * from table1 where ";

/// The length limit of a query in bytes. It has room for the longest list of values.
pub(crate) const QUERY_BYTES_MAX: usize = 512 * 1024;

/// The tokens of a query from a certain position on.
#[derive(Debug)]
pub(super) struct Tokens<'a> {
    text: &'a str,
    /// Each with the offset of its end.
    tokens: Vec<(Token<'a>, usize)>,
    index: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(query: &'a str) -> Result<Self, FilterError> {
        let text = query.trim();
        if text.len() > QUERY_BYTES_MAX {
            let limit = format!("a query of more than {QUERY_BYTES_MAX} bytes");
            return Err(FilterError::NotSupported(limit));
        }
        let mut read = Self { text, tokens: Vec::new(), index: 0 };
        for (token, span) in Token::lexer(text).spanned() {
            if token == Ok(Token::Unclosed) {
                return Err(read.malformed(text.len(), &text[span.end..]));
            }
            read.tokens.push((token.unwrap_or(Token::Unknown), span.end));
        }
        // A statement may end with a semicolon, but a semicolon alone is not a statement.
        if let [_, .., (Token::Symbol(";"), _)] = read.tokens[..] {
            read.tokens.pop();
        }
        Ok(read)
    }

    pub(super) fn peek(&self) -> &Token<'a> {
        self.nth(0)
    }

    /// The token that follows after `n` others.
    pub(super) fn nth(&self, n: usize) -> &Token<'a> {
        self.tokens.get(self.index + n).map_or(&Token::End, |(token, _)| token)
    }

    pub(super) fn skip(&mut self) {
        self.index += 1;
    }

    /// Skips the next token if it is this one.
    pub(super) fn eat(&mut self, token: &Token<'_>) -> bool {
        let found = self.peek() == token;
        self.index += usize::from(found);
        found
    }

    /// Skips the next tokens if they are these words, in upper or lower case.
    pub(super) fn eat_words(&mut self, words: &[&str]) -> bool {
        let found = words.iter().enumerate().all(|(n, word)| self.nth(n).is_word(word));
        self.index += if found { words.len() } else { 0 };
        found
    }

    pub(super) fn expect(&mut self, token: &Token<'_>) -> Result<(), FilterError> {
        if self.eat(token) { Ok(()) } else { Err(self.unexpected()) }
    }

    /// The error for the next token, which is not allowed here.
    pub(super) fn unexpected(&self) -> FilterError {
        let Some((next, end)) = self.tokens.get(self.index) else {
            return self.malformed(self.text.len(), "");
        };
        let near = match next {
            Token::Word(word) if next.is_reserved() => &word.to_lowercase(),
            Token::Word(text) | Token::Number(text) => *text,
            Token::QuotedName(text) | Token::Text(text) => text,
            _ => "",
        };
        self.malformed(*end, near)
    }

    /// Temporal's server reports the position at which it stopped: one after the end of the token.
    fn malformed(&self, end: usize, near: &str) -> FilterError {
        let prefix = if self.begins_with_clause() { PREFIX } else { PREFIX_WHERE };
        let near = if near.is_empty() { String::new() } else { format!(" near '{near}'") };
        FilterError::Malformed { position: prefix.len() + end + 1, near }
    }

    /// Whether the query is empty or has only clauses.
    pub(super) fn has_no_condition(&self) -> bool {
        self.tokens.is_empty() || self.begins_with_clause()
    }

    fn begins_with_clause(&self) -> bool {
        let [(first, _), (second, _), ..] = &self.tokens[..] else {
            return false;
        };
        second.is_word("BY") && (first.is_word("ORDER") || first.is_word("GROUP"))
    }
}
