//! Test helpers for the game `parlour`: its editions, and sessions that play, watch and replay it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use rookery_tests::harness::placed::move_to;
use rookery_tests::harness::{Account, Builder, Client, Encoding, PATIENCE, TestCluster, publish_script, until};
use serde_json::{Value, json};

use super::film::{Film, bytes_of, number, shifted};

const SCRIPT: &str = include_str!("../../../guests/parlour/match.ts");

/// The next round number. It is shared by all players, so round numbers only increase.
static ROUNDS: AtomicU64 = AtomicU64::new(1);

#[derive(Debug, Clone, Copy)]
pub(super) enum Edition {
    First,
    Second,
    Delayed,
    Unwatched,
    Stateless,
}

pub(super) struct Room {
    pub(super) id: String,
    pub(super) code: String,
    pub(super) link: String,
}

/// A client session that records every message that it receives, in order.
pub(super) struct Person {
    pub(super) client: Client,
    pub(super) account: Account,
    pub(super) node: usize,
    /// The seat that this person has, or whose view they watch.
    pub(super) seat: u64,
    /// What this person was shown since they last took a seat or opened a view.
    pub(super) film: Film,
    pub(super) heard: Vec<Value>,
    inputs: u64,
}

pub(super) fn builder(nodes: usize) -> Builder {
    let builder = TestCluster::builder(nodes).set("matches.empty_after", "1h");
    builder.set("limits.control", "10000/s burst 10000")
}

pub(super) async fn publish(cluster: &TestCluster, edition: Edition) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT.replace("\"First\"", &format!("\"{edition:?}\""))).unwrap();
    publish_script(cluster, file).await;
}

/// Returns the request fields that ask for the view of `seat`, and that make the test game's gate allow all seats.
pub(super) fn any_seat(seat: u64) -> Value {
    json!({"seat": seat, "data": {"answer": {"seats": "all"}}})
}

impl Room {
    /// Creates a private match on a node, with these further fields of `match.create`.
    pub(super) async fn open(cluster: &TestCluster, node: usize, fields: Value) -> Self {
        let mut request = json!({"module": "parlour", "code": true});
        request
            .as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        let creator = cluster.node(node).guest(Encoding::Json).await;
        let created = creator.ask("match.create", request).await.unwrap();
        let linked = creator
            .ask("watch.link", json!({"match": created["match"]}))
            .await
            .unwrap();
        let [id, code, link] =
            [&created["match"], &created["code"], &linked["link"]].map(|text| text.as_str().unwrap().to_owned());
        move_to(cluster, &id, node).await;
        Self { id, code, link }
    }
}

impl Person {
    pub(super) async fn new(cluster: &TestCluster, node: usize) -> Self {
        let account = Account::guest(cluster.node(node).client_address()).await;
        Self::of(cluster, node, Encoding::Json, account).await
    }

    pub(super) async fn of(cluster: &TestCluster, node: usize, encoding: Encoding, account: Account) -> Self {
        let fields = json!({"token": account.access_token, "state": 1});
        Self {
            client: Client::open_with(cluster.node(node).client_address(), encoding, fields).await,
            account,
            node,
            seat: 0,
            film: Film::default(),
            heard: Vec::new(),
            inputs: 0,
        }
    }

    pub(super) async fn seated(cluster: &TestCluster, node: usize, room: &Room, role: &str) -> Self {
        let mut person = Self::new(cluster, node).await;
        person.must("match.join", &room.id, json!({"role": role})).await;
        person
    }

    /// Connects a new person who watches the view of `seat`, and waits until that view has begun.
    pub(super) async fn watching(cluster: &TestCluster, node: usize, room: &Room, seat: u64) -> Self {
        let mut person = Self::new(cluster, node).await;
        person.must("watch.join", &room.link, any_seat(seat)).await;
        person.sees_push("match.joined").await;
        person
    }

    /// Sends a request, and returns its response or error after reading all messages that came before it.
    pub(super) async fn ask(&mut self, kind: &str, target: &str, mut fields: Value) -> Value {
        // The client waits for no such number, so the answer keeps its place among the pushes.
        let id = 1_000_000 + self.heard.len();
        (fields["id"], fields["match"]) = (id.into(), target.into());
        self.client.tell(kind, fields).await;
        self.hears(kind, |frame| frame["id"] == id).await
    }

    /// Sends a request, and retries while a busy node answers `unavailable`.
    async fn insists(&mut self, kind: &str, target: &str, fields: &Value) -> Value {
        until(kind, async || {
            Some(self.ask(kind, target, fields.clone()).await).filter(|answer| answer["code"] != "unavailable")
        })
        .await
    }

    pub(super) async fn must(&mut self, kind: &str, target: &str, fields: Value) -> Value {
        let answer = self.insists(kind, target, &fields).await;
        assert_ne!(answer["type"], "error", "{kind} {target} {fields}: {answer}");
        answer
    }

    pub(super) async fn is_refused(&mut self, kind: &str, target: &str, fields: Value, code: &str) -> Value {
        let answer = match code {
            "unavailable" => self.ask(kind, target, fields.clone()).await,
            _ => self.insists(kind, target, &fields).await,
        };
        assert_eq!(answer["code"], code, "{kind} {target} {fields}: {answer}");
        answer
    }

