//! Tests a node at its limit of open files: it refuses further players, but still serves operators and other nodes. The tests use a real
//! node with real limits, set by a shell's `ulimit`.

use std::io::{BufRead, BufReader, ErrorKind};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use rookery_tests::harness::{NodeSpec, Ops, eventually, free_ports, rookery_binary};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const SECRET: &str = "what the nodes with few files have in common";

/// A node process with its own resource limits, which is stopped when the test ends.
struct Limited {
    process: Child,
    client: SocketAddr,
    peer: SocketAddr,
    ops: Ops,
}

impl Drop for Limited {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Limited {
    /// Starts a node from a shell that first runs the `ulimit` commands in `limits`.
    fn start(dir: &tempfile::TempDir, limits: &str) -> Self {
        let ports = free_ports(3);
        let address = |index: usize| SocketAddr::from(([127, 0, 0, 1], ports[index]));
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{limits} && exec \"$0\" node")]);
        command.arg(rookery_binary()).current_dir(dir.path());
        for (key, _) in std::env::vars().filter(|(key, _)| key.starts_with("ROOKERY_")) {
            command.env_remove(key);
        }
        command
            .env("ROOKERY_NODE__NAME", "limited")
            .env("ROOKERY_CLUSTER__SECRET", SECRET)
            .env("ROOKERY_LISTEN__CLIENT", address(0).to_string())
            .env("ROOKERY_LISTEN__PEER", address(1).to_string())
            .env("ROOKERY_LISTEN__OPS", address(2).to_string());
        let mut process = command.stdout(Stdio::piped()).spawn().expect("the shell starts");
        let mut lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        let ready = lines.find(|line| line.as_ref().is_ok_and(|line| line.starts_with("rookery ready ")));
        assert!(ready.is_some(), "the node became ready");
        Self {
            process,
            client: address(0),
            peer: address(1),
            ops: Ops::new(address(2)),
        }
    }

    /// Opens `count` TCP connections, and returns those that the node does not close at once.
    async fn crowd(&self, count: usize) -> Vec<TcpStream> {
        let mut kept = Vec::new();
        for _ in 0..count {
            let mut socket = TcpStream::connect(self.client).await.expect("the listener lives");
            // Whom the node refuses it hangs up on at once.
            let mut byte = [0];
            let closed = tokio::time::timeout(std::time::Duration::from_millis(20), socket.read(&mut byte)).await;
            if closed.is_err() {
                kept.push(socket);
            }
        }
        kept
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn at_the_limit_of_open_files_players_are_refused_and_operators_and_nodes_are_served() {
    let dir = tempfile::tempdir().unwrap();
    let node = Limited::start(&dir, "ulimit -n 160");
    let most = node.ops.metric("rookery_connections_max").await;
    assert_eq!(most, Some(80.0), "the rest is for the database, operators and files");
    // Within the time in which a socket that asks for nothing is given up.
    let mut crowd = node.crowd(200).await;
    // A busy node hangs up later than `crowd` waits for it.
    eventually("all beyond the limit are refused", async || {
        let is_open = |socket: &TcpStream| {
            socket
                .try_read(&mut [0])
                .is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
        };
        crowd.retain(is_open);
        crowd.len() <= 80 && node.ops.metric("rookery_connections_refused_total").await >= Some(120.0)
    })
    .await;
    assert!((70..=80).contains(&crowd.len()), "{} were taken", crowd.len());
    assert_eq!(node.ops.get_text("/readyz").await.unwrap(), (200, "ready\n".to_owned()));
    let mut newcomer = NodeSpec::new("newcomer", dir.path());
    newcomer.set("cluster.secret", SECRET).set("cluster.seeds", node.peer);
    let store = dir.path().join("rookery-data").join("rookery.db");
    newcomer.set("store.url", format!("sqlite://{}", store.display()));
    let mut newcomer = newcomer.spawn();
    newcomer.ready().await;
    eventually("another node joins it", async || {
        node.ops.members("ready").await == ["limited", "newcomer"]
    })
    .await;
    drop(crowd);
    eventually("there is room again", async || node.crowd(1).await.len() == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_soft_limit_of_open_files_is_no_limit() {
    let dir = tempfile::tempdir().unwrap();
    // What a login shell has is 1,024; less shows the same sooner.
    let node = Limited::start(&dir, "ulimit -S -n 100");
    let mut crowd = node.crowd(150).await;
    assert_eq!(crowd.len(), 150);
    // One that nobody accepts is open as well, but not answered.
    let last = crowd.last_mut().unwrap();
    last.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
    let answered = tokio::time::timeout(std::time::Duration::from_secs(5), last.read(&mut [0])).await;
    assert_eq!(answered.expect("the last one is served, too").unwrap(), 1);
    assert_eq!(node.ops.get_text("/readyz").await.unwrap().0, 200);
}
