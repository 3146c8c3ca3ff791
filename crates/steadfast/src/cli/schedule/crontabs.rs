//! `steadfast schedule crontabs`.

use engine::explain::{crontab, plain};
use engine::values::time::Timestamp;
use proto::steadfast::api::v1::{Crontab, ListCrontabsRequest};

use crate::cli::context::Context;
use crate::cli::error::Result;
use crate::cli::json::{Json, given, object};
use crate::cli::listing::{Item, Listing};
use crate::cli::table::Column::{self, Cut, Whole};

pub(super) async fn list(context: &Context<'_>) -> Result<()> {
    let namespace = context.namespace.clone();
    let request = ListCrontabsRequest { namespace, includes_runners: true, ..Default::default() };
    let all = context.call(request).await?.crontabs;
    Listing::of(
        context,
        &all,
        "No crontab has run in this namespace. steadfast cron FILE --classic runs one.",
    )
}

fn problems(context: &Context<'_>, crontab: &Crontab) -> Vec<String> {
    let found =
        crontab::problems(crontab, Timestamp::from_millis(jiff::Timestamp::now().as_millisecond()));
    found.iter().filter_map(|it| Some(plain(it.sentence.as_ref()?, &context.zone))).collect()
}

impl Item for Crontab {
    const COLUMNS: &'static [Column] = &[
        Whole("NAME"),
        Whole("LINES"),
        Whole("RUNNERS"),
        Cut("USER AND HOST"),
        Cut("PATH"),
        Cut("PROBLEM"),
    ];

    fn cells(&self, context: &Context<'_>) -> Vec<String> {
        let mut paths = Vec::from_iter(self.files.iter().map(|file| file.path.as_str()));
        paths.dedup();
        vec![
            self.name.clone(),
            self.lines.len().to_string(),
            self.runners.len().to_string(),
            Vec::from_iter(self.files.iter().map(|file| file.account())).join(", "),
            paths.join(", "),
            problems(context, self).join(" "),
        ]
    }

    fn json(&self, context: &Context<'_>) -> Json {
        let files = self.files.iter().map(|it| {
            object! { "host": it.host, "user": it.user, "path": it.path, "isClassic": it.is_classic, "error": given(&it.error) }
        });
        let lines = self
            .lines
            .iter()
            .map(|it| object! { "number": it.number, "name": it.name, "id": it.schedule_id });
        object! {
            "name": self.name, "isNamed": self.is_named, "files": Vec::from_iter(files), "runners": self.runners,
            "lines": Vec::from_iter(lines), "problems": problems(context, self),
        }
    }
}
