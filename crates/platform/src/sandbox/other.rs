//! What macOS and Windows have in the place of `linux`. Neither lets a process without privileges redirect another one's connections.

use std::io;
use std::net::SocketAddr;

use tokio::process::{Child, Command};

use crate::processes::ProcessTree;

pub enum Sandbox {}

impl Sandbox {
    pub fn new(_: impl Fn(SocketAddr) -> Option<SocketAddr> + Send + 'static) -> io::Result<Self> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "only Linux can enforce that"))
    }

    pub fn spawn(&self, _: Command) -> io::Result<(Child, ProcessTree)> {
        match *self {}
    }

    pub fn refusals(&self) -> Vec<String> {
        match *self {}
    }
}
