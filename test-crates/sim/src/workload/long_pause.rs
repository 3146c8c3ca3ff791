//! A pause of a function that outlasts the retention of its events. A request and its withdrawal arrive during the pause, so the server
//! must never call the app.

use proto::steadfast::api::v1 as api;
use serde_json::json;

use super::sdk::Sdk;
use crate::app_port::{APP_URL, WITHDRAWN};
use crate::database::RETENTION;
use crate::scheduler::sleep;
use crate::trace;

pub(super) async fn play(sdk: &Sdk) -> Option<()> {
    let (namespace, id) = (|| sdk.namespace.clone(), || WITHDRAWN.to_owned());
    sdk.must(WITHDRAWN, &api::RegisterAppRequest { namespace: namespace(), app: Some(app()) })
        .await?;
    let pause = api::PauseFunctionRequest {
        namespace: namespace(),
        function_id: id(),
        ..Default::default()
    };
    sdk.must(WITHDRAWN, &pause).await?;
    let events = api::SendEventsRequest {
        namespace: namespace(),
        json: json!([{ "name": "request" }, { "name": "withdrawal" }]).to_string(),
        id_seed: "1893456000000,0000000000AAAA==".to_owned(),
        ..Default::default()
    };
    sdk.must(WITHDRAWN, &events).await?;
    sleep(2 * RETENTION).await;
    sdk.must(WITHDRAWN, &api::ResumeFunctionRequest { namespace: namespace(), function_id: id() })
        .await?;
    // A run that nothing cancels needs time for its first call.
    sleep(1_000).await;
    trace::count("pauses that outlast the retention");
    Some(())
}

fn app() -> api::App {
    let url = format!("{APP_URL}{WITHDRAWN}");
    let functions = json!([{
        "id": WITHDRAWN,
        "triggers": [{ "event": "request" }],
        "cancel": [{ "event": "withdrawal" }],
        "steps": { "step": { "runtime": { "type": "http", "url": url } } },
    }]);
    api::App {
        name: WITHDRAWN.to_owned(),
        url,
        functions_json: functions.to_string(),
        ..Default::default()
    }
}
