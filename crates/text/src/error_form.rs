//! The form of an error: its text without the ids and addresses that differ from one execution to the next. Errors with the same
//! form are one problem. In doubt a word stays: two rows for one cause do less harm than one row that hides a second cause.

use std::net::{Ipv4Addr, Ipv6Addr};

/// A word with more digits is an id. Those with fewer are often status codes.
const DIGITS_MAX: usize = 3;
/// A number after one of these is an id, however short it is.
const ID_NOUNS: [&str; 17] = [
    "id", "account", "booking", "cart", "customer", "document", "invoice", "job", "order",
    "product", "record", "row", "session", "shipment", "tenant", "ticket", "user",
];
/// A path after one of these is that of a URL, and not of a file.
const BEFORE_PATH: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "url:"];

/// The form of an error, so that equal problems have equal texts: ids, hashes, long numbers, e-mail and IP addresses, and the
/// paths of URLs become `#`. Error codes and host names stay.
pub fn fingerprint(error: &str) -> String {
    without_ids(&without_addresses(error), DIGITS_MAX)
}

/// Today's form of an error whose form an earlier version has stored. That version has replaced only long numbers.
pub fn updated_fingerprint(stored: &str) -> String {
    without_ids(&without_addresses(stored), usize::MAX)
}

/// Each word with a digit becomes `#`.
pub fn without_numbers(error: &str) -> String {
    replace_parts(error, ends_word, |word, _| (digits(word) > 0).then(|| "#".to_owned()))
}

fn ends_word(c: char) -> bool {
    !(c.is_alphanumeric() || c == '-' || c == '_')
}

fn digits(word: &str) -> usize {
    word.bytes().filter(u8::is_ascii_digit).count()
}

fn is_number(word: &str) -> bool {
    !word.is_empty() && digits(word) == word.len()
}

/// `replace` gets each part between two separators, and the result so far.
fn replace_parts(
    text: &str,
    is_separator: fn(char) -> bool,
    replace: impl Fn(&str, &str) -> Option<String>,
) -> String {
    let mut result = String::with_capacity(text.len());
    for with_separator in text.split_inclusive(is_separator) {
        let part = with_separator.trim_end_matches(is_separator);
        let replaced = if part.is_empty() { None } else { replace(part, &result) };
        result += replaced.as_deref().unwrap_or(part);
        result += &with_separator[part.len()..];
    }
    result
}

fn without_ids(text: &str, digits_max: usize) -> String {
    replace_parts(text, ends_word, |word, before| {
        let is_id = match digits(word) > digits_max {
            true => !is_error_code(word, before),
            false => is_hash(word) || is_random(word) || is_named_id(word, before),
        };
        is_id.then(|| "#".to_owned())
    })
}

/// The word at the end of a text, which may be followed by these characters.
fn last_word<'t>(text: &'t str, followed_by: &[char]) -> &'t str {
    text.trim_end_matches(followed_by).rsplit(ends_word).next().unwrap_or_default()
}

/// The long codes of databases: `ORA-00942`, `SQLSTATE 23505`, `Error 1062`, `E11000`.
fn is_error_code(word: &str, before: &str) -> bool {
    let has_prefix =
        |prefix| word.strip_prefix(prefix).is_some_and(|rest| rest.len() == 5 && is_number(rest));
    let name = last_word(before, &[' ', ':', '=', '[']);
    let is_named = ["sqlstate", "errno"].iter().any(|it| name.eq_ignore_ascii_case(it))
        || last_word(before, &[' ']).eq_ignore_ascii_case("error") && word.len() == 4;
    has_prefix("ORA-") || word == "E11000" || is_named && word.len() <= 5
}

fn is_hash(word: &str) -> bool {
    word.split(['-', '_']).any(|part| {
        let is_mixed = (1..part.len()).contains(&digits(part));
        (part.len() >= 7 && is_mixed || part.len() >= 16 && !is_number(part))
            && part.bytes().all(|it| it.is_ascii_hexdigit())
    })
}

/// `cus_NffrFeUfNV2Hib`, or a long token. Names in camel case change between capitals, small letters and digits less often.
fn is_random(word: &str) -> bool {
    let (random, length_min) = match word.split_once('_') {
        Some((prefix, rest)) if prefix.len() <= 5 => (rest, 12),
        _ if digits(word) > 1 => (word, 20),
        _ => return false,
    };
    let class = |byte: u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
    let changes = random.as_bytes().windows(2).filter(|pair| class(pair[0]) != class(pair[1]));
    random.len() >= length_min
        && random.bytes().all(|it| it.is_ascii_alphanumeric())
        && 2 * changes.count() >= random.len()
}

/// `order 17`, `order-17`, `userId: 17`
fn is_named_id(word: &str, before: &str) -> bool {
    let is_noun = |name: &str| ID_NOUNS.iter().any(|noun| name.eq_ignore_ascii_case(noun));
    if let Some((name, number)) = word.rsplit_once(['-', '_']) {
        return is_noun(name) && is_number(number);
    }
    let is_field = |name: &str| {
        name.eq_ignore_ascii_case("id") || name.ends_with("Id") || name.ends_with("_id")
    };
    is_number(word)
        && (is_noun(last_word(before, &[' ', '#']))
            || is_field(last_word(before, &[' ', ':', '=', '"', '\''])))
}

fn without_addresses(text: &str) -> String {
    let is_separator = |c: char| c.is_whitespace() || "\"'`<>(){},;".contains(c);
    replace_parts(text, is_separator, |token, before| {
        let address = token.trim_end_matches(['.', ':', '!', '?', '…']);
        let masked = url(address)
            .or_else(|| path(address, before))
            .or_else(|| email(address))
            .or_else(|| ip(address))?;
        Some(masked + &token[address.len()..])
    })
}

