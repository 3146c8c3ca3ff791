//! What a certificate says: its names and its dates. Pure.
//!
//! `webpki` verifies certificates, but gives neither their dates nor their common name. `x509-cert` reads these.

use std::net::IpAddr;

use base::names::is_invisible;
use jiff::{SignedDuration, Timestamp};
use rustls::pki_types::{CertificateDer, ServerName};
use webpki::{EndEntityCert, anchor_from_trusted_cert};
use x509_cert::certificate::{CertificateInner, Raw, TbsCertificateInner};
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::der::{AnyRef, Decode as _, Encode as _, Tag, Tagged as _};
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::name::Name;
use x509_cert::time::Time;

/// The longest name of a client, in bytes.
const NAME_MAX: usize = 250;
/// An end that is farther away is never near.
const NEAR_MAX: SignedDuration = SignedDuration::from_hours(14 * 24);

/// The certificate of a client, which TLS has verified, and the CAs that may have vouched for it. TLS does not say which
/// ones it has used. A CA too many only makes the server stricter.
pub(crate) struct Chain<'a> {
    client: &'a CertificateDer<'a>,
    authorities: Vec<&'a CertificateDer<'a>>,
}

impl<'a> Chain<'a> {
    /// `shown` is what the client has sent. `None` if that is nothing.
    pub(crate) fn new(
        shown: &'a [CertificateDer<'a>],
        client_cas: &'a [CertificateDer<'a>],
    ) -> Option<Self> {
        let (client, intermediates) = shown.split_first()?;
        let parsed = Vec::from_iter(shown.iter().flat_map(EndEntityCert::try_from));
        let is_issuer = |root: &&CertificateDer<'_>| {
            let subject = anchor_from_trusted_cert(root).map(|anchor| anchor.subject);
            subject.is_ok_and(|subject| parsed.iter().any(|it| it.issuer() == &*subject))
        };
        let roots = client_cas.iter().filter(is_issuer);
        Some(Self { client, authorities: intermediates.iter().chain(roots).collect() })
    }

    /// The name of the client: the first URI among the alternative names, else the first DNS name, else the common name.
    /// `None` if that one is not valid or not fit for a log: a later one could name somebody else.
    pub(crate) fn client_name(&self) -> Option<String> {
        let client = signed_part(self.client)?;
        let names = client.get::<SubjectAltName>().ok()?.map_or(Vec::new(), |(_, names)| names.0);
        let uri = names.iter().find_map(|name| match name {
            GeneralName::UniformResourceIdentifier(uri) => Some(uri.as_str()),
            _ => None,
        });
        let dns_name = names.iter().find_map(|name| match name {
            GeneralName::DnsName(name) => Some(name.as_str()),
            _ => None,
        });
        let is_constrained = self.is_constrained();
        let name = match (uri, dns_name) {
            (Some(uri), _) if !is_constrained => Some(uri).filter(|uri| has_scheme(uri)),
            (_, Some(name)) => {
                let valid = EndEntityCert::try_from(self.client).ok()?.valid_dns_names().next();
                valid.filter(|valid| *valid == name)
            }
            _ if is_constrained => None,
            _ => common_name(&client.subject),
        };
        let is_fit =
            |name: &&str| (1..=NAME_MAX).contains(&name.len()) && !name.contains(is_invisible);
        name.filter(is_fit).map(str::to_owned)
    }

    /// A CA that is limited to some DNS names could still write any URI and any common name.
    fn is_constrained(&self) -> bool {
        let mut anchors = self.authorities.iter().flat_map(|it| anchor_from_trusted_cert(it));
        anchors.any(|anchor| anchor.name_constraints.is_some())
    }

    /// When the first of the certificates expires. Some clients also send CAs that had expired before the handshake
    /// `began`. TLS has not used those.
    pub(crate) fn end(&self, began: Timestamp) -> Option<Timestamp> {
        let end = |certificate: &CertificateDer<'_>| Validity::of(certificate).map(|it| it.until);
        let ends = self.authorities.iter().filter_map(|it| end(it));
        ends.filter(|end| end.as_second() >= began.as_second()).chain(end(self.client)).min()
    }
}

/// Without a scheme, a URI could pass for a DNS name.
fn has_scheme(uri: &str) -> bool {
    uri.split_once(':').is_some_and(|(scheme, _)| {
        scheme.starts_with(|letter: char| letter.is_ascii_alphabetic())
            && scheme.chars().all(|letter| letter.is_ascii_alphanumeric() || "+-.".contains(letter))
    })
}

