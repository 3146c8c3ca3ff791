//! Time zones.

use jiff::tz::{self, TimeZone};

use super::{Mistake, tidy};
use crate::mistyped;

/// Abbreviations are not accepted: each stands for half a year, and some for several places.
const ABBREVIATED: [(&[&str], &str); 9] = [
    (&["pst", "pdt", "pt", "pacific"], "America/Los_Angeles"),
    (&["mdt", "mt", "mountain"], "America/Denver"),
    (&["cst", "cdt", "ct", "central"], "America/Chicago"),
    (&["edt", "et", "eastern"], "America/New_York"),
    (&["bst"], "Europe/London"),
    (&["cest", "mez", "mesz"], "Europe/Berlin"),
    (&["ist"], "Asia/Kolkata"),
    (&["jst"], "Asia/Tokyo"),
    (&["aest", "aedt"], "Australia/Sydney"),
];

/// A zone by its IANA name in any letter case, with spaces for underscores, or by whole hours, as in `UTC+2`.
/// The zone always has an IANA name.
pub fn zone(text: &str) -> Result<TimeZone, Mistake> {
    let name = tidy(text).replace(" / ", "/").replace(' ', "_");
    let named = |name: &str| TimeZone::get(name).ok().filter(|zone| zone.iana_name().is_some());
    let zone = named(&name).or_else(|| named(&name_of_offset(&name)?));
    zone.ok_or_else(|| {
        let advice = match meant(&name).as_slice() {
            [] => "write a name such as Europe/Berlin, America/New_York or UTC".to_owned(),
            names => format!("did you mean {}?", names.join(" or ")),
        };
        Mistake::of(text, format!("is an unknown time zone: {advice}"))
    })
}

/// The name of that [`zone`] as IANA spells it.
pub fn zone_name(text: &str) -> Result<String, Mistake> {
    Ok(zone(text)?.iana_name().unwrap_or("UTC").to_owned())
}

fn name_of_offset(text: &str) -> Option<String> {
    let text = text.to_lowercase().replace('_', "");
    if text == "z" {
        return Some("UTC".to_owned());
    }
    let offset = text.strip_prefix("utc").or_else(|| text.strip_prefix("gmt")).unwrap_or(&text);
    let short = offset.strip_suffix("00").filter(|_| offset.len() > 3).unwrap_or(offset);
    let hours = short.trim_end_matches(':');
    let hours: i8 = hours.parse().ok().filter(|_| hours.starts_with(['+', '-']))?;
    // These names have the opposite sign.
    Some(if hours == 0 { "UTC".to_owned() } else { format!("Etc/GMT{:+}", -i16::from(hours)) })
}

/// The zones with a name or a city like this.
fn meant(typed: &str) -> Vec<String> {
    let typed = typed.to_lowercase();
    if let Some((_, name)) = ABBREVIATED.iter().find(|(short, _)| short.contains(&typed.as_str())) {
        return vec![(*name).to_owned()];
    }
    let all: Vec<String> = tz::db().available().map(|name| name.as_str().to_owned()).collect();
    let names = || all.iter().map(String::as_str);
    let in_city = |wanted: &str| -> Vec<String> {
        let found = names().filter(|name| city(name).eq_ignore_ascii_case(wanted));
        found.take(3).map(str::to_owned).collect()
    };
    let same_city = in_city(city(&typed));
    if !same_city.is_empty() {
        return same_city;
    }
    if let Some(like) = mistyped::similar(city(&typed), names().map(city)).first() {
        return in_city(like);
    }
    mistyped::alike(&typed, names(), 1).into_iter().map(str::to_owned).collect()
}

fn city(name: &str) -> &str {
    name.rsplit(['/', '\\']).next().unwrap_or(name)
}
