//! The syntax of a query, before the meaning of its names is known.
//!
//! ```text
//! query      = [condition] [GROUP BY names] [ORDER BY name [ASC | DESC], …]
//! condition  = all { (OR | ||) all }
//! all        = one { (AND | &&) one }
//! one        = NOT one | ( condition ) | predicate
//! predicate  = name compare value | name [NOT] (STARTS_WITH | CONTAINS | LIKE | REGEXP) value
//!            | name [NOT] BETWEEN value AND value | name [NOT] IN ( value, … )
//!            | name IS [NOT] (NULL | TRUE | FALSE)
//! ```
//!
//! Other SQL is recognised as far as it must be refused with the texts of Temporal's server.

use filter::Comparison;

use super::FilterError;
use super::token::Token;
use super::tokens::Tokens;

/// The limit for nested parentheses and NOTs. It is far more than anyone writes, and far less than the stack allows.
const NESTING_MAX: usize = 100;

/// The limit for the columns of an order or of groups. The store reads each of them for each row.
const COLUMNS_MAX: usize = 16;

/// A whole query.
#[derive(Debug)]
pub(super) struct Statement {
    pub(super) condition: Option<Condition>,
    pub(super) group_by: Vec<Operand>,
    /// A name, and whether it is descending.
    pub(super) order_by: Vec<(Operand, bool)>,
}

/// A condition as it was written.
#[derive(Debug)]
pub(super) enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    Compare {
        left: Operand,
        operator: Operator,
        right: Operand,
    },
    Between {
        left: Operand,
        negated: bool,
        low: Operand,
        high: Operand,
    },
    /// `IS NULL` and `IS NOT NULL`. Anything else after `IS` is refused once the name is known.
    Is {
        left: Operand,
        negated: bool,
        is_null: bool,
    },
    /// An operand that is not a condition.
    Lone(Operand),
}

/// A comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    Compare(Comparison),
    In,
    NotIn,
    StartsWith,
    NotStartsWith,
    Contains,
    NotContains,
    /// An operator of SQL that lists do not support.
    Other(&'static str),
}

impl Operator {
    /// The operator's name in messages.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Compare(Comparison::Eq) => "=",
            Self::Compare(Comparison::Ne) => "!=",
            Self::Compare(Comparison::Lt) => "<",
            Self::Compare(Comparison::Le) => "<=",
            Self::Compare(Comparison::Gt) => ">",
            Self::Compare(Comparison::Ge) => ">=",
            Self::In => "IN",
            Self::NotIn => "NOT IN",
            Self::StartsWith => "STARTS_WITH",
            Self::NotStartsWith => "NOT STARTS_WITH",
            Self::Contains => "CONTAINS",
            Self::NotContains => "NOT CONTAINS",
            Self::Other(name) => name,
        }
    }
}

/// One side of a comparison.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Operand {
    Name(String),
    Literal(Literal),
    List(Vec<Operand>),
    /// A literal that looks like a number but is not one.
    Unparsable(String),
    Function {
        is_group_concat: bool,
    },
    /// Another expression, by its name in messages.
    Other(&'static str),
}

/// A value as it was written.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Literal {
    Text(String),
    Int(i64),
    Float(f64),
    Bool(bool),
}

pub(super) fn parse(query: &str) -> Result<Statement, FilterError> {
    let mut parser = Parser { tokens: Tokens::new(query)?, nesting: 0 };
    parser.statement()
}

struct Parser<'a> {
    tokens: Tokens<'a>,
    nesting: usize,
}

