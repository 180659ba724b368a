//! The Rust client on a network that loses, repeats and reorders its UDP packets.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use rookery_client::{Encoding, Event, Match, Rookery, Transport, World};
use rookery_tests::harness::placed::{command, create_on, metric_becomes, pair, seated};
use rookery_tests::harness::{PATIENCE, eventually, free_ports, publish_script};
use serde::Deserialize;
use serde_json::json;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

use super::*;

/// A match script that counts the inputs that arrive in order, and answers each with a message. Every tenth message is too large for a
/// datagram.
const SCRIPT: &str = r#"import { t } from "rookery";
const State = t.struct({ ticks: t.int(), counted: t.int(), wrong: t.int() });
export default class {
  static manifest = { name: "count", tickHz: 20, durability: "replicated" };
  static schema = State;
  state = State.create();
  tick() { this.state.ticks += 1; }
  message(ctx, seat, n) {
    if (n === this.state.counted + 1) this.state.counted = n; else this.state.wrong += 1;
    ctx.send(seat, { n, filler: "x".repeat(n % 10 ? 0 : 2000) });
  }
}"#;

#[derive(Debug, Deserialize)]
struct State {
    counted: u64,
    wrong: u64,
}

/// The percentage of UDP packets that the relays drop. The same percentage of the remaining packets is duplicated, and the duplicate is
/// delayed.
type Loss = Arc<AtomicU32>;

async fn pass(loss: &Loss, socket: &Arc<UdpSocket>, packet: &[u8], to: SocketAddr) {
    let happens = || rand::random_ratio(loss.load(Relaxed), 100);
    if happens() {
        return;
    }
    let _ = socket.send_to(packet, to).await;
    if happens() {
        let (socket, packet) = (Arc::clone(socket), packet.to_vec());
        tokio::spawn(async move {
            sleep(Duration::from_millis(80)).await;
            socket.send_to(&packet, to).await
        });
    }
}

/// Returns the address at which clients reach `node` through a relay.
async fn relay(node: SocketAddr, loss: Loss) -> SocketAddr {
    let bind = async || Arc::new(UdpSocket::bind("127.0.0.1:0").await.unwrap());
    let near = bind().await;
    let address = near.local_addr().unwrap();
    tokio::spawn(async move {
        let (mut ways, mut packet) = (HashMap::new(), [0; 2_048]);
        while let Ok((len, client)) = near.recv_from(&mut packet).await {
            if !ways.contains_key(&client) {
                let (way, near, loss) = (bind().await, Arc::clone(&near), Arc::clone(&loss));
                ways.extend([(client, Arc::clone(&way))]);
                tokio::spawn(async move {
                    let mut packet = [0; 2_048];
                    while let Ok(len) = way.recv(&mut packet).await {
                        pass(&loss, &near, &packet[..len], client).await;
                    }
                });
            }
            pass(&loss, &ways[&client], &packet[..len], node).await;
        }
    });
    address
}

async fn behind_relays(mut builder: Builder, nodes: usize) -> (TestCluster, Loss) {
    let loss = Loss::default();
    for (node, port) in free_ports(nodes).into_iter().enumerate() {
        let own = SocketAddr::from(([127, 0, 0, 1], port));
        let advertised = relay(own, Arc::clone(&loss)).await;
        builder = builder.set_on(node, "listen.datagrams", own);
        builder = builder.set_on(node, "advertise.datagrams", advertised);
    }
    let cluster = builder.start().await;
    let file = cluster.dir().join("match.ts");
    std::fs::write(&file, SCRIPT).unwrap();
    publish_script(&cluster, &file).await;
    (cluster, loss)
}

struct Player {
    game: Rookery,
    game_match: Match,
    world: World<State>,
    sent: u64,
}

impl Player {
    async fn join(cluster: &TestCluster, node: usize, id: &str, encoding: Encoding) -> Self {
        let game = Rookery::connect(format!("http://{}", cluster.node(node).client_address()));
        let game = game.encoding(encoding).synced_state().guest("Ana").await.unwrap();
        let game_match = game.join(id, ()).await.unwrap();
        let world = game_match.sync().await.unwrap();
        Self {
            game,
            game_match,
            world,
            sent: 0,
        }
    }

    /// Sends inputs until the session uses `transport`, and then `inputs` more. Checks that each is applied once, and that each answer
    /// arrives once and in order.
    async fn play(&mut self, transport: Transport, inputs: u64) {
        let (heard, mut left) = (self.sent, inputs);
        while left > 0 {
            self.sent += 1;
            self.world.send(json!(self.sent)).await.unwrap();
            left -= u64::from(left < inputs || self.game.transport() == transport);
            assert!(
                self.sent < heard + 2_000,
                "the session does not come to use {transport:?}"
            );
            sleep(Duration::from_millis(15)).await;
        }
        for n in heard + 1..=self.sent {
            assert_eq!(self.next_data().await["n"], n);
        }
        eventually("the state shows all inputs", async || {
            self.world.state().unwrap().counted == self.sent
        })
        .await;
        assert_eq!(self.world.state().unwrap().wrong, 0);
    }

