//! The cookies of sign-in (docs/reference/security.md#sessions). No script can read them, and browsers do not send them with the
//! forms of other sites.

use std::time::Duration;

use http::header::COOKIE;
use http::{HeaderMap, HeaderValue};

#[derive(Debug, Clone, Copy)]
pub(super) struct Cookies {
    /// Whether browsers reach the pages with https.
    pub(super) are_secure: bool,
}

impl Cookies {
    /// With this prefix, browsers accept a cookie only from this very host, and only over https.
    fn full_name(self, name: &str) -> String {
        format!("{}steadfast-{name}", if self.are_secure { "__Host-" } else { "" })
    }

    pub(super) fn get<'h>(self, headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
        let start = self.full_name(name) + "=";
        // Other programs on the same host may have set cookies that are not text.
        let all = headers.get_all(COOKIE).iter();
        let mut all = all.flat_map(|header| header.as_bytes().split(|byte| *byte == b';'));
        let value = all.find_map(|cookie| cookie.trim_ascii().strip_prefix(start.as_bytes()))?;
        std::str::from_utf8(value).ok()
    }

    /// The value of `Set-Cookie`. `Lax` lets a link in an alert open a page, and the provider send the browser back.
    pub(super) fn set(self, name: &str, value: &str, time: Duration) -> Option<HeaderValue> {
        let (name, seconds) = (self.full_name(name), time.as_secs());
        let secure = if self.are_secure { "; Secure" } else { "" };
        let text =
            format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}");
        HeaderValue::from_str(&text).ok()
    }

    pub(super) fn remove(self, name: &str) -> Option<HeaderValue> {
        self.set(name, "", Duration::ZERO)
    }
}
