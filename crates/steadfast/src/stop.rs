//! The signals that stop the server.
//!
//! A separate thread receives them, so that a server whose threads are all busy reacts, too. This thread ends the
//! process if the server does not stop in time. All acknowledged work is durable by then, so nothing is lost.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use platform::signals::{Signal, ignores_hangups};
use tokio::sync::oneshot;

use crate::output::Output;

/// How long the server may take to stop, besides its [`Extension`]: longer than open calls may go on, shorter than the ten seconds
/// after which containers are killed.
const STOP_MAX: Duration = Duration::from_secs(8);

/// The process's exit code when a second signal ends it.
const INTERRUPTED: i32 = 130;
/// The exit code when the server has not stopped in time.
const LATE: i32 = 1;

/// The server sets this if it needs more time, because calls to apps are under way.
pub(crate) type Extension = Arc<OnceLock<Duration>>;

/// Watches for signals. At the first one, `prepare` runs without a time limit, and then the receiver gets a message. From now on, no
/// signal is missed, and none ends the process directly, so call this before the server takes requests.
///
/// # Errors
/// Signals cannot be received, or no thread can be started.
pub(crate) fn watch(
    log: Output,
    prepare: impl Future<Output = ()> + Send + 'static,
) -> std::io::Result<oneshot::Receiver<Extension>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut signals = {
        let _entered = runtime.enter();
        StopSignals::watch()?
    };
    let (tell, told) = oneshot::channel();
    std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let code =
            runtime.block_on(supervise(async || signals.next().await, prepare, tell, STOP_MAX));
        log.finish();
        std::process::exit(code);
    })?;
    Ok(told)
}

/// Passes the first signal on. If the process has not ended by itself after that, returns the exit code to end it with.
async fn supervise(
    mut signal: impl AsyncFnMut(),
    prepare: impl Future<Output = ()>,
    tell: oneshot::Sender<Extension>,
    timeout: Duration,
) -> i32 {
    signal().await;
    tracing::info!("stopping");
    tokio::select! {
        biased;
        () = prepare => {}
        () = signal() => return INTERRUPTED,
    }
    // The server may have failed to start meanwhile; then it ends anyway.
    let extension = Extension::default();
    let _ = tell.send(Arc::clone(&extension));
    let late = async {
        tokio::time::sleep(timeout).await;
        tokio::time::sleep(extension.get().copied().unwrap_or_default()).await;
    };
    tokio::select! {
        // A second signal means that the operator does not want to wait.
        () = signal() => INTERRUPTED,
        () = late => {
            tracing::warn!("the server has not stopped in time; ending the process");
            LATE
        }
    }
}

/// Watches for the end of the terminal. Under `nohup` it never returns, and child processes go on ignoring the signal, too.
pub(crate) fn hangup() -> std::io::Result<impl Future<Output = Option<()>>> {
    let signal = (!ignores_hangups()).then(Signal::hangup).transpose()?;
    Ok(async {
        match signal {
            Some(mut signal) => signal.recv().await,
            None => std::future::pending().await,
        }
    })
}

pub(crate) struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
    /// The images of php-fpm and nginx stop their containers with it.
    quit: Signal,
}

impl StopSignals {
    pub(crate) fn watch() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: Signal::interrupt()?,
            terminate: Signal::terminate()?,
            quit: Signal::quit()?,
        })
    }

    pub(crate) async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            _ = self.quit.recv() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc;

    use super::*;

    /// The server gets one message to stop. If it never stops, a second signal or the time limit ends the process.
    #[tokio::test]
    async fn the_process_ends_also_when_the_server_does_not() {
        const DAY: Duration = Duration::from_secs(24 * 3600);
        for (signals, timeout, code) in [(2, DAY, INTERRUPTED), (1, Duration::ZERO, LATE)] {
            let (send, mut receive) = mpsc::unbounded_channel::<()>();
            let (tell, told) = oneshot::channel();
            let signal = async || {
                receive.recv().await.unwrap();
            };
            send.send(()).unwrap();
            let server = async {
                told.await.unwrap();
                for _ in 1..signals {
                    send.send(()).unwrap();
                }
            };
            let (ended, ()) = tokio::join!(supervise(signal, async {}, tell, timeout), server);
            assert_eq!(ended, code);
        }
    }
}
