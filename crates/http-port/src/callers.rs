//! Decides who may call over HTTP, from what browsers say about a request.
//!
//! A server is often protected only by its address. But a browser that reaches it can send requests for any web page that
//! its user visits: directly, with the page's `Origin`, or with the page's name as `Host`, after the page has changed that
//! name to the server's address ("DNS rebinding").

use axum::http::header::{HOST, ORIGIN, USER_AGENT};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};
use base::hosts::is_loopback;
use engine::workflows::nexus::callback::is_like;

/// The host for which a proxy got the request. A page cannot send this header to another server without that server's
/// consent.
pub(crate) static FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// What a browser knows about the page that sent a request: whether it is of this server. No page can change it.
static FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

const ORIGIN_REFUSED: &str = "Origin not allowed";
const HOST_REFUSED: &str =
    "Host not allowed; the setting frontend.httpAllowedHosts allows more hosts";

/// The names under which the server may be called.
pub(crate) struct Callers {
    /// Whether the server listens on a loopback address.
    pub(crate) loopback: bool,
    /// `frontend.httpAllowedHosts`: patterns in which `*` matches any text.
    pub allowed: Option<Vec<String>>,
}

impl Callers {
    /// Allows one more host, if not all are allowed.
    pub(crate) fn also_serve(&mut self, host: &str) {
        if self.loopback || self.allowed.is_some() {
            self.allowed.get_or_insert_default().push(host.to_owned());
        }
    }

    /// Why the server may not be called under this name.
    pub(crate) fn host_refusal(&self, headers: &HeaderMap) -> Option<&'static str> {
        // Clients without a `Host` are not browsers.
        let named = headers.contains_key(HOST) || self.loopback;
        let mut hosts = headers.get_all(HOST).iter();
        // Inngest's test tools call this machine so. Pages use the same address to get around their browser's rules for local ones.
        let is_of_tool =
            |host: &str| self.loopback && is_unspecified(host) && is_no_browser(headers);
        let is_served = (named || self.allowed.is_none())
            && hosts.all(|host| self.serves(text(host)) || is_of_tool(text(host)));
        (!is_served).then_some(HOST_REFUSED)
    }

    /// Why a request of a web page is refused. A page cannot read the answer of a server that does not permit it, but it
    /// can send a request that changes something.
    pub(crate) fn page_refusal(
        &self,
        method: &Method,
        headers: &HeaderMap,
        has_certificate: bool,
    ) -> Option<&'static str> {
        // A browser shows its certificate for each page that asks, also for one on another port. A key or a token is
        // different: the page itself must know it.
        let relies_on_certificate = has_certificate && !ui::has_bearer_token(headers);
        if relies_on_certificate && !method.is_safe() && !ui::is_same_origin(headers) {
            return Some(ORIGIN_REFUSED);
        }
        if method.is_safe() && !self.loopback {
            return None;
        }
        // Browsers send this header only to HTTPS addresses and to the local machine. Scripts send neither header.
        let site = headers.get(&FETCH_SITE).map(text);
        let is_own_site = site.map(|site| ["same-origin", "none"].contains(&site));
        let is_own = match headers.get(ORIGIN).map(text) {
            Some(origin) => {
                self.owns(origin, headers) || (is_own_site == Some(true) && !self.loopback)
            }
            // Following a link is no harm.
            None => method.is_safe() || is_own_site != Some(false),
        };
        (!is_own).then_some(ORIGIN_REFUSED)
    }

    /// Whether the pages of an origin may call this server.
    fn owns(&self, origin: &str, headers: &HeaderMap) -> bool {
        // Pages that hide their origin send "null".
        let origin = origin.parse::<Uri>().ok();
        let Some(host) = origin.as_ref().and_then(Uri::authority).map(Authority::as_str) else {
            return false;
        };
        let is_allowed = (self.loopback || self.allowed.is_some()) && self.serves(host);
        // Another port of the same machine may have a user interface for this server.
        let called = headers.get(HOST).filter(|_| !self.loopback).map(text);
        is_allowed
            || called.is_some_and(|called| is_same_machine(called, host))
            || headers.get(&FORWARDED_HOST).map(text) == Some(host)
    }

    fn serves(&self, host: &str) -> bool {
        match &self.allowed {
            Some(patterns) if patterns.iter().any(|pattern| is_like(host, pattern)) => true,
            None if !self.loopback => true,
            _ => self.loopback && is_local(host),
        }
    }
}

