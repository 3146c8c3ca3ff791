//! Writes all that a store has into an export.

use std::io::{Write, stdout};
use std::ops::ControlFlow;
use std::path::Path;

use store::{ExecutionKey, Part};

use super::counts::Counts;
use super::error::MoveError;
use super::format::Writer;
use super::new_file::NewFile;
use super::notes::UNFINISHED;
use super::place::Place;
use super::progress::{Progress, Watched};

/// Exports to a file, or to the standard output. With `is_live`, servers may use the store.
///
/// # Errors
/// Then there is no file, and readers refuse what the standard output has got.
pub async fn export(
    place: &Place,
    file: Option<&Path>,
    is_live: bool,
    may_overwrite: bool,
    progress: &dyn Progress,
) -> Result<Counts, MoveError> {
    let Some(file) = file else { return write(place, is_live, stdout().lock(), progress).await };
    let new = NewFile::create(file, may_overwrite)?;
    let counts = write(place, is_live, new.file(), progress).await?;
    new.finish()?;
    Ok(counts)
}

async fn write(
    place: &Place,
    is_live: bool,
    out: impl Write,
    progress: &dyn Progress,
) -> Result<Counts, MoveError> {
    progress.begin("Exporting", place.size());
    let out = Watched::new(out, |bytes| progress.reach(bytes));
    let (mut writer, mut counts, mut journal) =
        (Writer::new(out), Counts::default(), Journal::default());
    let mut written = Ok(());
    let mut take = |part: Part| {
        if matches!(&part, Part::Note(key, _) if key == UNFINISHED) {
            return Err(MoveError::Unfinished(place.to_string()));
        }
        journal.follow(&part)?;
        counts.add(&part);
        writer.add(part).map_err(MoveError::Output)
    };
    let mut sink = |part| {
        written = take(part);
        if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let dumped =
        if is_live { place.dump_live(&mut sink).await } else { place.dump(&mut sink).await };
    match dumped {
        Ok(true) => written?,
        Ok(false) => return Err(MoveError::NoStore(place.to_string())),
        Err(MoveError::InUse(place)) => return Err(MoveError::Live(place)),
        Err(error) => return Err(error),
    }
    journal.check_begun()?;
    writer.finish().map_err(MoveError::Output)?;
    Ok(counts)
}

/// The journal that is being exported. No store would accept one with a gap, and the operator should know that before the move.
#[derive(Default)]
struct Journal {
    key: Option<ExecutionKey>,
    last: u64,
}

impl Journal {
    fn follow(&mut self, part: &Part) -> Result<(), MoveError> {
        match part {
            Part::Execution(next) => {
                self.check_begun()?;
                *self = Self { key: Some(next.key.clone()), last: 0 };
            }
            Part::Record(record) => {
                self.last += 1;
                self.check(record.seq == self.last)?;
            }
            Part::Note(..)
            | Part::Epoch(..)
            | Part::Entry(..)
            | Part::Audit(_)
            | Part::OwnedRow(..) => {}
        }
        Ok(())
    }

    fn check_begun(&self) -> Result<(), MoveError> {
        self.check(self.last > 0)
    }

    fn check(&self, is_whole: bool) -> Result<(), MoveError> {
        match &self.key {
            Some(ExecutionKey { id, run_id, .. }) if !is_whole => Err(MoveError::Refused(format!(
                "the run {run_id} of {id:?} has lost records; delete it, or restore a backup"
            ))),
            _ => Ok(()),
        }
    }
}
