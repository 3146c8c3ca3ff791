//! The settings that all nodes of a cluster should have in common (docs/operate/cluster.md#settings).

use std::collections::BTreeMap;
use std::fmt::Debug;

use base::digest::Digest;
use node::peers::AUTH;

use super::Dev;
use super::site::OTHER_SITE;

impl Dev {
    /// A digest of each such setting, by the name that the operator knows. Only those of the same version can be compared.
    pub(crate) fn shared_settings(&self) -> BTreeMap<String, String> {
        let access = &self.access;
        let claims = [
            &access.jwt_subject_claim,
            &access.jwt_permissions_claim,
            &access.jwt_permissions_regex,
            &access.jwt_groups_claim,
        ];
        let jwt = (&access.jwt_keys, &access.jwt_audience, &access.jwt_issuer, claims);
        let groups: [(&str, &dyn Debug); 5] = [
            ("the flags for JWTs", &jwt),
            ("the flags for sign-in", &access.sign_in),
            ("the flags for the audit log", &self.audit),
            ("the flags for alerts", &self.alerts),
            ("--ui-url", &self.public_ui_url()),
        ];
        let groups = groups.map(|(name, value)| (name.to_owned(), format!("{value:?}")));
        let auth = access.is_on().then(|| (AUTH.to_owned(), String::new()));
        let site = self.sites.name.as_ref().map(|name| ("--site".to_owned(), name.to_string()));
        // Each node may reach the other site by another URL.
        let other_site = self.sites.has_other().then(|| (OTHER_SITE.to_owned(), String::new()));
        let mcp = self.mcp_allow_writes.then(|| ("--mcp-allow-writes".to_owned(), String::new()));
        let dynamic = self.dynamic_config_values.iter();
        let dynamic = dynamic.map(|(name, value)| (name.to_lowercase(), value.to_string()));
        let digest = |(name, text): (_, String)| (name, Digest::of(&text).as_str().to_owned());
        groups
            .into_iter()
            .chain(auth)
            .chain(site)
            .chain(other_site)
            .chain(mcp)
            .chain(self.trial.then(|| ("--trial".to_owned(), String::new())))
            .chain(self.cold.shared())
            .chain(dynamic)
            .map(digest)
            .collect()
    }
}
