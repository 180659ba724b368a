//! A proxy between a store and its PostgreSQL, for tests. It can block the connection and limit its speed.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::{Mutex, watch};

/// The kernel's buffer for each socket. It is small, so that the sender notices how slow the connection is.
const BUFFER_BYTES: u32 = 64 << 10;

/// A proxy to a server. While it is blocked, bytes stay where they are, as with an unplugged cable.
pub(super) struct Proxy {
    /// The server's URL through the proxy.
    pub(super) url: String,
    pub(super) blocked: watch::Sender<bool>,
}

impl Proxy {
    /// Starts a proxy to the server of `url`. All connections together transfer `bytes_per_s` in each direction.
    pub(super) async fn to(url: &str, bytes_per_s: Option<u32>) -> Self {
        let (before, rest) = url.split_once('@').unwrap();
        let (server, rest) = rest.split_once('/').unwrap();
        let server = tokio::net::lookup_host(server).await.unwrap().next().unwrap();
        let listener = TcpSocket::new_v4().unwrap();
        listener.set_recv_buffer_size(BUFFER_BYTES).unwrap();
        listener.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let listener: TcpListener = listener.listen(64).unwrap();
        let url = format!("{before}@{}/{rest}", listener.local_addr().unwrap());
        let (blocked, is_blocked) = watch::channel(false);
        let line = || Arc::new(Direction::new(bytes_per_s));
        let (up, down) = (line(), line());
        tokio::spawn(async move {
            loop {
                let (client, _) = listener.accept().await.unwrap();
                let socket = TcpSocket::new_v4().unwrap();
                socket.set_recv_buffer_size(BUFFER_BYTES).unwrap();
                let server = socket.connect(server).await.unwrap();
                let (from_client, to_client) = client.into_split();
                let (from_server, to_server) = server.into_split();
                tokio::spawn(forward(from_client, to_server, is_blocked.clone(), up.clone()));
                tokio::spawn(forward(from_server, to_client, is_blocked.clone(), down.clone()));
            }
        });
        Self { url, blocked }
    }
}

/// One direction of transfer. The holder of the lock sends, and the lock is fair.
struct Direction {
    bytes_per_s: Option<u32>,
    free_at: Mutex<tokio::time::Instant>,
}

impl Direction {
    fn new(bytes_per_s: Option<u32>) -> Self {
        Self {
            bytes_per_s,
            free_at: Mutex::new(tokio::time::Instant::now()),
        }
    }

    async fn carry(&self, len: usize) {
        let Some(bytes_per_s) = self.bytes_per_s else { return };
        let mut free_at = self.free_at.lock().await;
        let took = Duration::from_secs_f64(len as f64 / f64::from(bytes_per_s));
        *free_at = (*free_at).max(tokio::time::Instant::now()) + took;
        tokio::time::sleep_until(*free_at).await;
    }
}

async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut is_blocked: watch::Receiver<bool>,
    line: Arc<Direction>,
) {
    let mut buffer = vec![0; 16 << 10];
    while let Ok(len @ 1..) = from.read(&mut buffer).await {
        line.carry(len).await;
        if is_blocked.wait_for(|blocked| !blocked).await.is_err() || to.write_all(&buffer[..len]).await.is_err() {
            return;
        }
    }
}
