//! The runbooks as pages: what do I do about this problem?

use crate::kit::account::Need;
use crate::kit::component::code_block;
use crate::kit::view::View;
use axum::response::Response;
use maud::{Html, html};
use pulldown_cmark::{Alignment, Event, Options, Parser, Tag, TagEnd};
use runbooks::{Runbook, WHY_IS_IT_STUCK, title};

use super::failed_call::unknown;
use crate::frame::{MenuItem, Page};
use crate::routes::Routes;

const INDEX_PATH: &str = "/runbooks";
/// The runbooks build on this page, so it is served with them.
const STUCK_WORKFLOWS_PATH: &str = "/runbooks/reference/stuck-workflows";
/// The folder of the runbooks in the source.
const FOLDER: &str = "docs/operate/runbooks";

pub(crate) fn routes() -> Routes {
    Routes::new()
        .page(INDEX_PATH, Need::SignedIn, |view| show(view, FOLDER, Runbook::INDEX))
        .page(STUCK_WORKFLOWS_PATH, Need::SignedIn, |view| {
            show(view, "docs/start", WHY_IS_IT_STUCK)
        })
        .page("/runbooks/{name}", Need::SignedIn, named)
}

async fn named(view: View) -> Response {
    match Runbook::named(&view.part(1)) {
        Some(runbook) => show(view, FOLDER, runbook.markdown()).await,
        None => unknown(view).await,
    }
}

async fn show(view: View, folder: &'static str, markdown: &'static str) -> Response {
    let main = html! {
        @if markdown != Runbook::INDEX { p.crumb { a href=(INDEX_PATH) { "Runbooks" } } }
        article.doc { (rendered(folder, markdown)) }
    };
    Page::new(MenuItem::Runbooks, title(markdown), main).show(&view).await
}

/// Markdown as HTML. `folder` is where its file is in the source, for relative links.
fn rendered(folder: &str, markdown: &str) -> Html {
    let mut parser = Parser::new_ext(markdown, Options::ENABLE_TABLES);
    let mut events = Vec::new();
    let raw = |markup: Html| Event::Html(markup.into_string().into());
    while let Some(event) = parser.next() {
        let mut until = |end: TagEnd| {
            parser.by_ref().take_while(|it| *it != Event::End(end)).collect::<Vec<_>>()
        };
        match event {
            Event::Start(Tag::Heading { level, classes, attrs, .. }) => {
                let inner = until(TagEnd::Heading(level));
                let id = Some(anchor(&plain(&inner)).into());
                events.push(Event::Start(Tag::Heading { level, id, classes, attrs }));
                events.extend(inner);
                events.push(Event::End(TagEnd::Heading(level)));
            }
            Event::Start(Tag::CodeBlock(_)) => {
                events.push(raw(code_block(plain(&until(TagEnd::CodeBlock)).trim_end())));
            }
            Event::Start(Tag::Link { dest_url, .. }) => {
                events.push(raw(link(folder, &dest_url, &plain(&until(TagEnd::Link)))));
            }
            // An alignment would become a `style` attribute, which the content security policy refuses.
            Event::Start(Tag::Table(columns)) => {
                events.push(Event::Start(Tag::Table(vec![Alignment::None; columns.len()])));
            }
            // The only HTML in these files are comments that name commands for the tests.
            Event::Html(_) | Event::InlineHtml(_) => {}
            other => events.push(other),
        }
    }
    let mut page = String::new();
    pulldown_cmark::html::push_html(&mut page, events.into_iter());
    Html::from_already_escaped(page)
}

fn plain(events: &[Event<'_>]) -> String {
    let texts = events.iter().filter_map(|event| match event {
        Event::Text(text) | Event::Code(text) => Some(&**text),
        Event::SoftBreak => Some(" "),
        _ => None,
    });
    texts.collect()
}

/// The anchor that GitHub gives to a heading, so that the same links work in both places.
fn anchor(heading: &str) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || " -_".contains(*c));
    kept.collect::<String>().to_lowercase().replace(' ', "-")
}

/// A link, or the name of the file if the server does not have it.
fn link(folder: &str, target: &str, text: &str) -> Html {
    if target.starts_with("https://") || target.starts_with('#') {
        return html! { a href=(target) { (text) } };
    }
    let (file, heading) = target.split_at(target.find('#').unwrap_or(target.len()));
    let file = resolved(folder, file);
    html! {
        @if let Some(path) = served(&file) { a href={ (path) (heading) } { (text) } }
        @else if file.ends_with(text) { code { (file) } }
        @else { (text) " " span.soft { "(" code { (file) } " in the source)" } }
    }
}

/// The path of a file from the root of the source.
fn resolved(folder: &str, relative: &str) -> String {
    let mut parts: Vec<&str> = folder.split('/').collect();
    for part in relative.split('/') {
        if part == ".." {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    parts.join("/")
}

/// The path of the page that shows a file of the source.
fn served(file: &str) -> Option<String> {
    if file == "docs/start/why-is-it-stuck.md" {
        return Some(STUCK_WORKFLOWS_PATH.to_owned());
    }
    match file.strip_prefix(FOLDER)?.strip_prefix('/')?.strip_suffix(".md")? {
        "README" => Some(INDEX_PATH.to_owned()),
        name => Runbook::named(name).map(Runbook::path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_lead_to_pages_or_name_the_file() {
        let shown = |target: &str| link(FOLDER, target, "it").into_string();
        assert_eq!(
            shown("upgrade.md#roll-back"),
            r#"<a href="/runbooks/upgrade#roll-back">it</a>"#
        );
        assert_eq!(shown("README.md"), r#"<a href="/runbooks">it</a>"#);
        assert!(shown("../../start/why-is-it-stuck.md").contains(STUCK_WORKFLOWS_PATH));
        let other = shown("../../reference/behaviour.md#queries");
        assert!(
            other.contains("<code>docs/reference/behaviour.md</code>") && !other.contains("href")
        );
    }

    #[test]
    fn nothing_needs_inline_styles_or_scripts() {
        let markdown = "## It's `x`\n<script>a</script>\n\n| a |\n|--:|\n| b |\n\n```sh\na <b\n```";
        let page = rendered(FOLDER, markdown).into_string();
        assert!(
            page.contains(r#"<h2 id="its-x">"#) && page.contains("<pre>a &lt;b</pre>"),
            "{page}"
        );
        assert!(!page.contains("style") && !page.contains("<script"), "{page}");
    }
}