impl Parser<'_> {
    fn statement(&mut self) -> Result<Statement, FilterError> {
        let condition = if self.tokens.has_no_condition() { None } else { Some(self.condition()?) };
        let mut group_by = vec![];
        if self.tokens.eat_words(&["GROUP", "BY"]) {
            group_by = self.list(Self::operand)?;
            if self.tokens.eat_words(&["HAVING"]) {
                return Err(not_supported("'HAVING' clause"));
            }
        }
        let mut order_by = vec![];
        if self.tokens.eat_words(&["ORDER", "BY"]) {
            order_by = self.list(|parser| {
                let operand = parser.operand()?;
                let descending = parser.tokens.eat_words(&["DESC"]);
                let _ = descending || parser.tokens.eat_words(&["ASC"]);
                Ok((operand, descending))
            })?;
        }
        if self.tokens.eat_words(&["LIMIT"]) {
            return Err(not_supported("'LIMIT' clause"));
        }
        self.tokens.expect(&Token::End)?;
        if group_by.len().max(order_by.len()) > COLUMNS_MAX {
            return Err(not_supported(&format!("a clause with more than {COLUMNS_MAX} columns")));
        }
        Ok(Statement { condition, group_by, order_by })
    }

    fn list<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, FilterError>,
    ) -> Result<Vec<T>, FilterError> {
        let mut items = vec![item(self)?];
        while self.tokens.eat(&Token::Symbol(",")) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn condition(&mut self) -> Result<Condition, FilterError> {
        let mut parts = vec![self.all()?];
        while self.tokens.eat_words(&["OR"]) || self.tokens.eat(&Token::Symbol("||")) {
            parts.push(self.all()?);
        }
        Ok(single_or(parts, Condition::Any))
    }

    fn all(&mut self) -> Result<Condition, FilterError> {
        let mut parts = vec![self.one()?];
        while self.tokens.eat_words(&["AND"]) || self.tokens.eat(&Token::Symbol("&&")) {
            parts.push(self.one()?);
        }
        Ok(single_or(parts, Condition::All))
    }

    fn one(&mut self) -> Result<Condition, FilterError> {
        if self.tokens.eat_words(&["NOT"]) {
            let negated = self.nested(Self::one)?;
            return Ok(Condition::Not(Box::new(negated)));
        }
        if !is_subquery(&self.tokens) && self.tokens.eat(&Token::Symbol("(")) {
            let condition = self.nested(Self::condition)?;
            self.tokens.expect(&Token::Symbol(")"))?;
            if is_operator(&self.tokens) {
                return self.predicate(Operand::Other("*sqlparser.ParenExpr"));
            }
            return Ok(condition);
        }
        let left = self.operand()?;
        self.predicate(left)
    }

    fn nested<T>(
        &mut self,
        parse: impl FnOnce(&mut Self) -> Result<T, FilterError>,
    ) -> Result<T, FilterError> {
        if self.nesting == NESTING_MAX {
            return Err(not_supported("more than 100 nested expressions"));
        }
        self.nesting += 1;
        let parsed = parse(self);
        self.nesting -= 1;
        parsed
    }

    /// Parses the part of a predicate after its left side.
    fn predicate(&mut self, left: Operand) -> Result<Condition, FilterError> {
        if self.tokens.eat_words(&["IS"]) {
            let negated = self.tokens.eat_words(&["NOT"]);
            let is_null = self.tokens.eat_words(&["NULL"]);
            if !is_null && !self.tokens.eat_words(&["TRUE"]) && !self.tokens.eat_words(&["FALSE"]) {
                return Err(self.tokens.unexpected());
            }
            return Ok(Condition::Is { left, negated, is_null });
        }
        let negated = self.tokens.peek().is_word("NOT")
            && ["BETWEEN", "IN", "LIKE", "REGEXP", "RLIKE", "STARTS_WITH", "CONTAINS"]
                .iter()
                .any(|word| self.tokens.nth(1).is_word(word));
        if negated {
            self.tokens.skip();
        }
        if self.tokens.eat_words(&["BETWEEN"]) {
            let low = self.operand()?;
            if !self.tokens.eat_words(&["AND"]) {
                return Err(self.tokens.unexpected());
            }
            let high = self.operand()?;
            return Ok(Condition::Between { left, negated, low, high });
        }
        let Some(operator) = self.operator(negated) else {
            return Ok(Condition::Lone(left));
        };
        let right = match operator {
            Operator::In | Operator::NotIn => self.in_list()?,
            _ => self.operand()?,
        };
        Ok(Condition::Compare { left, operator, right })
    }

    fn operator(&mut self, negated: bool) -> Option<Operator> {
        let symbol = match self.tokens.peek() {
            Token::Comparison(comparison) => Some(Operator::Compare(*comparison)),
            Token::Symbol("<=>") => Some(Operator::Other("<=>")),
            _ => None,
        };
        if symbol.is_some() {
            self.tokens.skip();
            return symbol;
        }
        let words = [
            ("IN", Operator::In, Operator::NotIn),
            ("STARTS_WITH", Operator::StartsWith, Operator::NotStartsWith),
            ("CONTAINS", Operator::Contains, Operator::NotContains),
            ("LIKE", Operator::Other("LIKE"), Operator::Other("NOT LIKE")),
            ("REGEXP", Operator::Other("REGEXP"), Operator::Other("NOT REGEXP")),
            ("RLIKE", Operator::Other("REGEXP"), Operator::Other("NOT REGEXP")),
        ];
        let (_, plain, not) =
            words.into_iter().find(|(word, _, _)| self.tokens.eat_words(&[word]))?;
        Some(if negated { not } else { plain })
    }

    fn in_list(&mut self) -> Result<Operand, FilterError> {
        if is_subquery(&self.tokens) {
            return self.operand();
        }
        self.tokens.expect(&Token::Symbol("("))?;
        let items = self.list(Self::operand)?;
        self.tokens.expect(&Token::Symbol(")"))?;
        Ok(Operand::List(items))
    }

    /// A name or a value, perhaps followed by arithmetic, which is parsed only to be refused.
    fn operand(&mut self) -> Result<Operand, FilterError> {
        let mut operand = self.primary()?;
        loop {
            match self.tokens.peek() {
                Token::Symbol("+" | "-" | "*" | "/" | "%" | "&" | "|" | "^") => {}
                Token::Symbol("<<" | ">>" | "->" | "->>") => {}
                token if token.is_word("COLLATE") => {
                    self.tokens.skip();
                    self.primary()?;
                    operand = Operand::Other("*sqlparser.CollateExpr");
                    continue;
                }
                _ => return Ok(operand),
            }
            self.tokens.skip();
            self.primary()?;
            operand = Operand::Other("*sqlparser.BinaryExpr");
        }
    }

    fn primary(&mut self) -> Result<Operand, FilterError> {
        let operand = match self.tokens.peek() {
            Token::Text(text) => Operand::Literal(Literal::Text(text.clone())),
            Token::Number(text) => number(text),
            Token::Unparsable(text) => Operand::Unparsable((*text).to_owned()),
            Token::Symbol("-" | "+") => return self.signed(),
            Token::Symbol("!" | "~") => {
                while matches!(self.tokens.peek(), Token::Symbol("!" | "~")) {
                    self.tokens.skip();
                }
                self.primary_unless_nested()?;
                return Ok(Operand::Other("*sqlparser.UnaryExpr"));
            }
            Token::Symbol("(") => return self.parenthesised(),
            Token::Word(_) | Token::QuotedName(_) => return self.word(),
            _ => return Err(self.tokens.unexpected()),
        };
        self.tokens.skip();
        Ok(operand)
    }

    fn primary_unless_nested(&mut self) -> Result<Operand, FilterError> {
        self.nested(Self::primary)
    }

    fn signed(&mut self) -> Result<Operand, FilterError> {
        let sign = if *self.tokens.peek() == Token::Symbol("-") { "-" } else { "" };
        self.tokens.skip();
        if let Token::Number(text) = self.tokens.peek() {
            let operand = number(&format!("{sign}{text}"));
            self.tokens.skip();
            return Ok(operand);
        }
        self.primary_unless_nested()?;
        Ok(Operand::Other("*sqlparser.UnaryExpr"))
    }

    /// Parentheses around something that is not a condition. Nothing that can be in them is allowed.
    fn parenthesised(&mut self) -> Result<Operand, FilterError> {
        if is_subquery(&self.tokens) {
            self.skip_parentheses()?;
            return Ok(Operand::Other("*sqlparser.Subquery"));
        }
        self.tokens.skip();
        let items = self.nested(|parser| parser.list(Self::operand))?;
        self.tokens.expect(&Token::Symbol(")"))?;
        Ok(Operand::Other(match items.len() {
            1 => "*sqlparser.ParenExpr",
            _ => "sqlparser.ValTuple",
        }))
    }

    fn skip_parentheses(&mut self) -> Result<(), FilterError> {
        let mut open = 0;
        loop {
            match self.tokens.peek() {
                Token::Symbol("(") => open += 1,
                Token::Symbol(")") => open -= 1,
                Token::End => return Err(self.tokens.unexpected()),
                _ => {}
            }
            self.tokens.skip();
            if open == 0 {
                return Ok(());
            }
        }
    }

    fn word(&mut self) -> Result<Operand, FilterError> {
        let word = self.tokens.peek().clone();
        let Some(name) = word.name().filter(|_| !word.is_reserved()) else {
            return Err(self.tokens.unexpected());
        };
        let is = |keyword: &str| word.is_word(keyword);
        let is_called = *self.tokens.nth(1) == Token::Symbol("(");
        if is("TRUE") || is("FALSE") {
            self.tokens.skip();
            return Ok(Operand::Literal(Literal::Bool(is("TRUE"))));
        }
        if is("NULL") {
            self.tokens.skip();
            return Ok(Operand::Other("*sqlparser.NullVal"));
        }
        if is("CASE") && !is_operator_at(&self.tokens, 1) {
            while !self.tokens.eat_words(&["END"]) {
                if *self.tokens.peek() == Token::End {
                    return Err(self.tokens.unexpected());
                }
                self.tokens.skip();
            }
            return Ok(Operand::Other("*sqlparser.CaseExpr"));
        }
        self.tokens.skip();
        if is_called && matches!(word, Token::Word(_)) {
            self.skip_parentheses()?;
            if is("EXISTS") {
                return Ok(Operand::Other("*sqlparser.ExistsExpr"));
            }
            return Ok(Operand::Function { is_group_concat: is("GROUP_CONCAT") });
        }
        self.qualified(name.to_owned())
    }

    /// A name that may have further parts after periods.
    fn qualified(&mut self, mut name: String) -> Result<Operand, FilterError> {
        while self.tokens.eat(&Token::Symbol(".")) {
            let Some(part) = self.tokens.peek().name() else {
                return Err(self.tokens.unexpected());
            };
            name.push('.');
            name.push_str(part);
            self.tokens.skip();
        }
        Ok(Operand::Name(name))
    }
}

