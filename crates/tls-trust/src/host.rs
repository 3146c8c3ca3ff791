//! Whether a certificate is that of a host.

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, ServerName};
use webpki::EndEntityCert;

use crate::authorities::Trusted;
use crate::certificate::Certificate;
use crate::refusal::unusable;

/// Which names of a certificate count. Its alternative names always do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostCheck {
    /// The host does not matter.
    Off,
    /// The first common name counts if no alternative name is of the host's kind.
    AsPsql,
    /// The last common name counts if no alternative name is that of any host.
    AsCurl,
}

impl HostCheck {
    pub(crate) fn check(
        self,
        certificate: &CertificateDer<'_>,
        chain: Trusted,
        host: &ServerName<'_>,
    ) -> Result<(), CertificateError> {
        let is_named =
            |usual: EndEntityCert<'_>| usual.verify_is_valid_for_subject_name(host).is_ok();
        if self == Self::Off || EndEntityCert::try_from(certificate).is_ok_and(is_named) {
            return Ok(());
        }
        let (is_address, text) = (matches!(host, ServerName::IpAddress(_)), host.to_str());
        let certificate = Certificate::parse(certificate)?;
        let (names, addresses) = certificate.alternative_names()?;
        let of_kind = if is_address { &addresses } else { &names };
        let mut common = certificate.common_names().into_iter();
        let (alternative, common) = match self {
            Self::AsPsql => (&names, common.next().filter(|_| of_kind.is_empty())),
            _ => (of_kind, common.next_back().filter(|_| names.is_empty() && addresses.is_empty())),
        };
        // A star stands for one label. For curl, two more must follow.
        let domain = text.split_once('.').map(|(_, domain)| domain);
        let domain = domain.filter(|it| !is_address && (self == Self::AsPsql || it.contains('.')));
        let is_right = |name: &String| match name.strip_prefix("*.") {
            Some(wanted) => domain.is_some_and(|domain| domain.eq_ignore_ascii_case(wanted)),
            None => name.eq_ignore_ascii_case(&text),
        };
        if !alternative.iter().chain(&common).chain(&addresses).any(is_right) {
            let all = names.iter().chain(&common).chain(&addresses);
            let presented = all.map(|name| name.escape_debug().to_string()).collect();
            return Err(CertificateError::NotValidForNameContext {
                expected: host.to_owned(),
                presented,
            });
        }
        // Under name constraints, only the names that `webpki` has compared with them count.
        match chain.is_constrained {
            true => Err(unusable("its CA has name constraints, which need a subjectAltName")),
            false => Ok(()),
        }
    }
}
