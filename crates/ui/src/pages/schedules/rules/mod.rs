//! The field "When" of a schedule: cron strings, intervals, and the words that the pages write (docs/reference/input.md#schedules).
//! The API keeps Temporal's syntax, so each rule is turned into that.
//!
//! - [`in_words`]: rules such as `Monday to Friday at 05:30`. [`preview`]: what a cron string means, before it is saved.
//! - [`clocks`]: the choice for the days on which clocks change.

pub(super) mod clocks;
mod in_words;
mod preview;
#[cfg(test)]
mod tests;

use crate::kit::component::form::Typed;
use crate::kit::view::View;
use due_times::cron::{Cron, looks_like_field};
use jiff::tz::TimeZone;
use maud::{Html, html};
use text::typed::{self, Mistake};

const FORMS: &str =
    "Write a rule such as “every 15 minutes”, “Monday to Friday at 05:30” or “30 5 * * 1-5”.";
const DESCRIPTORS: [&str; 7] =
    ["yearly", "annually", "monthly", "weekly", "daily", "midnight", "hourly"];
/// The name of the fields that have the chosen readings, before their number.
const READING: &str = "reading";
/// A page asks about this many rules at a time, because each costs a search for its next times.
const QUESTIONS_MAX: usize = 10;

/// A rule in Temporal's syntax.
#[derive(Debug, PartialEq)]
enum Rule {
    Clear(Vec<String>),
    /// Other programs read it in another way than Temporal, so the visitor must choose.
    Unclear(Vec<Reading>),
}

#[derive(Debug, PartialEq)]
struct Reading {
    /// Who reads the rule in this way.
    name: &'static str,
    lines: Vec<String>,
}

impl Reading {
    /// A choice only counts while the rule still has this reading.
    fn value(&self) -> String {
        self.lines.join(" | ")
    }
}

/// Why a rule cannot be read, as a sentence with a right form.
#[derive(Debug, thiserror::Error)]
enum WrongRule {
    #[error("{}", .0.sentence())]
    Value(#[from] Mistake),
    #[error("“{}” cannot be read. {FORMS}", text::cut(.0, 60))]
    Unreadable(String),
    #[error(
        "Months differ in length. Write “first day of the month, only in January and July”, or the like."
    )]
    IntervalOfMonths,
    #[error("A cron string has 5 to 7 fields, and this has {0}. {FORMS}")]
    FieldCount(usize),
    #[error(
        "“{}” looks like a command. Write only the times here: “{times}”. To run the commands of a crontab, use “steadfast cron FILE”.",
        text::cut(.command, 60)
    )]
    Command { times: String, command: String },
}

/// The rules that were typed, each with its text. What the schedule has already, as `saved` shows it, is clear.
fn all(typed: &Typed, saved: &str) -> Vec<(String, Result<Rule, WrongRule>)> {
    let rule = |line: &str| match saved.lines().any(|saved| saved == line) {
        true => Ok(Rule::Clear(vec![line.to_owned()])),
        false => read(line),
    };
    let lines = typed.get("rules").lines().map(str::trim).filter(|line| !line.is_empty());
    lines.map(|line| (line.to_owned(), rule(line))).collect()
}

fn chosen<'r>(typed: &Typed, index: usize, readings: &'r [Reading]) -> Option<&'r Reading> {
    let value = typed.get(&format!("{READING}{index}"));
    readings.iter().find(|reading| reading.value() == value)
}

/// The cron strings for the API. A rule that is wrong or still unclear is an error at the field.
pub(super) fn cron_strings(typed: &mut Typed, saved: &str) -> Vec<String> {
    let mut strings = Vec::new();
    for (index, (_, rule)) in all(typed, saved).into_iter().enumerate() {
        match rule {
            Ok(Rule::Clear(lines)) => strings.extend(lines),
            Ok(Rule::Unclear(readings)) => match chosen(typed, index, &readings) {
                Some(reading) => strings.extend_from_slice(&reading.lines),
                None => typed.wrong("rules", "Nothing is saved yet. Choose below what you mean."),
            },
            Err(why) => typed.wrong("rules", why.to_string()),
        }
    }
    strings
}

