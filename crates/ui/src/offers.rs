//! A page offers only what the visitor may do (docs/reference/security.md#pages-and-roles). The templates write all links and forms.
//! This module takes out those whose route would refuse the visitor, so that no page can forget it.
//!
//! The templates escape `<`, `>` and `"` in all texts and attributes, so data cannot look like a tag.

use axum::http::Method;

/// The page without the links, buttons and forms that `admits` refuses. A form without an address goes to `address`.
pub(crate) fn only_admitted(
    page: &str,
    address: &str,
    admits: &dyn Fn(&Method, &str) -> bool,
) -> String {
    let mut offers = Offers { address, admits, kept: String::with_capacity(page.len()) };
    offers.copy(page, Within::Page);
    offers.kept
}

/// What is around an element.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Within {
    Page,
    /// The navigation, tabs or a menu.
    Menu,
    /// A refused form that selects rows of a list.
    Selection,
}

struct Offers<'a> {
    address: &'a str,
    admits: &'a dyn Fn(&Method, &str) -> bool,
    kept: String,
}

impl Offers<'_> {
    fn copy(&mut self, mut rest: &str, within: Within) {
        while let Some((text, tag, after)) = next_tag(rest) {
            self.kept.push_str(text);
            rest = after;
            let refuses =
                |method, to: Option<&str>| to.is_some_and(|to| !(self.admits)(&method, to));
            let method = if tag.get("method") == Some("post") { Method::POST } else { Method::GET };
            match tag.name() {
                "a" if refuses(Method::GET, tag.get("href")) => {
                    if within == Within::Menu || tag.has_class("btn") || tag.has_class("action") {
                        tag.take_content(&mut rest);
                    } else {
                        // The sentence or the table still needs the words.
                        let href = format!(r#" href="{}""#, tag.get("href").unwrap_or_default());
                        self.kept.push_str(&tag.0.replace(&href, ""));
                    }
                }
                "form" if refuses(method, tag.get("action").or(Some(self.address))) => {
                    let content = tag.take_content(&mut rest);
                    if content.contains(r#"<div class="bulk "#) {
                        self.wrap("<div>", content, Within::Selection, "div");
                    }
                }
                "button" if refuses(Method::POST, tag.get("formaction")) => {
                    tag.take_content(&mut rest);
                }
                "th" | "td" if within == Within::Selection && rest.starts_with("<input ") => {
                    tag.take_content(&mut rest);
                }
                "div" if within == Within::Selection && tag.has_class("bulk") => {
                    tag.take_content(&mut rest);
                }
                name if name == "nav" || tag.has_class("menu") => {
                    self.wrap(tag.0, tag.take_content(&mut rest), Within::Menu, name);
                }
                _ => self.kept.push_str(tag.0),
            }
        }
        self.kept.push_str(rest);
    }

    fn wrap(&mut self, start: &str, content: &str, within: Within, name: &str) {
        self.kept.push_str(start);
        self.copy(content, within);
        self.kept.extend(["</", name, ">"]);
    }
}

/// All from `<` to `>`.
#[derive(Clone, Copy)]
struct Tag<'a>(&'a str);

/// The next tag, with what comes before and after it.
fn next_tag(html: &str) -> Option<(&str, Tag<'_>, &str)> {
    let (text, rest) = html.split_at(html.find('<')?);
    let (tag, after) = rest.split_at(rest.find('>')? + 1);
    Some((text, Tag(tag), after))
}

impl<'a> Tag<'a> {
    fn name(self) -> &'a str {
        self.0[1..].split([' ', '>']).next().unwrap_or_default()
    }

    /// The value of an attribute.
    fn get(self, name: &str) -> Option<&'a str> {
        let mut parts = self.0.split('"');
        let mut pairs = std::iter::from_fn(|| parts.next().zip(parts.next()));
        let has_name = |before: &str| before.trim_end_matches('=').rsplit(' ').next() == Some(name);
        pairs.find(|(before, _)| has_name(before)).map(|(_, value)| value)
    }

    fn has_class(self, class: &str) -> bool {
        self.get("class").is_some_and(|all| all.split(' ').any(|one| one == class))
    }

    /// Moves `rest` behind the end of this element, which must not contain another one of its name.
    fn take_content(self, rest: &mut &'a str) -> &'a str {
        let end = format!("</{}>", self.name());
        let (content, after) = rest.split_once(&end).unwrap_or((rest, ""));
        *rest = after;
        content
    }
}
