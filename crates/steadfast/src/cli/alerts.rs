//! `steadfast alerts test`: shows whether the receivers of a server with these flags get its alerts.

use std::process::ExitCode;

use super::error::{CommandError, Result};
use super::page::printable;
use crate::config::Dev;

/// One line for each receiver. The command fails if one of them has not got the alert.
pub(super) async fn test(dev: &Dev) -> Result<(String, ExitCode)> {
    // Without `--ui-url`, only a running server knows its address.
    let options = dev.alerts.options(&dev.pings, dev.public_ui_url())?;
    let missing = "there is no receiver; give --alert-webhook, --alert-email or --alert-ping";
    let options = options.ok_or(CommandError::Usage(missing))?;
    let outcomes = options.send_test().await;
    let lines = outcomes.iter().map(|(receiver, outcome)| match outcome {
        Ok(()) => format!("{receiver}: delivered\n"),
        Err(error) => format!("{receiver}: NOT delivered: {}\n", printable(&error.to_string())),
    });
    let has_failed = outcomes.iter().any(|(_, outcome)| outcome.is_err());
    Ok((lines.collect(), ExitCode::from(u8::from(has_failed))))
}
