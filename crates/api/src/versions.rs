//! Semantic versions and version ranges, as far as the version headers use them.

use std::cmp::Ordering;

/// A version. Build metadata is ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Version {
    numbers: [u64; 3],
    pre: Vec<String>,
}

/// What is wrong with a version or a range, in the words of Temporal's server.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ParseError {
    #[error("Version string empty")]
    Empty,
    #[error("No Major.Minor.Patch elements found")]
    TooFewParts,
    #[error("Invalid character(s) found in {} number \"{text}\"", name.to_lowercase())]
    NoNumber { name: &'static str, text: String },
    #[error("{name} number must not contain leading zeroes \"{text}\"")]
    LeadingZero { name: &'static str, text: String },
    #[error("{name} number is too large \"{text}\"")]
    TooLarge { name: &'static str, text: String },
    #[error("Could not get version from string: \"{0}\"")]
    NoVersion(String),
    #[error("Could not parse comparator \"{text}\" in range: {cause}")]
    Comparator { text: String, cause: Box<Self> },
}

impl Version {
    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        if text.is_empty() {
            return Err(ParseError::Empty);
        }
        let mut parts = text.splitn(3, '.');
        let [Some(major), Some(minor), Some(rest)] = std::array::from_fn(|_| parts.next()) else {
            return Err(ParseError::TooFewParts);
        };
        let rest = rest.split('+').next().unwrap_or_default();
        let (patch, pre) = rest.split_once('-').map_or((rest, None), |(p, pre)| (p, Some(pre)));
        let numbers = [number("Major", major)?, number("Minor", minor)?, number("Patch", patch)?];
        let pre = pre.map(|pre| pre.split('.').map(str::to_owned).collect());
        Ok(Self { numbers, pre: pre.unwrap_or_default() })
    }
}

fn number(name: &'static str, text: &str) -> Result<u64, ParseError> {
    if text.is_empty() || !text.bytes().all(|b| b.is_ascii_digit()) {
        return Err(ParseError::NoNumber { name, text: text.to_owned() });
    }
    if text.len() > 1 && text.starts_with('0') {
        return Err(ParseError::LeadingZero { name, text: text.to_owned() });
    }
    text.parse().map_err(|_| ParseError::TooLarge { name, text: text.to_owned() })
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.numbers.cmp(&other.numbers).then_with(|| match (&self.pre[..], &other.pre[..]) {
            ([], []) => Ordering::Equal,
            // A version comes after its own pre-releases.
            ([], _) => Ordering::Greater,
            (_, []) => Ordering::Less,
            (mine, theirs) => compare_pre(mine, theirs),
        })
    }
}

fn compare_pre(mine: &[String], theirs: &[String]) -> Ordering {
    for (a, b) in mine.iter().zip(theirs) {
        let order = match (a.parse::<u64>(), b.parse::<u64>()) {
            (Ok(a), Ok(b)) => a.cmp(&b),
            (Ok(_), Err(_)) => Ordering::Less,
            (Err(_), Ok(_)) => Ordering::Greater,
            (Err(_), Err(_)) => a.cmp(b),
        };
        if order.is_ne() {
            return order;
        }
    }
    mine.len().cmp(&theirs.len())
}

/// Alternatives (`||`), each with comparisons that must all hold.
#[derive(Debug)]
pub(crate) struct Range(Vec<Vec<(Comparison, Version)>>);

#[derive(Debug, Clone, Copy)]
enum Comparison {
    Lt,
    Le,
    Gt,
    Ge,
    Eq,
    Ne,
}

/// The longer operators come first, so that `>=` is not read as `>`.
const OPERATORS: [(&str, Comparison); 8] = [
    (">=", Comparison::Ge),
    ("<=", Comparison::Le),
    ("==", Comparison::Eq),
    ("!=", Comparison::Ne),
    (">", Comparison::Gt),
    ("<", Comparison::Lt),
    ("=", Comparison::Eq),
    ("!", Comparison::Ne),
];

impl Range {
    pub(crate) fn parse(text: &str) -> Result<Self, ParseError> {
        text.split("||")
            .map(|all| {
                // There may be a space between an operator and its version.
                let mut joined = String::new();
                for word in all.split_whitespace() {
                    let after_operator = OPERATORS.iter().any(|(sign, _)| joined.ends_with(sign));
                    if !joined.is_empty() && !after_operator {
                        joined.push(' ');
                    }
                    joined += word;
                }
                joined.split_whitespace().map(comparison).collect()
            })
            .collect::<Result<_, _>>()
            .map(Self)
    }

    pub(crate) fn contains(&self, version: &Version) -> bool {
        let holds = |(comparison, bound): &(Comparison, Version)| match comparison {
            Comparison::Lt => version < bound,
            Comparison::Le => version <= bound,
            Comparison::Gt => version > bound,
            Comparison::Ge => version >= bound,
            Comparison::Eq => version == bound,
            Comparison::Ne => version != bound,
        };
        self.0.iter().any(|all| all.iter().all(holds))
    }
}

fn comparison(text: &str) -> Result<(Comparison, Version), ParseError> {
    let found = OPERATORS.iter().find_map(|(sign, comparison)| {
        text.strip_prefix(sign).map(|version| (*comparison, version))
    });
    let (comparison, version) = found.unwrap_or((Comparison::Eq, text));
    if !version.starts_with(|c: char| c.is_ascii_digit()) {
        return Err(ParseError::NoVersion(text.to_owned()));
    }
    Version::parse(version)
        .map(|version| (comparison, version))
        .map_err(|cause| ParseError::Comparator { text: text.to_owned(), cause: Box::new(cause) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_hold_or_not() {
        for (range, version, expected) in [
            (">=1.0.0 <2.0.0", "1.32.0", true),
            (">=1.0.0 <2.0.0", "2.0.0", false),
            (">= 1.0.0 < 2.0.0", "1.5.0", true),
            ("<1.0.0 || >2.0.0", "2.0.1", true),
            ("<1.0.0 || >2.0.0", "1.5.0", false),
            ("1.32.0", "1.32.0", true),
            ("!=1.32.0", "1.32.0", false),
            ("<2.0.0", "2.0.0-rc.1", true),
            (">2.0.0-rc.2", "2.0.0-rc.10", true),
        ] {
            let version = Version::parse(version).unwrap();
            assert_eq!(Range::parse(range).unwrap().contains(&version), expected, "{range}");
        }
    }
}
