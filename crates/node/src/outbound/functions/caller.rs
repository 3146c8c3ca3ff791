//! Makes a call that a function run has offered: it claims the call, gets its body, and gives the answer back to the run.

use std::sync::Arc;
use std::time::Duration;

use base::fair_semaphore::FairSemaphore;
use base::memory_budget::{MemoryBudget, Need as MemoryNeed, Share, Urgency, Use};
use base::secret::Secret;
use engine::events::function_run::answer::{Answer, Failure, Outcome, RESULT_MAX};
use engine::events::function_run::{CALL_TIME_MAX, Input, Sdk};
use engine::execution::{AppCall, FunctionCall, FunctionOffer, Kind, Reply};
use net::answer_memory::AnswerMemory;
use store::ExecutionKey;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::backlog::Offer;
use super::connect::{Expected, Need};
use super::outages::Callee;
use super::over_http::Invocation;
use super::{Functions, connect, fetch, over_http};
use crate::outbound::calls::{Executions, guarded};
use crate::shard::{When, shard_of};
use peers::Peers;

/// The most calls at a time. Each may need a file descriptor.
const CALLS_OF_NAMESPACE_MAX: usize = 1000;
const CALLS_OF_NODE_MAX: usize = 4000;
/// What a call takes besides its body, mostly for its connection.
const CALL_BYTES: usize = 16 << 10;
/// The most that a call reserves for one event about the end of its run. The rest of a larger body
/// is mostly the results of steps, which such an event leaves out.
const END_EVENT_BYTES_MAX: usize = 1 << 20;
/// How long a finished call waits for the event bus. Without this timeout, a quarantined bus would
/// stop a function's calls even while there is enough memory.
const BUS_WAIT_MAX: Duration = Duration::from_secs(60);

/// Finds the names and secrets of the signing keys that a namespace has now.
pub(crate) type SigningKeys = Box<dyn Fn(Uuid) -> Vec<(String, Secret)> + Send + Sync>;

pub struct Caller {
    functions: Arc<Functions>,
    executions: Executions,
    signing_keys: SigningKeys,
    peers: Option<Arc<Peers>>,
    permits: Arc<FairSemaphore<Uuid>>,
    budget: Arc<MemoryBudget>,
}

/// The call was not made, because the run's shard is draining.
pub(super) struct Draining;

/// The values with which a call was claimed from its run: the token that its answer must carry, and
/// the SDK of its app.
#[derive(Clone, Copy)]
struct Claim {
    token: Uuid,
    sdk: Sdk,
}

fn shard(key: &ExecutionKey) -> u32 {
    shard_of(key.slot)
}

/// The size of a call's share of the memory budget. A run stays in memory during its call, so a
/// cancellation can end it without waiting for a share. A call to an app therefore also reserves
/// room for the two events that announce the end. Each repeats the run's events, as the body does.
fn bytes_of(call: &FunctionCall) -> usize {
    let bytes = match call {
        FunctionCall::App(call) => call.body.len() + 2 * call.body.len().min(END_EVENT_BYTES_MAX),
        FunctionCall::Fetch(request) => request.body.len(),
    };
    CALL_BYTES + bytes
}

impl Caller {
    pub fn new(
        functions: Arc<Functions>,
        executions: Executions,
        signing_keys: SigningKeys,
        peers: Option<Arc<Peers>>,
        budget: Arc<MemoryBudget>,
    ) -> Self {
        let permits = FairSemaphore::new(CALLS_OF_NAMESPACE_MAX, CALLS_OF_NODE_MAX);
        Self { functions, executions, signing_keys, peers, permits, budget }
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.functions.drain.is_stopping()
    }

    /// Waits until a shard no longer drains.
    pub(super) async fn drained(&self, shard: u32) {
        self.functions.drain.resumed(shard).await;
    }

    pub(super) fn knows_outage(&self) -> bool {
        self.functions.outages.has_any()
    }

    /// If the offer's app is known to be down, tells its run so and returns true. Returns false
    /// otherwise, and for a fetch, which needs no app.
    pub(super) async fn report_outage(&self, (key, offer): &Offer) -> bool {
        let why = self.functions.outages.why(key.namespace, &offer.app, &offer.function_id);
        let Some(why) = why.filter(|_| !offer.is_fetch) else { return false };
        self.executions.record(key, Input::Unreachable(offer.step_id.clone(), why)).await;
        true
    }

    /// Waits out any outage of the app, takes a permit and memory, claims the call from its run,
    /// and makes it. The permit `claiming` is released after the claim. `spare` lets each function
    /// make one call beyond the memory budget, so that the long calls of other functions cannot
    /// starve it.
    pub(super) async fn serve(
        &self,
        offered: &Offer,
        claiming: OwnedSemaphorePermit,
        spare: &Semaphore,
    ) -> Result<(), Draining> {
        let (key, offer) = offered;
        let (callee, token) = (self.callee(key, offer), Uuid::new_v4());
        if self.knows_outage() {
            self.report_outage(offered).await;
        }
        let mut served = Ok(());
        let claim = async {
            let permit = self.permits.take(key.namespace).await;
            let (mut body, spare) = self.memory_for(offered, spare).await;
            let Some(under_way) = self.functions.drain.begin_call(Some(shard(key))) else {
                served = Err(Draining);
                return None;
            };
            let claim = Claim { token, sdk: self.sdk(key, offer) };
            let call = self.claim(key, offer, claim).await?;
            body.resize(bytes_of(&call));
            Some(((body, spare), (permit, under_way), claim, call))
        };
        let claimed = match &callee {
            Some(callee) if callee.2.is_empty() => {
                let (outages, function) = (&self.functions.outages, of_function(callee, offer));
                outages.in_turn(&function, outages.in_turn(callee, claim)).await
            }
            Some(callee) => self.functions.outages.in_turn(callee, claim).await,
            None => claim.await,
        };
        drop(claiming);
        if let Some((_memory, permits, claim, call)) = claimed {
            self.make(key, offer, claim, *call, callee).await;
            drop(permits);
            self.await_bus(key).await;
        }
        served
    }

