//! Tests synced state on real nodes at the socket level: what its bytes contain, and what happens when a match moves, its node dies, its
//! schema changes, a player is transferred, a client stops reading, or the match logic writes invalid data.

mod ending;

use std::sync::Arc;

use rookery_protocol::client::Tree;
use rookery_state::wire::{self, ClientFrame, Input, Kind};
use rookery_state::{Mirror, Schema};
use rookery_tests::harness::{Account, Client, Encoding, Frame, Socket, TestCluster, eventually, until};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use rookery_tests::harness::placed::{command, create_on, move_to, seated};

const TICKS: &str = r#"rookery_match_tick_late_seconds_count{module="table"}"#;
const SCRIPT: &str = r#"import { t } from "rookery";
const Hand = t.struct({ moves: t.int(), x: t.fixed(1 / 16).smooth(), card: t.text().owner(), /* more */ });
const State = t.struct({ hands: t.bySeat(Hand), many: t.map(t.int(), t.int()), noise: t.map(t.int(), t.text()) });
export default class {
  static manifest = { name: "table", tickHz: 20, durability: "replicated" };
  static schema = State;
  state = State.create();
  join(ctx, { seat }) { this.state.hands.set(seat, Hand.create({ card: `card of ${seat}` })); }
  leave(ctx, seat) { this.state.hands.delete(seat); }
  tick({ nowMs }) { if (this.isNoisy) for (let key = 0; key < 50; key++) this.state.noise.set(key, `${key} ${nowMs}`.padEnd(1_000, ".")); }
  message(ctx, seat, { to, set, rows, isNoisy, won }) {
    const hand = this.state.hands.get(seat);
    hand.moves += 1;
    if (to) ctx.mail.transfer(1, seat, to, null);
    if (set) Object.assign(hand, set, { x: 0 / 0 });
    for (let key = 0; key < rows; key++) this.state.many.set(key, key);
    this.isNoisy = isNoisy;
    if (won) { ctx.send("everyone", "game over"); ctx.publish("winner", seat); ctx.finish(won); }
  }
}"#;

/// A minimal client that is written from the protocol reference alone.
struct Player {
    socket: Socket,
    account: Account,
    opened: Value,
    /// The match id and the channel that came with the latest schema.
    playing: (String, u64),
    seat: u64,
    mirror: Option<Mirror>,
    received: u64,
    sent: u64,
    kinds: Vec<Kind>,
    pushes: Vec<Value>,
    /// The bytes of all received frames, repeated at every bit offset, because text in a frame need not be byte-aligned.
    shifted: Vec<u8>,
}

impl Player {
    async fn join(cluster: &TestCluster, node: usize, encoding: Encoding, id: &str) -> Player {
        let address = cluster.node(node).client_address();
        let mut player = Player {
            socket: Socket::connect(address, encoding).await,
            account: Account::guest(address).await,
            opened: Value::Null,
            playing: Default::default(),
            seat: 0,
            mirror: None,
            received: 0,
            sent: 0,
            kinds: Vec::new(),
            pushes: Vec::new(),
            shifted: Vec::new(),
        };
        player
            .request(json!({"type": "session.open", "token": player.account.access_token, "state": 1}))
            .await;
        player.request(json!({"type": "match.join", "match": id})).await;
        player.read_until(|player| player.kinds.contains(&Kind::View)).await;
        player
    }

    async fn resume(&mut self, cluster: &TestCluster, node: usize) {
        self.reopen(cluster, node).await;
        self.kinds.clear();
        self.read_until(|player| player.kinds.contains(&Kind::View)).await;
    }

    async fn reopen(&mut self, cluster: &TestCluster, node: usize) {
        self.socket = Socket::connect(cluster.node(node).client_address(), self.socket.encoding()).await;
        let resume = json!({"token": self.opened["resume_token"], "matches": {&self.playing.0: self.seq()}});
        self.request(json!({"type": "session.open", "resume": resume, "state": 1}))
            .await;
    }

