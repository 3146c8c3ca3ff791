//! Sign-in with single sign-on, a password or an API key, and sign-out (docs/operate/sign-in.md).

use crate::kit::account::Need;
use crate::kit::api::Failure;
use crate::kit::api::sign_in::{Onward, Proof, SSO_CALLBACK, SsoAnswer, has_bearer_token};
use crate::kit::component::form::Typed;
use crate::kit::values::Values;
use crate::kit::view::{View, decoded};
use axum::http::StatusCode;
use axum::http::header::{SET_COOKIE, WWW_AUTHENTICATE};
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use maud::html;

use crate::frame::plain;
use crate::routes::Routes;

pub(super) const PATH: &str = "/sign-in";
const SSO: &str = "/sign-in/sso";
/// The address of the wanted page travels in a cookie during single sign-on. A browser may have three of these cookies,
/// and many proxies accept only 8 KiB for all cookies.
const NEXT_MAX: usize = 1800;

pub(crate) fn routes() -> Routes {
    Routes::new()
        .form(PATH, Need::Nothing, show, sign_in)
        .page(SSO, Need::Nothing, begin_sso)
        .page(SSO_CALLBACK, Need::Nothing, end_sso)
        .action("/sign-out", Need::SignedIn, sign_out)
}

/// The sign-in page that leads on to `next`.
pub(super) fn address(next: &str) -> String {
    let next = Some(own_page(next)).filter(|next| *next != "/");
    Values::default().with("next", next.unwrap_or_default()).after(PATH)
}

/// `next` if it is a page of this server, or else the first page. Browsers read `//host` and `/\host` as other servers,
/// and they leave out tabs and line breaks before they do so.
fn own_page(next: &str) -> &str {
    let is_plain = next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    let is_path = next.starts_with('/') && !next.starts_with("//");
    let is_own = is_plain && is_path && next.len() <= NEXT_MAX && !next.starts_with("/sign-");
    if is_own { next } else { "/" }
}

/// The answer to a visitor who must sign in first. `reads`: the address can be opened again.
pub(super) fn demand(view: &View, reads: bool) -> Response {
    let has_header = has_bearer_token(&view.visitor().headers);
    if reads && !has_header && !view.is_refresh() {
        return Redirect::to(&address(&view.address)).into_response();
    }
    let page = match (has_header, reads) {
        (true, _) => {
            page(view, "/", "The server does not accept the token in the Authorization header.")
        }
        (false, true) => page(view, &view.address, ""),
        (false, false) => page(view, "/", "You are not signed in. Nothing was changed."),
    };
    (StatusCode::UNAUTHORIZED, [(WWW_AUTHENTICATE, "Bearer")], page).into_response()
}

/// The sign-in page, with a problem above the forms unless that is empty.
pub(super) fn page(view: &View, next: &str, problem: &str) -> Response {
    let mut typed = Typed::new([("next", next.to_owned())]);
    if !problem.is_empty() {
        typed.wrong("", problem);
    }
    form(view, &typed)
}

async fn show(view: View, typed: Typed) -> Response {
    match view.sign_in() {
        Some(_) => form(&view, &typed),
        None => Redirect::to("/").into_response(),
    }
}

fn form(view: &View, typed: &Typed) -> Response {
    let next = own_page(typed.raw("next"));
    let path = next.split('?').next().unwrap_or_default();
    // The id of what the page is about, or else the page.
    let wanted = path.split('/').nth(4).map_or_else(|| path.to_owned(), decoded);
    let has_sso = view.sign_in().is_some_and(|sign_in| sign_in.has_sso());
    let main = html! {
        h1 { "Sign in" }
        @if next != "/" { p.soft { "to continue to " span.id { (text::cut(&wanted, 60)) } } }
        @if typed.has("signed-out") { p.note role="status" { "You have signed out." } }
        (typed.problem())
        @if has_sso {
            p { a.btn.go.full href=(Values::of([("next", next)]).after(SSO)) { "Continue with single sign-on" } }
        }
        form.box.flow method="post" action=(PATH) {
            div.field {
                label for="name" { "User name" }
                input id="name" name="name" value=(typed.get("name")) autocomplete="username" autocapitalize="none"
                    spellcheck="false" autofocus[!has_sso];
            }
            (typed.secret("password", "Password", "current-password", ""))
            input type="hidden" name="next" value=(next);
            p { button.btn.go[!has_sso] { "Sign in" } }
        }
        form.box.flow method="post" action=(PATH) {
            (typed.secret("key", "Or with an API key", "off", ""))
            input type="hidden" name="next" value=(next);
            p { button.btn { "Sign in with the key" } }
        }
        p.soft { small { "Sign-ins and changes are recorded in the audit log." } }
    };
    plain(view, "Sign in", &main)
}

