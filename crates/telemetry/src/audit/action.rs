//! The actions that are no RPCs (docs/reference/audit-log.md#actions).

macro_rules! actions {
    ($($id:ident = $name:literal;)*) => {
        $(pub const $id: &str = $name;)*
        pub const ALL: &[&str] = &[$($id),*];
    };
}

actions! {
    SIGN_IN = "SignIn";
    SIGN_OUT = "SignOut";
    RESUME_SESSION = "ResumeSession";
    OPEN_PAGE = "OpenPage";
    CREATE_FIRST_ADMIN = "CreateFirstAdmin";
    INIT_SITES = "InitSites";
    SET_SITE_GUARD = "SetSiteGuard";
    HAND_OVER_SITE = "HandOverSite";
    TAKE_OVER_SITE = "TakeOverSite";
    METRICS = "Metrics";
    REFLECTION = "ServerReflection";
    MULTIPLEX = "Multiplexer";
    TEST_SERVICE = "TestService";
    DISPATCH_NEXUS_TASK = "DispatchNexusTask";
    COMPLETE_NEXUS_OPERATION = "CompleteNexusOperation";
    ATTACH_CALLBACK = "AttachCallback";
    ELSEWHERE = "CommandInOtherNamespace";
    ATTEND_AS_WORKER = "AttendAsWorker";
    USE_FAKE_CLOCK = "UseFakeClock";
    CALL_NEXUS_ENDPOINT = "CallNexusEndpoint";
    CONNECT = "Connect";
    SUBSCRIBE_REALTIME = "SubscribeRealtime";
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_is_documented() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/audit-log.md");
        let page = std::fs::read_to_string(page).unwrap();
        for action in super::ALL {
            assert!(page.contains(&format!("`{action}`")), "{action}");
        }
    }
}
