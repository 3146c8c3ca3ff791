//! A server or a cluster for the end-to-end tests, with free ports and a new database. It ends with the test.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::step::spawn;

/// A feature that is off by default. The tests need it.
const TIME_SKIPPING: &str = "frontend.WorkflowTimeSkippingEnabled=true";

const DEBUG_BUILD: &str = "target/debug/steadfast";

/// A running server. Dropping it ends it, and keeps its log and its database for whoever looks for the cause of a failure.
pub(crate) struct Server {
    children: Vec<Child>,
    /// It ends when its input is closed.
    postgres: Option<Child>,
    ports: Ports,
    folder: PathBuf,
    passed: bool,
}

/// Of gRPC, HTTP and the web UI.
type Ports = [u16; 3];

impl Server {
    fn new() -> Result<Self, String> {
        let folder = std::env::temp_dir().join(format!("steadfast-test-{}", std::process::id()));
        fs::create_dir_all(&folder).map_err(|error| format!("{}: {error}", folder.display()))?;
        Ok(Self {
            children: Vec::new(),
            postgres: None,
            ports: free_ports()?,
            folder,
            passed: false,
        })
    }

    /// Starts the debug build, which checks its invariants after every step, and waits until it is healthy.
    pub(crate) fn start() -> Result<Self, String> {
        Self::start_program(Path::new(DEBUG_BUILD))
    }

    pub(crate) fn start_program(program: &Path) -> Result<Self, String> {
        let mut server = Self::new()?;
        let file = server.folder.join("steadfast.db");
        server.start_node(
            program,
            server.ports,
            &["dev", "--db-filename", &file.to_string_lossy()],
        )?;
        Ok(server)
    }

    /// Starts three nodes on PostgreSQL, behind a balancer that sends each request to the next one.
    pub(crate) fn start_cluster() -> Result<Self, String> {
        let mut cluster = Self::new()?;
        let mut postgres = Command::new("target/debug/steadfast-test-postgres");
        let postgres =
            cluster.postgres.insert(spawn(postgres.stdin(Stdio::piped()).stdout(Stdio::piped()))?);
        let url =
            postgres.stdout.take().and_then(|output| BufReader::new(output).lines().next()?.ok());
        let url = url.ok_or("PostgreSQL did not start")?;
        let mut nodes = Vec::new();
        for _ in 0..3 {
            let ports = free_ports()?;
            cluster.start_node(
                Path::new(DEBUG_BUILD),
                ports,
                &["start", "--store", &url, "--cluster-port", "0", "--ui-url", &cluster.ui()],
            )?;
            nodes.push(ports);
        }
        let routes = ["grpc", "http", "http"].into_iter().enumerate().map(|(index, protocol)| {
            let targets: Vec<_> = nodes.iter().map(|ports| ports[index].to_string()).collect();
            format!("{protocol}:{}={}", cluster.ports[index], targets.join(","))
        });
        let balancer = spawn(Command::new("tests/cluster/balancer").args(routes))?;
        cluster.children.push(balancer);
        wait_until_healthy(cluster.ports[1])?;
        Ok(cluster)
    }

    fn start_node(
        &mut self,
        program: &Path,
        ports: Ports,
        arguments: &[&str],
    ) -> Result<(), String> {
        let log = fs::File::options().create(true).append(true).open(self.folder.join("log"));
        let log = log.map_err(|error| format!("{}: {error}", self.folder.display()))?;
        let mut node = Command::new(program);
        node.args(arguments).args(["--dynamic-config-value", TIME_SKIPPING]);
        for (flag, port) in ["--port", "--http-port", "--ui-port"].into_iter().zip(ports) {
            node.args([flag, &port.to_string()]);
        }
        self.children.push(spawn(node.stdout(Stdio::null()).stderr(log))?);
        wait_until_healthy(ports[1])
    }

    /// Ends the server after all suites have passed, and removes its files. Fails if its log reports a panic: most panics
    /// end only one call or task, so the suites may not notice them.
    pub(crate) fn finish(mut self) -> Result<(), String> {
        self.end();
        let log = self.folder.join("log");
        let log = fs::read(&log).map_err(|error| format!("{}: {error}", log.display()))?;
        let log = String::from_utf8_lossy(&log);
        let panics: Vec<&str> = log.lines().filter(|line| line.contains("panicked")).collect();
        self.passed = panics.is_empty();
        if self.passed {
            Ok(())
        } else {
            Err(format!("the server panicked:\n{}", panics.join("\n")))
        }
    }

    fn end(&mut self) {
        // These fail if the server has ended already, which is fine.
        for mut child in self.children.drain(..) {
            let _ = child.kill();
            let _ = child.wait();
        }
        // Waiting closes its input.
        let _ = self.postgres.take().map(|mut postgres| postgres.wait());
    }

    /// The address of the gRPC port.
    pub(crate) fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports[0])
    }

    /// The address of the HTTP port.
    pub(crate) fn http_address(&self) -> String {
        format!("127.0.0.1:{}", self.ports[1])
    }

    /// The address of the web UI.
    pub(crate) fn ui(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports[2])
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
        if self.passed {
            let _ = fs::remove_dir_all(&self.folder);
        } else {
            println!("== the server's log: {}", self.folder.join("log").display());
        }
    }
}

fn free_ports() -> Result<Ports, String> {
    // All three are open at the same time, so they differ.
    let listeners = [(); 3].map(|()| TcpListener::bind(("127.0.0.1", 0)));
    let [grpc, http, ui] = listeners.map(|listener| {
        let address = listener.and_then(|listener| listener.local_addr());
        address.map(|address| address.port()).map_err(|error| format!("no free port: {error}"))
    });
    Ok([grpc?, http?, ui?])
}

fn wait_until_healthy(port: u16) -> Result<(), String> {
    let deadline = Instant::now() + Duration::from_secs(90);
    while !healthy(port) {
        if Instant::now() > deadline {
            return Err("the server did not start".to_owned());
        }
        #[expect(clippy::disallowed_methods, reason = "the pause between two checks")]
        std::thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

fn healthy(port: u16) -> bool {
    let Ok(mut stream) = TcpStream::connect(("127.0.0.1", port)) else {
        return false;
    };
    let request = "GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
    let mut answer = String::new();
    stream.write_all(request.as_bytes()).is_ok()
        && stream.read_to_string(&mut answer).is_ok()
        && answer.starts_with("HTTP/1.1 200")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_of_a_server_that_panicked_is_kept() {
        for (log, is_well) in [("WARN slow", true), ("WARN slow\nERROR panicked: why", false)] {
            let name = format!("steadfast-xtask-{}-{is_well}", std::process::id());
            let folder = std::env::temp_dir().join(name);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("log"), log).unwrap();
            let (children, postgres, ports) = Default::default();
            let server =
                Server { children, postgres, ports, folder: folder.clone(), passed: false };
            assert_eq!(server.finish().is_ok(), is_well);
            assert_eq!(folder.exists(), !is_well);
            let _ = fs::remove_dir_all(folder);
        }
    }
}
