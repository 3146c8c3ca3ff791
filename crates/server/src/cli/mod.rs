//! The program that people and scripts call: runs a server, or answers a question.
//!
//! This is part of the library, so that the binary does not compile the server a second time.
//!
//! May use all crates, and the rest of this one.

mod access;
mod alerts;
mod audit;
mod connect;
mod doctor;
mod init;
mod migrate;
mod missing;
mod moving;
mod page;
mod print;
mod quota;
mod runbook;
mod temporal;
mod web_ui;
mod why;

use std::io::{IsTerminal, Write, stderr, stdout};
use std::process::ExitCode;

use clap::error::ErrorKind;

use crate::config::{AlertsCommand, Command, CommandLine, Tool, explain};
use crate::run;

/// Does what the command line says, and returns the exit code of the process.
pub fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().collect();
    let line = match CommandLine::read(arguments.clone()) {
        Ok(line) => line,
        Err(error) if is_help(&error) => {
            let _ = error.print();
            return ExitCode::SUCCESS;
        }
        Err(error) => return refuse(&explain(&error, &arguments)),
    };
    let tool = match line.command {
        Command::Serve(serve) => {
            let (dev, test) = serve.settings();
            return run::serve_until_stopped(dev, test.as_ref(), &line.from_file);
        }
        Command::Tool(tool) => tool,
    };
    match answer(&tool) {
        Ok((text, code)) => {
            // If nobody reads it, there is nobody to tell.
            let _ = stdout().write_all(text.as_bytes());
            code
        }
        Err(message) => refuse(&format!("error: {}", line.from_file.locate(&message))),
    }
}

fn is_help(error: &clap::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::DisplayHelp
            | ErrorKind::DisplayVersion
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    )
}

fn refuse(message: &str) -> ExitCode {
    let _ = writeln!(stderr(), "{message}");
    ExitCode::FAILURE
}

/// The whole output of a tool, and its exit code.
fn answer(tool: &Tool) -> Result<(String, ExitCode), String> {
    let is_plain = std::env::var_os("NO_COLOR").is_some() || !stdout().is_terminal();
    let look = page::Look { colours: !is_plain };
    match tool {
        Tool::Init(flags) => {
            Ok((init::init(flags).map_err(|error| error.to_string())?, ExitCode::SUCCESS))
        }
        Tool::Why(why) => Ok((wait_for(why::why(why, look))??, ExitCode::SUCCESS)),
        Tool::Access(asked) => Ok((wait_for(access::access(asked, look))??, ExitCode::SUCCESS)),
        Tool::Quota(asked) => Ok((wait_for(quota::quota(asked, look))??, ExitCode::SUCCESS)),
        Tool::Audit(asked) => {
            wait_for(audit::audit(asked, look))??;
            Ok((String::new(), ExitCode::SUCCESS))
        }
        Tool::Doctor(flags) => {
            let findings = wait_for(doctor::examine(flags))?;
            let is_urgent = findings.iter().any(doctor::Finding::is_urgent);
            Ok((doctor::page(&findings, look), ExitCode::from(u8::from(is_urgent))))
        }
        Tool::Migrate(flag) => Ok((wait_for(migrate::migrate(flag))??, ExitCode::SUCCESS)),
        Tool::Moving(command) => wait_for(moving::moving(command))?,
        Tool::Runbook { name } => Ok((runbook::text(name.as_deref())?, ExitCode::SUCCESS)),
        Tool::Alerts(AlertsCommand::Test(dev)) => wait_for(alerts::test(dev))?,
        Tool::Completions { shell } => {
            let mut script = Vec::new();
            let mut command = CommandLine::complete();
            clap_complete::generate(*shell, &mut command, "steadfast", &mut script);
            Ok((String::from_utf8_lossy(&script).into_owned(), ExitCode::SUCCESS))
        }
    }
}

fn wait_for<T>(answer: impl Future<Output = T>) -> Result<T, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| format!("the network cannot be used: {error}"))?;
    Ok(runtime.block_on(answer))
}
