//! A network between a client and the database, which fails at a chosen statement, or falls silent.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU16, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

/// What happens to a statement. In each case, the client loses its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// It does not arrive.
    LoseStatement,
    /// It runs to its end, but the client does not hear that.
    LoseAnswer,
    /// It arrives when the test calls [`Relay::deliver_late`].
    Delay,
    /// It runs to its end, but the client hears that the database has crashed on a full disk.
    Panic,
}

/// The protocol's `ErrorResponse` for [`Fault::Panic`].
const PANIC: &[u8] = b"E\0\0\0\x20SPANIC\0VPANIC\0C53100\0Mfull\0\0";

/// Passes connections without TLS on to a port.
pub struct Relay {
    port: u16,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The next fault, and the bytes by which it knows its statement.
    next: Mutex<Option<(Fault, Vec<u8>)>>,
    late: Mutex<Option<(TcpStream, Vec<u8>)>>,
    is_cut: AtomicBool,
    target: AtomicU16,
    /// How many connections it has accepted.
    count: AtomicUsize,
    /// The connections with a lower number pass no bytes.
    silent_below: AtomicUsize,
}

impl Relay {
    pub fn to(port: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Self { port: listener.local_addr().unwrap().port(), shared: Arc::default() };
        relay.point_to(port);
        let shared = Arc::clone(&relay.shared);
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || shared.pass_on(client));
            }
        });
        relay
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn url(&self) -> String {
        format!("postgres://postgres@127.0.0.1:{}/postgres", self.port)
    }

    /// Makes the next statement fail that has these bytes in a parameter.
    pub fn fail(&self, fault: Fault, bytes: &[u8]) {
        *self.shared.next.lock().unwrap() = Some((fault, bytes.to_vec()));
    }

    /// Whether the last fault has happened.
    pub fn has_failed(&self) -> bool {
        self.shared.next.lock().unwrap().is_none()
    }

    /// Sends the statement of [`Fault::Delay`], and waits until the database has ended it.
    pub fn deliver_late(&self) {
        let (mut database, statement) = self.shared.late.lock().unwrap().take().unwrap();
        database.write_all(&statement).unwrap();
        wait_for_end(database);
    }

    /// No connection passes any more bytes, and none is closed. That holds for new ones until [`Self::point_to`].
    pub fn silence(&self) {
        self.shared.silent_below.store(usize::MAX, Ordering::SeqCst);
    }

    /// New connections go to this port. Open ones stay as they are.
    pub fn point_to(&self, port: u16) {
        self.shared.target.store(port, Ordering::SeqCst);
        self.shared.silent_below.fetch_min(self.connections(), Ordering::SeqCst);
    }

    /// How many connections it has accepted so far.
    pub fn connections(&self) -> usize {
        self.shared.count.load(Ordering::SeqCst)
    }

    /// While the network is cut, every connection that a client uses or opens is closed.
    pub fn cut(&self, is_cut: bool) {
        self.shared.is_cut.store(is_cut, Ordering::SeqCst);
    }
}

impl Shared {
    fn is_silent(&self, number: usize) -> bool {
        number < self.silent_below.load(Ordering::SeqCst)
    }

    fn pass_on(self: Arc<Self>, mut client: TcpStream) -> std::io::Result<()> {
        let number = self.count.fetch_add(1, Ordering::SeqCst);
        if self.is_silent(number) {
            return std::io::copy(&mut client, &mut std::io::sink()).map(drop);
        }
        let mut database = TcpStream::connect(("127.0.0.1", self.target.load(Ordering::SeqCst)))?;
        client.set_nodelay(true)?;
        database.set_nodelay(true)?;
        let (mut answers, mut back) = (database.try_clone()?, client.try_clone()?);
        let is_heard = Arc::new(AtomicBool::new(true));
        let (hears, shared) = (Arc::clone(&is_heard), Arc::clone(&self));
        std::thread::spawn(move || {
            let mut buffer = [0; 1 << 16];
            while let Ok(size @ 1..) = answers.read(&mut buffer) {
                if hears.load(Ordering::SeqCst) && !shared.is_silent(number) {
                    let _ = back.write_all(&buffer[..size]);
                }
            }
            if shared.is_silent(number) { Ok(()) } else { back.shutdown(Shutdown::Both) }
        });
        let mut buffer = [0; 1 << 16];
        while let Ok(size @ 1..) = client.read(&mut buffer)
            && !self.is_cut.load(Ordering::SeqCst)
        {
            let sent = &buffer[..size];
            let is_meant = |(_, bytes): &mut (Fault, Vec<u8>)| {
                sent.windows(bytes.len()).any(|part| part == *bytes)
            };
            let fault = self.next.lock().unwrap().take_if(is_meant);
            match fault.map(|(fault, _)| fault) {
                None if self.is_silent(number) => {}
                None => database.write_all(sent)?,
                Some(Fault::LoseStatement) => break,
                Some(Fault::LoseAnswer) => {
                    is_heard.store(false, Ordering::SeqCst);
                    database.write_all(sent)?;
                    break;
                }
                Some(Fault::Panic) => {
                    is_heard.store(false, Ordering::SeqCst);
                    database.write_all(sent)?;
                    client.write_all(PANIC)?;
                    break;
                }
                Some(Fault::Delay) => {
                    *self.late.lock().unwrap() = Some((database, sent.to_vec()));
                    return client.shutdown(Shutdown::Both);
                }
            }
        }
        // The database ends what it has got, and then closes the connection. The other thread passes that on.
        database.shutdown(Shutdown::Write)
    }
}

fn wait_for_end(mut database: TcpStream) {
    let _ = database.shutdown(Shutdown::Write);
    let _ = database.read_to_end(&mut Vec::new());
}
