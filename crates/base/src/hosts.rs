//! What the name or the address of a host says about it.

use std::net::{IpAddr, Ipv6Addr};

use http::Uri;
use http::uri::Scheme;

/// Whether a host always means this machine. It has no port, and an IPv6 address may be in brackets.
pub fn is_loopback(host: &str) -> bool {
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || ip.is_ok_and(|ip| ip.to_canonical().is_loopback())
}

/// Whether nobody on the network can read or change what goes to this address: it has https, or http and loopback.
pub fn is_protected(address: &Uri) -> bool {
    address.scheme() == Some(&Scheme::HTTPS)
        || (address.scheme() == Some(&Scheme::HTTP) && address.host().is_some_and(is_loopback))
}

/// What counts as one caller. With IPv6, one host usually has all addresses that share 64 bits.
pub fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_has_many_spellings() {
        for host in ["LocalHost", "127.9.9.9", "::1", "[::1]", "[::ffff:127.0.0.1]"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["", "localhost.example.com", "127.0.0.1.example.com", "0.0.0.0", "[::]"] {
            assert!(!is_loopback(host), "{host}");
        }
    }

    #[test]
    fn only_ipv6_addresses_share_a_network() {
        let of = |text: &str| network(text.parse().unwrap());
        assert_eq!(of("2001:db8::1"), of("2001:db8::2"));
        assert_ne!(of("2001:db8::1"), of("2001:db8:0:1::1"));
        // A port that listens on `::` sees IPv4 callers in this form.
        assert_ne!(of("::ffff:10.0.0.1"), of("::ffff:10.0.0.2"));
    }
}
