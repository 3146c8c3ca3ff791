//! The files that all pages use. Their addresses name their content, so that browsers never combine a page with the files of
//! an older build.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::LazyLock;

use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::IntoResponse;
use axum::routing::{MethodRouter, get};
use maud::Html;

pub(crate) struct Asset {
    path: &'static str,
    content_type: &'static str,
    text: &'static str,
}

pub(crate) static ICON: Asset = Asset {
    path: "/icon.svg",
    content_type: "image/svg+xml",
    text: include_str!("assets/icon.svg"),
};
pub(crate) static STYLE: Asset = Asset {
    path: "/style.css",
    content_type: "text/css",
    text: concat!(
        include_str!("assets/style.css"),
        include_str!("assets/data.css"),
        include_str!("assets/jobs.css"),
        include_str!("assets/functions.css"),
        include_str!("assets/streams.css")
    ),
};
pub(crate) static SCRIPT: Asset = Asset {
    path: "/script.js",
    content_type: "text/javascript",
    text: concat!(
        include_str!("assets/script.js"),
        include_str!("assets/copy.js"),
        include_str!("assets/json.js"),
        include_str!("assets/streams.js"),
        include_str!("assets/tabs.js"),
        include_str!("assets/log.js")
    ),
};
pub(crate) static ALL: [&Asset; 3] = [&ICON, &STYLE, &SCRIPT];

static BUILD: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ALL.iter().for_each(|asset| asset.text.hash(&mut hasher));
    format!("{:016x}", hasher.finish())
});

/// The icons that all pages share.
pub(crate) fn icons() -> Html {
    Html::from_already_escaped_const(include_str!("assets/icons.svg"))
}

impl Asset {
    /// The address for pages.
    pub(crate) fn address(&self) -> String {
        format!("{}?v={}", self.path, *BUILD)
    }

    pub(crate) fn route<S: Clone + Send + Sync + 'static>(
        &'static self,
    ) -> (&'static str, MethodRouter<S>) {
        let headers = [(CONTENT_TYPE, self.content_type), (CACHE_CONTROL, "max-age=3600")];
        (self.path, get(move || async move { (headers, self.text).into_response() }))
    }
}
