//! The projects that `steadfast init` writes. Each consists of three folders of `templates/`, laid over each other: `common`,
//! `LANGUAGE/common` and `LANGUAGE/KIND`.

use std::collections::BTreeMap;

use clap::ValueEnum;

use crate::config::init::{Kind, Language};

/// The path and the text of each file in `templates/`.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/templates.rs"));

/// The texts of a project's files, by their paths in it.
pub(super) type Project = BTreeMap<&'static str, String>;

/// `None` if the language has no such template.
pub(super) fn project(language: Language, kind: Kind) -> Option<Project> {
    let kind = match (language, kind) {
        (Language::TypeScript, Kind::Bullmq) => Kind::Job,
        _ => kind,
    };
    let (language, kind) = (name(language), name(kind));
    let own = format!("{language}/{kind}/");
    layer(&own).next()?;
    let layers = ["common/", &format!("{language}/common/"), &own];
    let flags = format!("--language {language} --kind {kind}");
    let files = layers.into_iter().flat_map(layer);
    Some(files.map(|(path, text)| (path, text.replace("@PROJECT_FLAGS@", &flags))).collect())
}

/// The names of the languages that have this template.
pub(super) fn languages(kind: Kind) -> Vec<String> {
    let all = Language::value_variants().iter().copied();
    all.filter(|language| project(*language, kind).is_some()).map(name).collect()
}

fn layer(folder: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    FILES.iter().filter_map(move |(path, text)| Some((path.strip_prefix(folder)?, *text)))
}

/// The name of a flag's value, which is also that of its folder.
pub(super) fn name(value: impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// The programs that a project needs, with the names that each may have, and where to get each.
pub(super) fn runtimes(language: Language) -> &'static [(&'static [&'static str], &'static str)] {
    match language {
        Language::TypeScript => &[(&["npm"], "Node.js 26 or newer: https://nodejs.org")],
        Language::Python => {
            &[(platform::programs::PYTHON, "Python 3.15 or newer: https://www.python.org")]
        }
        Language::Go => &[(&["go"], "Go: https://go.dev/dl")],
        Language::Java => &[
            (&["java"], "a JDK 25 or newer: https://adoptium.net"),
            (&["mvn"], "Maven: https://maven.apache.org"),
        ],
    }
}