/// The host under which clients can reach a server at `ip` and accept its certificate, if that is not `ip` itself.
pub(super) fn host(certificate: &CertificateDer<'_>, ip: IpAddr) -> Option<String> {
    let parsed = EndEntityCert::try_from(certificate).ok()?;
    if parsed.verify_is_valid_for_subject_name(&ServerName::from(ip)).is_ok() {
        return None;
    }
    let (local, others): (Vec<_>, Vec<_>) = (parsed.valid_dns_names())
        .filter(|name| !name.contains('*'))
        .partition(|name| *name == "localhost");
    let other = others.first().filter(|_| !ip.is_loopback());
    let local = local.first().filter(|_| ip.is_loopback() || ip.is_unspecified());
    other.or(local).map(|name| (*name).to_owned())
}

/// The last one, which is the most specific, as in Go and OpenSSL.
fn common_name(subject: &Name) -> Option<&str> {
    let mut attributes = subject.0.iter().flat_map(|set| set.0.iter());
    let name = &attributes.rfind(|attribute| attribute.oid == COMMON_NAME)?.value;
    // In other encodings, the same bytes are other letters.
    let is_readable = matches!(name.tag(), Tag::Utf8String | Tag::PrintableString);
    std::str::from_utf8(name.value()).ok().filter(|_| is_readable)
}

/// What the issuer has signed.
fn signed_part(certificate: &[u8]) -> Option<TbsCertificateInner<Raw>> {
    Some(CertificateInner::<Raw>::from_der(certificate).ok()?.tbs_certificate)
}

/// When a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub from: Timestamp,
    pub until: Timestamp,
}

impl Validity {
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let signed = items(*items(AnyRef::from_der(certificate).ok()?)?.first()?)?;
        // The algorithm and the issuer come before it.
        let validity = signed.into_iter().filter(|field| field.tag() == Tag::Sequence).nth(2)?;
        let [from, until] = *items(validity)? else { return None };
        let time = |time: AnyRef<'_>| Time::from_der(&time.to_der().ok()?).ok().map(timestamp);
        // Go writes the year 1 if no beginning is set. `x509-cert` refuses a whole certificate with a time before 1970.
        Some(Self { from: time(from).unwrap_or(Timestamp::UNIX_EPOCH), until: time(until)? })
    }

    /// Whether the certificate should have been renewed by now. Tools renew when a third of the time is left, and some
    /// certificates last only a day.
    pub fn ends_soon(self, now: Timestamp) -> bool {
        self.until.duration_since(now) < NEAR_MAX.min(self.until.duration_since(self.from) / 6)
    }
}

fn items(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}

/// "No end" is written as the last second of the year 9999, which is a little too late for a timestamp.
fn timestamp(time: Time) -> Timestamp {
    Timestamp::UNIX_EPOCH.checked_add(time.to_unix_duration()).unwrap_or(Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_may_have_no_beginning_and_no_end() {
        let element = |tag: u8, content: &[u8]| [&[tag, content.len() as u8], content].concat();
        let times = [element(0x18, b"00010101000000Z"), element(0x18, b"99991231235959Z")].concat();
        let signed = [&[0x30, 0, 0x30, 0][..], &element(0x30, &times)].concat();
        let validity = Validity::of(&element(0x30, &element(0x30, &signed)));
        assert_eq!(validity, Some(Validity { from: Timestamp::UNIX_EPOCH, until: Timestamp::MAX }));
    }

    #[test]
    fn a_short_certificate_ends_soon_only_near_its_end() {
        let at = |hours: i64| Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hours);
        let day = Validity { from: at(0), until: at(24) };
        assert!(!day.ends_soon(at(19)) && day.ends_soon(at(21)));
        let year = Validity { from: at(0), until: at(365 * 24) };
        assert!(!year.ends_soon(at(350 * 24)) && year.ends_soon(at(352 * 24)));
    }

    #[test]
    fn a_common_name_counts_only_in_an_encoding_that_the_server_reads() {
        let [utf8, printable, bmp] = [Tag::Utf8String, Tag::PrintableString, Tag::BmpString];
        for (tag, name) in [(utf8, Some("op")), (printable, Some("op")), (bmp, None)] {
            let subject =
                [0x30, 13, 0x31, 11, 0x30, 9, 6, 3, 0x55, 4, 3, tag.octet(), 2, b'o', b'p'];
            assert_eq!(common_name(&Name::from_der(&subject).unwrap()), name);
        }
    }
}
