//! A proxy in front of PostgreSQL, for tests. It delays bytes, limits their rate, and fails as a test orders.
//!
//! It reads what passes, so its URL turns encryption off. It runs until the test's runtime ends, also when its handle is dropped.

mod counting;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// How long [`Trouble::Slow`] holds each answer.
const SLOW_BY: Duration = Duration::from_millis(30);

/// The fraction of writes whose answer is lost. The others succeed, so that the node does not consider the database down.
const LOST_SHARE: f64 = 0.3;

/// The most chunks in flight in one direction of a connection. Beyond this the sender waits.
const PIECES_MAX: usize = 1_024;

/// The kernel's buffer for each socket under a limited rate. It is small, so that the sender notices how slow the connection is.
const BUFFER_BYTES: usize = 64 << 10;

/// PostgreSQL's `ReadyForQuery` outside of a transaction.
const READY_AND_IDLE: &[u8] = b"Z\0\0\0\x05I";

/// The speed of a proxy in each direction. The default is as fast as the machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct Speed {
    pub delay: Duration,
    /// The bandwidth limit, shared by all connections. `None` for no limit.
    pub bytes_per_s: Option<u32>,
}

/// A fault of all connections of a proxy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trouble {
    /// Every answer is late.
    Slow,
    /// Some writes are committed, and then their connection closes without the answer.
    LosesAnswers,
    /// Some writes are committed, and their connection never answers again.
    WithholdsAnswers,
    /// No bytes are forwarded and connections stay open, as with an unplugged cable.
    Silent,
    /// Connections are closed, as by a server that restarts.
    Closed,
}

/// A handle of a running proxy.
#[derive(Debug, Clone)]
pub struct Proxy {
    url: String,
    speed: Speed,
    trouble: watch::Sender<Option<Trouble>>,
    /// If set, the proxy drops the answer to the commit of the next transaction that contains this text.
    doomed: Arc<Mutex<Option<String>>>,
    /// The error message that the proxy sends to a client before it closes the connection.
    farewell: Arc<Mutex<Vec<u8>>>,
    /// For the bandwidth limit: when each direction (to the server, and back) will have finished sending the bytes accepted so far.
    free_at: Arc<[Mutex<Instant>; 2]>,
    statements: Arc<AtomicU64>,
}

/// What the proxy does with a chunk that it has read.
enum Fate {
    Passes,
    Late,
    Closes,
    Withheld,
}

