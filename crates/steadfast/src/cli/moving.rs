//! `steadfast export`, `import`, `backup` and `restore`.

use std::io::{IsTerminal as _, stdin, stdout};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;

use transfer::temporal::{Report, Source};
use transfer::{MoveError, Place, backup, export, temporal};

use super::bar::Bar;
use super::connect::{connect_with_hint, failure};
use super::context::remark;
use super::json::{Json, document, object};
use super::summary;
use crate::config::moving::{Backup, Export, Import, Moving, Restore, StoreFlags};
use crate::config::{FlagError, TextOrJson};

/// The whole output, and the exit code.
pub(super) async fn moving(command: &Moving) -> Result<(String, ExitCode), MoveError> {
    let succeeded = |text| (text, ExitCode::SUCCESS);
    match command {
        Moving::Export(asked) => export(asked).await.map(succeeded),
        Moving::Import(asked) => import(asked).await,
        Moving::Backup(asked) => back_up(asked).map(succeeded),
        Moving::Restore(asked) => restore(asked).map(succeeded),
    }
}

fn wrong_flags(error: FlagError) -> MoveError {
    MoveError::Refused(error.to_string())
}

fn chosen(output: TextOrJson, json: &Json, text: String) -> String {
    if output == TextOrJson::Json { document(json) } else { text }
}

async fn export(asked: &Export) -> Result<String, MoveError> {
    let (place, file) = (place(&asked.store, None)?, named(asked.file.as_deref()));
    if asked.undo_move {
        export::set_moved(&place, false).await?;
        let json = object! { "store": place.to_string() };
        return Ok(chosen(asked.output, &json, format!("Servers can now start on {place}.\n")));
    }
    if file.is_none() && stdout().is_terminal() {
        return Err(refused("name a file for the export, or pipe it into `steadfast import`"));
    }
    if file.is_none() && asked.output == TextOrJson::Json {
        return Err(refused(
            "-o json needs a file for the export, which would take the standard output",
        ));
    }
    // An import at the other end of a pipe draws its own bar on the same line.
    let is_piped = file.is_none() && !Path::new("/dev/stdout").is_file();
    let bar = if is_piped { Bar::hidden() } else { Bar::new() };
    let buckets = asked.buckets.open().map_err(wrong_flags)?;
    let source = export::Source { place: &place, buckets, is_live: asked.live, moves: asked.moves };
    let counts = export::export(source, file, asked.overwrite, &bar).await?;
    bar.end();
    if asked.moves {
        remark(&format!("No server starts on {place} until `steadfast export --undo-move`.\n"));
    }
    let archived = place.in_buckets().await.unwrap_or_default().archived_runs;
    remark(&summary::of_archives(archived));
    // That import may still fail, and a report from here would read like its success.
    let Some(file) = file.map(|file| file.display().to_string()) else { return Ok(String::new()) };
    let json = object! {
        "store": place.to_string(), "file": file, "counts": summary::json(&counts),
        "archivedRuns": archived,
    };
    Ok(chosen(asked.output, &json, format!("Exported {place} to {file}:\n{counts}")))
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
        let was_unfinished = temporal::accept_partial(&place).await?;
        let text = match was_unfinished {
            true => format!("Servers can now start on {place}.\n"),
            false => format!("{place} has no unfinished import.\n"),
        };
        chosen(
            asked.output,
            &object! { "store": place.to_string(), "wasUnfinished": was_unfinished },
            text,
        )
    } else if file.is_none() && stdin().is_terminal() {
        return Err(refused("name the file of an export, pipe one in, or pass --from-temporal"));
    } else {
        let bar = Arc::new(Bar::new());
        let counts = transfer::import::import(&place, file, bar.clone()).await;
        bar.end();
        let (counts, file) = (counts?, file.map(|file| file.display().to_string()));
        let json =
            object! { "store": place.to_string(), "file": file, "counts": summary::json(&counts) };
        chosen(asked.output, &json, format!("Imported into {place}:\n{counts}"))
    };
    Ok((text, ExitCode::SUCCESS))
}

async fn import_from_temporal(
    asked: &Import,
    place: &Place,
) -> Result<(String, ExitCode), MoveError> {
    let remote = asked.remote.clone();
    let client = connect_with_hint(&remote, "--address names another").await;
    let client = client.map_err(|error| MoveError::Temporal(error.to_string()))?;
    let source = Source::new(client, move |status| failure(&remote, status)).await?;
    let progress = |report: &Report| remark(&format!("{} ...\n", summary::totals(report)));
    let reports =
        temporal::import(&source, &asked.namespaces, place, asked.terminate_source, &progress)
            .await?;
    let is_complete = reports.iter().all(|report| report.problems.is_empty());
    let mut text = format!("Imported from {} into {place}:\n", asked.remote.address);
    text.extend(reports.iter().map(summary::of_namespace));
    if !is_complete {
        text += "The import is not complete, so no server starts on this store. Solve the problems and run it again, or\n\
                 accept them with `steadfast import --accept-partial`.\n";
    } else if asked.terminate_source {
        text += "On the Temporal server, the copied workflows are terminated, and the schedules are paused.\n";
    } else {
        text += "The Temporal server can still run this work. To end it there, repeat the import with --terminate-source.\n";
    }
    let namespaces = Vec::from_iter(reports.iter().map(summary::json_of_namespace));
    let json =
        object! { "store": place.to_string(), "isComplete": is_complete, "namespaces": namespaces };
    Ok((chosen(asked.output, &json, text), ExitCode::from(u8::from(!is_complete))))
}

fn back_up(asked: &Backup) -> Result<String, MoveError> {
    let database = database(&asked.store, "pg_dump")?;
    let copy = backup::back_up(&database, &asked.file, asked.overwrite, &Bar::new())?;
    let (store, file) = (database.display().to_string(), asked.file.display().to_string());
    let text = format!("Backed up {store} to {file}: {}", summary::of_copy(&copy));
    let text = text + &summary::of_cold_backup(copy.in_buckets);
    let json = object! {
        "store": store, "file": file, "isDamaged": copy.is_damaged(),
        "counts": copy.counts.as_ref().map(summary::json), "coldPacks": copy.in_buckets.packs(),
    };
    Ok(chosen(asked.output, &json, text))
}

fn restore(asked: &Restore) -> Result<String, MoveError> {
    let database = database(&asked.store, "pg_restore")?;
    let backup::Restored { copy, kept } =
        backup::restore(&asked.file, &database, asked.replace, &Bar::new())?;
    let (store, file) = (database.display().to_string(), asked.file.display().to_string());
    let kept = Vec::from_iter(kept.iter().map(|file| file.display().to_string()));
    let mut text = format!("Restored {store} from {file}: {}", summary::of_copy(&copy));
    text += "If this is only a copy, start its server with --trial, or it calls the apps of the original.\n";
    text += &summary::of_cold_restore(copy.in_buckets);
    text.extend(kept.iter().map(|file| format!("What was there before is in {file}.\n")));
    let json = object! {
        "store": store, "file": file, "isDamaged": copy.is_damaged(),
        "counts": copy.counts.as_ref().map(summary::json), "kept": kept,
        "coldPacks": copy.in_buckets.packs(),
    };
    Ok(chosen(asked.output, &json, text))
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
            return Err(wrong_flags(FlagError::ExcludeEachOther("--db-filename", "--store")));
        }
        (Some(_), true) => flags.db_filename == variable,
        (_, is_set) => is_set,
    };
    let address = if is_postgres { flags.postgres.address().map_err(wrong_flags)? } else { None };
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
