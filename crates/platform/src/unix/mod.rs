//! Linux and macOS.

pub mod files;
pub mod init;
pub mod limits;
pub mod permissions;
pub mod processes;
pub mod programs;
pub mod signals;
pub mod terminal;