    /// Reads all that the node has queued by now.
    pub(super) async fn catch_up(&mut self) {
        self.must("session.ping", "", json!({})).await;
        self.heard.pop();
    }

    /// Sends an input, and returns its round without waiting.
    pub(super) async fn send(&mut self, room: &Room, act: &str) -> u64 {
        let round = ROUNDS.fetch_add(1, Ordering::Relaxed);
        self.inputs += 1;
        self.client
            .send(&room.id, self.inputs, json!({"round": round, "act": act}))
            .await;
        round
    }

    pub(super) async fn play(&mut self, room: &Room, act: &str) -> u64 {
        let round = self.send(room, act).await;
        self.sees_round(round).await;
        round
    }

    /// Returns the number of watchers, as the match sees it in `ctx.watchers`.
    pub(super) async fn count_watchers(&mut self, room: &Room) -> u64 {
        self.play(room, "count").await;
        number(self.film.last().values["watchers"])
    }

    pub(super) async fn sees_round(&mut self, round: u64) {
        self.sees("the round", |film| film.time_of(round).is_some()).await;
    }

    pub(super) async fn sees_push(&mut self, kind: &'static str) {
        self.sees(kind, |film| film.count(kind) > 0).await;
    }

    pub(super) async fn sees(&mut self, what: &str, fits: impl Fn(&Film) -> bool) {
        let since = Instant::now();
        while !fits(&self.film) {
            self.read(what, since).await;
        }
    }

    /// Reads frames until one satisfies `fits`, and returns it.
    pub(super) async fn hears(&mut self, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let since = Instant::now();
        loop {
            let frame = self.read(what, since).await;
            if fits(frame) {
                return frame.clone();
            }
        }
    }

    async fn read(&mut self, what: &str, since: Instant) -> &Value {
        let Ok(Some(frame)) = self
            .client
            .next_push_within(PATIENCE.saturating_sub(since.elapsed()))
            .await
        else {
            let (frame, cue) = (self.heard.last(), self.film.cues.last());
            panic!(
                "seat {} waits in vain for {what}, after {frame:?} and {cue:?}",
                self.seat
            );
        };
        let kind = frame["type"].as_str().unwrap();
        if matches!(kind, "watch.joined" | "match.joined") {
            (self.seat, self.film) = (number(&frame["seat"]), Film::default());
        }
        if kind == "watch.clip" {
            self.film.add_clip(&frame);
        } else if kind == "state" || kind.starts_with("match.") {
            self.film.add_seated(&frame);
        }
        self.heard.push(frame);
        self.heard.last().unwrap()
    }

    /// Opens a replay with access to all seats, once the recording reaches `time`.
    pub(super) async fn open_until(&mut self, room: &Room, time: u64) -> Value {
        self.open_when(room, any_seat(0), |opened| number(&opened["end"]) >= time)
            .await
    }

    /// Opens a replay with all seats, once the match is over.
    pub(super) async fn open_ended(&mut self, room: &Room) -> Value {
        self.open_when(room, any_seat(0), |opened| opened["running"] == false)
            .await
    }

    pub(super) async fn open_when(&mut self, room: &Room, fields: Value, fits: impl Fn(&Value) -> bool) -> Value {
        until("the recording is far enough", async || {
            let opened = self.ask("replay.open", &room.link, fields.clone()).await;
            (opened["type"] != "error" && fits(&opened)).then_some(opened)
        })
        .await
    }

    /// Replays the view of `seat`: seeks to the first of `times`, then reads up to each later time by following the cursor.
    pub(super) async fn replay(&mut self, room: &Room, seat: u64, times: &[u64]) -> Film {
        let (mut film, mut fields) = (Film::default(), json!({"seat": seat, "from": times[0]}));
        for time in &times[1..] {
            fields["until"] = json!(time);
            loop {
                let clip = self.must("replay.read", &room.link, fields.clone()).await;
                film.add_clip(&clip);
                let (from, until) = (number(&fields["from"]), number(&clip["until"]));
                assert!(film.end() <= until && until <= number(&clip["end"]), "{fields}: {clip}");
                (fields["from"], fields["cursor"]) = (until.into(), clip["cursor"].clone());
                if until >= number(&clip["end"]).min(*time) {
                    break;
                }
                assert!(until > from, "the replay stands still: {clip}");
            }
        }
        film
    }

    /// Asserts that no response, error or clip has revealed the match's id or join code to this person.
    pub(super) fn was_never_told_of(&self, room: &Room) {
        let is_clip = |frame: &&Value| frame["type"] == "watch.clip" || frame["type"] == "replay.clip";
        let clips = self.heard.iter().filter(is_clip).map(|clip| shifted(&bytes_of(clip)));
        for text in self.heard.iter().map(Value::to_string).chain(clips) {
            // The first ten characters are the time of creation, which the link has too.
            let has = |secret: &str| text.to_ascii_uppercase().contains(&secret.to_ascii_uppercase());
            assert!(
                !has(&room.id[10..]) && !has(&room.code),
                "a viewer is told of {}: {text:.500}",
                room.id
            );
        }
    }
}
