//! Forms: what the visitor has typed, and the fields that show it again, with what is wrong.

use std::ops::Deref;
use std::str::FromStr;

use axum::extract::{self, FromRequest};
use axum::http::Method;
use axum::response::{IntoResponse as _, Response};
use jiff::Timestamp;
use maud::{Html, ToHtml, html};
use proto::Request;
use text::typed::{self, Mistake};
use uuid::Uuid;

use super::failed_call::{names_the_store, sentence};
use super::{icon, runbook};
use crate::kit::api::Failure;
use crate::kit::values::Values;
use crate::kit::view::View;
use runbooks::Runbook;

/// Makes a form work once, however often it is sent. [`once`] keeps it in the form.
pub(crate) fn request_id(typed: &Values) -> String {
    match typed.get("request") {
        "" => Uuid::new_v4().to_string(),
        id => id.to_owned(),
    }
}

/// The hidden field with the request id.
pub(crate) fn once(typed: &Values) -> Html {
    html! { input type="hidden" name="request" value=(request_id(typed)); }
}

/// What the visitor has typed into a form, and what is wrong with it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Typed {
    values: Values,
    /// Errors in words, with the names of their fields. An empty name stands for the whole form.
    errors: Vec<(String, String)>,
}

/// Refuses a link whose values a form could hide. A page that only searches or reads should take [`Values`] instead.
impl<S: Send + Sync> FromRequest<S> for Typed {
    type Rejection = Response;

    async fn from_request(request: extract::Request, state: &S) -> Result<Self, Self::Rejection> {
        let is_link = request.method() != Method::POST;
        let values = Values::from_request(request, state).await?;
        // A filter may be indented, and no form sends one unseen.
        if is_link && values.pairs().any(|(name, value)| name != "query" && is_padded(value)) {
            let message = "this link has a value with so many spaces that a form could hide it";
            return Err(Failure::new(Failure::INVALID_ARGUMENT, message).into_response());
        }
        Ok(values.into())
    }
}

/// Whether the shortest field could look empty with this value, or look as if the value ended earlier.
fn is_padded(value: &str) -> bool {
    const SPACES_MAX: usize = 5;
    value.split(|it: char| !it.is_whitespace()).any(|spaces| spaces.chars().count() > SPACES_MAX)
}

impl From<Values> for Typed {
    fn from(values: Values) -> Self {
        Self { values, errors: Vec::new() }
    }
}

impl Deref for Typed {
    type Target = Values;

    fn deref(&self) -> &Values {
        &self.values
    }
}