/// Sets the cookies, and sends the browser on.
pub(super) fn go_on(onward: Onward, address: &str) -> Response {
    let cookies = onward.cookies.into_iter().map(|cookie| (SET_COOKIE, cookie));
    (AppendHeaders(cookies), Redirect::to(address)).into_response()
}

async fn sign_in(view: View, mut typed: Typed) -> Response {
    let Some(server) = view.sign_in() else { return Redirect::to("/").into_response() };
    let (field, proof) = match typed.has("key") {
        true => ("key", Proof::Key(typed.get("key"))),
        false => {
            let name = typed.get("name");
            let name = name.strip_prefix("user:").unwrap_or(name);
            ("password", Proof::Password { name, password: typed.raw("password") })
        }
    };
    match server.sign_in(view.visitor(), proof).await {
        Ok(onward) => go_on(onward, own_page(typed.raw("next"))),
        Err(failure) => {
            let is_wrong = failure.code == Failure::UNAUTHENTICATED;
            typed.wrong(if is_wrong { field } else { "" }, &*failure.message);
            (failure.status(), form(&view, &typed)).into_response()
        }
    }
}

async fn begin_sso(view: View, values: Values) -> Response {
    let Some(server) = view.sign_in() else { return Redirect::to("/").into_response() };
    let next = own_page(values.raw("next"));
    // The cookie of the attempt only returns to the host that has set it. Behind a proxy that changes `Host`, the visitor
    // always seems to use another host, so the browser moves only once.
    if values.raw("moved").is_empty()
        && let Some(origin) = server.other_sso_origin(view.visitor())
    {
        let path = Values::of([("next", next), ("moved", "1")]).after(SSO);
        return Redirect::to(&format!("{origin}{path}")).into_response();
    }
    match server.begin_sso(view.visitor(), next).await {
        Ok(mut onward) => {
            let provider = onward.address.take().unwrap_or_default();
            go_on(onward, &provider)
        }
        Err(failure) => (failure.status(), page(&view, next, &failure.message)).into_response(),
    }
}

async fn end_sso(view: View, values: Values) -> Response {
    let Some(server) = view.sign_in() else { return Redirect::to("/").into_response() };
    let [state, code, issuer, error] =
        ["state", "code", "iss", "error"].map(|name| values.raw(name));
    let proof = Proof::Sso(SsoAnswer { state, code, issuer, error });
    match server.sign_in(view.visitor(), proof).await {
        Ok(mut onward) => {
            let next = onward.address.take().unwrap_or_default();
            go_on(onward, own_page(&next))
        }
        Err(failure) => (failure.status(), page(&view, "/", &failure.message)).into_response(),
    }
}

async fn sign_out(view: View) -> Result<Response, Failure> {
    let Some(server) = view.sign_in() else { return Ok(Redirect::to("/").into_response()) };
    Ok(go_on(server.sign_out(view.visitor()).await?, "/sign-in?signed-out"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sign_in_leads_only_to_pages_of_this_server() {
        let own = "/namespaces/shop/workflows?query=a%20b";
        assert_eq!(own_page(own), own);
        for next in [
            "",
            "https://a.example",
            "//a.example",
            "/\\a.example",
            "/\t/a.example",
            "a",
            "/sign-out",
        ] {
            assert_eq!(own_page(next), "/", "{next}");
        }
    }
}
