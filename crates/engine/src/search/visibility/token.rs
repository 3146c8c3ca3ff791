//! The words, values and symbols of a query. They are those of MySQL: strings in single or double quotes, with
//! backslashes, and names in backticks.

use filter::Comparison;
use logos::Logos;

#[derive(Logos, Clone, Debug, PartialEq)]
#[logos(skip r"\s+")]
#[logos(skip(r"--[^\n]*", allow_greedy = true))]
#[logos(skip r"/\*([^*]|\*+[^*/])*\*+/")]
#[logos(subpattern letter = r"[a-zA-Z_]|[^\x00-\x7F\s]")]
pub(super) enum Token<'a> {
    /// A keyword or a name.
    #[regex(r"(?&letter)((?&letter)|[0-9$])*")]
    Word(&'a str),
    #[regex(r"`([^`]|``)*`", |lexer| inside(lexer.slice()).replace("``", "`"))]
    QuotedName(String),
    #[regex(r"'([^'\\]|\\(?s:.)|'')*'", |lexer| unescaped(lexer.slice(), '\''))]
    #[regex(r#""([^"\\]|\\(?s:.)|"")*""#, |lexer| unescaped(lexer.slice(), '"'))]
    Text(String),
    #[regex(r"([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?")]
    Number(&'a str),
    /// A hexadecimal number, or a place for a parameter.
    #[regex(r"0x[0-9a-fA-F]*|[xX]'[^']*'|\?[0-9]*|\$[0-9a-zA-Z_]*")]
    Unparsable(&'a str),
    #[token("=", |_| Comparison::Eq)]
    #[regex("!=|<>", |_| Comparison::Ne)]
    #[token("<", |_| Comparison::Lt)]
    #[token("<=", |_| Comparison::Le)]
    #[token(">", |_| Comparison::Gt)]
    #[token(">=", |_| Comparison::Ge)]
    Comparison(Comparison),
    #[regex(r"<=>|<<|>>|->>?|&&|\|\||[-+*/%&|^!~(),.;]")]
    Symbol(&'a str),
    /// The beginning of a string, a name or a comment that has no end.
    #[regex(r#"['"`]|/\*"#)]
    Unclosed,
    /// A character that SQL does not have.
    Unknown,
    /// It stands for all tokens after the last.
    End,
}

impl Token<'_> {
    /// Whether it is this word, without quotes, in upper or lower case.
    pub(super) fn is_word(&self, expected: &str) -> bool {
        matches!(self, Self::Word(word) if word.eq_ignore_ascii_case(expected))
    }

    /// Whether it is a word that is a name only in backticks.
    pub(super) fn is_reserved(&self) -> bool {
        const RESERVED: [&str; 21] = [
            "AND", "AS", "ASC", "BETWEEN", "BY", "DESC", "FROM", "GROUP", "HAVING", "IN", "IS",
            "LIKE", "LIMIT", "NOT", "ON", "OR", "ORDER", "SELECT", "UNION", "WHERE", "XOR",
        ];
        RESERVED.iter().any(|word| self.is_word(word))
    }

    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Word(name) => Some(name),
            Self::QuotedName(name) => Some(name),
            _ => None,
        }
    }
}

/// What is between two quotes.
fn inside(quoted: &str) -> &str {
    &quoted[1..quoted.len() - 1]
}

fn unescaped(quoted: &str, quote: char) -> String {
    let mut characters = inside(quoted).chars();
    let next = || match characters.next()? {
        '\\' => characters.next().map(|escaped| match escaped {
            '0' => '\0',
            'b' => '\u{8}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'Z' => '\u{1a}',
            other => other,
        }),
        // Two quotes stand for one.
        first if first == quote => characters.next(),
        other => Some(other),
    };
    std::iter::from_fn(next).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens(text: &str) -> Vec<Token<'_>> {
        Token::lexer(text).map(Result::unwrap).collect()
    }

    #[test]
    fn quotes_and_escapes_are_removed() {
        for (written, meant) in [
            ("''", ""),
            (r"'it''s \'x\''", "it's 'x'"),
            (r#""a""b''c""#, "a\"b''c"),
            ("'\\n\\\\n\\é\\\n'", "\n\\né\n"),
            ("'-- /* '", "-- /* "),
        ] {
            assert_eq!(tokens(written), [Token::Text(meant.to_owned())], "{written}");
        }
        assert_eq!(tokens(r"`a``b\`"), [Token::QuotedName(r"a`b\".to_owned())]);
    }

    #[test]
    fn comments_and_spaces_separate_tokens() {
        let expected =
            [Token::Word("é1"), Token::Number("1.5e3"), Token::Symbol("-"), Token::Number(".5")];
        assert_eq!(tokens("é1/* a **/1.5e3 -- b\n-\u{a0}.5 --"), expected);
    }

    #[test]
    fn long_tokens_need_no_stack() {
        for (begin, part, end) in [("'", r"é\'''", "'"), ("", "éa", ""), ("a/*", "*é", "*/")] {
            assert_eq!(tokens(&format!("{begin}{}{end}", part.repeat(100_000))).len(), 1);
        }
    }
}