fn text(value: &HeaderValue) -> &str {
    value.to_str().unwrap_or_default()
}

fn is_unspecified(host: &str) -> bool {
    host.parse::<Authority>().is_ok_and(|it| it.host() == "0.0.0.0")
}

/// A page can only change its browser's name in a request that has an `Origin`.
fn is_no_browser(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    !headers.contains_key(ORIGIN) && agent.is_some_and(|agent| !agent.starts_with("Mozilla/"))
}

/// Whether two hosts have the same name, whatever their ports, or both mean this machine.
fn is_same_machine(one: &str, other: &str) -> bool {
    let [name, other_name] = [one, other].map(|host| host.parse::<Authority>().ok());
    let have_same_name = name
        .zip(other_name)
        .is_some_and(|(name, other)| name.host().eq_ignore_ascii_case(other.host()));
    have_same_name || (is_local(one) && is_local(other))
}

/// Whether a host, with or without a port, always means this machine.
fn is_local(host: &str) -> bool {
    let authority = host.parse::<Authority>();
    authority.is_ok_and(|it| is_loopback(it.host()) || is_host_of_containers(it.host()))
}

/// Whether containers use this name for the machine that they run on: `host.docker.internal` and similar names. They
/// can lead to loopback addresses. `.internal` is reserved, so no web page can have such a name.
fn is_host_of_containers(host: &str) -> bool {
    let host = host.to_ascii_lowercase();
    let runtime = host.strip_prefix("host.");
    let runtime = runtime.and_then(|rest| rest.strip_suffix(".internal"));
    runtime.is_some_and(|runtime| !runtime.contains('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(host: Option<&str>, origin: Option<&str>) -> HeaderMap {
        let given = [(HOST, host), (ORIGIN, origin)].into_iter();
        given.filter_map(|(name, value)| Some((name, value?.parse().unwrap()))).collect()
    }

    const LOCAL: [&str; 9] = [
        "localhost",
        "LocalHost:7243",
        "127.0.0.1",
        "127.0.0.1:7243",
        "127.9.9.9:1",
        "[::1]",
        "[::1]:7243",
        "host.docker.internal:7243",
        "host.containers.internal",
    ];
    const FOREIGN: [&str; 12] = [
        "example.com",
        "example.com:7243",
        "localhost.example.com",
        "127.0.0.1.example.com",
        "0.0.0.0:7243",
        "[::]:7243",
        "192.168.0.1:7243",
        "notlocalhost",
        "host.docker.internal.example.com",
        "jobs.internal",
        "host.jobs.example.internal",
        "",
    ];

    fn refusal(callers: &Callers, headers: &HeaderMap) -> Option<&'static str> {
        callers
            .host_refusal(headers)
            .or_else(|| callers.page_refusal(&Method::POST, headers, false))
    }

    #[test]
    fn a_loopback_address_serves_local_names_alone() {
        let callers = Callers { loopback: true, allowed: None };
        assert_eq!(refusal(&callers, &headers(None, None)), None);
        for host in LOCAL {
            assert_eq!(refusal(&callers, &headers(Some(host), None)), None, "{host}");
            let origin = format!("http://{host}");
            let asked = headers(Some("localhost:7243"), Some(&origin));
            assert_eq!(refusal(&callers, &asked), None, "{origin}");
        }
        for host in FOREIGN {
            let refused = refusal(&callers, &headers(Some(host), None));
            assert_eq!(refused, Some(HOST_REFUSED), "{host}");
            let origin = format!("https://{host}");
            let refused = refusal(&callers, &headers(Some("localhost:7243"), Some(&origin)));
            assert_eq!(refused, Some("Origin not allowed"), "{origin}");
        }
        let hidden = headers(Some("localhost:7243"), Some("null"));
        assert_eq!(refusal(&callers, &hidden), Some("Origin not allowed"));
    }

    #[test]
    fn a_second_host_does_not_hide_the_first() {
        let callers = Callers { loopback: true, allowed: None };
        let mut twice = headers(Some("example.com"), None);
        twice.append(HOST, HeaderValue::from_static("localhost"));
        assert!(refusal(&callers, &twice).is_some());
    }

    #[test]
    fn a_proxy_tells_whose_pages_it_serves() {
        let callers = Callers { loopback: true, allowed: None };
        let mut asked = headers(Some("127.0.0.1:7243"), Some("https://jobs.example.com"));
        assert!(refusal(&callers, &asked).is_some());
        let host = HeaderValue::from_static("jobs.example.com");
        asked.insert(FORWARDED_HOST.clone(), host);
        assert_eq!(refusal(&callers, &asked), None);
        // A page whose name leads to this machine can also send the header.
        asked.insert(HOST, HeaderValue::from_static("jobs.example.com"));
        assert!(refusal(&callers, &asked).is_some());
    }

    #[test]
    fn hosts_are_allowed_by_pattern() {
        let allowed = || Some(vec!["*.example.com".to_owned(), "jobs:*".to_owned()]);
        for (host, on_loopback, elsewhere) in [
            (Some("api.example.com"), true, true),
            (Some("jobs:7243"), true, true),
            (Some("localhost:7243"), true, false),
            (Some("example.org"), false, false),
            (None, true, false),
        ] {
            for (loopback, served) in [(true, on_loopback), (false, elsewhere)] {
                let callers = Callers { loopback, allowed: allowed() };
                let refusal = refusal(&callers, &headers(host, None));
                assert_eq!(refusal.is_none(), served, "{host:?} {loopback}");
            }
        }
        let callers = Callers { loopback: true, allowed: allowed() };
        let asked = headers(Some("localhost"), Some("https://ui.example.com"));
        assert_eq!(refusal(&callers, &asked), None);
    }

    #[test]
    fn every_other_address_serves_all() {
        let callers = Callers { loopback: false, allowed: None };
        for host in LOCAL.into_iter().chain(FOREIGN) {
            let asked = headers(Some(host), None);
            assert_eq!(refusal(&callers, &asked), None, "{host}");
        }
        assert_eq!(refusal(&callers, &headers(None, None)), None);
    }

    #[test]
    fn pages_of_other_web_sites_change_nothing() {
        let callers = Callers { loopback: false, allowed: None };
        for (host, origin, site, served) in [
            ("10.0.0.5:7243", Some("http://10.0.0.5:7243"), None, true),
            // A user interface on another port.
            ("10.0.0.5:7243", Some("http://10.0.0.5:8080"), None, true),
            ("localhost:7243", Some("http://127.0.0.1:8080"), Some("cross-site"), true),
            ("localhost:7243", Some("http://localhost:8080"), Some("same-site"), true),
            // A proxy has changed the host, and the browser says that the page is of this server.
            ("10.0.0.5:7243", Some("https://jobs.example.com"), Some("same-origin"), true),
            ("10.0.0.5:7243", Some("https://jobs.example.com"), None, false),
            ("10.0.0.5:7243", Some("http://10.0.0.6:7243"), None, false),
            ("localhost:7243", Some("https://example.com"), Some("cross-site"), false),
            ("jobs.example.com", Some("https://www.example.com"), Some("same-site"), false),
            ("localhost:7243", Some("null"), None, false),
            ("localhost:7243", None, Some("cross-site"), false),
            ("localhost:7243", None, Some("none"), true),
        ] {
            let mut asked = headers(Some(host), origin);
            asked.extend(site.map(|site| (FETCH_SITE.clone(), site.parse().unwrap())));
            let refusal = |method| callers.page_refusal(&method, &asked, false);
            assert_eq!(refusal(Method::POST).is_none(), served, "{asked:?}");
            assert_eq!(refusal(Method::DELETE).is_none(), served, "{asked:?}");
            assert_eq!(refusal(Method::GET), None, "{asked:?}");
        }
        let callers = Callers { loopback: false, allowed: Some(vec!["*.example.com".to_owned()]) };
        let asked = headers(Some("a.example.com"), Some("https://b.example.com"));
        assert_eq!(refusal(&callers, &asked), None);
    }
}
