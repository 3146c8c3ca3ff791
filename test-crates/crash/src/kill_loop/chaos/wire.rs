//! A network that can fall silent. It keeps all connections open and all bytes, as TCP does while packets are lost.

use std::io;
use std::net::Ipv4Addr;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

#[derive(Clone, Copy)]
struct State {
    target: u16,
    is_cut: bool,
}

/// Passes connections on to another port of loopback, until it is dropped.
pub(super) struct Wire {
    pub(super) port: u16,
    state: watch::Sender<State>,
    _task: JoinSet<()>,
}

impl Wire {
    pub(super) async fn to(target: u16) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let (state, states) = watch::channel(State { target, is_cut: false });
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(pass_on(client, states.clone()));
            }
        });
        Ok(Self { port, state, _task: task })
    }

    pub(super) fn cut(&self, is_cut: bool) {
        self.state.send_modify(|state| state.is_cut = is_cut);
    }

    /// New connections go to this port.
    pub(super) fn switch_to(&self, target: u16) {
        self.state.send_modify(|state| state.target = target);
    }
}

async fn pass_on(mut client: TcpStream, mut states: watch::Receiver<State>) -> io::Result<()> {
    let target = whole(&mut states).await?.target;
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, target)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((requests, to_client), (answers, to_server)) = (client.split(), server.split());
    tokio::try_join!(copy(requests, to_server, states.clone()), copy(answers, to_client, states))
        .map(drop)
}

async fn copy(
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    mut states: watch::Receiver<State>,
) -> io::Result<()> {
    let mut buffer = vec![0; 1 << 16];
    loop {
        let size = from.read(&mut buffer).await;
        whole(&mut states).await?;
        match size? {
            0 => return to.shutdown().await,
            size => to.write_all(&buffer[..size]).await?,
        }
    }
}

/// Waits until the wire is not cut.
async fn whole(states: &mut watch::Receiver<State>) -> io::Result<State> {
    states.wait_for(|state| !state.is_cut).await.map(|state| *state).map_err(io::Error::other)
}