    /// Waits until the event bus has answered the run's requests, such as the event for its end.
    /// The run cannot be evicted before that. A call keeps its memory during this wait, so a slow
    /// bus applies backpressure to further calls, whose runs would otherwise fill the memory.
    async fn await_bus(&self, key: &ExecutionKey) {
        let Some(namespace) = self.executions.namespace(key).await else { return };
        let run = (Kind::FunctionRun, Arc::clone(&key.id), Some(key.run_id));
        let until = Instant::now() + BUS_WAIT_MAX;
        let shards = &self.executions.shards;
        // An error only ends the wait early. The call's answer is already recorded or refused.
        let _ = shards.read_execution_when(&namespace, run, When::BusAnswered, until, |_| ()).await;
    }

    /// Takes memory for a call: from the budget, or beyond it with the function's `spare` permit,
    /// whichever comes first. The body is kept until the app answers, because a redirect or a lost
    /// worker needs it again.
    async fn memory_for<'s>(
        &self,
        (key, offer): &Offer,
        spare: &'s Semaphore,
    ) -> (Share, Option<SemaphorePermit<'s>>) {
        let (what, namespace, bytes) =
            (Use::AppCalls, Some(key.namespace), CALL_BYTES + offer.size);
        let need = MemoryNeed { what, urgency: Urgency::Accepted, namespace, bytes };
        tokio::select! {
            biased;
            share = self.budget.take(need) => (share, None),
            spare = spare.acquire() => (self.budget.count(what, namespace, bytes), spare.ok()),
        }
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

    /// The key under which outages affect this call: its app, or for Connect its function. `None`
    /// for a fetch, which needs no app.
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
        let (what, namespace) = (Use::AppCalls, Some(key.namespace));
        let need = MemoryNeed { what, urgency: Urgency::Report, namespace, bytes: RESULT_MAX };
        let memory = AnswerMemory::new(Arc::clone(&self.budget), need);
        let making = async {
            match call {
                FunctionCall::Fetch(request) => {
                    fetch::make(&self.functions.web_for_steps.charging(&memory), request).await
                }
                FunctionCall::App(call) => {
                    self.call_app(key, offer, claim, call, &memory, &mut expected).await
                }
            }
        };
        let answer = match timeout(CALL_TIME_MAX, guarded(making)).await {
            Ok(Some(answer)) => answer,
            Ok(None) => Failure::of_server("the server has failed to make the call").into(),
            Err(_) => Failure::of_server("there was no answer within two hours").into(),
        };
        if let Some(callee) = &callee {
            self.note_outage(callee, offer, &answer.outcome);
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

    /// Begins or ends outages according to a call's outcome. A gateway error begins one only for
    /// this function, because a proxy may time out on one slow function while the others work.
    fn note_outage(&self, callee: &Callee, offer: &FunctionOffer, outcome: &Outcome) {
        let outages = &self.functions.outages;
        if let Outcome::Unreachable(why) = outcome {
            return outages.begin(callee, why);
        }
        let function = of_function(callee, offer);
        if *callee != function {
            outages.end(callee);
        }
        match outcome {
            Outcome::GatewayError(failure) => outages.begin(&function, &failure.text()),
            _ => outages.end(&function),
        }
    }

    /// Sets `expected` if the app uses Connect.
    async fn call_app<'c>(
        &'c self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        claim: Claim,
        call: AppCall,
        memory: &Arc<AnswerMemory>,
        expected: &mut Option<Expected<'c>>,
    ) -> Answer {
        let (functions, Claim { token, sdk }) = (&self.functions, claim);
        if let Some(endpoint) = &call.endpoint {
            let (url, signing_key) = (endpoint.url.clone(), endpoint.signing_key.clone());
            let invocation = Invocation { run_id: &key.id, offer, token, call, sdk: Sdk::Other };
            return self
                .call_over_http(key.namespace, &url, &signing_key, invocation, memory)
                .await;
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
                // Repeat the claim to see whether the run still needs the call: a run that was
                // canceled meanwhile refuses it.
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
        let signing_key = &registered.app.signing_key;
        self.call_over_http(key.namespace, &function.url, signing_key, invocation, memory).await
    }

    /// `name` is that of the key that signs the call, or empty.
    async fn call_over_http(
        &self,
        namespace: Uuid,
        url: &str,
        name: &str,
        invocation: Invocation<'_>,
        memory: &Arc<AnswerMemory>,
    ) -> Answer {
        let web = &self.functions.web.charging(memory);
        if name.is_empty() {
            return over_http::call(web, url, None, invocation).await;
        }
        let present_secret = || {
            let mut keys = (self.signing_keys)(namespace).into_iter();
            keys.find_map(|(known, secret)| (known == name).then_some(secret))
        };
        let Some(secret) = present_secret() else {
            // An app can register again with a new key, but a durable endpoint cannot. So fail the
            // call, or its run would wait for ever.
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
        // A call can take hours, so check that the key is still valid before trusting the answer.
        if present_secret() != Some(secret) {
            let why = format!("the signing key {name} was revoked or has expired during the call");
            return Failure::of_server(&why).into();
        }
        answer
    }
}

fn of_function((namespace, app, _): &Callee, offer: &FunctionOffer) -> Callee {
    (*namespace, app.clone(), offer.function_id.clone())
}
