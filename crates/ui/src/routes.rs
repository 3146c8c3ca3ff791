//! Declares pages. There is no other way to add one, so each page and each form says what it needs
//! (docs/reference/security.md#pages-and-roles).

use crate::kit::account::{Account, Need};
use crate::kit::api::Server;
use crate::kit::view::namespace_of;
use axum::Router;
use axum::extract::{DefaultBodyLimit, Request, State};
use axum::handler::Handler;
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any, get, post};

/// An address with a method, and what it needs.
#[derive(Debug, Clone)]
pub(crate) struct Route {
    pub(crate) method: Method,
    /// With placeholders, such as `/namespaces/{namespace}`.
    pub(crate) path: String,
    pub(crate) need: Need,
}

/// All routes.
pub(crate) struct Declared {
    pub(crate) list: Vec<Route>,
    by_path: matchit::Router<Vec<Route>>,
}

impl Declared {
    fn new(list: Vec<Route>) -> Self {
        let mut by_path = matchit::Router::new();
        for route in &list {
            let all = list.iter().filter(|other| other.path == route.path).cloned().collect();
            // axum has accepted these paths, so this only fails for a path that is there already.
            let _ = by_path.insert(&route.path, all);
        }
        Self { list, by_path }
    }

    /// Whether the visitor has what the route of an address needs. An address without a route needs nothing.
    pub(crate) fn admits(&self, account: &Account, method: &Method, address: &str) -> bool {
        let path = address.split(['?', '#']).next().unwrap_or_default();
        let routes = self.by_path.at(path).map_or(&[][..], |found| found.value);
        let route = routes.iter().find(|route| route.method == method);
        route.is_none_or(|route| account.meets(route.need, &namespace_of(path).unwrap_or_default()))
    }
}

/// Marks the requests of a server with access control.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Guarded;

/// Marks the answer to a visitor who lacks this. A layer turns it into a page.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Lacks(pub(crate) Need);

/// Some pages, and their list.
#[derive(Default)]
pub(crate) struct Routes {
    router: Router<Server>,
    list: Vec<Route>,
}

impl Routes {
    pub(crate) fn new() -> Self {
        Self::default()
    }

    /// A page that changes nothing.
    pub(crate) fn page<T: 'static>(
        self,
        path: &str,
        need: Need,
        show: impl Handler<T, Server>,
    ) -> Self {
        self.add(Method::GET, path, need, get(show))
    }

    /// What a form does.
    pub(crate) fn action<T: 'static>(
        self,
        path: &str,
        need: Need,
        act: impl Handler<T, Server>,
    ) -> Self {
        self.add(Method::POST, path, need, post(act))
    }

    /// A page with a form, and what the form does.
    pub(crate) fn form<T: 'static, U: 'static>(
        self,
        path: &str,
        need: Need,
        show: impl Handler<T, Server>,
        act: impl Handler<U, Server>,
    ) -> Self {
        self.page(path, need, show).action(path, need, act)
    }

    fn add(mut self, method: Method, path: &str, need: Need, serve: MethodRouter<Server>) -> Self {
        self.list.push(Route { method, path: path.to_owned(), need });
        let serve = serve.route_layer(from_fn_with_state(need, admit));
        Self { router: self.router.route(path, serve), ..self }
    }

    pub(crate) fn merge(mut self, other: Self) -> Self {
        self.list.extend(other.list);
        Self { router: self.router.merge(other.router), ..self }
    }

    /// Lets the forms declared so far have this many bytes.
    pub(crate) fn forms_up_to(self, bytes: usize) -> Self {
        Self { router: self.router.layer(DefaultBodyLimit::max(bytes)), ..self }
    }

    /// `unknown` serves all other addresses, for visitors who have signed in.
    pub(crate) fn finish<T: 'static>(
        self,
        unknown: impl Handler<T, Server>,
    ) -> (Router<Server>, Declared) {
        let unknown = any(unknown).layer(from_fn_with_state(Need::SignedIn, admit));
        (self.router.fallback(unknown), Declared::new(self.list))
    }
}

async fn admit(State(need): State<Need>, request: Request, next: Next) -> Response {
    let known = request.extensions();
    let namespace = namespace_of(request.uri().path()).unwrap_or_default();
    let is_admitted = match known.get::<Account>() {
        Some(account) => account.meets(need, &namespace),
        None => need == Need::Nothing || known.get::<Guarded>().is_none(),
    };
    if is_admitted {
        return next.run(request).await;
    }
    let mut response = StatusCode::FORBIDDEN.into_response();
    response.extensions_mut().insert(Lacks(need));
    response
}
