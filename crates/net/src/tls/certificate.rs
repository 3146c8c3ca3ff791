//! What a certificate says: its names and its dates. Pure.
//!
//! `webpki` verifies certificates, but gives neither their dates, their common name nor their extensions. `x509-cert` decodes the
//! elements that lead to these, and no others. Its type for a whole certificate refuses some that TLS accepts, such as one with a private
//! extension whose identifier is a UUID, or with a date before 1970.

use std::net::IpAddr;

use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{SignedDuration, Timestamp};
use rustls::pki_types::{CertificateDer, ServerName};
use text::invisible::is_invisible;
use webpki::EndEntityCert;
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::oid::db::rfc4519::COMMON_NAME;
use x509_cert::der::{AnyRef, Decode as _, Reader as _, SliceReader, Tag, TagNumber, Tagged as _};
use x509_cert::ext::pkix::{NameConstraints, SubjectAltName};

/// The longest name of a client, in bytes.
const NAME_MAX: usize = 250;
/// An end that is farther away is never near.
const NEAR_MAX: SignedDuration = SignedDuration::from_hours(14 * 24);

// Tags of X.509.
const DNS_NAME: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(2) };
const URI: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(6) };
const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
// Positions among the `fields` of a certificate.
const ISSUER: usize = 2;
const VALIDITY: usize = 3;
const SUBJECT: usize = 4;

/// The certificate of a client, which TLS has verified, and the CAs that may have vouched for it. TLS does not say which
/// ones it has used. A CA too many only makes the server stricter.
pub struct Chain<'a> {
    client: &'a CertificateDer<'a>,
    authorities: Vec<&'a CertificateDer<'a>>,
}

impl<'a> Chain<'a> {
    /// `shown` is what the client has sent. `None` if that is nothing.
    pub fn new(
        shown: &'a [CertificateDer<'a>],
        client_cas: &'a [CertificateDer<'a>],
    ) -> Option<Self> {
        let (client, intermediates) = shown.split_first()?;
        let issuers: Vec<_> = shown.iter().map(|it| field(it, ISSUER)).collect();
        let roots = client_cas.iter().filter(|root| issuers.contains(&field(root, SUBJECT)));
        Some(Self { client, authorities: intermediates.iter().chain(roots).collect() })
    }

    /// The name of the client: the first URI among the alternative names, else the first DNS name, else the common name.
    /// `None` if that one is not valid or not fit for a log: a later one could name somebody else.
    pub fn client_name(&self) -> Option<&'a str> {
        let names = extension(self.client, SubjectAltName::OID.as_bytes()).unwrap_or_default();
        if !is_whole(names) {
            return None;
        }
        let first = |kind| elements(names).find(|(tag, _)| *tag == kind).map(|(_, name)| name);
        // A CA that is limited to some DNS names could still write any URI and any common name.
        let is_constrained = self
            .authorities
            .iter()
            .any(|it| extension(it, NameConstraints::OID.as_bytes()).is_some());
        let name = match (first(URI), first(DNS_NAME)) {
            (Some(uri), _) if !is_constrained => {
                std::str::from_utf8(uri).ok().filter(|uri| has_scheme(uri))
            }
            (_, Some(name)) => {
                let valid = EndEntityCert::try_from(self.client).ok()?.valid_dns_names().next();
                valid.filter(|valid| valid.as_bytes() == name)
            }
            _ if is_constrained => None,
            _ => common_name(field(self.client, SUBJECT)?),
        };
        name.filter(|name| (1..=NAME_MAX).contains(&name.len()) && !name.contains(is_invisible))
    }

    /// When the first of the certificates expires. Some clients also send CAs that had expired before the handshake
    /// `began`. TLS has not used those.
    pub fn end(&self, began: Timestamp) -> Option<Timestamp> {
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
fn common_name(subject: &[u8]) -> Option<&str> {
    if !is_whole(subject) || !elements(subject).all(|(_, set)| is_whole(set)) {
        return None;
    }
    let attributes = elements(subject).flat_map(|(_, set)| elements(set));
    let names = attributes.filter_map(|(_, attribute)| {
        let mut parts = elements(attribute);
        parts.next().is_none_or(|(_, id)| id == COMMON_NAME.as_bytes()).then(|| parts.next())
    });
    // In other encodings, the same bytes are other letters.
    let (_, name) =
        names.last()?.filter(|(tag, _)| matches!(tag, Tag::Utf8String | Tag::PrintableString))?;
    std::str::from_utf8(name).ok()
}

/// What the issuer has signed, from the serial number on.
fn fields(certificate: &[u8]) -> impl Iterator<Item = (Tag, &[u8])> {
    let signed = content(certificate).and_then(content).unwrap_or_default();
    elements(signed).skip_while(|(tag, _)| *tag == VERSION)
}

fn field(certificate: &[u8], position: usize) -> Option<&[u8]> {
    fields(certificate).nth(position).map(|(_, field)| field)
}

/// The content of the sequence that is the value of an extension.
fn extension<'a>(certificate: &'a [u8], id: &[u8]) -> Option<&'a [u8]> {
    let (_, all) = fields(certificate).find(|(tag, _)| *tag == EXTENSIONS)?;
    let (_, found) = elements(content(all)?).find(|(_, it)| content(it) == Some(id))?;
    content(elements(found).last()?.1)
}