fn single_or(mut parts: Vec<Condition>, many: fn(Vec<Condition>) -> Condition) -> Condition {
    match (parts.len(), parts.pop()) {
        (1, Some(only)) => only,
        (_, last) => {
            parts.extend(last);
            many(parts)
        }
    }
}

fn is_subquery(tokens: &Tokens<'_>) -> bool {
    *tokens.peek() == Token::Symbol("(") && tokens.nth(1).is_word("SELECT")
}

/// Whether a comparison continues here.
fn is_operator(tokens: &Tokens<'_>) -> bool {
    is_operator_at(tokens, 0)
}

fn is_operator_at(tokens: &Tokens<'_>, n: usize) -> bool {
    let words = ["IS", "IN", "LIKE", "BETWEEN", "STARTS_WITH", "CONTAINS", "REGEXP", "NOT"];
    matches!(tokens.nth(n), Token::Comparison(_))
        || words.iter().any(|word| tokens.nth(n).is_word(word))
}

/// A number: an integer if it fits into 64 bits, else any finite number.
fn number(text: &str) -> Operand {
    if let Ok(number) = text.parse() {
        return Operand::Literal(Literal::Int(number));
    }
    match text.parse::<f64>() {
        Ok(number) if number.is_finite() => Operand::Literal(Literal::Float(number)),
        _ => Operand::Unparsable(text.to_owned()),
    }
}

fn not_supported(what: &str) -> FilterError {
    FilterError::NotSupported(what.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clauses_have_few_columns() {
        for clause in ["ORDER BY", "GROUP BY"] {
            let with = |count| parse(&format!("{clause} {}", ["A"].repeat(count).join(", ")));
            assert!(with(COLUMNS_MAX).is_ok());
            assert!(matches!(with(COLUMNS_MAX + 1), Err(FilterError::NotSupported(_))));
        }
    }
}
