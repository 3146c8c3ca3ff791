//! Certificates that `openssl` makes by default and `psql` takes, but `webpki` does not: those of version 1, those that say that
//! they are a CA, and those with the host only in the common name.

use std::net::IpAddr;

use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime};
use x509_cert::der::oid::db::{rfc4519::CN, rfc5280::ID_KP_SERVER_AUTH};
use x509_cert::der::oid::{AssociatedOid as _, ObjectIdentifier};
use x509_cert::der::{self, AnyRef, Decode as _, Encode as _, Reader as _, SliceReader};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints, SubjectAltName,
};
use x509_cert::{TbsCertificate, Version};

use super::refusal::{ODD_SIGNATURE, Refusal};
use super::signatures::{Algorithm, algorithms, is_signed};

/// The most CAs between a certificate and its root.
const INTERMEDIATES_MAX: u8 = 4;
const UNDERSTOOD: [ObjectIdentifier; 4] =
    [BasicConstraints::OID, ExtendedKeyUsage::OID, KeyUsage::OID, SubjectAltName::OID];

/// The bytes that the issuer has signed.
fn signed_part(certificate: &[u8]) -> der::Result<&[u8]> {
    SliceReader::new(AnyRef::from_der(certificate)?.value())?.tlv_bytes()
}

/// This looks into no other field, so it works for any certificate.
pub(super) fn public_key(certificate: &[u8]) -> der::Result<SubjectPublicKeyInfoDer<'_>> {
    let mut fields = SliceReader::new(AnyRef::from_der(signed_part(certificate)?)?.value())?;
    // The version, if there is one; the serial number, the algorithm, the issuer, the validity and the subject.
    let before = 5 + usize::from(fields.peek_tag()?.is_context_specific());
    for _ in 0..before {
        fields.tlv_bytes()?;
    }
    fields.tlv_bytes().map(SubjectPublicKeyInfoDer::from)
}

pub(super) struct Certificate<'a> {
    der: &'a [u8],
    parsed: x509_cert::Certificate,
}

impl<'a> Certificate<'a> {
    pub(super) fn parse(der: &'a [u8]) -> der::Result<Self> {
        Ok(Self { der, parsed: x509_cert::Certificate::from_der(der)? })
    }

    fn fields(&self) -> &TbsCertificate {
        &self.parsed.tbs_certificate
    }

