//! Makes the calls that function runs offer. A call that waits here is only an offer: its run may leave memory meanwhile. When it is the
//! call's turn, the caller claims it, gets its body, and gives the answer back to the run.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use engine::Namespace;
use engine::execution::{AppCall, FunctionCall, FunctionOffer, Reply};
use engine::function_run::answer::{Answer, Failure, Outcome};
use engine::function_run::{CALL_TIME_MAX, Input};
use futures_util::FutureExt as _;
use store::ExecutionKey;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::connect::{self, Expected, Need};
use super::outages::Callee;
use super::over_http::Invocation;
use super::{Functions, fetch, over_http};
use crate::access::Secret;
use crate::fair_semaphore::FairSemaphore;
use crate::peers::Peers;
use crate::shard::{CallError, NamespaceById, NamespaceLookup, Shards, shard_of};

/// The most calls at a time: of one function, of one namespace, and of this node. Each may need a file descriptor.
const CALLS_MAX: [usize; 3] = [250, 1000, 4000];
/// If the store is unavailable: the pause before the next try.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

pub(crate) type Offers = mpsc::UnboundedReceiver<(ExecutionKey, Box<FunctionOffer>)>;

/// Finds the names and secrets of the signing keys that a namespace has now.
pub(crate) type SigningKeys = Box<dyn Fn(Uuid) -> Vec<(String, Secret)> + Send + Sync>;

pub(crate) struct Caller {
    pub(crate) functions: Arc<Functions>,
    pub(crate) shards: Shards,
    pub(crate) namespaces: Arc<dyn NamespaceById>,
    pub(crate) signing_keys: SigningKeys,
    pub(crate) peers: Option<Arc<Peers>>,
}

/// The shard of the run begins no calls now.
struct Draining;

fn shard(key: &ExecutionKey) -> u32 {
    shard_of(key.slot)
}

impl Caller {
    /// Makes all calls that come in, until all senders are gone.
    pub(crate) async fn run(self, mut offers: Offers) {
        let this = Arc::new(self);
        let of_functions = FairSemaphore::new(CALLS_MAX[0], usize::MAX);
        let of_namespaces = FairSemaphore::new(CALLS_MAX[1], CALLS_MAX[2]);
        // The calls end with this task.
        let mut calls = tokio::task::JoinSet::new();
        loop {
            let (key, offer) = tokio::select! {
                biased;
                Some(_) = calls.join_next() => continue,
                offer = offers.recv() => match offer {
                    Some(offer) => offer,
                    None => return,
                },
            };
            let (this, of_functions, of_namespaces) =
                (Arc::clone(&this), Arc::clone(&of_functions), Arc::clone(&of_namespaces));
            calls.spawn(async move {
                loop {
                    let permit =
                        of_functions.take((key.namespace, offer.function_id.clone())).await;
                    // Boxed, so that an offer that waits takes little memory.
                    let Err(Draining) = Box::pin(this.serve(&key, &offer, &of_namespaces)).await
                    else {
                        return;
                    };
                    // The runs of other shards need it.
                    drop(permit);
                    Box::pin(this.functions.drain.resumed(shard(&key))).await;
                }
            });
        }
    }

    /// Waits for the turn of a call, claims it, and makes it.
    async fn serve(
        &self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        of_namespaces: &Arc<FairSemaphore<Uuid>>,
    ) -> Result<(), Draining> {
        let (callee, token) = (self.callee(key, offer), Uuid::new_v4());
        let mut served = Ok(());
        let claim = async {
            let permit = of_namespaces.take(key.namespace).await;
            let Some(under_way) = self.functions.drain.begin_call(Some(shard(key))) else {
                served = Err(Draining);
                return None;
            };
            match self.step(key, Input::Claim(offer.step_id.clone(), token)).await {
                Some(Reply::FunctionCall(call)) => Some((permit, under_way, call)),
                _ => None,
            }
        };
        let claimed = match &callee {
            Some(callee) => self.functions.outages.in_turn(callee, claim).await,
            None => claim.await,
        };
        if let Some((_permit, _under_way, call)) = claimed {
            self.make(key, offer, token, *call, callee).await;
        }
        served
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
        token: Uuid,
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
                    self.call_app(key, offer, token, call, &mut expected).await
                }
            }
        };
        let answer = match timeout(CALL_TIME_MAX, AssertUnwindSafe(making).catch_unwind()).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Failure::of_server("the server has failed to make the call").into(),
            Err(_) => Failure::of_server("there was no answer within two hours").into(),
        };
        match (&answer.outcome, &callee) {
            (Outcome::Unreachable(why), Some(callee)) => self.functions.outages.begin(callee, why),
            (_, Some(callee)) => self.functions.outages.end(callee),
            (_, None) => {}
        }
        let is_recorded = self.step(key, Input::Answered(token, Box::new(answer))).await.is_some();
        if let Some(expected) = expected.filter(|_| is_recorded) {
            expected.confirm();
        }
    }

    /// Sets `expected` if the app uses Connect.
    async fn call_app<'c>(
        &'c self,
        key: &ExecutionKey,
        offer: &FunctionOffer,
        token: Uuid,
        call: AppCall,
        expected: &mut Option<Expected<'c>>,
    ) -> Answer {
        let functions = &self.functions;
        if let Some(endpoint) = &call.endpoint {
            let (url, signing_key) = (endpoint.url.clone(), endpoint.signing_key.clone());
            let invocation = Invocation { run_id: &key.id, offer, token, call };
            return self.call_over_http(key.namespace, &url, &signing_key, invocation).await;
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
        let invocation = Invocation { run_id: &key.id, offer, token, call };
        if function.url.is_empty() {
            let need = async {
                if functions.drain.is_draining(shard(key)) {
                    return Need::Later;
                }
                // A run that was canceled in the meantime refuses the same claim.
                match self.step(key, Input::Claim(offer.step_id.clone(), token)).await {
                    Some(Reply::FunctionCall(_)) => Need::Now,
                    _ => Need::Never,
                }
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

    /// Gives a run an input, as often as it takes to record it. `None` if the run refuses it, or has left this node. The node that has it
    /// then makes the call again.
    async fn step(&self, key: &ExecutionKey, input: Input) -> Option<Reply> {
        loop {
            let namespace: Option<Arc<Namespace>> =
                match self.namespaces.namespace_by_id(key.namespace) {
                    NamespaceLookup::Unknown => None,
                    found => Some(found.known()?),
                };
            if let Some(namespace) = namespace {
                match self
                    .shards
                    .step(&namespace, Arc::clone(&key.id), Some(key.run_id), input.clone())
                    .await
                {
                    Err(CallError::Unavailable(_)) if !self.shards.is_stopping() => {}
                    stepped => return stepped.ok().map(|stepped| stepped.reply),
                }
            }
            sleep(AGAIN_AFTER).await;
        }
    }
}
