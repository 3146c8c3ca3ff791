//! Locks that ignore poisoning: the data that they guard is consistent after each statement.

pub use std::sync::Mutex;
use std::sync::{MutexGuard, PoisonError};

/// Takes a lock, even if a thread has panicked while it held the lock.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
