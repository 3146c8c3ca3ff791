//! Keeps the tables of settings in docs/reference/configuration.md equal to the flags.

use super::key::{Key, Type};
use crate::config::CommandLine;

#[test]
fn the_page_lists_all_settings() {
    let all = CommandLine::complete();
    let mut topics: Vec<(&str, String)> = Vec::new();
    for key in Key::all(all.find_subcommand("start").unwrap()) {
        let topic = key.flag.get_help_heading().unwrap_or("Server");
        match topics.iter_mut().find(|(known, _)| *known == topic) {
            Some((_, rows)) => *rows += &row(key),
            None => topics.push((topic, row(key))),
        }
    }
    let header = "| key and flag | variable | type | meaning |\n|---|---|---|---|";
    let tables = topics.iter().map(|(topic, rows)| format!("\n### {topic}\n\n{header}\n{rows}"));
    let expected: String = tables.collect();
    test_manual::assert_generated("configuration.md", &expected);
}

fn row(key: Key<'_>) -> String {
    let name = key.name;
    let variable = key.flag.get_env().unwrap_or_else(|| panic!("--{name} needs a variable"));
    let value = match key.value_type() {
        Type::Boolean => "boolean",
        Type::Integer => "integer",
        Type::String if key.is_secret() => "secret",
        Type::String => "string",
    };
    let value = match (key.takes_table(), key.is_repeatable()) {
        (true, _) => "table".to_owned(),
        (false, true) => format!("{value}s"),
        (false, false) => value.to_owned(),
    };
    let mut meaning = format!("{}.", key.flag.get_help().unwrap()).replace('|', "\\|");
    let choices = key.flag.get_possible_values();
    if key.value_type() == Type::String && !choices.is_empty() {
        let choices: Vec<_> = choices.iter().map(|choice| choice.get_name()).collect();
        meaning += &format!(" Values: {}.", choices.join(", "));
    }
    if let [default] = key.flag.get_default_values()
        && !key.flag.is_hide_default_value_set()
    {
        meaning += &format!(" Default: {}.", default.display());
    }
    format!("| `{name}` | `{}` | {value} | {meaning} |\n", variable.display())
}