/// The readings of each unclear rule, with their next times.
pub(super) fn questions(view: &View, typed: &Typed, saved: &str) -> Html {
    let zone = typed::zone(typed.get("zone")).unwrap_or(TimeZone::UTC);
    let (mut shown, mut open) = (Vec::new(), 0);
    for (index, (text, rule)) in all(typed, saved).into_iter().enumerate() {
        let Ok(Rule::Unclear(readings)) = rule else { continue };
        let name = format!("{READING}{index}");
        let value = chosen(typed, index, &readings).map(Reading::value);
        open += usize::from(value.is_none());
        if open > QUESTIONS_MAX {
            break;
        }
        shown.push(html! {
            fieldset.field {
                legend { "What does " code { (text) } " mean?" }
                @for reading in &readings {
                    label.opt {
                        input type="radio" name=(name) value=(reading.value())
                            checked[value == Some(reading.value())];
                        span { (preview::words(&reading.lines)) }
                        small {
                            (reading.name)
                            @if value.is_none() { " " (preview::next_times(&reading.lines, view.now, &zone, clocks::chosen(typed)).unwrap_or_default()) }
                        }
                    }
                }
            }
        });
    }
    html! { @for question in shown { (question) } }
}

fn read(line: &str) -> Result<Rule, WrongRule> {
    let (rule, comment) = due_times::spec::split_comment(line);
    let rule = typed::tidy(rule);
    let (prefix, rule) = split_zone(&rule)?;
    let comment = if comment.is_empty() { String::new() } else { format!(" #{comment}") };
    let complete = |lines: &mut Vec<String>| {
        lines.iter_mut().for_each(|line| *line = format!("{prefix}{line}{comment}"));
    };
    let mut read = without_zone(&rule)?;
    match &mut read {
        Rule::Clear(lines) => complete(lines),
        Rule::Unclear(readings) => readings.iter_mut().for_each(|it| complete(&mut it.lines)),
    }
    Ok(read)
}

/// The zone of a rule as the prefix of a cron string, and the rest. The pages write it at the end, as in `, Berlin time`.
fn split_zone(rule: &str) -> Result<(String, String), Mistake> {
    let prefixed = |name: &str, rest: &str| (format!("CRON_TZ={name} "), rest.to_owned());
    if let Some(("TZ" | "CRON_TZ", named)) = rule.split_once('=')
        && let Some((zone, rest)) = named.split_once(' ')
    {
        let is_own = matches!(zone, "" | "Local");
        return Ok(prefixed(&if is_own { zone.to_owned() } else { typed::zone_name(zone)? }, rest));
    }
    let at_end = rule.rsplit_once(", ").and_then(|(rest, last)| {
        let city = if last == "UTC" { last } else { last.strip_suffix(" time")? };
        let ending = format!("/{}", city.replace(' ', "_"));
        let mut names = jiff::tz::db().available().map(|name| name.as_str().to_owned());
        let name =
            typed::zone_name(city).ok().or_else(|| names.find(|it| it.ends_with(&ending)))?;
        Some(prefixed(&name, rest))
    });
    Ok(at_end.unwrap_or_else(|| (String::new(), rule.to_owned())))
}

fn without_zone(rule: &str) -> Result<Rule, WrongRule> {
    let fields: Vec<&str> = rule.split(' ').collect();
    refuse_command(&fields)?;
    let is_cron =
        |field: &&str| field.chars().all(|it| it.is_ascii_digit() || "*/,-+".contains(it));
    if fields.len() > 1 && fields[..2].iter().all(is_cron) {
        return cron(&fields);
    }
    let mut lines = Vec::new();
    for part in rule.split("; also ") {
        let lower = part.to_lowercase();
        let name = lower.trim_start_matches('@');
        if DESCRIPTORS.contains(&name) {
            lines.push(format!("@{name}"));
        } else if let Some(interval) = interval(part)? {
            lines.push(interval);
        } else if lower != "only when somebody runs it" {
            let wrong = || WrongRule::Unreadable(part.to_owned());
            lines.extend(in_words::lines(&lower).ok_or_else(wrong)?);
        }
    }
    Ok(Rule::Clear(lines))
}