impl Typed {
    /// A form that nobody has changed yet.
    pub(crate) fn new<'a>(values: impl IntoIterator<Item = (&'a str, String)>) -> Self {
        let mut typed = Self::default();
        values.into_iter().for_each(|(name, value)| typed.add(name, value));
        typed
    }

    /// Adds one more value for a name.
    pub(crate) fn add(&mut self, name: &str, value: impl Into<String>) {
        self.values.add(name, value);
    }

    /// The value of a field that the form has from the beginning, unless the visitor has typed another one.
    pub(crate) fn preset(&mut self, name: &str, value: impl Into<String>) {
        if !self.has(name) {
            self.add(name, value);
        }
    }

    /// A number, or `None` if the field is empty. Anything else is an error at the field.
    pub(crate) fn number<T: FromStr>(&mut self, name: &str) -> Option<T> {
        self.read(name, "This must be a number, such as 1500.", typed::number)
    }

    /// A span such as `10 min` or `72h`, or `None` if the field is empty.
    pub(crate) fn span(&mut self, name: &str) -> Option<proto::Duration> {
        self.understood(name, span)
    }

    /// A time in the visitor's zone, or `None` if the field is empty.
    pub(crate) fn time(&mut self, name: &str, view: &View) -> Option<Timestamp> {
        self.understood(name, |text| typed::moment(text, view.now, &view.zone))
    }

    /// Valid JSON as it was typed, so that large numbers keep their digits, or `None` if the field is empty.
    pub(crate) fn json(&mut self, name: &str) -> Option<String> {
        self.understood(name, |text| typed::json(text).map(String::from))
    }

    /// As [`Typed::read`], for a parser that says itself what is wrong.
    pub(crate) fn understood<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str) -> Result<T, Mistake>,
    ) -> Option<T> {
        let read = Some(self.get(name)).filter(|text| !text.is_empty()).map(parse)?;
        read.inspect_err(|mistake| self.wrong(name, mistake.sentence())).ok()
    }

    /// The value of a field, or `None` if it is empty. If `parse` cannot read it, that is an error at the field.
    pub(crate) fn read<T>(
        &mut self,
        name: &str,
        error: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let text = self.get(name);
        if text.is_empty() {
            return None;
        }
        let value = parse(text);
        if value.is_none() {
            self.wrong(name, error);
        }
        value
    }

    /// The field must not be empty.
    pub(crate) fn required(&mut self, name: &str) -> String {
        self.needed(name, "This field is required.")
    }

    /// The field must not be empty. `error` says why.
    pub(crate) fn needed(&mut self, name: &str, error: &str) -> String {
        let value = self.get(name).to_owned();
        if value.is_empty() {
            self.wrong(name, error);
        }
        value
    }

    /// Notes an error. An empty name stands for the whole form.
    pub(crate) fn wrong(&mut self, name: &str, message: impl Into<String>) {
        self.errors.push((name.to_owned(), message.into()));
    }

    /// Notes that the server refused the whole form.
    pub(crate) fn refused(&mut self, failure: &Failure) {
        self.wrong("", sentence(failure));
    }

    /// Makes a call with what was typed, unless something is wrong with it. `refused` notes why the server does not accept
    /// it; usually this is [`Typed::refused`].
    pub(crate) async fn send<R: Request>(
        &mut self,
        view: &View,
        request: R,
        refused: impl FnOnce(&mut Self, &Failure),
    ) -> Option<R::Response> {
        if !self.is_fine() {
            return None;
        }
        view.call(request).await.inspect_err(|failure| refused(self, failure)).ok()
    }

    pub(crate) fn is_fine(&self) -> bool {
        self.errors.is_empty()
    }

    pub(super) fn error(&self, name: &str) -> Option<&str> {
        let mut errors = self.errors.iter().filter(|(field, _)| *field == name);
        errors.next().map(|(_, message)| message.as_str())
    }

    /// What is wrong with the whole form. It stands above the fields.
    pub(crate) fn problem(&self) -> Html {
        html! {
            @if let Some(error) = self.error("") {
                p.note.is-bad role="alert" {
                    span.c { (icon("s-bad")) } " " b { (error) }
                }
                @if names_the_store(error) { (runbook(Runbook::FullDisk)) }
            }
        }
    }

    /// A field of one line.
    pub(crate) fn text(&self, name: &str, label: impl ToHtml, help: impl ToHtml) -> Html {
        self.line(name, label, help, None, false)
    }

    /// A field of one line with suggestions. `list` is the id of their list.
    pub(crate) fn suggested(
        &self,
        name: &str,
        label: impl ToHtml,
        list: &str,
        help: impl ToHtml,
    ) -> Html {
        self.line(name, label, help, Some(list), false)
    }

    /// A short field for a number.
    pub(crate) fn digits(&self, name: &str, label: impl ToHtml, help: impl ToHtml) -> Html {
        self.line(name, label, help, None, true)
    }

    fn line(
        &self,
        name: &str,
        label: impl ToHtml,
        help: impl ToHtml,
        list: Option<&str>,
        digits: bool,
    ) -> Html {
        self.control(name, label, help, |invalid, described| {
            html! {
                input id=(name) name=(name) value=(self.raw(name)) autocomplete="off" list=[list]
                    inputmode=[digits.then_some("numeric")] size=[digits.then_some("8")]
                    aria-invalid=[invalid] aria-describedby=[described];
            }
        })
    }

    /// A field for a password or a key. It never shows again what was typed. `purpose` is for password managers.
    pub(crate) fn secret(&self, name: &str, label: &str, purpose: &str, help: &str) -> Html {
        self.control(name, label, help, |invalid, described| {
            html! {
                input id=(name) name=(name) type="password" autocomplete=(purpose)
                    aria-invalid=[invalid] aria-describedby=[described];
            }
        })
    }

    /// A new password, which the visitor types into `password` and `repeat`.
    pub(crate) fn new_password(&mut self) -> String {
        let password = self.raw("password").to_owned();
        if password.is_empty() {
            self.wrong("password", "This field is required.");
        } else if password != self.raw("repeat") {
            self.wrong("repeat", "The two passwords differ.");
        }
        password
    }

    /// The fields of [`Typed::new_password`].
    pub(crate) fn new_password_fields(&self) -> Html {
        html! {
            (self.secret("password", "New password", "new-password", "Several words make a good one."))
            (self.secret("repeat", "Repeat the new password", "new-password", ""))
        }
    }

    /// A field for a date and a time in the visitor's zone.
    pub(crate) fn moment(&self, name: &str, label: &str, help: impl ToHtml) -> Html {
        self.control(name, label, help, |invalid, described| {
            html! {
                input id=(name) name=(name) type="datetime-local" step="1" value=(self.raw(name))
                    aria-invalid=[invalid] aria-describedby=[described];
            }
        })
    }

    /// A field with several lines.
    pub(crate) fn area(&self, name: &str, label: &str, rows: usize, help: impl ToHtml) -> Html {
        self.lines(name, name, label, rows, self.raw(name), help)
    }

    /// One of several fields with the same name, but with ids of their own.
    pub(super) fn lines(
        &self,
        id: &str,
        name: &str,
        label: &str,
        rows: usize,
        text: &str,
        help: impl ToHtml,
    ) -> Html {
        self.control(id, label, help, |invalid, described| {
            html! {
                // Browsers leave out the first line break, so there is one more.
                textarea id=(id) name=(name) rows=(rows) spellcheck="false"
                    aria-invalid=[invalid] aria-describedby=[described] { "\n" (text) }
            }
        })
    }

    /// A choice of values, with their names.
    pub(crate) fn choice(
        &self,
        name: &str,
        label: &str,
        options: impl IntoIterator<Item = (impl AsRef<str>, impl AsRef<str>)>,
        help: impl ToHtml,
    ) -> Html {
        self.control(name, label, help, |invalid, described| {
            html! {
                select id=(name) name=(name) aria-invalid=[invalid] aria-describedby=[described] {
                    @for (value, text) in options {
                        @let value = value.as_ref();
                        option value=(value) selected[value == self.raw(name)] { (text.as_ref()) }
                    }
                }
            }
        })
    }

    /// Something that is either chosen or not.
    pub(crate) fn tick(&self, name: &str, label: &str, help: &str) -> Html {
        html! {
            label.opt {
                input type="checkbox" name=(name) value="on" checked[self.has(name)];
                " " span { (label) }
                @if !help.is_empty() { small { (help) } }
            }
        }
    }

    /// Values that the form keeps without showing them.
    pub(crate) fn hidden(&self, names: &[&str]) -> Html {
        hidden(names.iter().flat_map(|name| self.all(name).map(move |value| (*name, value))))
    }

    fn control(
        &self,
        name: &str,
        label: impl ToHtml,
        help: impl ToHtml,
        control: impl FnOnce(Option<&str>, Option<String>) -> Html,
    ) -> Html {
        let error = self.error(name);
        let described = error.map(|_| format!("{name}-error"));
        let help = help.to_html();
        html! {
            div.field {
                label for=(name) { (label) }
                (control(error.map(|_| "true"), described.clone()))
                @if let Some(error) = error { small.err id=[described] { (error) } }
                @if !super::is_empty(&help) { small { (help) } }
            }
        }
    }
}

