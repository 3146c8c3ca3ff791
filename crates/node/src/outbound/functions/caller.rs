//! Makes the calls that function runs offer. A call that waits here is only an offer: its run may leave memory meanwhile. When it is the
//! call's turn, the caller claims it, gets its body, and gives the answer back to the run.

use std::sync::Arc;

use base::fair_semaphore::Permit;
use base::secret::Secret;
use engine::events::function_run::answer::{Answer, Failure, Outcome};
use engine::events::function_run::{CALL_TIME_MAX, Input, Sdk};
use engine::execution::{AppCall, FunctionCall, FunctionOffer, Reply};
use futures_util::future::BoxFuture;
use store::ExecutionKey;
use tokio::sync::mpsc;
use tokio::time::timeout;
use uuid::Uuid;

use super::body_budget::{BodyBudget, BodyPermit};
use super::connect::{Expected, Need};
use super::outages::Callee;
use super::over_http::Invocation;
use super::{Functions, connect, fetch, over_http};
use crate::outbound::calls::{CallsMax, Executions, Permits, guarded, make_all};
use crate::shard::shard_of;
use peers::Peers;

/// A destination is a function.
const CALLS_MAX: CallsMax = CallsMax { of_destination: 250, of_namespace: 1000, of_node: 4000 };

pub type Offers = mpsc::UnboundedReceiver<(ExecutionKey, Box<FunctionOffer>)>;

/// Finds the names and secrets of the signing keys that a namespace has now.
pub(crate) type SigningKeys = Box<dyn Fn(Uuid) -> Vec<(String, Secret)> + Send + Sync>;

pub struct Caller {
    functions: Arc<Functions>,
    executions: Executions,
    signing_keys: SigningKeys,
    peers: Option<Arc<Peers>>,
    permits: Permits<(Uuid, String)>,
    bodies: Option<BodyBudget>,
}

/// The shard of the run begins no calls now.
struct Draining;

/// With what a call was claimed.
#[derive(Clone, Copy)]
struct Claim {
    token: Uuid,
    sdk: Sdk,
}

fn shard(key: &ExecutionKey) -> u32 {
    shard_of(key.slot)
}

fn body_size(call: &FunctionCall) -> usize {
    match call {
        FunctionCall::App(call) => call.body.len(),
        FunctionCall::Fetch(request) => request.body.len(),
    }
}

impl Caller {
    pub fn new(
        functions: Arc<Functions>,
        executions: Executions,
        signing_keys: SigningKeys,
        peers: Option<Arc<Peers>>,
    ) -> Self {
        Self {
            functions,
            executions,
            signing_keys,
            peers,
            permits: Permits::new(CALLS_MAX),
            bodies: BodyBudget::of_process(),
        }
    }

