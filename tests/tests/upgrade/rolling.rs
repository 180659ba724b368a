//! A cluster goes from the released version to this one, node by node, while people play. Matches, chat, ordinary and consistent worlds,
//! sleepers and mods work throughout, on nodes of either version.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use rookery_tests::harness::placed::{move_to, output, seated};
use rookery_tests::harness::{Account, Client, Encoding, Refused, TestCluster, Trouble, eventually, rookery_binary};
use serde_json::{Value, json};

use super::released::{Released, beside};

const NODES: usize = 3;

/// The players of the [`Journey`].
const PLAYERS: usize = 6;

/// The ordinary world and the consistent one.
const WORLDS: [&str; 2] = ["plain", "vale"];
const ZONES: [&str; 2] = ["yard", "field"];

const GONE_WITHIN: Duration = Duration::from_secs(40);
const PAUSE: Duration = Duration::from_millis(100);

/// What the players of one match and one channel share.
struct Journey {
    game_match: String,
    nodes: Vec<SocketAddr>,
    over: AtomicBool,
    /// Inputs that were acknowledged, of all players.
    applied: AtomicU64,
    moved: AtomicU64,
}

const ROOM: &str = "room:hall";

impl Journey {
    /// Plays numbered inputs and reads the chat, and goes to another node when this one leaves. Returns the last line that was heard.
    async fn travel(&self, account: Account, encoding: Encoding, mut at: usize) -> u64 {
        let (mut n, mut last_line, mut seat) = (0, 0, Value::Null);
        loop {
            let open = json!({"token": account.access_token});
            let Ok(client) = Client::try_open_with(self.nodes[at], encoding, open).await else {
                at = (at + 1) % self.nodes.len();
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            };
            let listening = asked(&client, "channel.join", json!({"channel": ROOM, "since": last_line}));
            let (Some(_), Some(joined)) = (
                listening.await,
                asked(&client, "match.join", json!({"match": self.game_match})).await,
            ) else {
                continue;
            };
            assert!(seat.is_null() || seat == joined["seat"], "another seat: {joined}");
            seat = joined["seat"].clone();
            let reached = joined["n"].as_u64().expect("a number");
            assert!(
                reached >= n,
                "inputs that were acknowledged are forgotten: {n}, {joined}"
            );
            self.applied.fetch_add(reached - n, Ordering::Relaxed);
            n = reached;
            let stays = self.play(&client, &mut n, &mut last_line).await;
            if stays {
                return last_line;
            }
            self.moved.fetch_add(1, Ordering::Relaxed);
            at = (at + 1) % self.nodes.len();
        }
    }