    fn seq(&self) -> Option<u64> {
        self.pushes.iter().filter_map(|push| push["seq"].as_u64()).max()
    }

    async fn request(&mut self, request: Value) {
        let tree: Tree = serde_json::from_value(request).unwrap();
        self.socket.send(tree.write(self.socket.encoding())).await.unwrap();
    }

    async fn send_frame(&mut self, input: Option<Input<'_>>) {
        let (channel, received) = (self.playing.1, self.received);
        let frame = ClientFrame {
            channel,
            received,
            input,
        }
        .encode();
        self.socket.send_message(Message::Binary(frame.into())).await.unwrap();
    }

    async fn send(&mut self, input: Value) {
        self.sent += 1;
        let (n, seen_ms, payload) = (self.sent, None, input.to_string());
        let payload = payload.as_bytes();
        self.send_frame(Some(Input { n, seen_ms, payload })).await;
    }

    /// Sends an input, and returns the first state that shows it.
    async fn play(&mut self, input: Value) -> Value {
        self.send(input).await;
        self.read_until(|player| player.mirror.as_ref().unwrap().n() == player.sent)
            .await;
        self.state()
    }

    fn state(&self) -> Value {
        self.mirror.as_ref().unwrap().value()
    }

    async fn read_until(&mut self, is_done: impl Fn(&Player) -> bool) {
        while !is_done(self) {
            let (bytes, is_binary) = match self.socket.next().await {
                Frame::Text(bytes) => (bytes, false),
                Frame::Binary(bytes) => (bytes, true),
                Frame::Closed(how) => panic!("the socket was closed: {how:?}"),
            };
            for shift in (0..8).filter(|_| bytes.len() < 1_000) {
                let next = bytes.iter().skip(1).chain([&0]);
                (self.shifted).extend(
                    bytes
                        .iter()
                        .zip(next)
                        .map(|(low, high)| (u16::from_le_bytes([*low, *high]) >> shift) as u8),
                );
            }
            match wire::Frame::read(&bytes) {
                Ok(frame) if is_binary => self.apply(frame),
                _ => self.hear(serde_json::to_value(Tree::read(self.socket.encoding(), &bytes).unwrap()).unwrap()),
            }
        }
    }

    fn apply(&mut self, frame: wire::Frame<'_>) {
        self.kinds.push(frame.kind.unwrap());
        if let Some(Kind::Schema) = frame.kind {
            let (id, schema) = frame.schema().unwrap();
            let schema = Arc::new(Schema::parse(schema).unwrap());
            (self.playing, self.received) = ((id.to_owned(), frame.channel), 0);
            return (self.mirror.get_or_insert_with(|| Mirror::new(schema.clone()))).set_schema(schema);
        }
        self.received += 1;
        self.mirror
            .as_mut()
            .unwrap()
            .apply(frame.kind.unwrap(), frame.body)
            .unwrap();
    }

    fn hear(&mut self, push: Value) {
        match push["type"].as_str().unwrap() {
            "session.opened" => self.opened = push.clone(),
            "match.joined" | "match.moved" => (self.seat, self.sent) = (push["seat"].as_u64().unwrap(), 0),
            "match.players" | "match.waiting" | "match.ack" | "match.ended" | "match.data" => {}
            "error" if push["message"] == "the match is over, and its record is not available yet" => {}
            _ => panic!("unexpected {push}"),
        }
        self.pushes.push(push);
    }

    fn has_got(&self, text: &str) -> bool {
        self.shifted.windows(text.len()).any(|bytes| bytes == text.as_bytes())
    }
}

