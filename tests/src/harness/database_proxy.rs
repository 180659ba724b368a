//! A proxy between one node and its PostgreSQL, which delays everything and can lose the answer to a commit.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::TestCluster;

/// Pieces that are on their way in one direction. Beyond this the sender waits.
const PIECES_MAX: usize = 1_024;

/// A running proxy. It ends with the test's runtime.
#[derive(Debug, Clone)]
pub struct DatabaseProxy {
    /// A text that marks the transaction whose commit is not answered.
    doomed: Arc<Mutex<Option<String>>>,
}

impl DatabaseProxy {
    /// Restarts a node behind a proxy that delays each direction by `delay`.
    pub async fn before(cluster: &mut TestCluster, node: usize, delay: Duration) -> Self {
        let url = cluster.store_url().to_owned();
        let server = url.split(['@', '/']).nth(3).expect("a server").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let through = url.replace(&server, &address.to_string());
        let proxy = Self { doomed: Arc::default() };
        let accepting = proxy.clone();
        tokio::spawn(async move {
            while let Ok((node, _)) = listener.accept().await {
                tokio::spawn(accepting.clone().carry(node, server.clone(), delay));
            }
        });
        cluster.node_mut(node).next_life().set("store.url", through);
        cluster.restart(node).await;
        cluster.settled().await;
        proxy
    }

    /// The next transaction that contains this text commits, and its connection breaks before the node hears that.
    pub fn lose_answer_to_commit_of(&self, text: &str) {
        *self.doomed.lock().expect("nobody panics with it") = Some(text.into());
    }

    /// Whether that has happened.
    pub fn has_lost_answer(&self) -> bool {
        self.doomed.lock().expect("nobody panics with it").is_none()
    }

    async fn carry(self, node: TcpStream, server: String, delay: Duration) -> Option<()> {
        let server = TcpStream::connect(server).await.ok()?;
        node.set_nodelay(true).and(server.set_nodelay(true)).ok()?;
        let ((from_node, to_node), (from_server, to_server)) = (node.into_split(), server.into_split());
        let (is_deaf, mut is_marked) = (Mutex::new(false), false);
        let asks = forward(from_node, to_server, delay, |piece| {
            let has = |text: &str| piece.windows(text.len()).any(|window| window == text.as_bytes());
            let mut doomed = self.doomed.lock().expect("nobody panics with it");
            is_marked |= doomed.as_deref().is_some_and(has);
            if is_marked && has("commit") && doomed.take().is_some() {
                *is_deaf.lock().expect("nobody panics with it") = true;
            }
            true
        });
        let answers = forward(from_server, to_node, delay, |_| {
            !*is_deaf.lock().expect("nobody panics with it")
        });
        tokio::select! {
            () = asks => None,
            () = answers => None,
        }
    }
}

/// Forwards until either side closes, or `passes` refuses a piece.
async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    delay: Duration,
    mut passes: impl FnMut(&[u8]) -> bool,
) {
    let (sender, mut pieces) = mpsc::channel(PIECES_MAX);
    let reading = async move {
        let mut buffer = vec![0; 64 << 10];
        while let Ok(len @ 1..) = from.read(&mut buffer).await {
            let piece = buffer[..len].to_vec();
            if !passes(&piece) || sender.send((Instant::now() + delay, piece)).await.is_err() {
                return;
            }
        }
    };
    let writing = async move {
        while let Some((due, piece)) = pieces.recv().await {
            if !delay.is_zero() {
                tokio::time::sleep_until(due).await;
            }
            if to.write_all(&piece).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(reading, writing);
}
