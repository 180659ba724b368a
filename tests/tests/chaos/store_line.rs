//! The line between one node and PostgreSQL, and what can go wrong on it.

use std::time::Duration;

use rookery_tests::harness::TestCluster;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

/// How long a slow line holds each answer.
const SLOW_BY: Duration = Duration::from_millis(30);

/// The share of writes whose answer is lost. The others come through, so that the node does not take the store for down.
const LOST_SHARE: f64 = 0.3;

/// PostgreSQL's `ReadyForQuery` outside of a transaction.
const READY_AND_IDLE: &[u8] = b"Z\0\0\0\x05I";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trouble {
    /// Every answer is late.
    Slow,
    /// Some writes are committed, and then their connection closes without the answer.
    LosesAnswers,
    /// Some writes are committed, and their connection never answers again.
    WithholdsAnswers,
    /// Bytes stay where they are, as with an unplugged cable.
    Silent,
    /// Connections are closed, as by a server that restarts.
    Closed,
}

pub(super) struct StoreLine {
    trouble: watch::Sender<Option<Trouble>>,
    url: String,
}

impl StoreLine {
    /// Opens a line to the database of this URL.
    pub(super) async fn to(url: &str) -> Self {
        let server = url.split(['@', '/']).nth(3).expect("a server").to_owned();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        // The line reads the answers.
        let url = url.replace(&server, &listener.local_addr().unwrap().to_string()) + "?sslmode=disable";
        let (trouble, told) = watch::channel(None);
        tokio::spawn(async move {
            while let Ok((node, _)) = listener.accept().await {
                tokio::spawn(carry(node, server.clone(), told.clone()));
            }
        });
        Self { trouble, url }
    }

    /// Restarts a node behind such a line.
    pub(super) async fn of(cluster: &mut TestCluster, node: usize) -> Self {
        let line = Self::to(cluster.store_url()).await;
        cluster.node_mut(node).next_life().set("store.url", line.url());
        cluster.restart(node).await;
        cluster.settled().await;
        line
    }

    /// The `store.url` of a node behind this line.
    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn set(&self, trouble: Option<Trouble>) {
        self.trouble
            .send_if_modified(|was| std::mem::replace(was, trouble) != trouble);
    }
}

async fn carry(mut node: TcpStream, server: String, mut told: watch::Receiver<Option<Trouble>>) -> Option<()> {
    let passable = told.wait_for(|trouble| *trouble != Some(Trouble::Silent)).await;
    if *passable.ok()? == Some(Trouble::Closed) {
        return None;
    }
    let mut server = TcpStream::connect(server).await.ok()?;
    node.set_nodelay(true).and(server.set_nodelay(true)).ok()?;
    let (mut request, mut answer) = (vec![0; 16 << 10], vec![0; 16 << 10]);
    loop {
        let trouble = *told.borrow_and_update();
        if trouble == Some(Trouble::Closed) {
            return None;
        }
        let is_open = trouble != Some(Trouble::Silent);
        tokio::select! {
            changed = told.changed() => changed.ok()?,
            read = node.read(&mut request), if is_open => {
                let len = read.ok().filter(|len| *len > 0)?;
                server.write_all(&request[..len]).await.ok()?;
            }
            read = server.read(&mut answer), if is_open => {
                let answer = &answer[..read.ok().filter(|len| *len > 0)?];
                let is_lost = || confirms_a_write(answer) && rand::random_bool(LOST_SHARE);
                match trouble {
                    Some(Trouble::Slow) => tokio::time::sleep(SLOW_BY).await,
                    Some(Trouble::LosesAnswers) if is_lost() => return None,
                    Some(Trouble::WithholdsAnswers) if is_lost() => {
                        drop(server);
                        return tokio::io::copy(&mut node, &mut tokio::io::sink()).await.ok().map(drop);
                    }
                    _ => {}
                }
                node.write_all(answer).await.ok()?;
            }
        }
    }
}

/// Whether these bytes of the server say that a transaction is committed: by `COMMIT`, or as a statement of its own.
fn confirms_a_write(answer: &[u8]) -> bool {
    let has = |tag: &str| answer.windows(tag.len()).any(|bytes| bytes == tag.as_bytes());
    answer.ends_with(READY_AND_IDLE) && ["COMMIT\0", "INSERT ", "UPDATE ", "DELETE "].into_iter().any(has)
}

#[test]
fn only_the_answer_to_a_commit_is_lost() {
    assert!(confirms_a_write(b"C\0\0\0\x0bCOMMIT\0Z\0\0\0\x05I"));
    assert!(confirms_a_write(b"C\0\0\0\x0dUPDATE 1\0Z\0\0\0\x05I"));
    assert!(!confirms_a_write(b"C\0\0\0\x0dUPDATE 1\0Z\0\0\0\x05T"));
    assert!(!confirms_a_write(b"C\0\0\0\x0dSELECT 1\0Z\0\0\0\x05I"));
}