    async fn next_data(&self) -> serde_json::Value {
        loop {
            match timeout(PATIENCE, self.game_match.next()).await.unwrap().unwrap() {
                Event::Data { data, .. } => return data.json().clone(),
                event @ (Event::Reset { .. } | Event::Over(_)) => panic!("{event:?}"),
                _ => {}
            }
        }
    }

    fn node(&self, cluster: &TestCluster) -> usize {
        cluster.index_of(&self.game.status().node)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_lost_or_doubled_while_udp_is_lossy_blocked_and_open_again() {
    let (cluster, loss) = behind_relays(TestCluster::builder(1), 1).await;
    let play = async |encoding| {
        let mut ana = Player::join(&cluster, 0, &create_on(&cluster, "count", 0).await, encoding).await;
        ana.play(Transport::Datagrams, 20).await;
        metric_becomes(&cluster, 0, ON_DATAGRAMS, 1.0).await;
        for (percent, transport) in [
            (20, Transport::Datagrams),
            (100, Transport::WebSocket),
            (0, Transport::Datagrams),
        ] {
            loss.store(percent, Relaxed);
            ana.play(transport, 60).await;
        }
        // The last words of a client arrive, although their datagrams do not.
        let watcher = seated(&cluster, 0, &ana.game_match.id()).await;
        loss.store(100, Relaxed);
        ana.game.close().await;
        let gone = watcher.push_where("she is gone", |push| push["left"][0].is_object());
        assert_eq!(gone.await["left"][0]["reason"], "left");
        loss.store(0, Relaxed);
        metric_becomes(&cluster, 0, ON_DATAGRAMS, 0.0).await;
    };
    play(Encoding::Json).await;
    play(Encoding::MsgPack).await;
    assert_eq!(
        metric(&cluster, 0, &connections("opened")).await,
        2.0,
        "no socket was replaced"
    );
    for sample in [
        "rookery_datagrams_lost_total{direction=\"in\"}",
        "rookery_datagrams_lost_total{direction=\"out\"}",
        "rookery_datagram_repairs_total",
        "rookery_datagram_oversized_total",
        "rookery_datagram_fallbacks_total",
    ] {
        assert!(metric(&cluster, 0, sample).await > 0.0, "{sample}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn datagrams_follow_a_session_to_the_owner_through_a_cut_a_take_over_and_a_drain() {
    let (mut cluster, loss) = behind_relays(TestCluster::builder(3).short_timing(), 3).await;
    let id = create_on(&cluster, "count", 0).await;
    let (owner, _) = pair(&cluster, 0, &id).await;
    let mut ana = Player::join(&cluster, (owner + 1) % 3, &id, Encoding::Json).await;
    loss.store(5, Relaxed);
    while ana.node(&cluster) != owner {
        ana.play(Transport::Datagrams, 20).await;
        assert!(ana.sent < 3_000, "she is not sent to the owner");
    }
    ana.play(Transport::Datagrams, 20).await;
    ana.game.cut().await;
    ana.play(Transport::Datagrams, 40).await;
    cluster.node_mut(owner).kill();
    ana.play(Transport::Datagrams, 40).await;
    ana.play(Transport::Datagrams, 10).await;
    let second = ana.node(&cluster);
    cluster.node_mut(second).terminate();
    while ana.node(&cluster) == second {
        ana.play(Transport::Datagrams, 10).await;
    }
    ana.play(Transport::Datagrams, 20).await;
    metric_becomes(&cluster, 3 - owner - second, ON_DATAGRAMS, 1.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_player_without_udp_plays_as_ever_and_a_banned_one_hears_why_although_udp_fails() {
    let (cluster, loss) = behind_relays(TestCluster::builder(1), 1).await;
    let mut ana = Player::join(&cluster, 0, &create_on(&cluster, "count", 0).await, Encoding::Json).await;
    ana.play(Transport::Datagrams, 5).await;
    loss.store(100, Relaxed);
    command(
        &cluster,
        0,
        &format!("player ban {} --reason cheating", ana.game.status().account.player),
    )
    .await;
    eventually("she is offline", async || ana.game.status().why.is_some()).await;
    assert!(format!("{:?}", ana.game.status().why).contains("cheating"));
    metric_becomes(&cluster, 0, ON_DATAGRAMS, 0.0).await;

    let mut ben = Player::join(&cluster, 0, &create_on(&cluster, "count", 0).await, Encoding::Json).await;
    ben.play(Transport::WebSocket, 30).await;
    assert_eq!(ben.game.transport(), Transport::WebSocket);
    assert_eq!(metric(&cluster, 0, "rookery_datagram_offers_total").await, 2.0);
}