    /// Makes all calls that come in, until all senders are gone.
    pub fn run(self, offers: Offers) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let this = Arc::new(self);
            make_all(offers, |(key, offer)| Arc::clone(&this).serve_offer(key, offer)).await;
        })
    }

    async fn serve_offer(self: Arc<Self>, key: ExecutionKey, offer: Box<FunctionOffer>) {
        loop {
            // Also before the wait for a permit, which the calls that wait for the app may have.
            if !offer.is_fetch && self.functions.outages.has_any() {
                Box::pin(self.report_outage(&key, &offer)).await;
            }
            let function = (key.namespace, offer.function_id.clone());
            let permit = self.permits.of_destinations.take(function).await;
            // Boxed, so that an offer that waits takes little memory.
            let Err(Draining) = Box::pin(self.serve(&key, &offer)).await else { return };
            // The runs of other shards need it.
            drop(permit);
            Box::pin(self.functions.drain.resumed(shard(&key))).await;
        }
    }

    /// Only one call at a time tries to reach an app that is down. The runs of the others are stuck, too, and lists must show that.
    async fn report_outage(&self, key: &ExecutionKey, offer: &FunctionOffer) {
        if let Some(why) = self.functions.outages.why(key.namespace, &offer.app, &offer.function_id)
        {
            self.executions.record(key, Input::Unreachable(offer.step_id.clone(), why)).await;
        }
    }

    /// Waits for the turn of a call, claims it, and makes it.
    async fn serve(&self, key: &ExecutionKey, offer: &FunctionOffer) -> Result<(), Draining> {
        let (callee, token) = (self.callee(key, offer), Uuid::new_v4());
        if callee.is_some() && self.functions.outages.has_any() {
            self.report_outage(key, offer).await;
        }
        let mut served = Ok(());
        let claim = async {
            let (permit, mut body) = self.last_permits(key, offer).await;
            let Some(under_way) = self.functions.drain.begin_call(Some(shard(key))) else {
                served = Err(Draining);
                return None;
            };
            let claim = Claim { token, sdk: self.sdk(key, offer) };
            let call = self.claim(key, offer, claim).await?;
            if let Some(body) = &mut body {
                body.shrink_to(body_size(&call));
            }
            Some(((permit, body), under_way, claim, call))
        };
        let claimed = match &callee {
            Some(callee) => self.functions.outages.in_turn(callee, claim).await,
            None => claim.await,
        };
        if let Some((_permits, _under_way, claim, call)) = claimed {
            self.make(key, offer, claim, *call, callee).await;
        }
        served
    }

    /// Waits for room in the namespace, and in memory.
    async fn last_permits(
        &self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
    ) -> (Permit<Uuid>, Option<BodyPermit>) {
        let of_namespace = self.permits.of_namespaces.take(key.namespace);
        let Some(budget) = &self.bodies else { return (of_namespace.await, None) };
        let function = (key.namespace, offer.function_id.clone());
        budget
            .take_after(of_namespace, function, || self.executions.shards.are_caches_overfull())
            .await
    }

    async fn claim(
        &self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        Claim { token, sdk }: Claim,
    ) -> Option<Box<FunctionCall>> {
        match self.executions.record(key, Input::Claim(offer.step_id.clone(), token, sdk)).await {
            Some(Reply::FunctionCall(call)) => Some(call),
            _ => None,
        }
    }

    /// The SDK with which the function's app has registered, as far as this node knows.
    fn sdk(&self, key: &ExecutionKey, offer: &FunctionOffer) -> Sdk {
        let apps = &self.functions.apps;
        let catalog = apps.catalogs.of(key.namespace);
        let found =
            catalog.function(&offer.function_id).and_then(|it| apps.get(key.namespace, &it.app));
        found.map_or(Sdk::Other, |registered| Sdk::named(&registered.app.sdk))
    }

    /// `None` for the request of a step, which needs no app.
    fn callee(&self, key: &ExecutionKey, offer: &FunctionOffer) -> Option<Callee> {
        let catalog = self.functions.apps.catalogs.of(key.namespace);
        let connected = catalog.function(&offer.function_id).filter(|it| it.url.is_empty());
        let function_id = connected.map(|function| function.id.clone()).unwrap_or_default();
        (!offer.is_fetch).then(|| (key.namespace, offer.app.clone(), function_id))
    }

    /// Makes a call that is claimed, and gives its answer to the run.
    async fn make(
        &self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        claim: Claim,
        call: FunctionCall,
        callee: Option<Callee>,
    ) {
        let mut expected = None;
        let making = async {
            match call {
                FunctionCall::Fetch(request) => {
                    fetch::make(&self.functions.web_for_steps, request).await
                }
                FunctionCall::App(call) => {
                    self.call_app(key, offer, claim, call, &mut expected).await
                }
            }
        };
        let answer = match timeout(CALL_TIME_MAX, guarded(making)).await {
            Ok(Some(answer)) => answer,
            Ok(None) => Failure::of_server("the server has failed to make the call").into(),
            Err(_) => Failure::of_server("there was no answer within two hours").into(),
        };
        match (&answer.outcome, &callee) {
            (Outcome::Unreachable(why), Some(callee)) => self.functions.outages.begin(callee, why),
            (_, Some(callee)) => self.functions.outages.end(callee),
            (_, None) => {}
        }
        let is_recorded = self
            .executions
            .record(key, Input::Answered(claim.token, Box::new(answer)))
            .await
            .is_some();
        if let Some(expected) = expected.filter(|_| is_recorded) {
            expected.confirm();
        }
    }

    /// Sets `expected` if the app uses Connect.
    async fn call_app<'c>(
        &'c self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        claim: Claim,
        call: AppCall,
        expected: &mut Option<Expected<'c>>,
    ) -> Answer {
        let (functions, Claim { token, sdk }) = (&self.functions, claim);
        if let Some(endpoint) = &call.endpoint {
            let (url, signing_key) = (endpoint.url.clone(), endpoint.signing_key.clone());
            let invocation = Invocation { run_id: &key.id, offer, token, call, sdk: Sdk::Other };
            return self.call_over_http(key.namespace, &url, &signing_key, invocation).await;
        }
        if let Err(error) = functions.apps.have_function(key.namespace, &offer.function_id).await {
            return Outcome::Unreachable(format!("its functions cannot be read: {error}")).into();
        }
        let catalog = functions.apps.catalogs.of(key.namespace);
        let found = catalog.function(&offer.function_id).and_then(|function| {
            Some((function, functions.apps.get(key.namespace, &function.app)?))
        });
        let Some((function, registered)) = found else {
            return Failure::of_server(&format!(
                "the app {} no longer has this function",
                offer.app
            ))
            .into();
        };
        if sdk != Sdk::named(&registered.app.sdk) {
            return Outcome::Unreachable("it has just registered with another SDK".into()).into();
        }
        let invocation = Invocation { run_id: &key.id, offer, token, call, sdk };
        if function.url.is_empty() {
            let need = async {
                if functions.drain.is_draining(shard(key)) {
                    return Need::Later;
                }
                // A run that was canceled in the meantime refuses the same claim.
                self.claim(key, offer, claim).await.map_or(Need::Never, |_| Need::Now)
            };
            let request_id = connect::request_id(&key.id, token);
            let expected = expected.insert(functions.replies.expect(key.namespace, request_id));
            return functions
                .workers
                .call(
                    (self.peers.as_deref(), &functions.drain),
                    key.namespace,
                    invocation,
                    expected,
                    need,
                )
                .await;
        }
        self.call_over_http(key.namespace, &function.url, &registered.app.signing_key, invocation)
            .await
    }

    /// `name` is that of the key that signs the call, or empty.
    async fn call_over_http(
        &self,
        namespace: Uuid,
        url: &str,
        name: &str,
        invocation: Invocation<'_>,
    ) -> Answer {
        let web = &self.functions.web;
        if name.is_empty() {
            return over_http::call(web, url, None, invocation).await;
        }
        let present_secret = || {
            let mut keys = (self.signing_keys)(namespace).into_iter();
            keys.find_map(|(known, secret)| (known == name).then_some(secret))
        };
        let Some(secret) = present_secret() else {
            // An endpoint does not register, so its run would wait for ever.
            if invocation.call.endpoint.is_some() {
                let why =
                    format!("the signing key {name} of its request is revoked or has expired");
                return Failure::of_server(&why).into();
            }
            let why = format!(
                "its signing key {name} is revoked or has expired; let the app register with another one"
            );
            return Outcome::Unreachable(why).into();
        };
        let answer = over_http::call(web, url, Some(secret.clone()), invocation).await;
        // A call can take hours.
        if present_secret() != Some(secret) {
            let why = format!("the signing key {name} was revoked or has expired during the call");
            return Failure::of_server(&why).into();
        }
        answer
    }
}
