//! Which calls to `https://` addresses go through a proxy (docs/operate/tls.md#calls-to-other-servers).

use base::hosts::is_loopback;
use http::Uri;
use http::uri::{Authority, Scheme};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

const HTTPS_PORT: u16 = 443;

/// What the environment says. It has no `Debug`, because the address may have a password.
pub struct Proxy {
    variable: &'static str,
    address: String,
    exceptions: String,
}

impl Proxy {
    pub fn from_env() -> Option<Self> {
        let first = |names: &[&'static str]| {
            let set = names.iter().filter_map(|name| Some((*name, std::env::var(name).ok()?)));
            set.into_iter().find(|(_, value)| !value.trim().is_empty())
        };
        let (variable, address) = first(&["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"])?;
        let exceptions = first(&["NO_PROXY", "no_proxy"]).unwrap_or_default().1;
        Some(Self { variable, address: address.trim().to_owned(), exceptions })
    }

    /// Says so if the server cannot use this proxy.
    pub fn warning(&self) -> Option<String> {
        let any = Uri::from_static("https://example.com");
        self.unless_excepted(&any, "").is_none().then(|| {
            format!(
                "{} is ignored, and calls go past the proxy; the server can only use one of the form http://HOST:PORT",
                self.variable
            )
        })
    }

    /// `None` for a direct call.
    pub(crate) fn intercept(&self, address: &Uri) -> Option<Intercept> {
        let port = address.port_u16().unwrap_or(HTTPS_PORT);
        let entries = self.exceptions.split([',', ';', ' ']);
        let exceptions = Vec::from_iter(entries.filter_map(|entry| exception(entry, port)));
        if exceptions.contains(&"*") || address.host().is_some_and(is_loopback) {
            return None;
        }
        self.unless_excepted(address, &exceptions.join(","))
    }

    fn unless_excepted(&self, address: &Uri, exceptions: &str) -> Option<Intercept> {
        let matcher = Matcher::builder().https(&*self.address).no(exceptions).build_lossy();
        // This client speaks neither SOCKS nor TLS with a proxy.
        matcher.intercept(address).filter(|proxy| proxy.uri().scheme() == Some(&Scheme::HTTP))
    }
}

/// An entry of `NO_PROXY` as the library takes it: without `*.`, brackets and a port. `None` if it is for another port.
fn exception(entry: &str, port: u16) -> Option<&str> {
    let entry = entry.strip_prefix("*.").unwrap_or(entry);
    let host = match entry.parse::<Authority>().ok().and_then(|it| it.port_u16()) {
        Some(named) if named != port => return None,
        Some(_) => entry.rsplit_once(':')?.0,
        None => entry,
    };
    Some(host.trim_matches(['[', ']']))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(address: &str, exceptions: &str) -> Proxy {
        Proxy { variable: "HTTPS_PROXY", address: address.into(), exceptions: exceptions.into() }
    }

    #[test]
    fn exceptions_have_the_forms_that_other_programs_take() {
        for (exceptions, host, is_direct) in [
            ("", "a.corp", false),
            ("", "localhost", true),
            ("corp", "a.corp", true),
            ("x, .corp", "a.corp", true),
            ("x *.corp", "a.corp", true),
            ("*.corp", "acorp", false),
            ("a.corp:443", "a.corp", true),
            ("*.corp:8443", "a.corp:8443", true),
            ("a.corp:8443", "a.corp", false),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.1.2.3:8443", "10.1.2.3:8443", true),
            ("fd00::1", "[fd00::1]", true),
            ("[fd00::1]:443", "[fd00::1]", true),
            ("*", "10.1.2.3", true),
        ] {
            let address = format!("https://{host}/").parse().unwrap();
            let found = proxy("proxy:3128", exceptions).intercept(&address);
            assert_eq!(found.is_none(), is_direct, "{host} with {exceptions}");
        }
    }

    #[test]
    fn a_proxy_that_cannot_be_used_gets_a_warning_without_its_password() {
        assert_eq!(proxy("http://me:secret@proxy:3128", "*").warning(), None);
        for address in ["https://me:secret@proxy", "socks5://me:secret@proxy", "me:secret @"] {
            let warning = proxy(address, "").warning().unwrap();
            assert!(warning.starts_with("HTTPS_PROXY") && !warning.contains("secret"));
        }
    }
}