async fn publish(cluster: &TestCluster, script: &str) {
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, script).unwrap();
    command(cluster, 0, &format!("module publish {}", file.display())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn state_rides_through_a_resume_a_move_an_upgrade_a_death_and_a_transfer_and_no_card_leaks() {
    let mut cluster = TestCluster::builder(3).short_timing().start().await;
    publish(&cluster, SCRIPT).await;
    let id = create_on(&cluster, "table", 0).await;
    let mut ana = Player::join(&cluster, 0, Encoding::Json, &id).await;
    let mut ben = Player::join(&cluster, 1, Encoding::MsgPack, &id).await;
    let old = seated(&cluster, 1, &id).await;
    let hand = |moves: u64, card: Option<&str>| match card {
        Some(card) => json!({"moves": moves, "x": 0.0, "card": card}),
        None => json!({"moves": moves, "x": 0.0}),
    };
    ana.play(json!({})).await;
    let state = ben.play(json!({})).await;
    assert_eq!(
        (&state["hands"]["1"], &state["hands"]["2"]),
        (&hand(1, None), &hand(1, Some("card of 2")))
    );
    assert!(
        ben.pushes.iter().all(|push| push["type"] != "match.ack"),
        "frames settle inputs"
    );

    ana.resume(&cluster, 1).await;
    move_to(&cluster, &id, 2).await;
    assert_eq!(ana.play(json!({})).await["hands"]["1"], hand(2, Some("card of 1")));

    publish(&cluster, &SCRIPT.replace("/* more */", "gold: t.int()")).await;
    command(&cluster, 0, &format!("match upgrade {id}")).await;
    assert_eq!(
        ben.play(json!({})).await["hands"]["1"],
        json!({"moves": 2, "x": 0.0, "gold": 0})
    );

    eventually("the match has a backup", async || {
        cluster.ops(0).match_view(&id).await["backup"].is_string()
    })
    .await;
    ana.play(json!({})).await;
    cluster.node_mut(2).kill();
    assert_eq!(ana.play(json!({})).await["hands"]["1"]["moves"], 4);
    let row = old
        .push_where("the row", |push| push["key"] == "hands/1" && push["data"]["moves"] == 4)
        .await;
    assert_eq!(row["data"], json!({"moves": 4, "x": 0.0, "gold": 0}));

    let other = until("another match is made", async || {
        old.create_with(json!({"module": "table"})).await.ok()
    })
    .await;
    ben.send(json!({"to": other})).await;
    ben.read_until(|ben| ben.playing.0 == other && ben.kinds.last() == Some(&Kind::View))
        .await;
    assert!(ben.has_got("card of 2") && ana.has_got("card of 1"));
    assert!(!ana.has_got("card of 2") && !ana.has_got("card of 3") && !ben.has_got("card of 3"));
    assert_eq!(
        ben.play(json!({})).await["hands"],
        json!({"1": {"moves": 1, "x": 0.0, "gold": 0, "card": "card of 1"}})
    );
    old.push_where("the removal", |push| {
        push["key"] == "hands/2" && push["removed"] == true
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nonsense_ends_no_match() {
    let cluster = TestCluster::builder(1).set("limits.match_cpu", "5s").start().await;
    publish(&cluster, SCRIPT).await;
    let id = create_on(&cluster, "table", 0).await;
    let mut ana = Player::join(&cluster, 0, Encoding::Json, &id).await;
    let state = ana
        .play(json!({"set": {"moves": "many", "card": 7}, "rows": 70_000}))
        .await;
    assert_eq!(state["hands"], json!({}), "the row has a NaN");
    assert!((65_000..65_536).contains(&state["many"].as_object().unwrap().len()));
    let log = until("the log has all three", async || {
        let log = command(&cluster, 0, &format!("match logs {id}")).await;
        ["state.hands[1].x", "state.hands[1].moves", "state.many"]
            .iter()
            .all(|path| log.contains(path))
            .then_some(log)
    })
    .await;
    assert_eq!(log.matches("state.hands[1].x").count(), 1, "{log}");
    let view = cluster.ops(0).match_view(&id).await;
    assert_eq!((&view["status"], view.get("failures")), (&json!("running"), None));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_stops_reading_gets_a_catch_up() {
    let cluster = TestCluster::start(1).await;
    publish(&cluster, SCRIPT).await;
    // Ana has confirmed frames and stops. Ben never does, so only his full socket shows that he does not read.
    let id = create_on(&cluster, "table", 0).await;
    let mut ana = Player::join(&cluster, 0, Encoding::Json, &id).await;
    let mut ben = Player::join(&cluster, 0, Encoding::Json, &id).await;
    ana.send(json!({"isNoisy": true})).await;
    let sent = async || cluster.ops(0).metric("rookery_state_bytes_total").await.unwrap();
    let ticks = async || cluster.ops(0).metric(TICKS).await.unwrap_or_default();
    eventually("nothing more is sent", async || {
        // The kernel takes megabytes for Ben. However long that lasts, the node must not take the two for gone.
        for player in [&mut ana, &mut ben] {
            let sign_of_life = Message::Pong(Default::default());
            player.socket.send_message(sign_of_life).await.unwrap();
        }
        let (before, first_tick) = (sent().await, ticks().await);
        eventually("the match ticks", async || ticks().await >= first_tick + 30.0).await;
        before > 600_000.0 && sent().await == before
    })
    .await;
    Player::join(&cluster, 0, Encoding::Json, &id)
        .await
        .play(json!({}))
        .await;
    // A number above that of the frames confirms all, also those that still wait to be read.
    ana.received = u32::MAX.into();
    ana.send_frame(None).await;
    for player in [&mut ana, &mut ben] {
        player
            .read_until(|player| player.state()["hands"]["3"]["moves"] == 1)
            .await;
        assert!(player.kinds.contains(&Kind::CatchUp), "{:?}", player.kinds);
    }
    assert_eq!(ana.state()["noise"].as_object().unwrap().len(), 50);
    assert_eq!(ana.state()["noise"], ben.state()["noise"]);
    assert_eq!(
        cluster.ops(0).metric("rookery_client_slow_closed_total").await,
        Some(0.0)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_was_away_at_the_end_gets_the_last_state_on_any_node() {
    let cluster = TestCluster::start(2).await;
    publish(&cluster, SCRIPT).await;
    let id = create_on(&cluster, "table", 0).await;
    let mut ana = Player::join(&cluster, 0, Encoding::Json, &id).await;
    let mut ben = Player::join(&cluster, 1, Encoding::MsgPack, &id).await;
    let has_ended = |player: &Player| player.pushes.iter().any(|push| push["type"] == "match.ended");
    // Ana's socket is never read again, and no node knows that.
    ben.send(json!({"won": "ben"})).await;
    ben.read_until(has_ended).await;
    eventually("the end is written", async || {
        cluster.ops(0).get("/v1/records").await.1["records"][0]["match"] == id
    })
    .await;

    ana.resume(&cluster, 1).await;
    ana.read_until(has_ended).await;
    let hands = &ana.state()["hands"];
    assert_eq!(
        (&hands["2"]["moves"], &hands["1"]["card"]),
        (&json!(1), &json!("card of 1"))
    );
    assert!(!ana.has_got("card of 2"));
    let last: Vec<Value> = ana
        .pushes
        .iter()
        .rev()
        .take(3)
        .map(|push| json!([push["data"], push["result"]]))
        .collect();
    assert_eq!(json!(last), json!([[null, "ben"], [2, null], ["game over", null]]));

    // A client without synced state gets it if it asks, and a stranger gets nothing.
    let address = cluster.node(0).client_address();
    let stranger = cluster.node(0).guest(Encoding::Json).await;
    for (opened, last, matches) in [(&ana.opened, 1, 1), (&ana.opened, 0, 0), (stranger.opened(), 1, 0)] {
        let resume = json!({"token": opened["resume_token"], "matches": {&id: 0}, "last": last});
        let client = Client::open_with(address, Encoding::Json, json!({"resume": resume})).await;
        let counts = ["matches", "gone"].map(|list| client.opened()[list].as_array().unwrap().len());
        assert_eq!(counts, [matches, 1 - matches], "{}", client.opened());
    }
}
