//! The log of a job. Its lines have numbers, and the job knows which of them count.

use proto::steadfast::jobs::v1::{ClearLogs, Log};

use crate::jobs::job::OpenJob;
use crate::jobs::transaction::{Decided, PAGE, Transaction};

impl Transaction<'_> {
    /// Returns the number of lines.
    pub(super) fn log(&mut self, log: &Log) -> Decided<u64> {
        let mut job = self.job(&log.id)?;
        self.put_text(
            self.keys(job.queue).log(job.number).number(job.stored.end_line).done(),
            &log.line,
        );
        job.stored.end_line += 1;
        self.keep_lines(&mut job, if log.keep == 0 { u64::MAX } else { log.keep });
        Ok(job.stored.end_line - job.stored.first_line)
    }

    pub(super) fn clear_logs(&mut self, clear: &ClearLogs) -> Decided<()> {
        let queue = &self.operation.queue;
        if let Some(mut job) = self.find_in(queue, &clear.id)? {
            self.keep_lines(&mut job, clear.keep);
        }
        Ok(())
    }

    /// Saves the job.
    fn keep_lines(&mut self, job: &mut OpenJob, count: u64) {
        let first = job.stored.end_line.saturating_sub(count).max(job.stored.first_line);
        // Further lines stay as rows that nobody reads, until the job is removed.
        for line in (job.stored.first_line..first).take(5 * PAGE) {
            self.remove(self.keys(job.queue).log(job.number).number(line).done());
        }
        job.stored.first_line = first;
        self.save(job);
    }
}
