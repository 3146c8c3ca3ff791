//! `steadfast export`, `import`, `backup` and `restore`.

use std::fmt::Write as _;
use std::io::{IsTerminal as _, Write as _, stderr, stdin, stdout};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use prose::counted;
use store::Check;
use transfer::temporal::{Report, Source};
use transfer::{MoveError, Place, backup, temporal};

use super::connect::{connect_with_hint, failure};
use super::page::printable;
use crate::config::moving::{Backup, Export, Import, Moving, Restore, StoreFlags};

/// The whole output, and the exit code.
pub(super) async fn moving(command: &Moving) -> Result<(String, ExitCode), String> {
    let succeeded = |text| (text, ExitCode::SUCCESS);
    let done = match command {
        Moving::Export(asked) => export(asked).await.map(succeeded),
        Moving::Import(asked) => import(asked).await,
        Moving::Backup(asked) => back_up(asked).map(succeeded),
        Moving::Restore(asked) => restore(asked).map(succeeded),
    };
    done.map_err(|error| printable(&error.to_string()))
}

async fn export(asked: &Export) -> Result<String, MoveError> {
    let (place, file) = (place(&asked.store, None)?, named(asked.file.as_deref()));
    if file.is_none() && stdout().is_terminal() {
        return Err(refused("name a file for the export, or pipe it into `steadfast import`"));
    }
    let counts = transfer::export::export(&place, file, asked.live, asked.overwrite).await?;
    match file {
        Some(file) => Ok(format!("Exported {place} to {}:\n{counts}", file.display())),
        // The import at the other end of the pipe may still fail, and a report from here would read like its success.
        None => Ok(String::new()),
    }
}

async fn import(asked: &Import) -> Result<(String, ExitCode), MoveError> {
    let (place, file) =
        (place(&asked.store, asked.cluster_name.clone())?, named(asked.file.as_deref()));
    let sources = [asked.file.is_some(), asked.from_temporal, asked.accept_partial];
    if sources.into_iter().filter(|is_set| *is_set).count() > 1 {
        return Err(refused(
            "a file, --from-temporal and --accept-partial exclude each other: choose one",
        ));
    }
    if asked.from_temporal {
        return import_from_temporal(asked, &place).await;
    }
    let text = if !asked.namespaces.is_empty() {
        return Err(refused("--namespace needs --from-temporal; an export moves as a whole"));
    } else if asked.accept_partial {
        match temporal::accept_partial(&place).await? {
            true => format!("Servers can now start on {place}.\n"),
            false => format!("{place} has no unfinished import.\n"),
        }
    } else if file.is_none() && stdin().is_terminal() {
        return Err(refused("name the file of an export, pipe one in, or pass --from-temporal"));
    } else {
        format!("Imported into {place}:\n{}", transfer::import::import(&place, file).await?)
    };
    Ok((text, ExitCode::SUCCESS))
}

async fn import_from_temporal(
    asked: &Import,
    place: &Place,
) -> Result<(String, ExitCode), MoveError> {
    let remote = asked.remote.clone();
    let client = connect_with_hint(&remote, "--address names another").await;
    let client = client.map_err(MoveError::Temporal)?;
    let source = Source::new(client, move |status| failure(&remote, status)).await?;
    // If nobody reads it, there is nobody to tell.
    let progress = |report: &Report| drop(writeln!(stderr(), "{} ...", totals(report)));
    let reports = temporal::import(&source, &asked.namespaces, place, &progress).await?;
    let mut text = format!("Imported from {} into {place}:\n", asked.remote.address);
    for report in &reports {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {}", totals(report));
        for (label, lines) in [("warning", &report.warnings), ("problem", &report.problems)] {
            for line in lines.iter() {
                let _ = writeln!(text, "    {label}: {}", printable(&line));
            }
        }
    }
    if reports.iter().all(|report| report.problems.is_empty()) {
        return Ok((text, ExitCode::SUCCESS));
    }
    text += "The import is not complete, so no server starts on this store. Solve the problems and run it again, or\n\
             accept them with `steadfast import --accept-partial`.\n";
    Ok((text, ExitCode::FAILURE))
}

fn totals(report: &Report) -> String {
    let Report { namespace, open, closed, known, schedules, .. } = report;
    let known = if *known > 0 {
        format!("; {} taken before", counted(*known, "run"))
    } else {
        String::new()
    };
    let (closed, schedules) = (counted(*closed, "closed run"), counted(*schedules, "schedule"));
    printable(&format!("{namespace}: {}, {closed}, {schedules}{known}", counted(*open, "open run")))
}

fn back_up(asked: &Backup) -> Result<String, MoveError> {
    let database = database(&asked.store, "pg_dump")?;
    let check = backup::back_up(&database, &asked.file, asked.overwrite)?;
    Ok(format!("Backed up {} to {}: {}", database.display(), asked.file.display(), content(&check)))
}

fn restore(asked: &Restore) -> Result<String, MoveError> {
    let database = database(&asked.store, "pg_restore")?;
    let restored = backup::restore(&asked.file, &database, asked.replace)?;
    let kept = restored
        .kept
        .iter()
        .map(|file| format!("What was there before is in {}.\n", file.display()));
    let content = content(&restored.check);
    Ok(format!(
        "Restored {} from {}: {content}{}",
        database.display(),
        asked.file.display(),
        String::from_iter(kept)
    ))
}

fn content(check: &Check) -> String {
    let damage = match check.gaps + check.orphans + check.doubles {
        0 => "",
        _ => {
            "warning: the copy is exact, but some executions in it are damaged; `steadfast doctor` says more.\n"
        }
    };
    format!(
        "{}, {}.\n{damage}",
        counted(check.executions, "execution"),
        counted(check.records, "record")
    )
}

/// `None` for the standard input or output.
fn named(file: Option<&Path>) -> Option<&Path> {
    file.filter(|file| *file != Path::new("-"))
}

/// A move has two places, so a flag counts more than the variable of the other flag.
fn place(flags: &StoreFlags, cluster: Option<String>) -> Result<Place, MoveError> {
    let variable = std::env::var_os("STEADFAST_DB_FILENAME").map(PathBuf::from);
    let is_postgres = match (&flags.db_filename, flags.postgres.is_set()) {
        (Some(_), true) if (flags.db_filename == variable) == flags.postgres.is_from_variable() => {
            return Err(refused("--db-filename and --store exclude each other: choose one"));
        }
        (Some(_), true) => flags.db_filename == variable,
        (_, is_set) => is_set,
    };
    let address =
        if is_postgres { flags.postgres.address().map_err(MoveError::Refused)? } else { None };
    let file = || Place::File(flags.db_filename.clone().unwrap_or_else(|| "steadfast.db".into()));
    Ok(address.map_or_else(file, |address| Place::Postgres { address: Box::new(address), cluster }))
}

/// The SQLite file. `tool` does the same for PostgreSQL.
fn database(flags: &StoreFlags, tool: &str) -> Result<PathBuf, MoveError> {
    match place(flags, None)? {
        Place::File(path) => Ok(path),
        Place::Postgres { .. } => Err(refused(&format!(
            "this command is for SQLite, but --store names PostgreSQL; use {tool} (docs/operate/backup.md#postgresql)"
        ))),
    }
}

fn refused(text: &str) -> MoveError {
    MoveError::Refused(text.to_owned())
}
