//! The events of the console, in the place of signals.

use std::io;

use tokio::signal::windows::{CtrlBreak, CtrlC, CtrlClose, ctrl_break, ctrl_c, ctrl_close};

pub struct Signal(Source);

enum Source {
    Interrupt(CtrlC),
    Terminate(CtrlBreak, CtrlClose),
    Never,
}

impl Signal {
    pub fn interrupt() -> io::Result<Self> {
        Ok(Self(Source::Interrupt(ctrl_c()?)))
    }

    /// Ctrl-Break, or the console closes. After the latter, Windows waits only five seconds.
    pub fn terminate() -> io::Result<Self> {
        Ok(Self(Source::Terminate(ctrl_break()?, ctrl_close()?)))
    }

    pub fn hangup() -> io::Result<Self> {
        Ok(Self(Source::Never))
    }

    pub fn quit() -> io::Result<Self> {
        Ok(Self(Source::Never))
    }

    pub fn user_defined2() -> io::Result<Self> {
        Ok(Self(Source::Never))
    }

    pub async fn recv(&mut self) -> Option<()> {
        match &mut self.0 {
            Source::Interrupt(key) => key.recv().await,
            Source::Terminate(key, close) => tokio::select! {
                event = key.recv() => event,
                event = close.recv() => event,
            },
            Source::Never => std::future::pending().await,
        }
    }
}

pub fn ignores_hangups() -> bool {
    false
}

pub fn survive_file_size_limits() -> io::Result<()> {
    Ok(())
}
