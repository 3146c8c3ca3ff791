//! Checks the certificate of the database. The verifier of `rustls` always checks the issuer and the host, and takes less than `psql`.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, SignatureScheme};
use webpki::{
    CertRevocationList, EndEntityCert, ExpirationPolicy, KeyUsage, RevocationOptionsBuilder,
};

use super::Verify;
use super::certificate::{Certificate, public_key};
use super::refusal::Refusal;
use super::signatures::{algorithms, is_signed};

const NO_PROOF: &str = "the signature of the handshake is wrong, or its key is too short";

#[derive(Debug)]
pub(super) struct Verifier {
    verify: Verify,
    roots: Vec<CertificateDer<'static>>,
    revoked: Vec<CertRevocationList<'static>>,
}

impl Verifier {
    pub(super) fn new(
        verify: Verify,
        roots: Vec<CertificateDer<'static>>,
        revoked: Vec<CertRevocationList<'static>>,
    ) -> Self {
        Self { verify, roots, revoked }
    }

    /// Returns whether a CA of the chain limits the names below it.
    fn check_issuer(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<bool, Refusal> {
        use webpki::Error::{CaUsedAsEndEntity, UnsupportedCertVersion};
        let error = match self.check_with_webpki(certificate, intermediates, now) {
            Ok(is_constrained) => return Ok(is_constrained),
            Err(error) => error,
        };
        let is_unusual = matches!(error, CaUsedAsEndEntity | UnsupportedCertVersion)
            || self.roots.iter().any(|root| root.as_ref() == certificate.as_ref());
        // Only `webpki` looks at the lists of revoked certificates.
        if !is_unusual || !self.revoked.is_empty() {
            return Err(error.into());
        }
        Certificate::parse(certificate)?
            .check_chain(intermediates, &self.roots, now)
            .map(|()| false)
    }

    fn check_with_webpki(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<bool, webpki::Error> {
        let roots = self
            .roots
            .iter()
            .filter(|root| may_sign(root))
            .filter_map(|root| webpki::anchor_from_trusted_cert(root).ok());
        let (roots, lists) = (Vec::from_iter(roots), Vec::from_iter(&self.revoked));
        let revocation = RevocationOptionsBuilder::new(&lists).ok();
        let revocation =
            revocation.map(|all| all.with_expiration_policy(ExpirationPolicy::Enforce).build());
        let (own, all, usage) =
            (EndEntityCert::try_from(certificate)?, algorithms().all, KeyUsage::server_auth());
        let path =
            own.verify_for_usage(all, &roots, intermediates, now, usage, revocation, None)?;
        let is_free = |ca: &webpki::Cert<'_>| {
            Certificate::parse(&ca.der()).is_ok_and(|ca| !ca.has_name_constraints())
        };
        Ok(path.anchor().name_constraints.is_some()
            || !path.intermediate_certificates().all(is_free))
    }
}

/// A trusted certificate of one server must not vouch for another server.
fn may_sign(root: &CertificateDer<'_>) -> bool {
    !Certificate::parse(root).is_ok_and(|root| root.denies_signing())
}

/// Under name constraints, only the names that `webpki` has compared with them count.
fn check_host(
    certificate: &CertificateDer<'_>,
    host: &ServerName<'_>,
    is_constrained: bool,
) -> Result<(), Refusal> {
    let usual = EndEntityCert::try_from(certificate);
    if usual.is_ok_and(|usual| usual.verify_is_valid_for_subject_name(host).is_ok()) {
        return Ok(());
    }
    let (is_address, host) = (matches!(host, ServerName::IpAddress(_)), host.to_str().into_owned());
    let names = Certificate::parse(certificate)?.names(is_address)?;
    // A star stands for one label.
    let domain = host.split_once('.').map(|(_, domain)| domain).filter(|_| !is_address);
    let is_right = |name: &String| match name.strip_prefix("*.") {
        Some(wanted) => domain.is_some_and(|domain| domain.eq_ignore_ascii_case(wanted)),
        None => name.eq_ignore_ascii_case(&host),
    };
    match (names.iter().any(is_right), is_constrained) {
        (true, false) => Ok(()),
        (true, true) => {
            Err(Refusal::unusable("its CA has name constraints, which need a subjectAltName"))
        }
        (false, _) => {
            let names = names.iter().map(|name| name.escape_debug().to_string()).collect();
            Err(Refusal::OtherHost { host, names })
        }
    }
}

/// In each mode, the database must prove that it has the key of its certificate. Channel binding relies on that.
impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if self.verify != Verify::Nothing {
            let is_constrained = self.check_issuer(certificate, intermediates, now)?;
            if self.verify == Verify::IssuerAndHost {
                check_host(certificate, host, is_constrained)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = public_key(certificate).map_err(Refusal::from)?;
        let schemes = algorithms().mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let possible = schemes.flat_map(|(_, all)| all.iter().copied());
        match is_signed(&key, possible, message, signature.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(Refusal::unusable(NO_PROOF).into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = public_key(certificate).map_err(Refusal::from)?;
        verify_tls13_signature_with_raw_key(message, &key, signature, &algorithms())
            .map_err(|_| Refusal::unusable(NO_PROOF).into())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms().supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::sync::Arc;

    use rustls::crypto::ring::sign::any_supported_type;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::pki_types::pem::PemObject as _;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::version::{TLS12, TLS13};
    use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection};

    use super::*;

    fn self_signed() -> Vec<u8> {
        let line =
            "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=db -keyout -";
        Command::new("openssl").args(line.split(' ')).output().unwrap().stdout
    }

    fn handshake(client: ClientConfig, server: ServerConfig) -> Result<(), rustls::Error> {
        let mut client = ClientConnection::new(Arc::new(client), "db".try_into().unwrap())?;
        let mut server = ServerConnection::new(Arc::new(server))?;
        while client.is_handshaking() {
            let mut bytes = Vec::new();
            client.write_tls(&mut bytes).unwrap();
            server.read_tls(&mut &bytes[..]).unwrap();
            server.process_new_packets().unwrap();
            bytes.clear();
            server.write_tls(&mut bytes).unwrap();
            client.read_tls(&mut &bytes[..]).unwrap();
            client.process_new_packets()?;
        }
        Ok(())
    }

    #[test]
    #[ignore = "needs openssl"]
    fn without_checks_the_database_must_still_have_the_key_of_its_certificate() {
        let (own, other) = (self_signed(), self_signed());
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        for (version, key) in [(&TLS12, &own), (&TLS13, &own), (&TLS12, &other), (&TLS13, &other)] {
            let signer = any_supported_type(&PrivateKeyDer::from_pem_slice(key).unwrap()).unwrap();
            let shown =
                CertifiedKey::new(vec![CertificateDer::from_pem_slice(&own).unwrap()], signer);
            let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&[version])
                .unwrap()
                .with_no_client_auth()
                .with_cert_resolver(Arc::new(SingleCertAndKey::from(shown)));
            let verifier = Verifier::new(Verify::Nothing, Vec::new(), Vec::new());
            let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
                .with_protocol_versions(&[version])
                .unwrap()
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier))
                .with_no_client_auth();
            let expected =
                if key == &own { Ok(()) } else { Err(Refusal::unusable(NO_PROOF).into()) };
            assert_eq!(handshake(client, server), expected, "{version:?}");
        }
    }
}
