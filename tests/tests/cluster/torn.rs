//! Tests real clients on a bad network and with dying nodes. Connections break in mid-frame or go silent, and a node is killed. The
//! application must notice none of it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rookery_client::{Encoding, Event, Match, Rookery, Tap, Tapped};
use rookery_tests::harness::TestCluster;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const TABLE: usize = 10;

/// Forwards bytes until `until`. Forwards only half of the first read after that, and then stops.
async fn pass(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, until: Instant) {
    let mut chunk = vec![0; 16 << 10];
    while let Ok(len @ 1..) = from.read(&mut chunk).await {
        let is_last = Instant::now() >= until;
        let len = if is_last { len / 2 } else { len };
        if to.write_all(&chunk[..len]).await.is_err() || is_last {
            return;
        }
    }
}

/// Runs a proxy in front of a node that breaks each connection after 3 to 10 seconds.
async fn tear(listener: TcpListener, node: SocketAddr) {
    let mut connections = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        connections.spawn(async move {
            let node = TcpStream::connect(node).await?;
            client.set_nodelay(true)?;
            node.set_nodelay(true)?;
            let until = Instant::now() + Duration::from_millis(rand::random_range(3_000..10_000));
            let ((from_client, to_client), (from_node, to_node)) = (client.into_split(), node.into_split());
            tokio::select! {
                () = pass(from_client, to_node, until) => {}
                () = pass(from_node, to_client, until) => {}
            }
            std::io::Result::Ok(())
        });
    }
}

/// Measures the time from each new socket to the match's first output on it. While somebody is always sending, that output is one that the
/// client missed.
#[derive(Clone, Default)]
struct Pauses(Arc<Mutex<(Option<Instant>, Vec<Duration>)>>);

impl Pauses {
    fn tap(&self) -> Tap {
        let pauses = self.clone();
        Tap::new(move |tapped| {
            let (opening, pauses) = &mut *pauses.0.lock().unwrap();
            match (tapped, *opening) {
                (Tapped::Opening, _) => *opening = Some(Instant::now()),
                (Tapped::Frame(frame), Some(at)) if frame.windows(10).any(|part| part == b"match.data") => {
                    pauses.push(at.elapsed());
                    *opening = None;
                }
                _ => {}
            }
            true
        })
    }

    /// Returns the pauses of all sockets except the first, on which nothing could have been missed yet.
    fn take(&self) -> Vec<Duration> {
        self.0.lock().unwrap().1.split_off(1)
    }
}

struct Player {
    number: usize,
    game: Rookery,
    seat: Match,
    pauses: Pauses,
}

impl Player {
    async fn sit(number: usize, url: String, table: &str) -> Self {
        let pauses = Pauses::default();
        let encoding = [Encoding::Json, Encoding::MsgPack][number % 2];
        let connect = Rookery::connect(url).encoding(encoding).tap(pauses.tap());
        let game = connect.guest(&format!("Player {number}")).await.expect("a guest");
        let seat = game.join(table, ()).await.expect("there is room");
        Self {
            number,
            game,
            seat,
            pauses,
        }
    }

    /// Sends `lines` lines, and expects each to be applied.
    async fn talk(&self, lines: usize, every: Duration) {
        let mut every = tokio::time::interval(every);
        let mut applied = Vec::new();
        for line in 1..=lines {
            every.tick().await;
            let said = self.seat.submit(json!({"all": [self.number, line]})).await;
            applied.push(said.expect("the session lasts"));
        }
        for input in applied {
            input.await.expect("every input is applied");
        }
    }

    /// Receives `lines` lines from every player of the match, and checks that each arrives once and in order.
    async fn listen(&self, lines: usize) {
        let seat = self.seat.seat();
        let mut heard: BTreeMap<u64, u64> = BTreeMap::new();
        while heard.len() < TABLE || heard.values().any(|last| *last < lines as u64) {
            match self.seat.next().await.expect("the match goes on") {
                Event::Data { data, .. } => {
                    let data = data.json();
                    let number = |index: usize| data["all"][index].as_u64().expect("a number");
                    let last = heard.entry(number(0)).or_default();
                    assert_eq!(number(1), *last + 1, "{} hears of {}", self.number, number(0));
                    *last += 1;
                }
                event @ (Event::Reset { .. } | Event::Over(_)) => panic!("{}: {event:?} after {heard:?}", self.number),
                Event::Seated(_) | Event::Value { .. } | Event::Players(_) | Event::Waiting(_) | Event::Moved(_) => {}
            }
        }
        assert_eq!(self.seat.seat(), seat, "{} keeps the seat", self.number);
    }
}