impl Proxy {
    /// Starts a proxy to the database of this URL.
    pub async fn to(url: &str, speed: Speed) -> Self {
        let server = url.split(['@', '/']).nth(3).expect("a server").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound").to_string();
        let separator = if url.contains('?') { '&' } else { '?' };
        let proxy = Self {
            url: format!("{}{separator}sslmode=disable", url.replace(&server, &address)),
            speed,
            trouble: watch::Sender::new(None),
            doomed: Arc::default(),
            farewell: Arc::default(),
            free_at: Arc::new([Instant::now(); 2].map(Mutex::new)),
            statements: Arc::default(),
        };
        let accepting = proxy.clone();
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(accepting.clone().carry(client, server.clone()));
            }
        });
        proxy
    }

    /// Returns the URL of the database behind this proxy.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// How many statements its clients have sent, with `begin`, `commit` and `set`.
    pub fn statements(&self) -> u64 {
        self.statements.load(Ordering::Relaxed)
    }

    /// Begins a fault, or with `None` ends it.
    pub fn set(&self, trouble: Option<Trouble>) {
        self.trouble.send_replace(trouble);
    }

    /// Lets the next transaction that contains this text commit, and breaks its connection before the client gets the answer.
    pub fn lose_answer_to_commit_of(&self, text: &str) {
        *self.doomed.lock().expect("nobody panics with it") = Some(text.into());
    }

    /// Whether the answer selected with [`Self::lose_answer_to_commit_of`] has been dropped yet.
    pub fn has_lost_answer(&self) -> bool {
        self.doomed.lock().expect("nobody panics with it").is_none()
    }

    /// From now on, sends a PostgreSQL error with this severity and code before closing a connection, as the proxies of hosted databases
    /// do.
    pub fn close_with(&self, severity: &str, code: &str) {
        let fields = format!("S{severity}\0V{severity}\0C{code}\0Mthe proxy has lost its server\0\0");
        let len = (fields.len() as u32 + 4).to_be_bytes();
        *self.farewell.lock().expect("nobody panics with it") = [b"E", &len[..], fields.as_bytes()].concat();
    }

    async fn say_farewell(&self, mut client: TcpStream) -> Option<()> {
        let farewell = self.farewell.lock().expect("nobody panics with it").clone();
        if !farewell.is_empty() {
            client.write_all(&farewell).await.ok()?;
            client.shutdown().await.ok()?;
            // Bytes that are left unread would reset the connection before the client has read this.
            tokio::io::copy(&mut client, &mut tokio::io::sink()).await.ok()?;
        }
        Some(())
    }

    async fn carry(self, mut client: TcpStream, server: String) -> Option<()> {
        if self.until(|trouble| trouble != Some(Trouble::Silent)).await == Some(Trouble::Closed) {
            return self.say_farewell(client).await;
        }
        let mut server = TcpStream::connect(server).await.ok()?;
        for socket in [&client, &server] {
            socket.set_nodelay(true).ok()?;
            if self.speed.bytes_per_s.is_some() {
                SockRef::from(socket).set_recv_buffer_size(BUFFER_BYTES).ok()?;
            }
        }
        let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
        let (is_deaf, mut is_marked) = (AtomicBool::new(false), false);
        let mut statements = counting::Statements::default();
        let requests = self.forward(from_client, to_server, &self.free_at[0], |request, _| {
            self.statements.fetch_add(statements.read(request), Ordering::Relaxed);
            let mut doomed = self.doomed.lock().expect("nobody panics with it");
            is_marked |= doomed.as_deref().is_some_and(|text| contains(request, text));
            if is_marked && contains(request, "commit") && doomed.take().is_some() {
                is_deaf.store(true, Ordering::Relaxed);
            }
            Fate::Passes
        });
        let answers = self.forward(from_server, to_client, &self.free_at[1], |answer, trouble| {
            let is_lost = || confirms_a_write(answer) && rand::random_bool(LOST_SHARE);
            match trouble {
                _ if is_deaf.load(Ordering::Relaxed) => Fate::Closes,
                Some(Trouble::Slow) => Fate::Late,
                Some(Trouble::LosesAnswers) if is_lost() => Fate::Closes,
                Some(Trouble::WithholdsAnswers) if is_lost() => Fate::Withheld,
                _ => Fate::Passes,
            }
        });
        let end = tokio::select! {
            end = requests => end,
            end = answers => end,
            _ = self.until(|trouble| trouble == Some(Trouble::Closed)) => Fate::Closes,
        };
        drop(server);
        if matches!(end, Fate::Withheld) {
            tokio::io::copy(&mut client, &mut tokio::io::sink()).await.ok()?;
        }
        self.say_farewell(client).await
    }

    /// Forwards one direction of a connection until a side closes or `judge` stops a chunk. Returns how it ended.
    async fn forward(
        &self,
        mut from: ReadHalf<'_>,
        mut to: WriteHalf<'_>,
        free_at: &Mutex<Instant>,
        mut judge: impl FnMut(&[u8], Option<Trouble>) -> Fate,
    ) -> Fate {
        let (sender, mut pieces) = mpsc::channel(PIECES_MAX);
        let reading = async move {
            let mut buffer = vec![0; 16 << 10];
            loop {
                let len = from.read(&mut buffer).await.unwrap_or(0);
                // Silence holds back the end of a connection too.
                let trouble = self.until(|trouble| trouble != Some(Trouble::Silent)).await;
                match judge(&buffer[..len], trouble) {
                    _ if len == 0 => return Fate::Closes,
                    Fate::Passes => {}
                    Fate::Late => sleep(SLOW_BY).await,
                    end @ (Fate::Closes | Fate::Withheld) => return end,
                }
                if let Some(bytes_per_s) = self.speed.bytes_per_s {
                    sleep_until(reserve(free_at, Duration::from_secs(len as u64) / bytes_per_s)).await;
                }
                let due = Instant::now() + self.speed.delay;
                if sender.send((due, buffer[..len].to_vec())).await.is_err() {
                    return Fate::Closes;
                }
            }
        };
        let writing = async move {
            while let Some((due, piece)) = pieces.recv().await {
                // A timer takes up to a millisecond, also when it is due.
                if !self.speed.delay.is_zero() {
                    sleep_until(due).await;
                }
                if to.write_all(&piece).await.is_err() {
                    return;
                }
            }
        };
        tokio::join!(reading, writing).0
    }

    /// Waits for a fault, or the absence of one, that `is_awaited` accepts.
    async fn until(&self, is_awaited: impl Fn(Option<Trouble>) -> bool) -> Option<Trouble> {
        let mut told = self.trouble.subscribe();
        let trouble = told.wait_for(|trouble| is_awaited(*trouble)).await;
        *trouble.expect("this proxy is a sender")
    }
}

/// Reserves the next `time` of one direction's bandwidth, and returns when that reservation ends.
fn reserve(free_at: &Mutex<Instant>, time: Duration) -> Instant {
    let mut free_at = free_at.lock().expect("nobody panics with it");
    *free_at = (*free_at).max(Instant::now()) + time;
    *free_at
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
}

/// Whether these bytes of the server say that a transaction is committed: by `COMMIT`, or as a statement of its own.
fn confirms_a_write(answer: &[u8]) -> bool {
    let tags = ["COMMIT\0", "INSERT ", "UPDATE ", "DELETE "];
    answer.ends_with(READY_AND_IDLE) && tags.into_iter().any(|tag| contains(answer, tag))
}

#[test]
fn only_the_answer_to_a_commit_is_lost() {
    assert!(confirms_a_write(b"C\0\0\0\x0bCOMMIT\0Z\0\0\0\x05I"));
    assert!(confirms_a_write(b"C\0\0\0\x0dUPDATE 1\0Z\0\0\0\x05I"));
    assert!(!confirms_a_write(b"C\0\0\0\x0dUPDATE 1\0Z\0\0\0\x05T"));
    assert!(!confirms_a_write(b"C\0\0\0\x0dSELECT 1\0Z\0\0\0\x05I"));
}
