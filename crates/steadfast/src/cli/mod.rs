//! The program that people and scripts call: runs a server, or answers a question.
//!
//! This is part of the library, so that the binary does not compile the server a second time.
//!
//! May use all crates, and the rest of this one.

mod access;
mod activity;
mod advice;
mod alerts;
mod any_id;
mod audit;
mod bar;
mod cold;
mod connect;
mod context;
mod cron;
mod data;
mod doctor;
mod error;
mod event;
mod find;
mod function;
mod health;
mod init;
mod job;
mod json;
mod listing;
mod logs;
mod many;
mod mcp;
mod migrate;
mod missing;
mod moving;
mod page;
mod payloads;
mod print;
mod project;
mod quota;
mod replay;
mod retention;
mod runbook;
mod schedule;
mod site;
mod status;
mod summary;
mod table;
mod web_ui;
mod why;
mod words;
mod workers;
mod workflow;

use std::ffi::OsString;
use std::io::{IsTerminal, Write, stderr, stdout};
use std::process::ExitCode;

use clap::error::ErrorKind;

use self::context::Context;
use self::error::{CommandError, Result};
use crate::config::work::Work;
use crate::config::{AlertsCommand, Command, CommandLine, Tool, explain, short_help};
use crate::run;

/// The exit code of a command that has worked, and has found something stuck or has failed for some of many. An error has 1.
const NEEDS_ATTENTION: u8 = 2;

/// Does what the command line says, and returns the exit code of the process.
pub fn main() -> ExitCode {
    if let Some(code) = platform::init::run_if_init() {
        return code;
    }
    platform::terminal::enable_colours();
    let arguments: Vec<_> = std::env::args_os().collect();
    let refuse = |message: &str| refuse(message, &arguments);
    let line = match CommandLine::read(arguments.clone()) {
        Ok(line) => line,
        Err(error) if is_help(&error) => {
            print_help(&error, &arguments);
            return ExitCode::SUCCESS;
        }
        // The parser takes a variable such as TEMPORAL_ADDRESS for an argument, and then shows no help by itself.
        Err(error) if error.kind() == ErrorKind::MissingSubcommand && arguments.len() == 2 => {
            return refuse(short_help(&arguments).to_string().trim_end());
        }
        Err(error) => return refuse(&explain(&error, &arguments)),
    };
    for warning in &line.warnings {
        context::remark(&format!("warning: {}\n", page::printable(warning)));
    }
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
        Err(error) => refuse(&format!("error: {}", line.from_file.locate(&error.to_string()))),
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

fn print_help(error: &clap::Error, arguments: &[OsString]) {
    let is_short = match error.kind() {
        ErrorKind::DisplayHelp => arguments.iter().all(|word| word != "--help" && word != "help"),
        kind => kind == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
    };
    if !is_short {
        // If nobody reads it, there is nobody to tell.
        let _ = error.print();
        return;
    }
    let help = short_help(arguments);
    let _ = match error.use_stderr() {
        true => write!(stderr(), "{help}"),
        false if style().colours => write!(stdout(), "{}", help.ansi()),
        false => write!(stdout(), "{help}"),
    };
}

fn style() -> page::Style {
    page::Style { colours: std::env::var_os("NO_COLOR").is_none() && stdout().is_terminal() }
}

fn refuse(message: &str, arguments: &[OsString]) -> ExitCode {
    let _ = writeln!(stderr(), "{message}");
    let is_replay = arguments.get(1).is_some_and(|command| command == "replay");
    if is_replay { ExitCode::from(replay::INCOMPLETE) } else { ExitCode::FAILURE }
}

/// The whole output of a tool, and its exit code.
fn answer(tool: &Tool) -> Result<(String, ExitCode)> {
    let style = style();
    match tool {
        Tool::Init(flags) => Ok((init::init(flags)?, ExitCode::SUCCESS)),
        Tool::Project(asked) => Ok((String::new(), wait_for(project::run(asked))?)),
        Tool::Work(asked) => Ok((String::new(), wait_for(work(asked, style))??)),
        Tool::Cron(asked) if asked.check => Ok((String::new(), cron::check(asked)?)),
        Tool::Cron(asked) if asked.retire => {
            Ok((wait_for(cron::retire(asked))??, ExitCode::SUCCESS))
        }
        Tool::Cron(asked) => Ok((String::new(), cron::serve(asked)?)),
        Tool::Replay(asked) => Ok((String::new(), wait_for(replay::replay(asked, style))??)),
        Tool::Access(asked) => Ok((wait_for(access::access(asked, style))??, ExitCode::SUCCESS)),
        Tool::Quota(asked) => Ok((wait_for(quota::quota(asked, style))??, ExitCode::SUCCESS)),
        Tool::Audit(asked) => {
            wait_for(audit::audit(asked, style))??;
            Ok((String::new(), ExitCode::SUCCESS))
        }
        Tool::Doctor(flags) => {
            let findings = wait_for(doctor::examine(flags))?;
            let is_urgent = findings.iter().any(doctor::Finding::is_urgent);
            let text = match flags.prints_json {
                true => doctor::json(&findings),
                false => doctor::page(&findings, style),
            };
            Ok((text, ExitCode::from(u8::from(is_urgent))))
        }
        Tool::Health(asked) => Ok((wait_for(health::health(asked))??, ExitCode::SUCCESS)),
        Tool::Mcp(flags) => {
            wait_for(mcp::serve(flags))??;
            Ok((String::new(), ExitCode::SUCCESS))
        }
        Tool::Migrate(flag) => Ok((wait_for(migrate::migrate(flag))??, ExitCode::SUCCESS)),
        Tool::Cold(command) => Ok((String::new(), wait_for(cold::cold(command, style))??)),
        Tool::Site(command) => Ok((String::new(), wait_for(site::site(command, style))??)),
        Tool::Moving(command) => Ok(wait_for(moving::moving(command))??),
        Tool::Outbox(crate::config::outbox::OutboxCommand::Sql { schema }) => {
            Ok((store::postgres_outbox::migration(schema), ExitCode::SUCCESS))
        }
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

/// These commands print as they go.
async fn work(asked: &Work, style: page::Style) -> Result<ExitCode> {
    let context = &Context::open(asked.calling(), style).await?;
    let succeeded = |()| ExitCode::SUCCESS;
    match asked {
        Work::Status(asked) => status::status(context, asked).await,
        Work::Why(asked) => why::why(context, asked).await,
        Work::Find(asked) => find::find(context, asked).await.map(succeeded),
        Work::Logs(asked) => logs::logs(context, asked).await.map(succeeded),
        Work::Workflow(asked) => workflow::workflow(context, &asked.command).await,
        Work::Activity(asked) => activity::activity(context, &asked.command).await.map(succeeded),
        Work::Job(asked) => job::job(context, &asked.command).await,
        Work::Event(asked) => event::event(context, &asked.command).await.map(succeeded),
        Work::Function(asked) => function::function(context, &asked.command).await,
        Work::Schedule(asked) => schedule::schedule(context, &asked.command).await,
        Work::Retention(asked) => {
            retention::retention(context, &asked.command).await.map(succeeded)
        }
        Work::Batch(asked) => many::batch(context, &asked.command).await,
    }
}

fn wait_for<T>(answer: impl Future<Output = T>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(CommandError::Network)?;
    Ok(runtime.block_on(answer))
}
