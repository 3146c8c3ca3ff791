//! Carries the calls of a server to the app over the simulated network. The app runs beside the clients.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Request, Response};
use http_body_util::{BodyExt as _, Collected, Full};
use steadfast::server::{AppTransport, TransportError};
use workloads::scenarios::Scenarios;

use crate::network::{Endpoint, Host, Network};
use crate::scheduler::OUTSIDE;
use crate::shared::Shared;
use crate::trace;

/// No name is looked up: there is only one app.
pub(crate) const APP_URL: &str = "http://app.invalid/";
/// The id and the path of a function whose runs are all canceled before their first call.
pub(crate) const WITHDRAWN: &str = "withdrawn";

/// What answers the calls, once it exists.
pub(crate) type App = Shared<Option<Arc<Scenarios>>>;

pub(crate) struct AppPort {
    pub(crate) network: Network,
    /// Of the server.
    pub(crate) from: Endpoint,
    pub(crate) app: App,
    /// Whether another site has taken over.
    pub(crate) is_replaced: Shared<bool>,
}

impl fmt::Debug for AppPort {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "the way from {:?} to the app", self.from)
    }
}

impl AppTransport for AppPort {
    fn send(
        &self,
        request: Request<Full<Bytes>>,
    ) -> BoxFuture<'static, Result<Response<Collected<Bytes>>, TransportError>> {
        if *self.is_replaced.lock() {
            trace::problem("the old site calls the app after the take-over");
        }
        if request.uri().path().ends_with(WITHDRAWN) {
            trace::problem("the server runs a request that was withdrawn during a pause");
        }
        let app = self.app.lock().clone();
        let serve = async move {
            let app =
                app.ok_or_else(|| TransportError::Unreachable("there is no app".to_owned()))?;
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let (head, body) =
                app.answer(Request::from_parts(head, body.to_bytes())).await.into_parts();
            let Ok(body) = Full::new(body).collect().await;
            Ok(Response::from_parts(head, body))
        };
        let to = Endpoint { host: Host::Clients, process: OUTSIDE };
        let answer = self.network.exchange(self.from, to, serve);
        Box::pin(async move { answer.await? })
    }
}