fn url(token: &str) -> Option<String> {
    let (scheme, rest) = token.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let host = authority.rsplit('@').next().unwrap_or(authority);
    // The path of a file says where code has failed.
    let path = if path.len() > 1 && !host.is_empty() { "/#" } else { path };
    Some(format!("{scheme}://{}{path}", ip(host).as_deref().unwrap_or(host)))
}

fn path(token: &str, before: &str) -> Option<String> {
    token.strip_prefix('/').filter(|rest| !rest.is_empty())?;
    if before.split_whitespace().next_back().is_some_and(|word| BEFORE_PATH.contains(&word)) {
        return Some("/#".to_owned());
    }
    let (path, query) = token.split_once('?').map_or((token, ""), |(path, _)| (path, "?#"));
    let segments: Vec<_> = path.split('/').map(|it| if is_number(it) { "#" } else { it }).collect();
    Some(segments.join("/") + query)
}

/// In this function and the next, `#` is what an earlier version has made of a long number.
fn email(token: &str) -> Option<String> {
    let (left, right) = token.split_once('@')?;
    let before = left.trim_end_matches(|c: char| c.is_alphanumeric() || "._%+-#".contains(c));
    let after = right.trim_start_matches(|c: char| c.is_alphanumeric() || ".-#".contains(c));
    let (_, top_level) = right[..right.len() - after.len()].rsplit_once('.')?;
    let is_address = before.len() < left.len()
        && top_level.len() > 1
        && top_level.chars().all(char::is_alphabetic);
    is_address.then(|| format!("{before}#{after}"))
}

fn ip(token: &str) -> Option<String> {
    let is_port = |port: &str| port == "#" || is_number(port);
    let without_port =
        token.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(token, |(host, _)| host);
    let is_v6 = |host: &str| {
        digits(host) > 0
            && host.trim_matches(['[', ']']).replace('#', "0").parse::<Ipv6Addr>().is_ok()
    };
    if is_v6(token) || is_v6(without_port) {
        return Some("#".to_owned());
    }
    let is_separator = |c: char| !(c.is_alphanumeric() || ".:#".contains(c));
    let masked = replace_parts(token, is_separator, |part, _| {
        let host =
            part.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(part, |(host, _)| host);
        let address = host.rsplit(':').next()?;
        address
            .parse::<Ipv4Addr>()
            .ok()
            .map(|_| format!("{}#", &host[..host.len() - address.len()]))
    });
    (masked != token).then_some(masked)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMS: [(&str, &str); 17] = [
        ("order 48213 not found", "order # not found"),
        ("order 17 and user-4 of tenantId: 9", "order # and # of tenantId: #"),
        ("no run 019cf8e4-53a2-7c11-9d0e-6b1f0c2a7e45!", "no run #!"),
        ("no commit deadbe3f", "no commit #"),
        ("No such customer: 'cus_NffrFeUfNV2Hib'", "No such customer: '#'"),
        ("550 mailbox <Zoë.m+x@mail.example.com> is full", "550 mailbox <#> is full"),
        ("refused to=user12345@example.com.", "refused to=#."),
        ("connect ECONNREFUSED 10.0.0.5:443", "connect ECONNREFUSED #"),
        ("read tcp 10.0.0.5:51234->10.0.0.7:80: reset", "read tcp #->#: reset"),
        ("dial tcp [::1]:5432: refused", "dial tcp #: refused"),
        ("connect ECONNREFUSED ::1:6379", "connect ECONNREFUSED #"),
        ("404 for https://api.example.com/users/ann?x=1.", "404 for https://api.example.com/#."),
        ("Get \"http://ann:pw@10.1.2.3:8080/a\": EOF", "Get \"http://#/#\": EOF"),
        ("POST /v1/users/ann failed", "POST /# failed"),
        ("no route /users/42/orders?page=2", "no route /users/#/orders?#"),
        ("Error 1062: duplicate of 48213", "Error 1062: duplicate of #"),
        ("SQLSTATE[23505] and ORA-00942", "SQLSTATE[23505] and ORA-00942"),
    ];

    #[test]
    fn errors_that_differ_in_ids_and_addresses_have_one_form() {
        for (error, form) in FORMS {
            assert_eq!(fingerprint(error), form);
            assert_eq!(fingerprint(form), form);
            assert_eq!(updated_fingerprint(form), form);
        }
        assert_eq!(without_numbers("Event 5 of 12"), "Event # of #");
    }

    #[test]
    fn what_names_a_cause_stays() {
        for error in [
            "503 Service Unavailable",
            "CRM answered 401",
            "getaddrinfo ENOTFOUND db.example.com",
            "getUserByIdV2 is not a function",
            "S3AccessDenied: invalid utf-8 in sha-256",
            "cannot find left-pad@1.2.3 or @scope/name",
            "ENOENT: open '/etc/app/config.json' in file:///app/main.js:17",
            "std::bad_alloc at 12:30:45",
            "task_queue_not_found",
        ] {
            assert_eq!(fingerprint(error), error);
        }
    }

    #[test]
    fn a_stored_form_gets_todays_form() {
        for (stored, form) in [
            ("mailbox ann@example.com is full", "mailbox # is full"),
            ("mailbox #@example.com is full", "mailbox # is full"),
            ("connect ECONNREFUSED 10.0.0.5:#", "connect ECONNREFUSED #"),
            ("boom in pay, line 1234", "boom in pay, line 1234"),
        ] {
            assert_eq!(updated_fingerprint(stored), form);
        }
    }
}