pub(crate) fn hidden<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Html {
    html! { @for (name, value) in pairs { input type="hidden" name=(name) value=(value); } }
}

fn span(text: &str) -> Result<proto::Duration, Mistake> {
    // No span that is read is too long for these types.
    let span = typed::span(text)?;
    Ok(proto::Duration { seconds: span.as_secs() as i64, nanos: span.subsec_nanos() as i32 })
}

/// The text of a field for a span. [`Typed::span`] reads the same span from it.
pub(crate) fn span_field(span: Option<&proto::Duration>) -> String {
    let Some(span) = span else { return String::new() };
    let seconds = span.seconds;
    if span.nanos != 0 {
        return format!("{} s", seconds as f64 + f64::from(span.nanos) / 1e9);
    }
    let units = [(86_400, "days"), (3600, "h"), (60, "min"), (1, "s")];
    let unit = units.iter().find(|(size, _)| seconds != 0 && seconds % size == 0);
    match unit {
        Some((86_400, _)) if seconds == 86_400 => "1 day".to_owned(),
        Some((size, name)) => format!("{} {name}", seconds / size),
        None => "0 s".to_owned(),
    }
}

/// The text of a field for a time. [`Typed::time`] reads the same time from it.
pub(crate) fn time_field(view: &View, time: Option<Timestamp>) -> String {
    let time = time.map(|time| time.to_zoned(view.zone.clone()).datetime());
    time.map_or_else(String::new, |time| time.strftime("%Y-%m-%dT%H:%M:%S").to_string())
}

/// The buttons of a form: what it does, and a way back.
pub(crate) fn buttons(class: &str, action: &str, back: &str) -> Html {
    html! {
        p.row {
            button class={ "btn go " (class) } { (action) }
            a.btn href=(back) { "Back" }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistake_is_said_at_its_field() {
        let mut typed = Typed::new([("delay", "5".to_owned()), ("data", "{a: 1}".to_owned())]);
        assert_eq!((typed.span("delay"), typed.json("data")), (None, None));
        assert!(typed.error("delay").is_some_and(|error| error.contains("has no unit")));
        assert!(typed.error("data").is_some_and(|error| error.starts_with("This is not JSON")));
        assert_eq!(typed.error(""), None);
    }

    #[test]
    fn a_shown_span_is_read_again_as_it_was() {
        for (seconds, nanos) in [(0, 0), (1, 0), (90, 0), (3600, 0), (86_400, 0), (2, 500_000_000)]
        {
            let given = proto::Duration { seconds, nanos };
            assert_eq!(span(&span_field(Some(&given))), Ok(given));
        }
    }
}
