//! The problems of a crontab as a whole. Those of its lines are in [`super::recurring`].

use proto::steadfast::api::v1::{Crontab, CrontabFile, Level, Problem, Reason, UnmailedOutput};

use super::recurring::place_in_words;
use super::words::{Target, Words, say};
use crate::values::crontab::{place_of, unchosen_sharers, unmailed_until};
use crate::values::time::Timestamp;

/// How many machines a sentence names.
const NAMED_MAX: usize = 3;

pub fn problems(crontab: &Crontab, now: Timestamp) -> Vec<Problem> {
    let broken = crontab.files.iter().filter(|file| !file.error.is_empty());
    let unmailed = crontab.unmailed.iter().filter(|entry| now < unmailed_until(entry));
    let all = broken.map(|file| self::broken(crontab, file)).chain(shared(crontab));
    all.chain(unmailed.map(|entry| self::unmailed(crontab, entry))).collect()
}

fn problem(crontab: &Crontab, reason: Reason, sentence: Words, detail: Words) -> Problem {
    Problem {
        level: Level::Warning.into(),
        reason: reason.into(),
        sentence: Some(sentence.end()),
        detail: Some(detail.end()),
        count: 1,
        crontab: crontab.name.clone(),
        ..Problem::default()
    }
}

fn named(crontab: &Crontab) -> Words {
    say("The crontab ").code(&crontab.name).strong()
}

fn broken(crontab: &Crontab, file: &CrontabFile) -> Problem {
    let sentence = named(crontab).text(format!(" has {}.", file.error));
    let detail = say("This lasts until the file is mended. ")
        .code(format!("steadfast cron {} --check", file.path))
        .text(
            " names its mistakes. To delete the crontab with its history, stop its runner and add ",
        )
        .code(format!("--retire --name {}", crontab.name))
        .text(" instead.");
    Problem {
        level: Level::Error.into(),
        since: file.report_time,
        error: format!("{} {}", file.account(), file.path),
        error_text: file.error.clone(),
        ..problem(crontab, Reason::CrontabBroken, sentence, detail)
    }
}

fn shared(crontab: &Crontab) -> Option<Problem> {
    let accounts = unchosen_sharers(crontab);
    let more = accounts.len().saturating_sub(NAMED_MAX);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    let some = Vec::from_iter(accounts.iter().take(NAMED_MAX).map(String::as_str)).join(", ");
    let sentence = named(crontab)
        .text(" is shared by ")
        .code(some)
        .text(more + ", so each run happens on only one of them.");
    let detail = say("If each must run every line, as with cron, start the runners with ")
        .code("--classic")
        .text(". If they share the runs, or one has replaced the other, start them with ")
        .code(format!("--name {}", crontab.name))
        .text(". A server takes --cron-classic or --cron-name.");
    (!accounts.is_empty()).then(|| problem(crontab, Reason::CrontabShared, sentence, detail))
}

fn unmailed(crontab: &Crontab, entry: &UnmailedOutput) -> Problem {
    let line = crontab.lines.iter().find(|line| line.schedule_id == entry.schedule_id);
    let place = line.map(|line| place_in_words(&place_of(crontab, line)));
    let sentence = say("The line ")
        .code(&entry.schedule_id)
        .link(Target::ScheduleId(entry.schedule_id.clone()))
        .words(place.unwrap_or_default())
        .text(" has printed ")
        .code(&entry.excerpt)
        .text(", which was not mailed.");
    let detail = say(&format!("The cause was that {}. The log of the run ", entry.error))
        .code(&entry.run_id)
        .text(" has all of the output. This stays for a day, or until the line has ")
        .code("MAILTO=\"\"")
        .text(".");
    Problem {
        since: entry.time,
        schedule_id: entry.schedule_id.clone(),
        error: entry.schedule_id.clone(),
        ..problem(crontab, Reason::OutputNotMailed, sentence, detail)
    }
}