/// When a certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub from: Timestamp,
    pub until: Timestamp,
}

impl Validity {
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let validity = field(certificate, VALIDITY)?;
        if !is_whole(validity) {
            // TLS does not read the dates of a CA, so one with broken dates must count as expired.
            return Some(Self { from: Timestamp::UNIX_EPOCH, until: Timestamp::UNIX_EPOCH });
        }
        let mut times = elements(validity).map(time);
        Some(Self { from: times.next()??, until: times.next()?? })
    }

    /// Whether the certificate should have been renewed by now. Tools renew when a third of the time is left, and some
    /// certificates last only a day.
    pub fn ends_soon(self, now: Timestamp) -> bool {
        self.until.duration_since(now) < NEAR_MAX.min(self.until.duration_since(self.from) / 6)
    }
}

fn time((tag, content): (Tag, &[u8])) -> Option<Timestamp> {
    let text = std::str::from_utf8(content).ok()?.strip_suffix('Z')?;
    let century = match tag {
        Tag::UtcTime if text < "50" => "20",
        Tag::UtcTime => "19",
        _ => "",
    };
    let text = format!("{century}{text}");
    let (day, time) = text.split_at_checked(8)?;
    let time: DateTime = format!("{day}T{time}").parse().ok()?;
    // "No end" is written as the last second of the year 9999, which is a little too late for a timestamp.
    Some(Offset::UTC.to_timestamp(time).unwrap_or(Timestamp::MAX))
}

/// The content of the first DER element in `bytes`.
fn content(bytes: &[u8]) -> Option<&[u8]> {
    elements(bytes).next().map(|(_, content)| content)
}

/// Whether [`elements`] finds all that is in `bytes`. A broken element could hide a name.
fn is_whole(bytes: &[u8]) -> bool {
    let Ok(mut reader) = SliceReader::new(bytes) else { return false };
    while !reader.is_finished() {
        if AnyRef::decode(&mut reader).is_err() {
            return false;
        }
    }
    true
}

/// The tags and contents of the DER elements in `bytes`, up to the first that is broken.
fn elements(bytes: &[u8]) -> impl Iterator<Item = (Tag, &[u8])> {
    let mut reader = SliceReader::new(bytes).ok();
    std::iter::from_fn(move || {
        let element = AnyRef::decode(reader.as_mut()?).ok()?;
        Some((element.tag(), element.value()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_have_two_forms() {
        for (tag, text, expected) in [
            (Tag::UtcTime, "491231235959Z", Some("2049-12-31T23:59:59Z")),
            (Tag::UtcTime, "500101000000Z", Some("1950-01-01T00:00:00Z")),
            (Tag::GeneralizedTime, "20500101000000Z", Some("2050-01-01T00:00:00Z")),
            (Tag::UtcTime, "2601010000Z", Some("2026-01-01T00:00:00Z")),
            (Tag::UtcTime, "501301000000Z", None),
            (Tag::UtcTime, "Z", None),
        ] {
            let found = time((tag, text.as_bytes())).map(|time| time.to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        }
        assert_eq!(time((Tag::GeneralizedTime, b"99991231235959Z")), Some(Timestamp::MAX));
    }

    #[test]
    fn broken_encodings_end_the_list() {
        let read = |bytes| elements(bytes).collect::<Vec<_>>();
        assert_eq!(
            read(&[4, 1, 7, 2, 1, 8]),
            [(Tag::OctetString, &[7][..]), (Tag::Integer, &[8][..])]
        );
        for broken in [&[4][..], &[4, 2, 7], &[4, 0x80], &[4, 0x82, 1], &[4, 0xff, 0]] {
            assert!(read(broken).is_empty(), "{broken:?}");
        }
    }

    #[test]
    fn a_length_that_is_not_der_hides_no_name_and_no_end() {
        let name = |letter: u8| [0x30, 8, 6, 3, 0x55, 4, 3, 0x0c, 1, letter];
        let subject = [&[0x31, 10][..], &name(b'a'), &[0x31, 0x81, 10], &name(b'b')].concat();
        assert_eq!([common_name(&subject[..12]), common_name(&subject)], [Some("a"), None]);
        let certificate = [0x30, 14, 0x30, 12, 2, 0, 0x30, 0, 0x30, 0, 0x30, 4, 0x17, 0x81, 1, 0];
        assert_eq!(Validity::of(&certificate).unwrap().until, Timestamp::UNIX_EPOCH);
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
        let attribute = |tag, name: u8| [0x31, 10, 0x30, 8, 6, 3, 0x55, 4, 3, tag, 1, name];
        let [utf8, printable, universal, bmp] = [0x0c, 0x13, 0x1c, 0x1e];
        for (tag, name) in
            [(utf8, Some("b")), (printable, Some("b")), (universal, None), (bmp, None)]
        {
            let subject = [attribute(utf8, b'a'), attribute(tag, b'b')].concat();
            assert_eq!(common_name(&subject), name);
        }
    }
}
