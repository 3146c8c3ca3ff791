//! Stores passwords as Argon2id hashes, with the parameters that OWASP recommends: 19 MiB and two passes.

use std::sync::Arc;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use base::secret::random_bytes;
use engine::values::rejection::Rejection;
use tokio::sync::Semaphore;

/// In characters.
const LENGTH_MIN: usize = 12;
const LENGTH_MAX: usize = 256;

/// Checks a password that somebody wants to set.
///
/// # Errors
/// INVALID_ARGUMENT if it is too short or too long.
pub fn check_new(password: &str) -> Result<(), Rejection> {
    if (LENGTH_MIN..=LENGTH_MAX).contains(&password.chars().count()) {
        return Ok(());
    }
    let text = format!("A password must have {LENGTH_MIN} to {LENGTH_MAX} characters.");
    Err(Rejection::InvalidArgument(text))
}

/// Computes one hash at a time, so that sign-ins cannot take all cores or much memory.
pub struct Passwords(Arc<Semaphore>);

impl Default for Passwords {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(1)))
    }
}

impl Passwords {
    /// The hash with its salt and its parameters, as a PHC string.
    ///
    /// # Errors
    /// If the hash cannot be computed.
    pub async fn hash(&self, password: &str) -> Result<String, Rejection> {
        let password = password.to_owned();
        let hash = self.in_turn(move || hash(&password)).await.flatten();
        hash.ok_or_else(|| Rejection::Internal("a password cannot be hashed".to_owned()))
    }

    /// Whether a password has this hash. Without a hash, the check takes as long, so that its duration does not show which
    /// users exist.
    pub async fn matches(&self, password: &str, stored: Option<&str>) -> bool {
        let password: String = password.chars().take(LENGTH_MAX + 1).collect();
        let stored = stored.and_then(|stored| PasswordHash::new(stored).ok());
        let check = move || match stored {
            Some(stored) => Argon2::default().verify_password(password.as_bytes(), &stored).is_ok(),
            None => {
                std::hint::black_box(hash(&password));
                false
            }
        };
        self.in_turn(check).await.unwrap_or(false)
    }

    async fn in_turn<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        // The thread keeps the permit, because it goes on when the caller disconnects.
        let permit = Arc::clone(&self.0).acquire_owned().await.ok()?;
        let done = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work()
        });
        done.await.ok()
    }
}

fn hash(password: &str) -> Option<String> {
    let salt = random_bytes::<16>();
    let hash = Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
    hash.ok().map(|hash| hash.to_string())
}
