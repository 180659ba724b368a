//! Tests resuming a session on a new socket, on any node. No output is missed or received twice, no input is lost or applied twice, and
//! nobody loses their seat.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use rookery_features::scaled;
use rookery_tests::harness::{Account, Client, Encoding, Refused, TestCluster, eventually};
use serde_json::{Value, json};

use super::wire::{BOTH, Wire};

fn resume(client: &Client, matches: Value) -> Value {
    json!({"resume": {"token": client.opened()["resume_token"], "matches": matches}})
}

/// Receives the client's next `count` outputs, and returns the number in each.
async fn lines(client: &Client, count: usize) -> Vec<u64> {
    let mut heard = Vec::new();
    while heard.len() < count {
        let push = client.push_of("match.data").await;
        heard.push(push["data"]["all"].as_u64().expect("a number"));
    }
    heard
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_comes_back_has_their_seat_and_hears_what_they_missed() {
    let cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    for (round, encoding) in BOTH.into_iter().enumerate() {
        let ana = cluster.node(1).guest(encoding).await;
        let ben = cluster.node(2).guest(Encoding::Json).await;
        let game = ben.create("echo").await;
        let joined = ana.join(&game).await.unwrap();
        ben.join(&game).await.unwrap();
        for n in 1..=3 {
            ana.send(&game, n, json!({"all": n})).await;
        }
        assert_eq!(lines(&ana, 2).await, [1, 2]);
        let third = ana.push_of("match.data").await;
        // The first time the socket is closed, the second time nobody knows that it is dead.
        let half_open = (round == 1).then_some(&ana);
        let fields = resume(&ana, json!({game.clone(): third["seq"]}));
        for n in 1..=4 {
            ben.send(&game, n, json!({"all": 10 + n})).await;
        }
        assert_eq!(lines(&ben, 7).await, [1, 2, 3, 11, 12, 13, 14]);
        let address = cluster.node(0).client_address();
        let back = Client::open_with(address, encoding, fields).await;
        assert_eq!(back.opened()["resumed"], true);
        assert_eq!(
            back.opened()["matches"],
            json!([{"match": game, "seat": joined["seat"], "seq": third["seq"], "n": 3, "codec": "json"}])
        );
        assert_eq!(back.opened()["gone"], json!([]));
        assert_eq!(lines(&back, 4).await, [11, 12, 13, 14]);
        // One that was applied before, and the next one.
        for n in 3..=4 {
            back.send(&game, n, json!({"all": n})).await;
        }
        assert_eq!(lines(&back, 1).await, [4]);
        assert_eq!(lines(&ben, 1).await, [4]);
        if let Some(old) = half_open {
            old.push_of("session.replaced").await;
            let closed = old.closed().await;
            assert_eq!((closed.code, closed.reason.as_str()), (Some(1008), "replaced"));
        }
    }
    let resumed = cluster.ops(0).metrics().await;
    assert!(
        resumed.contains("rookery_sessions_resumed_total{from=\"other_node\"} 2"),
        "{resumed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn who_missed_too_much_is_told_so_and_who_lost_their_seat_does_not_get_another_one_unasked() {
    let cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let ana = cluster.node(0).guest(Encoding::Json).await;
    let ben = cluster.node(1).guest(Encoding::MsgPack).await;
    let game = ben.create("echo").await;
    let seat = ana.join(&game).await.unwrap()["seat"].clone();
    ben.join(&game).await.unwrap();
    let fields = resume(&ana, json!({game.clone(): 1}));
    drop(ana);
    let long = "x".repeat(30_000);
    for n in 1..=60 {
        ben.send(&game, n, json!({"all": n, "long": long})).await;
        assert_eq!(lines(&ben, 1).await, [n]);
    }
    let address = cluster.node(1).client_address();
    let ana = Client::open_with(address, Encoding::Json, fields).await;
    assert_eq!(ana.opened()["matches"][0]["seat"], seat);
    let reset = ana.push_of("match.reset").await;
    let players = reset["players"].as_array().expect("who sits there");
    assert_eq!(players.len(), 2, "{reset}");
    ben.send(&game, 61, json!({"all": 61})).await;
    assert_eq!(lines(&ana, 1).await, [61]);

    ana.ask("match.leave", json!({"match": game})).await.unwrap();
    let gone = Client::open_with(address, Encoding::Json, resume(&ana, json!({game.clone(): 70}))).await;
    assert_eq!(gone.opened()["matches"], json!([]));
    assert_eq!(gone.opened()["gone"], json!([{"match": game, "why": "join_again"}]));
    assert_eq!(cluster.ops(0).match_view(&game).await["players"], 1, "she has left");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_that_names_what_the_client_has_gets_the_rest() {
    let cluster = TestCluster::start(2).await;
    cluster.publish("echo").await;
    let account = Account::guest(cluster.node(0).client_address()).await;
    let mut first = Wire::open(cluster.node(0), Encoding::Json, &account).await;
    let ben = cluster.node(1).guest(Encoding::Json).await;
    let game = ben.create("echo").await;
    let joined = first.ask(json!({"type": "match.join", "id": 2, "match": game})).await;
    ben.join(&game).await.unwrap();
    for n in 1..=5 {
        ben.send(&game, n, json!({"all": n})).await;
    }
    assert_eq!(lines(&ben, 5).await.len(), 5);
    // Another session of the same player: nothing is resumed, and the seat is asked for with what this client has seen of it.
    let second = Client::open(cluster.node(1).client_address(), Encoding::Json, &account).await;
    let again = second
        .ask("match.join", json!({"match": game, "since": joined["seq"]}))
        .await;
    let again = again.unwrap();
    assert_eq!((&again["seat"], &again["seq"]), (&joined["seat"], &joined["seq"]));
    assert_eq!(lines(&second, 5).await, [1, 2, 3, 4, 5]);
}

/// A player in the reconnect storm test, with the state that a client keeps from one socket to the next.
struct Player {
    number: u64,
    account: Account,
    encoding: Encoding,
    game: String,
    resume_token: Value,
    last_seq: u64,
    said: u64,
    unacked: VecDeque<u64>,
    heard: BTreeMap<u64, u64>,
    resets: usize,
    sockets: usize,
    /// When the latest socket was opened. `slowest` is the longest time from opening a socket to the match's first message on it.
    opened_at: Instant,
    slowest: Duration,
}

impl Player {
    fn line(&self, n: u64) -> Value {
        json!({"all": [self.number, n]})
    }

    async fn connect(&mut self, address: SocketAddr) -> Option<Client> {
        self.opened_at = Instant::now();
        let fields = match &self.resume_token {
            Value::Null => json!({"token": self.account.access_token}),
            token => json!({"resume": {"token": token, "matches": {self.game.clone(): self.last_seq}}}),
        };
        let client = Client::try_open_with(address, self.encoding, fields).await.ok()?;
        let opened = client.opened().clone();
        self.resume_token = opened["resume_token"].clone();
        self.sockets += 1;
        let n = match opened["matches"].get(0) {
            Some(resumed) => resumed["n"].as_u64(),
            None => {
                assert_eq!(self.sockets, 1, "{}: the seat is lost: {opened}", self.number);
                let joined: Result<Value, Refused> = client.join(&self.game).await;
                let joined = joined.expect("there is room");
                self.last_seq = joined["seq"].as_u64().expect("a number");
                joined["n"].as_u64()
            }
        };
        self.again_after(&client, n.expect("a number")).await;
        Some(client)
    }

    /// Resends the inputs after `n`, which is the last one that the match has applied.
    async fn again_after(&mut self, client: &Client, n: u64) {
        self.unacked.retain(|input| *input > n);
        for input in &self.unacked {
            client.send(&self.game, *input, self.line(*input)).await;
        }
    }

    /// Receives everybody's lines until `until`. If `speaks`, also sends ten lines a second.
    async fn play(&mut self, client: &Client, until: Instant, speaks: bool) {
        let mut is_first = true;
        let mut speak_at = Instant::now();
        while Instant::now() < until && client.is_open() {
            if speaks && Instant::now() >= speak_at {
                speak_at += Duration::from_millis(100);
                self.said += 1;
                self.unacked.push_back(self.said);
                client.send(&self.game, self.said, self.line(self.said)).await;
            }
            let wait = if speaks { speak_at.min(until) } else { until };
            let wait = wait.saturating_duration_since(Instant::now());
            let Ok(Some(push)) = client.next_push_within(wait).await else {
                continue;
            };
            if std::mem::take(&mut is_first) && self.sockets > 1 {
                self.slowest = self.slowest.max(self.opened_at.elapsed());
            }
            self.hear(client, &push).await;
        }
    }

    async fn hear(&mut self, client: &Client, push: &Value) {
        let seq = push["seq"].as_u64().unwrap_or_default();
        match push["type"].as_str().expect("a push has a type") {
            "match.data" => {
                assert!(seq > self.last_seq, "{}: {push} after {}", self.number, self.last_seq);
                self.last_seq = seq;
                let number = |index: usize| push["data"]["all"][index].as_u64().expect("a number");
                let last = self.heard.entry(number(0)).or_insert(number(1) - 1);
                assert_eq!(number(1), *last + 1, "{} hears of {}", self.number, number(0));
                *last = number(1);
            }
            "match.players" => self.last_seq = self.last_seq.max(seq),
            "match.ack" => {
                let n = push["n"].as_u64().expect("a number");
                self.unacked.retain(|input| *input > n);
            }
            "match.resend" => {
                self.again_after(client, push["n"].as_u64().expect("a number") - 1)
                    .await
            }
            "match.reset" => self.resets += 1,
            "match.waiting" | "session.replaced" => {}
            other => panic!("{other} has no place here: {push}"),
        }
    }
}

/// Returns the test's number of clients and its seconds. `ROOKERY_STORM=300,180` sets 300 clients and 180 seconds.
fn size() -> (usize, u64) {
    let given = std::env::var("ROOKERY_STORM").unwrap_or_else(|_| scaled("10,20", "30,20").into());
    let (players, seconds) = given.split_once(',').expect("players,seconds");
    (players.parse().expect("a number"), seconds.parse().expect("a number"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_storm_of_cut_sockets_loses_and_doubles_nothing() {
    let (players, seconds) = size();
    let cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    let addresses: Vec<SocketAddr> = cluster.nodes().iter().map(|node| node.client_address()).collect();
    let mut games = Vec::new();
    for index in 0..players.div_ceil(10) {
        games.push(cluster.node(index % 3).guest(Encoding::Json).await.create("echo").await);
    }
    let over = Instant::now() + Duration::from_secs(seconds);
    let mut playing = tokio::task::JoinSet::new();
    for number in 0..players {
        let addresses = addresses.clone();
        let mut player = Player {
            number: number as u64,
            account: Account::guest(addresses[number % 3]).await,
            encoding: BOTH[number % 2],
            game: games[number / 10].clone(),
            resume_token: Value::Null,
            last_seq: 0,
            said: 0,
            unacked: VecDeque::new(),
            heard: BTreeMap::new(),
            resets: 0,
            sockets: 0,
            opened_at: Instant::now(),
            slowest: Duration::ZERO,
        };
        playing.spawn(async move {
            let mut half_open = None;
            while Instant::now() < over {
                let address = addresses[rand::random_range(0..3)];
                let client = player.connect(address).await.expect("the nodes are there");
                let lasts = Duration::from_millis(rand::random_range(3_000..10_000));
                player.play(&client, over.min(Instant::now() + lasts), true).await;
                // Half of them are cut off; of the others nobody hears that they are gone.
                half_open = (rand::random_range(0..2) == 0).then_some(client);
            }
            drop(half_open);
            player
        });
    }
    let mut all: Vec<Player> = playing.join_all().await;
    // Everybody comes back once more, and hears the rest.
    let said: BTreeMap<u64, u64> = all.iter().map(|player| (player.number, player.said)).collect();
    for player in &mut all {
        let client = player.connect(addresses[0]).await.expect("the node is there");
        let by = Instant::now() + Duration::from_secs(10);
        let table = player.number / 10;
        let is_complete = |player: &Player| {
            let heard = |(who, said): (&u64, &u64)| who / 10 != table || player.heard.get(who) == Some(said);
            player.unacked.is_empty() && said.iter().all(heard)
        };
        while !is_complete(player) && Instant::now() < by {
            player
                .play(&client, Instant::now() + Duration::from_millis(50), false)
                .await;
        }
        assert!(is_complete(player), "{} of {said:?}: {:?}", player.number, player.heard);
        assert_eq!(player.resets, 0, "{}: the matches keep all of this", player.number);
    }
    let sockets: usize = all.iter().map(|player| player.sockets).sum();
    let mut slowest: Vec<Duration> = all.iter().map(|player| player.slowest).collect();
    slowest.sort();
    println!(
        "{players} players, {} inputs, {sockets} sockets; the first message of the match came within {:?}",
        said.values().sum::<u64>(),
        slowest.last().expect("somebody played"),
    );
    assert!(sockets > 2 * players, "too few sockets were cut: {sockets}");
}

#[tokio::test(flavor = "multi_thread")]
async fn players_whose_node_dies_play_on_through_another_one() {
    let mut cluster = TestCluster::start(3).await;
    cluster.publish("echo").await;
    let ben = cluster.node(0).guest(Encoding::Json).await;
    let game = ben.create("echo").await;
    eventually("the match runs elsewhere than where its players are", async || {
        cluster.ops(0).match_view(&game).await["owner"].is_string()
    })
    .await;
    let owner = cluster.ops(0).match_view(&game).await["owner"]
        .as_str()
        .unwrap()
        .to_owned();
    let dies = (0..3).find(|node| cluster.node(*node).name() != owner).unwrap();
    let other = (0..3).find(|node| *node != dies).unwrap();
    let mut players = Vec::new();
    for _ in 0..10 {
        let player = cluster.node(dies).guest(Encoding::MsgPack).await;
        player.join(&game).await.unwrap();
        players.push(player);
    }
    players[0].send(&game, 1, json!({"all": 1})).await;
    let mut seqs = Vec::new();
    for player in &players {
        seqs.push(player.push_of("match.data").await["seq"].clone());
    }
    cluster.node_mut(dies).kill();
    let address = cluster.node(other).client_address();
    let killed = Instant::now();
    let mut back = Vec::new();
    for (player, seq) in players.iter().zip(seqs) {
        let client = Client::open_with(address, Encoding::Json, resume(player, json!({game.clone(): seq}))).await;
        assert_eq!(
            client.opened()["matches"][0]["match"],
            game.as_str(),
            "{}",
            client.opened()
        );
        back.push(client);
    }
    back[1].send(&game, 1, json!({"all": 2})).await;
    for client in &back {
        assert_eq!(lines(client, 1).await, [2]);
    }
    assert!(
        killed.elapsed() < Duration::from_secs(5),
        "they waited for {:?}",
        killed.elapsed()
    );
}