    /// Plays on one node until all is over (true), or the node leaves.
    async fn play(&self, client: &Client, n: &mut u64, last_line: &mut u64) -> bool {
        let mut sent = *n;
        loop {
            if self.over.load(Ordering::Relaxed) && sent == *n {
                return true;
            }
            if sent == *n {
                for _ in 0..5 {
                    sent += 1;
                    client.send(&self.game_match, sent, json!({"add": 1})).await;
                }
                client
                    .tell("channel.send", json!({"channel": ROOM, "text": format!("{n}")}))
                    .await;
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            let Some(push) = client.next_push().await else {
                return false;
            };
            match push["type"].as_str().expect("a push has a type") {
                "match.ack" => {
                    let reached = push["n"].as_u64().expect("a number");
                    self.applied.fetch_add(reached - *n, Ordering::Relaxed);
                    *n = reached;
                }
                "match.resend" => sent = push["n"].as_u64().expect("a number") - 1,
                "channel.message" => {
                    assert_eq!(push["message"], *last_line + 1, "a line was missed or doubled: {push}");
                    *last_line += 1;
                }
                // With inputs on their way: the seat says which of them arrived.
                "session.going_away" => return false,
                // An answer to a line that has no number comes as a push.
                "match.data" | "match.players" | "match.waiting" | "channel.members" | "channel.sent" => {}
                "error" => assert_documented(push["code"].as_str().expect("a code")),
                other => panic!("{other} has no place here: {push}"),
            }
        }
    }
}

/// What docs/reference/operating.md says may be answered while nodes come and go.
fn assert_documented(code: &str) {
    assert!(["draining", "unavailable"].contains(&code), "{code} is not documented");
}

/// The answer, asked again while nodes come and go; none when the connection closes.
async fn asked(client: &Client, kind: &str, fields: Value) -> Option<Value> {
    while client.is_open() {
        match client.attempt(kind, fields.clone()).await {
            Ok(answer) => return Some(answer),
            Err(Trouble::Refused(Refused { code, .. })) => assert_documented(&code),
            Err(Trouble::Gone) => return None,
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    None
}

/// What a [`Regular`] does in each round.
enum Habit {
    /// Goes through the door between the two zones of this world.
    Walks(&'static str),
    /// Wakes this match, reaps in it, and waits until it sleeps again.
    Wakes(String),
    /// Adds to this match of a mod.
    Adds(String),
}

/// A player who is alone in their habit, so that the game's state counts their rounds.
struct Regular {
    habit: Habit,
    /// The rounds whose results the player has seen. One more may have counted while a node left.
    rounds: AtomicU64,
}

impl Regular {
    /// Plays until the journey is over, and goes to the next node when this one leaves.
    async fn play(&self, journey: &Journey, account: Account, first: usize) {
        for at in (0..NODES).cycle().skip(first) {
            let open = json!({"token": account.access_token});
            if let Ok(client) = Client::try_open_with(journey.nodes[at], Encoding::Json, open).await {
                while self.round(&client).await.is_some() {
                    if journey.over.load(Ordering::Relaxed) {
                        return;
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// None when the round is cut short.
    async fn round(&self, client: &Client) -> Option<()> {
        match &self.habit {
            Habit::Walks(world) => {
                let joined = asked(client, "world.enter", json!({"world": world})).await?;
                let (zone, n) = (joined["match"].as_str().expect("an id"), next_input(&joined));
                client.send(zone, n, json!({})).await;
                let seen = heard(client, |push| push["match"] == zone && push["data"]["bag"].is_u64()).await?;
                let doors = self.count(&seen["data"]["bag"]);
                let to = format!("{world}/{}", ZONES[(doors as usize + 1) % 2]);
                client.send(zone, n + 1, json!({"go": to})).await;
                heard(client, |push| push["type"] == "match.moved").await?;
                self.rounds.store(doors + 1, Ordering::Relaxed);
            }
            Habit::Wakes(id) => {
                self.add_one(client, id, json!({"reap": 1}), "bag").await?;
                asked(client, "match.detach", json!({"match": id})).await?;
                while asked(client, "match.mine", json!({})).await?["matches"][0]["status"] != "sleeping" {
                    tokio::time::sleep(2 * PAUSE).await;
                }
            }
            Habit::Adds(id) => self.add_one(client, id, json!({"add": 1}), "sum").await?,
        }
        Some(())
    }

    /// Sends an input that adds one to a field of the match's outputs.
    async fn add_one(&self, client: &Client, id: &str, input: Value, field: &str) -> Option<()> {
        let joined = asked(client, "match.join", json!({"match": id})).await?;
        let n = self.count(&joined["n"]) + 1;
        client.send(id, n, input).await;
        let seen = heard(client, |push| push["data"][field].as_u64() >= Some(n)).await?;
        assert_eq!(seen["data"][field], n, "an input was applied twice");
        self.rounds.store(n, Ordering::Relaxed);
        Some(())
    }

    /// Checks what the game has counted against what the player has seen.
    fn count(&self, counted: &Value) -> u64 {
        let (counted, rounds) = (counted.as_u64().expect("a number"), self.rounds.load(Ordering::Relaxed));
        assert!(
            (rounds..=rounds + 1).contains(&counted),
            "{counted} after {rounds} rounds"
        );
        self.rounds.store(counted, Ordering::Relaxed);
        counted
    }
}

fn next_input(joined: &Value) -> u64 {
    joined["n"].as_u64().expect("a number") + 1
}

/// The next push that fits; none when the node leaves first, or the match is reset.
async fn heard(client: &Client, fits: impl Fn(&Value) -> bool) -> Option<Value> {
    loop {
        let push = client.next_push().await?;
        match push["type"].as_str().expect("a push has a type") {
            "session.going_away" => return None,
            // A match without a backup has moved, as that of the mod does. The next round checks what it has counted.
            "match.reset" => return None,
            "match.lost" | "match.failed" | "match.ended" => panic!("{push}"),
            _ if fits(&push) => return Some(push),
            _ => {}
        }
    }
}

/// Starts the released version on all nodes, and returns a modder's token.
async fn start(released: &Released) -> (TestCluster, String) {
    let mut builder = TestCluster::builder(NODES)
        .set("drain.deadline", "15s")
        .set("modules.farm.create", "clients")
        .set("worlds.vale.consistent", true);
    for world in WORLDS {
        builder = builder.set(&format!("worlds.{world}.entry"), ZONES[0]);
        for zone in [ZONES[0], ZONES[1], "cellar-*"] {
            builder = builder.set(&format!("worlds.{world}.zones.{zone}"), "farm");
        }
    }
    for node in 0..NODES {
        builder = builder.program_on(node, &released.program());
    }
    let cluster = builder.start().await;
    let ops = cluster.ops(0);
    let napping = beside("farm.ts").replace("SLEEP_AFTER_MS = HOUR_MS", "SLEEP_AFTER_MS = 200");
    ops.publish(&released.build(&napping)).await;
    ops.publish(&released.component("ledger")).await;
    let (_, modder) = ops
        .post("/v1/operators", json!({"name": "pia", "classes": ["mod"]}))
        .await;
    let token = modder["token"].as_str().expect("a token").to_owned();
    publish_mod(&cluster, 0, &token, released.component("ledger")).await;
    eventually("the worlds are online", async || {
        let (_, listed) = ops.get("/v1/worlds").await;
        (0..WORLDS.len()).all(|world| listed["worlds"][world]["online"] == true)
    })
    .await;
    (cluster, token)
}

async fn publish_mod(cluster: &TestCluster, node: usize, token: &str, component: Vec<u8>) {
    let (status, answer) = cluster
        .ops(node)
        .with_token(token)
        .put("/v1/mod/modules", component)
        .await;
    assert_eq!(status, 200, "{answer}");
}

/// Does on the upgraded node what would wait if it took the released one for too old, and has the released one continue it.
async fn use_both_versions(cluster: &TestCluster, released: &Released, token: &str, (now, then): (usize, usize)) {
    let account = Account::guest(cluster.node(now).client_address()).await;
    let device = async |node: usize| Client::open(cluster.node(node).client_address(), Encoding::Json, &account).await;

    for world in WORLDS {
        let (ana, yard, cellar) = (device(now).await, format!("{world}/yard"), format!("{world}/cellar-1"));
        let entered = ana.ask("world.enter", json!({"world": world})).await.unwrap();
        let id = entered["match"].as_str().expect("an id");
        // Each version replays what the other has recorded, and makes a commit without a key.
        for (n, owner) in [(1, then), (2, now)] {
            move_to(cluster, &yard, owner).await;
            ana.send(id, n, json!({"reap": 3, "sell": 1})).await;
            output(&ana, id, |data| data["bag"] == 2 * n).await;
        }
        ana.send(id, 3, json!({"go": cellar})).await;
        let moved = ana.push_of("match.moved").await;
        output(&ana, moved["to"].as_str().expect("an id"), |data| data["bag"] == 5).await;
        let elsewhere = device(then).await.join(&yard).await.unwrap_err();
        assert_eq!(
            (&*elsewhere.code, &elsewhere.details["zone"]),
            ("match.too_many", &json!("cellar-1"))
        );
    }

    let ana = device(now).await;
    let id = ana.create("farm").await;
    // Each version wakes what has fallen asleep on this one.
    for (n, gateway) in [(1, now), (2, then), (3, now)] {
        let ana = device(gateway).await;
        ana.join(&id).await.unwrap();
        move_to(cluster, &id, now).await;
        ana.send(&id, n, json!({"reap": 1})).await;
        output(&ana, &id, |data| data["bag"] == n).await;
        ana.ask("match.detach", json!({"match": id})).await.unwrap();
        eventually("the match falls asleep", async || {
            cluster.ops(gateway).match_view(&id).await["status"] == "sleeping"
        })
        .await;
    }

    publish_mod(cluster, now, token, released.component("echo")).await;
    let id = ana.create("pia.echo").await;
    let ben = seated(cluster, then, &id).await;
    ben.send_unnumbered(&id, json!({"all": "hello"})).await;
    output(&ben, &id, |data| data.to_string().contains("hello")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs released"]
async fn nodes_are_upgraded_one_after_the_other_under_matches_worlds_sleepers_and_mods() {
    let released = Released::find();
    let (mut cluster, token) = start(&released).await;
    let host = cluster.node(0).guest(Encoding::Json).await;
    let journey = Journey {
        game_match: host.create("ledger").await,
        nodes: cluster.nodes().iter().map(|node| node.client_address()).collect(),
        over: AtomicBool::new(false),
        applied: AtomicU64::new(0),
        moved: AtomicU64::new(0),
    };
    let habits = [
        Habit::Walks(WORLDS[0]),
        Habit::Walks(WORLDS[1]),
        Habit::Wakes(host.create("farm").await),
        Habit::Adds(host.create("pia.ledger").await),
    ];
    let regulars = habits.map(|habit| Regular {
        habit,
        rounds: AtomicU64::new(0),
    });
    drop(host);

    let journey = &journey;
    let travelling = (0..PLAYERS).map(async |player| {
        let account = Account::guest(journey.nodes[player % NODES]).await;
        let encoding = [Encoding::Json, Encoding::MsgPack][player % 2];
        let last_line = journey.travel(account, encoding, player % NODES).await;
        assert!(last_line > 0, "there was talk");
    });
    let playing = regulars.iter().enumerate().map(async |(index, regular)| {
        let account = Account::guest(journey.nodes[index % NODES]).await;
        regular.play(journey, account, index % NODES).await;
    });
    // The second round of the sleeper has had to wake it.
    let play_on = async || {
        let counters = regulars.iter().map(|regular| (&regular.rounds, 2));
        let counters = counters.chain([(&journey.applied, 10 * PLAYERS as u64)]);
        let goals = Vec::from_iter(counters.map(|(counter, more)| (counter, counter.load(Ordering::Relaxed) + more)));
        for (index, (counter, goal)) in goals.into_iter().enumerate() {
            let what = format!("player {index} plays on");
            eventually(&what, async || counter.load(Ordering::Relaxed) >= goal).await;
        }
    };
    let upgrading = async {
        play_on().await;
        for node in 0..NODES {
            cluster.node_mut(node).terminate();
            assert_eq!(cluster.node_mut(node).exited(GONE_WITHIN).await.code(), Some(0));
            cluster.node_mut(node).next_life().program(rookery_binary());
            cluster.restart(node).await;
            cluster.settled().await;
            if node == 0 {
                tokio::join!(play_on(), use_both_versions(&cluster, &released, &token, (0, 1)));
            } else {
                play_on().await;
            }
        }
        journey.over.store(true, Ordering::Relaxed);
    };
    tokio::join!(join_all(travelling), join_all(playing), upgrading);
    assert!(
        journey.moved.load(Ordering::Relaxed) >= PLAYERS as u64,
        "everybody was on a node that left"
    );

    let last = seated(&cluster, 0, &journey.game_match).await;
    last.send(&journey.game_match, 1, json!({"finish": true})).await;
    let ended = last.push_of("match.ended").await;
    let applied = journey.applied.load(Ordering::Relaxed);
    assert_eq!(ended["result"]["sum"], applied, "each input was applied once");
}
