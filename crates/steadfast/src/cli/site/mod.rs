//! `steadfast site`: which of two sites works (docs/operate/second-site.md). The commands need no node: they use the databases.
//!
//! - [`status`]: shows both sites. [`change`]: `init`, `guard`, `hand-over` and `take-over`.
//! - [`checks`]: what would make a change fail. [`problems`]: what is wrong in a reading of [`both`] sites.
//! - [`lost`]: what an unplanned switch has lost.

mod both;
mod change;
mod checks;
mod lost;
mod problems;
mod status;

use std::io::{Write as _, stdout};
use std::process::ExitCode;

use super::error::Result;
use super::page::Style;
use crate::config::site::SiteCommand;

/// These commands print as they go.
pub(super) async fn site(command: &SiteCommand, style: Style) -> Result<ExitCode> {
    match command {
        SiteCommand::Status(asked) => return status::status(asked, style).await,
        SiteCommand::Lost(asked) => return lost::lost(asked, style).await,
        SiteCommand::Init(asked) => change::init(asked).await?,
        SiteCommand::Guard(asked) => change::guard(asked).await?,
        SiteCommand::HandOver(asked) => change::hand_over(asked).await?,
        SiteCommand::TakeOver(asked) => change::take_over(asked).await?,
    }
    Ok(ExitCode::SUCCESS)
}

fn say(line: &str) {
    // If nobody reads it, there is nobody to tell.
    let _ = writeln!(stdout(), "{line}");
}
