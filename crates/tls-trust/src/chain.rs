//! OpenSSL's rules for each place in a chain, and the search for the chain of a certificate that `webpki` does not take. `openssl`
//! makes such ones by default: they have version 1, or say that they are a CA.

use rustls::CertificateError;
use rustls::CertificateError::UnknownIssuer;
use rustls::pki_types::{CertificateDer, UnixTime};
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage};

use crate::certificate::{Certificate, Purpose};
use crate::refusal::{ODD_SIGNATURE, unusable};

/// The other side chooses the intermediates, so it must not be able to make the search long.
const SIGNATURES_MAX: u32 = 32;

#[derive(Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) purpose: Purpose,
    pub(crate) now: UnixTime,
}

impl Rules {
    pub(crate) fn check_own(self, own: &Certificate<'_>) -> Result<(), CertificateError> {
        self.check_any(own)?;
        let is_for_tls = |usage: KeyUsage| {
            usage.digital_signature()
                || usage.key_agreement()
                || (usage.key_encipherment() && self.purpose == Purpose::Server)
        };
        match own.extension()?.is_none_or(is_for_tls) {
            true => Ok(()),
            false => Err(unusable("its keyUsage lacks digitalSignature")),
        }
    }

    /// `below` counts the CAs under this one. Returns that number for its issuer.
    pub(crate) fn check_intermediate(
        self,
        ca: &Certificate<'_>,
        below: u8,
    ) -> Result<u8, CertificateError> {
        ca.extension::<BasicConstraints>()?.ok_or(UnknownIssuer)?;
        self.check_root(ca, below)?;
        // A CA that signs its own next key adds no level.
        Ok(below + u8::from(!ca.is_self_issued()))
    }

    /// The trusted certificate of one server must not vouch for another server.
    pub(crate) fn check_root(
        self,
        ca: &Certificate<'_>,
        below: u8,
    ) -> Result<(), CertificateError> {
        let usage = ca.extension::<KeyUsage>()?;
        let is_ca = match ca.extension::<BasicConstraints>()? {
            Some(basic) => basic.ca && basic.path_len_constraint.is_none_or(|most| below <= most),
            None => usage.is_some() || (ca.is_version_1() && ca.is_self_issued()),
        };
        match is_ca && usage.is_none_or(|usage| usage.key_cert_sign()) {
            true => self.check_any(ca),
            false => Err(UnknownIssuer),
        }
    }

    fn check_any(self, certificate: &Certificate<'_>) -> Result<(), CertificateError> {
        let (time, [not_before, not_after]) = (self.now, certificate.validity());
        if time < not_before {
            return Err(CertificateError::NotValidYetContext { time, not_before });
        }
        if time > not_after {
            return Err(CertificateError::ExpiredContext { time, not_after });
        }
        if certificate.has_unknown_critical_extension() {
            return Err(unusable("its chain has an unknown critical extension"));
        }
        let (id, name) = self.purpose.extended_key_usage();
        match certificate.extension::<ExtendedKeyUsage>()?.is_none_or(|uses| uses.0.contains(&id)) {
            true => Ok(()),
            false => Err(unusable(format!("an extendedKeyUsage of its chain lacks {name}"))),
        }
    }
}

/// Whether a CA of a chain limits the names below it. The search does not compare them.
#[derive(Clone, Copy)]
pub(crate) enum Names {
    Free,
    Constrained,
}

impl Names {
    fn under(self, ca: &Certificate<'_>) -> Self {
        if ca.has_name_constraints() { Self::Constrained } else { self }
    }
}

/// Checks that `own` is one of the roots, or that a chain of CAs leads from it to one.
pub(crate) fn find(
    own: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    roots: &[CertificateDer<'_>],
    rules: Rules,
) -> Result<Names, CertificateError> {
    let parsed = Certificate::parse(own)?;
    rules.check_own(&parsed)?;
    if roots.iter().any(|root| root.as_ref() == own.as_ref()) {
        return Ok(Names::Free);
    }
    let (intermediates, roots) = (parse_all(intermediates), parse_all(roots));
    let mut search =
        Search { rules, roots: &roots, signatures_left: SIGNATURES_MAX, refusal: UnknownIssuer };
    search.above(&parsed, 0, &Vec::from_iter(&intermediates)).ok_or(search.refusal)
}

fn parse_all<'a>(all: &'a [CertificateDer<'_>]) -> Vec<Certificate<'a>> {
    all.iter().filter_map(|der| Certificate::parse(der).ok()).collect()
}

/// It tries each issuer, because a file may have both the expired and the renewed certificate of a CA.
struct Search<'a> {
    rules: Rules,
    roots: &'a [Certificate<'a>],
    signatures_left: u32,
    /// The first one that says more than [`UnknownIssuer`].
    refusal: CertificateError,
}

impl Search<'_> {
    fn above(
        &mut self,
        last: &Certificate<'_>,
        below: u8,
        unused: &[&Certificate<'_>],
    ) -> Option<Names> {
        for root in self.roots {
            if self.has_signed(root, last)
                && self.note(self.rules.check_root(root, below)).is_some()
            {
                return Some(Names::Free.under(root));
            }
        }
        unused.iter().enumerate().find_map(|(index, ca)| {
            self.has_signed(ca, last).then_some(())?;
            let below = self.note(self.rules.check_intermediate(ca, below))?;
            let others = [&unused[..index], &unused[index + 1..]].concat();
            Some(self.above(ca, below, &others)?.under(ca))
        })
    }

    fn has_signed(&mut self, ca: &Certificate<'_>, certificate: &Certificate<'_>) -> bool {
        if !certificate.names_as_issuer(ca) || self.signatures_left == 0 {
            return false;
        }
        self.signatures_left -= 1;
        let is_signed = certificate.is_signed_by(ca).ok_or_else(|| unusable(ODD_SIGNATURE));
        self.note(is_signed).unwrap_or(false)
    }

    fn note<T>(&mut self, checked: Result<T, CertificateError>) -> Option<T> {
        if let (Err(refusal), UnknownIssuer) = (&checked, &self.refusal) {
            self.refusal = refusal.clone();
        }
        checked.ok()
    }
}
