//! The summary and the details that code gives to a run. Temporal's API defines them as Markdown without HTML and images.

use maud::{Html, html};
use proto::temporal::api::common::v1::Payload;
use proto::temporal::api::sdk::v1::UserMetadata;
use pulldown_cmark::{Alignment, Event, Options, Parser, Tag, TagEnd};

use super::payload;

/// In characters. These are Temporal's limits.
const SUMMARY_MAX: usize = 400;
const DETAILS_MAX: usize = 20_000;

fn text_of(payload: Option<&Payload>) -> Option<String> {
    payload.and_then(payload::string).filter(|text| !text.trim().is_empty())
}

pub(crate) fn summary(metadata: Option<&UserMetadata>) -> Html {
    html! {
        @if let Some(summary) = text_of(metadata.and_then(|it| it.summary.as_ref())) {
            div.summary id="summary" { (shown(&text::cut(&summary, SUMMARY_MAX))) }
        }
    }
}

pub(crate) fn details(metadata: Option<&UserMetadata>) -> Html {
    html! {
        @if let Some(details) = text_of(metadata.and_then(|it| it.details.as_ref())) {
            section id="details" { h2.head { "Details" } (shown(&text::cut(&details, DETAILS_MAX))) }
        }
    }
}

/// HTML in it stays text, an image becomes a link, and only links to the web work.
pub(crate) fn shown(markdown: &str) -> Html {
    let events = Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH);
    let mut rendered = String::new();
    pulldown_cmark::html::push_html(&mut rendered, events.map(harmless));
    html! { div.doc.markdown { (Html::from_already_escaped(rendered)) } }
}

fn harmless(event: Event<'_>) -> Event<'_> {
    match event {
        Event::Html(text) | Event::InlineHtml(text) => Event::Text(text),
        Event::SoftBreak => Event::HardBreak,
        Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
            Event::Html(link_start(&dest_url).into())
        }
        Event::End(TagEnd::Image) => Event::End(TagEnd::Link),
        // The outline of the page is not the text's to change.
        Event::Start(Tag::Heading { .. }) => Event::Html("<p><b>".into()),
        Event::End(TagEnd::Heading(_)) => Event::Html("</b></p>".into()),
        // An alignment would become a `style` attribute, which the content security policy refuses.
        Event::Start(Tag::Table(columns)) => {
            Event::Start(Tag::Table(vec![Alignment::None; columns.len()]))
        }
        other => other,
    }
}

fn link_start(address: &str) -> String {
    if !address.starts_with("https://") && !address.starts_with("http://") {
        return "<a>".to_owned();
    }
    let escaped = html! { (address) }.into_string();
    format!(r#"<a href="{escaped}" title="{escaped}" rel="noreferrer nofollow">"#)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markdown_is_formatted_and_loads_or_runs_nothing() {
        let text =
            "# T\n**a** <i>b</i> [c](javascript:d) ![e](https://f/\"g)\n\n<script>h</script>";
        let page = shown(text).into_string();
        assert!(page.contains("<strong>a</strong> &lt;i&gt;b&lt;/i&gt; <a>c</a>"), "{page}");
        assert!(page.contains(r#"<a href="https://f/&quot;g" "#), "{page}");
        for refused in ["<h1", "<img", "<script", "javascript"] {
            assert!(!page.contains(refused), "{page}");
        }
    }
}
