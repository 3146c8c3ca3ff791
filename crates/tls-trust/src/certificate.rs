//! Reads the fields of a certificate of any version.

use std::net::IpAddr;

use rustls::CertificateError;
use rustls::pki_types::{SubjectPublicKeyInfoDer, UnixTime};
use x509_cert::der::oid::db::{rfc4519::CN, rfc5280};
use x509_cert::der::oid::{AssociatedOid, ObjectIdentifier};
use x509_cert::der::{self, AnyRef, Decode, Encode as _, Reader as _, SliceReader, Tag};
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::{TbsCertificate, Version};

use crate::refusal::unusable;
use crate::signatures::{algorithms, is_signed};

/// The extensions that may be critical. No caller asks for a policy, so any is right.
const KNOWN: [ObjectIdentifier; 10] = [
    rfc5280::ID_CE_BASIC_CONSTRAINTS,
    rfc5280::ID_CE_KEY_USAGE,
    rfc5280::ID_CE_EXT_KEY_USAGE,
    rfc5280::ID_CE_SUBJECT_ALT_NAME,
    rfc5280::ID_CE_NAME_CONSTRAINTS,
    rfc5280::ID_CE_CRL_DISTRIBUTION_POINTS,
    rfc5280::ID_CE_CERTIFICATE_POLICIES,
    rfc5280::ID_CE_POLICY_CONSTRAINTS,
    rfc5280::ID_CE_POLICY_MAPPINGS,
    rfc5280::ID_CE_INHIBIT_ANY_POLICY,
];

/// Which side of a connection shows a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Server,
    Client,
}

impl Purpose {
    /// With OpenSSL's name for it.
    pub(crate) fn extended_key_usage(self) -> (ObjectIdentifier, &'static str) {
        match self {
            Self::Server => (rfc5280::ID_KP_SERVER_AUTH, "serverAuth"),
            Self::Client => (rfc5280::ID_KP_CLIENT_AUTH, "clientAuth"),
        }
    }
}

/// The bytes that the issuer has signed.
fn signed_part(certificate: &[u8]) -> der::Result<&[u8]> {
    SliceReader::new(AnyRef::from_der(certificate)?.value())?.tlv_bytes()
}

/// This looks into no other field, so it works for any certificate.
///
/// # Errors
/// The bytes are no certificate.
pub fn public_key(certificate: &[u8]) -> der::Result<SubjectPublicKeyInfoDer<'_>> {
    let mut fields = SliceReader::new(AnyRef::from_der(signed_part(certificate)?)?.value())?;
    // The version, if there is one; the serial number, the algorithm, the issuer, the validity and the subject.
    let before = 5 + usize::from(Tag::peek(&fields)?.is_context_specific());
    for _ in 0..before {
        fields.tlv_bytes()?;
    }
    fields.tlv_bytes().map(SubjectPublicKeyInfoDer::from)
}

pub(crate) struct Certificate<'a> {
    der: &'a [u8],
    parsed: x509_cert::Certificate,
}

impl<'a> Certificate<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Result<Self, CertificateError> {
        Ok(Self { der, parsed: x509_cert::Certificate::from_der(der).map_err(unusable)? })
    }

    fn fields(&self) -> &TbsCertificate {
        self.parsed.tbs_certificate()
    }

    pub(crate) fn extension<'s, T: Decode<'s, Error = der::Error> + AssociatedOid>(
        &'s self,
    ) -> Result<Option<T>, CertificateError> {
        Ok(self.fields().get_extension().map_err(unusable)?.map(|(_, extension)| extension))
    }

    /// Its first and its last second.
    pub(crate) fn validity(&self) -> [UnixTime; 2] {
        let validity = self.fields().validity();
        [validity.not_before, validity.not_after]
            .map(|at| UnixTime::since_unix_epoch(at.to_unix_duration()))
    }

    pub(crate) fn has_unknown_critical_extension(&self) -> bool {
        let mut all = self.fields().extensions().into_iter().flatten();
        all.any(|one| one.critical && !KNOWN.contains(&one.extn_id))
    }

    pub(crate) fn has_name_constraints(&self) -> bool {
        let mut all = self.fields().extensions().into_iter().flatten();
        all.any(|one| one.extn_id == rfc5280::ID_CE_NAME_CONSTRAINTS)
    }

    pub(crate) fn is_version_1(&self) -> bool {
        self.fields().version() == Version::V1
    }

    pub(crate) fn is_self_issued(&self) -> bool {
        self.names_as_issuer(self)
    }

    pub(crate) fn names_as_issuer(&self, ca: &Certificate<'_>) -> bool {
        self.fields().issuer() == ca.fields().subject()
    }

    /// `None` if its kind of signature cannot be checked.
    pub(crate) fn is_signed_by(&self, ca: &Certificate<'_>) -> Option<bool> {
        let named = self.fields().signature().to_der().ok()?;
        let named = AnyRef::from_der(&named).ok()?.value();
        let key_kind = ca.fields().subject_public_key_info().algorithm.to_der().ok()?;
        let key_kind = AnyRef::from_der(&key_kind).ok()?.value();
        let possible = algorithms().all.iter().copied().filter(|it| {
            it.signature_alg_id().as_ref() == named && it.public_key_alg_id().as_ref() == key_kind
        });
        possible.clone().next()?;
        let (key, signed) = (public_key(ca.der).ok()?, signed_part(self.der).ok()?);
        let is_consistent = self.parsed.signature_algorithm() == self.fields().signature();
        Some(
            is_consistent && is_signed(&key, possible, signed, self.parsed.signature().as_bytes()?),
        )
    }

    /// The DNS names, and the addresses.
    pub(crate) fn alternative_names(&self) -> Result<(Vec<String>, Vec<String>), CertificateError> {
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        for name in self.extension::<SubjectAltName>()?.into_iter().flat_map(|all| all.0) {
            match name {
                GeneralName::DnsName(name) => names.push(name.to_string()),
                GeneralName::IpAddress(bytes) => addresses.push(address(bytes.as_bytes())),
                _ => {}
            }
        }
        Ok((names, addresses))
    }

    pub(crate) fn common_names(&self) -> Vec<String> {
        let subject = self.fields().subject().iter();
        let names = subject.filter(|attribute| attribute.oid == CN);
        names.map(|name| String::from_utf8_lossy(name.value.value()).into_owned()).collect()
    }
}

/// Empty if the bytes are no address.
fn address(bytes: &[u8]) -> String {
    let address = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = address.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    address.map(|address| address.to_string()).unwrap_or_default()
}