/// `@every 15m`, `every 15 minutes`, `every day, moved by 2 hours`. `None` if the rule is something else.
fn interval(rule: &str) -> Result<Option<String>, WrongRule> {
    let Some((first, rest)) = rule.split_once(' ') else { return Ok(None) };
    let is_marked = first.eq_ignore_ascii_case("@every");
    if !is_marked && !first.eq_ignore_ascii_case("every") {
        return Ok(None);
    }
    let (every, phase) =
        rest.split_once(", moved by ").or_else(|| rest.split_once('/')).unwrap_or((rest, "0"));
    // People mean those of the calendar, in the schedule's zone.
    let descriptor = match rest.to_lowercase().as_str() {
        "day" => Some("@daily"),
        "week" => Some("@weekly"),
        "month" => Some("@monthly"),
        "year" => Some("@yearly"),
        _ => None,
    };
    let every = match every.contains(|it: char| it.is_ascii_digit()) {
        true => typed::span(every),
        false => typed::span(every).or_else(|_| typed::span(&format!("1 {every}"))),
    };
    match (every, typed::span(phase)) {
        _ if descriptor.is_some() => Ok(descriptor.map(str::to_owned)),
        (Ok(_), _) if rest.to_lowercase().contains("mo") && !rest.contains("moved") => {
            Err(WrongRule::IntervalOfMonths)
        }
        (Ok(every), Ok(phase)) => {
            Ok(Some(format!("@every {}s/{}s", every.as_secs_f64(), phase.as_secs_f64())))
        }
        // The server knows more of Go's forms, such as `30m1h`.
        _ if first == "@every" && !rest.contains([' ', 'M']) => Ok(Some(rule.to_owned())),
        (Err(mistake), _) | (_, Err(mistake)) if is_marked => Err(mistake.into()),
        _ => Ok(None),
    }
}

fn cron(fields: &[&str]) -> Result<Rule, WrongRule> {
    // Quartz and Spring write a question mark for any day.
    let fields =
        Vec::from_iter(fields.iter().map(|field| if *field == "?" { "*" } else { *field }));
    let line = fields.join(" ");
    let is_year = |field: &str| {
        field.split([',', '-', '/']).next().is_some_and(|it| it.len() == 4 && it.starts_with('2'))
    };
    let reading = |name, lines| Reading { name, lines };
    let readings = match fields.len() {
        5 => vec![
            reading(
                "Both the day and the weekday must match, as in Temporal.",
                vec![format!("0 {line} *")],
            ),
            reading(
                "The day or the weekday must match, as in cron and BullMQ.",
                either_day(&format!("0 {line} *")),
            ),
        ],
        6 if !is_year(fields[5]) => vec![
            reading(
                "The first field is the second, as in BullMQ.",
                either_day(&format!("{line} *")),
            ),
            reading("The last field is the year, as in Temporal.", vec![format!("0 {line}")]),
        ],
        6 | 7 => Vec::new(),
        count => return Err(WrongRule::FieldCount(count)),
    };
    let is_valid = |it: &Reading| preview::spec(&it.lines).is_some();
    let readings = Vec::from_iter(readings.into_iter().filter(is_valid));
    Ok(match readings.as_slice() {
        [one, other] if one.lines == other.lines => Rule::Clear(vec![line]),
        // If it is no rule of a crontab either, the server says what is wrong with it.
        [] => Rule::Clear(as_in_crontab(&line).unwrap_or_else(|| vec![line])),
        _ => Rule::Unclear(readings),
    })
}

/// The cron strings for forms that Temporal's syntax lacks, such as `L` and `mon-sun`.
fn as_in_crontab(line: &str) -> Option<Vec<String>> {
    let cron = Cron::of_crontab(line, "").ok()?;
    let lines = due_times::words::lines(&clocks::without_choice(cron.spec()))?;
    (!lines.is_empty()).then(|| lines.lines().map(str::to_owned).collect())
}

/// Answers a whole line of a crontab.
fn refuse_command(words: &[&str]) -> Result<(), WrongRule> {
    let count = if words.first().is_some_and(|word| word.starts_with('@')) { 1 } else { 5 };
    let Some((rule, command @ [first, ..])) = words.split_at_checked(count) else { return Ok(()) };
    let rule = rule.join(" ");
    let is_weekday = preview::spec(&[format!("0 0 * * {first}")]).is_some();
    if is_weekday || looks_like_field(first) || Cron::of_crontab(&rule, "").is_err() {
        return Ok(());
    }
    Err(WrongRule::Command { times: rule, command: command.join(" ") })
}

/// A line of seven fields as cron reads it: if it limits both the day and the weekday, one of them is enough.
fn either_day(line: &str) -> Vec<String> {
    const DAYS: [usize; 2] = [3, 5];
    let fields: Vec<&str> = line.split(' ').collect();
    if DAYS.iter().any(|day| fields.get(*day).is_none_or(|field| field.starts_with('*'))) {
        return vec![line.to_owned()];
    }
    let without = |day: usize| {
        let mut fields = fields.clone();
        fields[day] = "*";
        fields.join(" ")
    };
    DAYS.into_iter().rev().map(without).collect()
}
