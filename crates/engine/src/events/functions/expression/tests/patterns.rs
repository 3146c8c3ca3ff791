use super::super::{failure::Failure, pattern, work::Work};

fn matches(text: &str, pattern: &str) -> Result<bool, Failure> {
    pattern::matches(text, pattern, &mut Work::default())
}

#[test]
fn patterns_are_spelled_as_in_re2() {
    for (pattern, matching, other) in [
        (r"^\Q[a.\E+$", "[a..", "[ab"),
        (r"a{,2}{b}", "a{,2}{b}", "aa"),
        (r"^[[a&&b~~]+$", "[a&b~", "c"),
        (r"^[+--]$", ",", "."),
        (r"^[]\d-z]+$", "]1-z", "a"),
        (r"\<a\>", "<a>", "a"),
        (r"\d|\w|\s", "1", "٣é\u{a0}"),
        (r"\ba", "éa", "ba"),
        (r"\B", "ab", "aéb"),
        (r"\B|aéb", "aéb", "aéc"),
        (r"\p{^Han}\P{^Han}", "a日", "日a"),
        (r"(?i)\P{Lu}", "1", "é"),
        (r"(?i)[\xe0-\x{ff}]k", "É\u{212a}", "ek"),
        (r"^a(?i)*b", "aaB", "Ab"),
    ] {
        assert_eq!(matches(matching, pattern), Ok(true), "{pattern}");
        assert_eq!(matches(other, pattern), Ok(false), "{pattern}");
    }
}

#[test]
fn stored_patterns_may_have_flags_that_re2_lacks() {
    for pattern in ["(?-u)^..$", r"(?x) \u00e9 [ ] # comment"] {
        assert_eq!(matches("é ", pattern), Ok(true), "{pattern}");
    }
}

#[test]
fn malformed_patterns_have_no_value() {
    for pattern in [r"a\", r"\x4", r"\p{L", r"\p{No such}", r"[A-\d]", "[[:no:]]", "[]", "[z-a]"] {
        assert!(matches!(matches("a", pattern), Err(Failure::Undefined(_))), "{pattern}");
    }
}

#[test]
fn large_classes_may_be_repeated() {
    let text: String = ('一'..).step_by(7).take(300).chain(['é']).collect();
    for pattern in [r"\pL{300}", ".{300}", "(?i)[一-龥]{300}", r"(?i)[\x00-\x{10ffff}]{300}"] {
        assert_eq!(matches(&text, pattern), Ok(true), "{pattern}");
    }
}
