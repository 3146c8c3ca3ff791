//! Compares [`Authorities`] with `openssl verify`. All certificates of one level have the same name and key, so each root, each
//! intermediate and each leaf form a chain.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::certificate::Certificate;
use crate::{Authorities, Purpose};

/// The name of a variant, and its extensions.
type Variant = (&'static str, &'static str);

const CAS: &[Variant] = &[
    ("usual", "basicConstraints=critical,CA:TRUE keyUsage=critical,keyCertSign"),
    ("expired", "basicConstraints=CA:TRUE"),
    ("other-key", "basicConstraints=CA:TRUE"),
    ("version-1", ""),
    ("no-ca", "basicConstraints=CA:FALSE"),
    ("silent", "subjectKeyIdentifier=hash"),
    ("only-usage", "keyUsage=keyCertSign"),
    ("no-signer", "basicConstraints=CA:TRUE keyUsage=digitalSignature"),
    ("last", "basicConstraints=CA:TRUE,pathlen:0"),
    ("for-clients", "basicConstraints=CA:TRUE extendedKeyUsage=clientAuth"),
    ("unknown", "basicConstraints=CA:TRUE 1.2.3.4=critical,ASN1:NULL"),
    ("policy", "basicConstraints=CA:TRUE certificatePolicies=critical,1.2.3.4"),
    ("permits", "basicConstraints=CA:TRUE nameConstraints=critical,permitted;DNS:example.org"),
    ("excludes", "basicConstraints=CA:TRUE nameConstraints=critical,excluded;DNS:example.org"),
];
/// Each but that of version 1 also gets an alternative name.
const LEAVES: &[Variant] = &[
    ("usual", "basicConstraints=CA:FALSE extendedKeyUsage=serverAuth"),
    ("expired", "basicConstraints=CA:FALSE"),
    ("version-1", ""),
    ("ca", "basicConstraints=critical,CA:TRUE"),
    ("for-clients", "extendedKeyUsage=clientAuth"),
    ("enciphers", "keyUsage=keyEncipherment"),
    ("no-signer", "keyUsage=cRLSign"),
    ("unknown", "1.2.3.4=critical,ASN1:NULL"),
];

struct Made {
    file: String,
    der: CertificateDer<'static>,
}

struct Folder(PathBuf);

impl Folder {
    fn new(name: &str) -> Self {
        let name = format!("steadfast-trust-{name}-{}", std::process::id());
        let folder = Self(std::env::temp_dir().join(name));
        fs::create_dir_all(&folder.0).unwrap();
        for key in ["root", "middle", "leaf", "other"] {
            folder.openssl(&format!(
                "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out {key}.key"
            ));
        }
        folder
    }

    fn openssl(&self, line: &str) -> String {
        let mut command = Command::new("openssl");
        let done = command.args(line.split_whitespace()).current_dir(&self.0).output().unwrap();
        String::from_utf8([done.stdout, done.stderr].concat()).unwrap()
    }

    /// Without an `issuer`, each signs itself.
    fn make(&self, level: &str, issuer: Option<&str>) -> Vec<Made> {
        let (variants, name) =
            if level == "leaf" { (LEAVES, "db.example.org") } else { (CAS, level) };
        let knows_version_1 = self.openssl("req -help").contains("-x509v1");
        let make = |&(variant, extensions): &Variant| {
            let file = format!("{level}-{variant}-by-{}", issuer.unwrap_or("itself"));
            let key = if variant == "other-key" { "other" } else { level };
            let days = if variant == "expired" { 1 } else { 30 };
            let form = if extensions.is_empty() && knows_version_1 { "-x509v1" } else { "-x509" };
            let mut line = format!(
                "req {form} -config /dev/null -subj /CN={name} -key {key}.key -days {days} -out {file}"
            );
            line.extend(issuer.map(|ca| format!(" -CA {ca}.pem -CAkey {ca}.key")));
            line.extend(extensions.split_whitespace().map(|it| format!(" -addext {it}")));
            if level == "leaf" && !extensions.is_empty() {
                line += " -addext subjectAltName=DNS:db.example.org";
            }
            let printed = self.openssl(&line);
            let der = CertificateDer::from_pem_file(self.0.join(&file)).expect(&printed);
            assert_eq!(Certificate::parse(&der).unwrap().is_version_1(), extensions.is_empty());
            Made { file, der }
        };
        let all = Vec::from_iter(variants.iter().map(make));
        self.bundle(&format!("{level}.pem"), &[&all[0]]);
        all
    }