/// Sorts the pauses, shortest first.
fn sorted(pauses: impl Iterator<Item = Duration>) -> Vec<Duration> {
    let mut pauses: Vec<Duration> = pauses.collect();
    pauses.sort();
    pauses
}

/// Returns the test's number of clients and its seconds. `ROOKERY_STORM=300,180` sets 300 clients and 180 seconds.
fn size() -> (usize, usize) {
    let given = std::env::var("ROOKERY_STORM").unwrap_or_else(|_| "30,15".into());
    let (players, seconds) = given.split_once(',').expect("players,seconds");
    (players.parse().expect("a number"), seconds.parse().expect("a number"))
}

#[tokio::test(flavor = "multi_thread")]
async fn players_notice_nothing_of_torn_and_silent_connections() {
    let (players, seconds) = size();
    let mut builder = TestCluster::builder(3);
    let mut network = Vec::new();
    for node in 0..3 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        builder = builder.set_on(node, "advertise.client", listener.local_addr().unwrap());
        network.push(listener);
    }
    let cluster = builder.start().await;
    cluster.publish("echo").await;
    let mut urls = Vec::new();
    for (listener, node) in network.into_iter().zip(cluster.nodes()) {
        urls.push(format!("http://{}", listener.local_addr().unwrap()));
        tokio::spawn(tear(listener, node.client_address()));
    }

    let mut seated = Vec::new();
    let mut table = String::new();
    for number in 0..players.next_multiple_of(TABLE) {
        if number % TABLE == 0 {
            table = cluster
                .node(number / TABLE % 3)
                .guest(rookery_tests::harness::Encoding::Json)
                .await
                .create("echo")
                .await;
        }
        seated.push(Player::sit(number, urls[number % 3].clone(), &table).await);
    }
    let mut playing = JoinSet::new();
    for player in seated {
        let urls = urls.clone();
        playing.spawn(async move {
            let lines = seconds * 10;
            let wander = async {
                for second in 1..usize::MAX {
                    player.game.prefer(urls[rand::random_range(0..3)].clone()).await;
                    tokio::time::sleep(Duration::from_secs(1)).await;
                    // Some connections are not torn, but left: the node does not hear of it.
                    if second % 12 == player.number % 12 {
                        player.game.leave_half_open().await;
                    }
                }
            };
            let play = async { tokio::join!(player.talk(lines, Duration::from_millis(100)), player.listen(lines)) };
            let within = Duration::from_secs(seconds as u64 + 30);
            tokio::select! {
                played = tokio::time::timeout(within, play) => drop(played.expect("everything is heard soon")),
                () = wander => {}
            }
            player.pauses.take()
        });
    }
    let pauses = sorted(playing.join_all().await.into_iter().flatten());
    println!(
        "{players} players for {seconds} s, {} new sockets; the first missed line came within {:?} (p50), {:?} (p99), {:?} (longest)",
        pauses.len(),
        pauses[pauses.len() / 2],
        pauses[pauses.len() * 99 / 100],
        pauses[pauses.len() - 1],
    );
    assert!(
        pauses.len() > players,
        "too few connections were torn: {}",
        pauses.len()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hundred_players_of_a_killed_node_play_on_at_once() {
    const LINES: usize = 20;
    let mut cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    let dies = cluster.node(0).name().to_owned();
    let host = cluster.node(1).guest(rookery_tests::harness::Encoding::Json).await;
    let mut tables = Vec::new();
    while tables.len() < 10 {
        let table = host.create("echo").await;
        if cluster.ops(1).match_view(&table).await["owner"] != dies {
            tables.push(table);
        }
    }
    let url = format!("http://{}", cluster.node(0).client_address());
    let mut playing = JoinSet::new();
    let mut seated = Vec::new();
    for number in 0..tables.len() * TABLE {
        seated.push(Player::sit(number, url.clone(), &tables[number / TABLE]).await);
    }
    for player in seated {
        playing.spawn(async move {
            let play = async { tokio::join!(player.talk(LINES, Duration::from_millis(250)), player.listen(LINES)) };
            let played = tokio::time::timeout(Duration::from_secs(40), play).await;
            played.expect("everything is heard soon");
            player.pauses.take()
        });
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    cluster.node_mut(0).kill();
    let pauses = playing.join_all().await;
    assert!(
        pauses.iter().all(|pauses| !pauses.is_empty()),
        "everybody was thrown out"
    );
    let pauses = sorted(pauses.into_iter().flatten());
    println!(
        "{} players play again {:?} (p50) and {:?} (longest) after they connected anew",
        pauses.len(),
        pauses[pauses.len() / 2],
        pauses[pauses.len() - 1],
    );
}
