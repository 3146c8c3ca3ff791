//! `--app-url`.

use http::Uri;

/// An address as people type it into a browser. Without a scheme it gets `http://`, and on port 443 `https://`.
///
/// Any other text stays as it is. The server then starts, and warns that the app is not in sync.
pub(super) fn parse(given: &str) -> Result<String, &'static str> {
    let text = given.trim();
    let url = match text.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
        Some((scheme, rest)) => format!("{}://{rest}", scheme.to_ascii_lowercase()),
        None if text.starts_with(':') => format!("http://localhost{text}"),
        None if text.split('/').next().is_some_and(|host| host.ends_with(":443")) => {
            format!("https://{text}")
        }
        None => format!("http://{text}"),
    };
    let is_usable = |uri: Uri| {
        matches!(uri.scheme_str(), Some("http" | "https"))
            && uri.host().is_some_and(|host| !["", "http", "https"].contains(&host))
    };
    match url.parse().is_ok_and(is_usable) {
        true => Ok(url),
        false if !given.is_empty() => Ok(given.to_owned()),
        false => Err("must be an address such as http://localhost:3000/api/inngest"),
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn a_missing_scheme_is_added() {
        for (text, url) in [
            ("localhost:3000/api/inngest", "http://localhost:3000/api/inngest"),
            (" :3000/api", "http://localhost:3000/api"),
            ("app.example.com:443/a", "https://app.example.com:443/a"),
            ("app/a?next=x://y", "http://app/a?next=x://y"),
            ("HTTPS://app/A", "https://app/A"),
        ] {
            assert_eq!(parse(text).as_deref(), Ok(url));
        }
        for text in ["/api/inngest", "ftp://app", "http://", "http:/app", "my app"] {
            assert_eq!(parse(text).as_deref(), Ok(text));
        }
        assert!(parse("").is_err());
    }
}