    /// Checks that this is one of the roots, or that a chain of CAs leads from it to one. It refuses all that it does not
    /// understand, such as name constraints.
    pub(super) fn check_chain(
        &self,
        intermediates: &[CertificateDer<'_>],
        roots: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), Refusal> {
        self.check_use(now)?;
        if let Some((_, usage)) = self.fields().get::<KeyUsage>()?
            && !(usage.digital_signature() || usage.key_encipherment() || usage.key_agreement())
        {
            return Err(Refusal::unusable("its keyUsage lacks digitalSignature"));
        }
        if roots.iter().any(|root| root.as_ref() == self.der) {
            return Ok(());
        }
        let (intermediates, roots) = (parse_all(intermediates), parse_all(roots));
        let mut last: &Certificate<'_> = self;
        for below in 0..=INTERMEDIATES_MAX {
            let is_root = |root: &&Certificate<'_>| root.is_ca(below) || root.is_old_root();
            if let Some(root) = roots.iter().filter(is_root).find(|root| last.is_signed_by(root)) {
                return root.check_use(now);
            }
            let issuer = intermediates.iter().find(|ca| ca.is_ca(below) && last.is_signed_by(ca));
            last = issuer.ok_or_else(|| last.without_issuer())?;
            last.check_use(now)?;
        }
        Err(Refusal::UnknownIssuer)
    }

    /// Whether a server may use it now, or have it in its chain.
    fn check_use(&self, now: UnixTime) -> Result<(), Refusal> {
        let validity = self.fields().validity;
        let [from, to] =
            [validity.not_before, validity.not_after].map(|at| at.to_unix_duration().as_secs());
        if !(from..=to).contains(&now.as_secs()) {
            return Err(Refusal::OutOfDate);
        }
        let mut extensions = self.fields().extensions.iter().flatten();
        if self.has_name_constraints()
            || extensions.any(|one| one.critical && !UNDERSTOOD.contains(&one.extn_id))
        {
            return Err(Refusal::unusable(
                "its chain has name constraints or an unknown extension",
            ));
        }
        match self.fields().get::<ExtendedKeyUsage>()? {
            Some((_, uses)) if !uses.0.contains(&ID_KP_SERVER_AUTH) => {
                Err(Refusal::unusable("its extendedKeyUsage lacks serverAuth"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn has_name_constraints(&self) -> bool {
        self.fields().extensions.iter().flatten().any(|one| one.extn_id == NameConstraints::OID)
    }

    /// Whether it says that it signs no certificates. `webpki` does not ask a root for that.
    pub(super) fn denies_signing(&self) -> bool {
        let basic = self.fields().get::<BasicConstraints>().ok().flatten();
        let usage = self.fields().get::<KeyUsage>().ok().flatten();
        basic.is_some_and(|(_, basic)| !basic.ca)
            || usage.is_some_and(|(_, usage)| !usage.key_cert_sign())
    }

    /// Whether it may sign certificates, with so many other CAs below it.
    fn is_ca(&self, below: u8) -> bool {
        let Ok(Some((_, basic))) = self.fields().get::<BasicConstraints>() else { return false };
        let usage = self.fields().get::<KeyUsage>();
        basic.ca
            && basic.path_len_constraint.is_none_or(|most| below <= most)
            && usage.is_ok_and(|usage| usage.is_none_or(|(_, usage)| usage.key_cert_sign()))
    }

    /// Version 1 cannot say that it is a CA.
    fn is_old_root(&self) -> bool {
        self.fields().version == Version::V1 && self.fields().issuer == self.fields().subject
    }

    fn is_signed_by(&self, issuer: &Certificate<'_>) -> bool {
        let parts =
            (public_key(issuer.der), signed_part(self.der), self.parsed.signature.as_bytes());
        let (Ok(key), Ok(signed), Some(signature)) = parts else { return false };
        self.fields().issuer == issuer.fields().subject
            && is_signed(&key, self.algorithms().into_iter(), signed, signature)
    }

    /// Those that its signature may have been made with.
    fn algorithms(&self) -> Vec<Algorithm> {
        let named = self.fields().signature.to_der().unwrap_or_default();
        let named = AnyRef::from_der(&named).map(AnyRef::value).unwrap_or_default();
        let all = algorithms().all.iter().copied();
        all.filter(|algorithm| algorithm.signature_alg_id().as_ref() == named).collect()
    }

    fn without_issuer(&self) -> Refusal {
        match self.algorithms().is_empty() {
            true => Refusal::unusable(ODD_SIGNATURE),
            false => Refusal::UnknownIssuer,
        }
    }

    /// The names that count for a host. As for `libpq`, the common name counts only if no alternative name is of the host's kind.
    pub(super) fn names(&self, is_address: bool) -> der::Result<Vec<String>> {
        let alternatives = self.fields().get::<SubjectAltName>()?;
        let (mut names, mut addresses) = (Vec::new(), Vec::new());
        for name in alternatives.into_iter().flat_map(|(_, all)| all.0) {
            match name {
                GeneralName::DnsName(name) => names.push(name.to_string()),
                GeneralName::IpAddress(bytes) => addresses.push(address(bytes.as_bytes())),
                _ => {}
            }
        }
        if (if is_address { &addresses } else { &names }).is_empty() {
            let mut subject = self.fields().subject.0.iter().flat_map(|part| part.0.iter());
            let common = subject.find(|attribute| attribute.oid == CN);
            names.extend(
                common.map(|name| String::from_utf8_lossy(name.value.value()).into_owned()),
            );
        }
        Ok([names, addresses].concat())
    }
}

fn parse_all<'a>(all: &'a [CertificateDer<'_>]) -> Vec<Certificate<'a>> {
    all.iter().filter_map(|der| Certificate::parse(der).ok()).collect()
}

/// Empty if the bytes are no address.
fn address(bytes: &[u8]) -> String {
    let address = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = address.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    address.map(|address| address.to_string()).unwrap_or_default()
}