    fn bundle(&self, name: &str, all: &[&Made]) -> Vec<CertificateDer<'static>> {
        let texts = all.iter().flat_map(|it| fs::read(self.0.join(&it.file)).unwrap());
        fs::write(self.0.join(name), Vec::from_iter(texts)).unwrap();
        all.iter().map(|it| it.der.clone()).collect()
    }

    /// Asserts that both accept the same leaves in ten days, and returns how many these are.
    fn compare(&self, purpose: Purpose, roots: &[&Made], sent: &[&Made], leaves: &[Made]) -> usize {
        let time = UnixTime::now().as_secs() + 10 * 24 * 3600;
        let authorities = Authorities::new(self.bundle("trusted", roots));
        let intermediates = self.bundle("sent", sent);
        let printed = self.openssl(&format!(
            "verify -partial_chain -attime {time} -purpose {} -trusted trusted {} {}",
            if purpose == Purpose::Server { "sslserver" } else { "sslclient" },
            if sent.is_empty() { "" } else { "-untrusted sent" },
            Vec::from_iter(leaves.iter().map(|leaf| &*leaf.file)).join(" "),
        ));
        let accepted =
            BTreeSet::from_iter(printed.lines().filter_map(|it| it.strip_suffix(": OK")));
        let cas = Vec::from_iter(roots.iter().chain(sent).map(|ca| &*ca.file)).join(" ");
        for Made { file, der } in leaves {
            let now = UnixTime::since_unix_epoch(Duration::from_secs(time));
            let ours = authorities.check(der, &intermediates, purpose, now);
            // The one difference: name constraints need a chain that `webpki` takes.
            let is_unusual = file.contains("version-1")
                || file.contains("-ca-")
                || cas.contains("middle-policy");
            let expected = accepted.contains(&**file) && !(is_unusual && cas.contains("permits"));
            assert_eq!(
                ours.is_ok(),
                expected,
                "{file} under {cas} as {purpose:?}: {ours:?}\n{printed}"
            );
        }
        accepted.len()
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.0));
    }
}

#[test]
#[ignore = "needs openssl"]
fn each_chain_of_three_gets_the_verdict_of_openssl() {
    let folder = Folder::new("three");
    let (roots, middles) = (folder.make("root", None), folder.make("middle", Some("root")));
    let (leaves, mut accepted) = (folder.make("leaf", Some("middle")), 0);
    for middle in &middles {
        for root in &roots {
            accepted += folder.compare(Purpose::Server, &[root], &[middle], &leaves);
        }
        accepted += folder.compare(Purpose::Client, &[&roots[0]], &[middle], &leaves);
    }
    assert!(accepted >= 80, "{accepted}");
    assert_eq!(folder.compare(Purpose::Server, &[&roots[0]], &[], &leaves), 0);

    // An expired certificate beside the renewed one, in each order. The root is sent, too.
    for order in [[0, 1], [1, 0]] {
        let (roots, middles) = (order.map(|it| &roots[it]), order.map(|it| &middles[it]));
        assert_eq!(folder.compare(Purpose::Server, &roots, &[roots, middles].concat(), &leaves), 4);
    }
}

#[test]
#[ignore = "needs openssl"]
fn any_trusted_certificate_ends_a_chain_as_for_openssl() {
    let folder = Folder::new("short");
    let (roots, middles) = (folder.make("root", None), folder.make("middle", Some("root")));
    let [of_root, of_middle, alone] =
        [Some("root"), Some("middle"), None].map(|issuer| folder.make("leaf", issuer));
    for purpose in [Purpose::Server, Purpose::Client] {
        for (cas, leaves) in [(&roots, &of_root), (&middles, &of_middle)] {
            let accepted = cas.iter().map(|ca| folder.compare(purpose, &[ca], &[], leaves));
            assert!(accepted.sum::<usize>() >= 15);
        }
        let pinned = alone.chunks(1).chain(of_root.chunks(1));
        let accepted = pinned.map(|leaf| folder.compare(purpose, &[&leaf[0]], &[], leaf));
        assert!(accepted.sum::<usize>() >= 6);
    }
    assert_eq!(folder.compare(Purpose::Server, &[&roots[0]], &[], &alone), 0);
}
