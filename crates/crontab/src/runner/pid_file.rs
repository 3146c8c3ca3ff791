//! A file for each line that runs. It tells the machine's other runners, and the successor of a dead one, which processes the
//! command has, and how it has ended.
//!
//! A runner locks the file only while it decides or writes, so a frozen runner does not keep a line for ever. Without a file, a
//! command still runs, under the job's lock and the watchdog: it may be the one that makes room on a full disk.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use nix::unistd::geteuid;
use proto::steadfast::jobs::v1::Job;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use super::mail::Mail;
use super::process::End;
use super::session::{Identity, PID_SPACE, POLL_EVERY, Session};

/// It stays the same if the job loses its runner.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct AttemptId {
    pub job: String,
    added_at: i64,
    attempts_made: u32,
}

impl AttemptId {
    pub(super) fn of(job: &Job) -> Self {
        Self { job: job.id.clone(), added_at: job.added_at, attempts_made: job.attempts_made }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Record {
    pub attempt: AttemptId,
    pub token: String,
    pub runner: Identity,
    pub watchdog: Identity,
    /// The command's first process.
    pub leader: Identity,
    /// How often runners have taken the job.
    pub starts: u32,
    pub end: Option<End>,
    /// The output, from the end of the command until the server has taken it.
    #[serde(default)]
    pub mail: Option<Mail>,
    #[serde(default)]
    pub forbids_rerun: bool,
}

/// Those of one crontab.
pub(super) struct PidFiles {
    folder: PathBuf,
    prefix: String,
}

impl PidFiles {
    pub(super) fn of(queue_id: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("steadfast-cron-{}", geteuid()));
        Self { folder, prefix: hash(queue_id) }
    }

    /// The same for all runners that have these files, and see the processes in them.
    pub(super) fn machine(&self, hostname: &str) -> String {
        hash(&format!("{hostname} {} {}", *PID_SPACE, self.folder.display()))
    }

    /// If the commands of a line may overlap, each `job` has its own.
    pub(super) fn of_line(&self, line: &str, job: Option<&str>) -> PidFile {
        let name = hash(&format!("{line}\n{}", job.unwrap_or_default()));
        PidFile(self.folder.join(format!("{}-{name}", self.prefix)))
    }

    pub(super) fn all(&self) -> Vec<PidFile> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let own = entries.filter(|it| it.file_name().to_string_lossy().starts_with(&self.prefix));
        own.map(|entry| PidFile(entry.path())).collect()
    }
}

fn hash(text: &str) -> String {
    let digest = digest(&SHA256, text.as_bytes());
    let number = digest.as_ref()[..16].iter().fold(0, |sum, byte| (sum << 8) | u128::from(*byte));
    format!("{number:032x}")
}

pub(super) struct PidFile(PathBuf);

impl PidFile {
    /// `None` while the line is busy. The caller must have the lock of this attempt's job.
    pub(super) async fn lock_for(&self, attempt: &AttemptId) -> Option<LockedFile> {
        let mut locked = self.try_lock().unwrap_or_else(|error| {
            warn(&self.0, &error);
            Some(LockedFile { path: self.0.clone(), file: None, record: None })
        })?;
        locked.make_way(Some(attempt)).await.then_some(locked)
    }

    /// The record of a runner that has died, as soon as its command has ended.
    pub(super) async fn abandoned(&self) -> Option<Record> {
        loop {
            let mut locked = self.lock().await?;
            let record = locked.record.clone().filter(|it| it.runner.has_died_here())?;
            if locked.make_way(None).await {
                return Some(record);
            }
            drop(locked);
            sleep(POLL_EVERY).await;
        }
    }

    /// Changes nothing if another runner has taken the line over.
    pub(super) async fn update(&self, record: &Record) {
        if let Some(mut locked) = self.lock().await
            && locked.record.as_ref().is_some_and(|old| old.leader == record.leader)
        {
            match record.end {
                Some(End::Interrupted(_)) => locked.record = None,
                _ => locked.write(record),
            }
        }
    }

    pub(super) async fn remove(&self, token: &str) {
        if let Some(mut locked) = self.lock().await {
            locked.record.take_if(|record| record.token == token && record.end.is_some());
        }
    }

    async fn lock(&self) -> Option<LockedFile> {
        loop {
            if let Some(locked) = self.try_lock().ok()? {
                return Some(locked);
            }
            sleep(POLL_EVERY).await;
        }
    }

    fn try_lock(&self) -> io::Result<Option<LockedFile>> {
        // The system may clean the folder away at any time.
        self.0.parent().map_or(Ok(()), make_private_folder)?;
        let file =
            File::options().read(true).write(true).create(true).truncate(false).open(&self.0)?;
        match file.try_lock() {
            Err(TryLockError::Error(error)) => return Err(error),
            Ok(()) if file.metadata()?.nlink() > 0 => {}
            _ => return Ok(None),
        }
        // The rest of a longer record may follow.
        let mut records = serde_json::Deserializer::from_reader(io::BufReader::new(&file));
        let record = Record::deserialize(&mut records).ok();
        Ok(Some(LockedFile { path: self.0.clone(), file: Some(file), record }))
    }
}

/// Whoever can write a record can have processes killed.
fn make_private_folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)?;
    let found = fs::symlink_metadata(path)?;
    if found.is_dir() && found.uid() == geteuid().as_raw() && found.mode() & 0o022 == 0 {
        Ok(())
    } else {
        Err(io::Error::other("another user can write to its folder"))
    }
}

fn warn(path: &Path, error: &io::Error) {
    let path = path.display();
    tracing::warn!("{path} cannot be written: {error}; TMPDIR can name another place");
}

/// A locked file. It is removed in the end if it has no record.
pub(super) struct LockedFile {
    path: PathBuf,
    file: Option<File>,
    record: Option<Record>,
}

impl LockedFile {
    /// Ends the recorded command if its runner has died, or has lost the job to `attempt`. Returns whether the line is free.
    async fn make_way(&mut self, attempt: Option<&AttemptId>) -> bool {
        let Some(record) = self.record.as_ref().filter(|it| it.end.is_none()) else { return true };
        let (session, is_orphan) = (Session(record.leader.pid), !record.runner.is_alive());
        if session.is_alive() {
            if is_orphan && record.watchdog.is_alive() {
                return false;
            }
            // Without the leader, the session's number may be that of strangers by now.
            if record.leader.exists() {
                if !is_orphan && attempt.is_none_or(|it| it.job != record.attempt.job) {
                    return false;
                }
                session.end().await;
            }
        }
        self.record = None;
        true
    }

    /// The record of a command that has ended, if it has run for this very attempt.
    pub(super) fn unreported(&self, job: &Job) -> Option<Record> {
        let is_same = |it: &&Record| it.attempt == AttemptId::of(job) && job.attempts_started > 1;
        self.record.as_ref().filter(is_same).filter(|it| it.end.is_some()).cloned()
    }

    pub(super) fn write(mut self, record: &Record) {
        let Some(file) = &self.file else { return };
        let text = serde_json::to_vec(record).map_err(io::Error::from);
        let written = text.and_then(|text| file.write_all_at(&text, 0));
        self.record = written.inspect_err(|it| warn(&self.path, it)).ok().map(|()| record.clone());
    }
}

impl Drop for LockedFile {
    fn drop(&mut self) {
        let Some(file) = &self.file else { return };
        if self.record.is_none() {
            let _ = fs::remove_file(&self.path);
        }
        // A process that is being started has a copy of the descriptor, so closing is not enough.
        let _ = file.unlock();
    }
}
