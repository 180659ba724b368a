//! Four worked examples: a turn-based match, a realtime one, zones of a world, and a match with a backend. Each is whole, and each is played
//! here by a test as you would write it. `rookery new --template turn-based|realtime|zone` makes a crate of the first three kinds.
//!
//! # Turn-based, in JSON
//!
//! Two players take one to three stones in turn, and the player who takes the last one wins. The state is [synced](crate::synced), so
//! every client has a live copy of it, also after it reconnects. A timer limits each turn.
//!
//! ```
//! use rookery_sdk::prelude::*;
//! use serde::{Deserialize, Serialize};
//!
//! const TURN: u32 = 1;
//!
//! #[derive(Synced, Serialize, Deserialize)]
//! struct Stones {
//!     left: u32,
//!     players: Vec<Seat>,
//!     turn: usize,
//! }
//!
//! #[derive(Deserialize)]
//! struct Take {
//!     take: u32,
//! }
//!
//! impl Match for Stones {
//!     rookery_sdk::serde_state!();
//!
//!     fn manifest() -> Manifest {
//!         Manifest::json("stones").players(2..=2).quick_play()
//!     }
//!
//!     fn start(ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         let left = 10 + ctx.random().below(11);
//!         Ok(Stones { left, players: Vec::new(), turn: 0 })
//!     }
//!
//!     fn join(&mut self, ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
//!         self.players.push(player.seat);
//!         if self.players.len() == 2 {
//!             ctx.set_joinable(false);
//!             self.begin_turn(ctx);
//!         }
//!         Ok(())
//!     }
//!
//!     fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
//!         self.players.retain(|player| *player != seat);
//!         if let [winner] = self.players[..] {
//!             ctx.finish_json(&json!({ "winner": winner }));
//!         }
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
//!         let Ok(Take { take }) = input.json() else {
//!             return ctx.send_json(from, &json!({ "error": "take how many?" }));
//!         };
//!         if self.players.len() < 2 || self.players[self.turn] != from || !(1..=self.left.min(3)).contains(&take) {
//!             return ctx.send_json(from, &json!({ "error": "not now, or not so many" }));
//!         }
//!         self.left -= take;
//!         if self.left == 0 {
//!             return ctx.finish_json(&json!({ "winner": from }));
//!         }
//!         self.turn = 1 - self.turn;
//!         self.begin_turn(ctx);
//!     }
//!
//!     fn timer(&mut self, ctx: &mut Context, id: u32) {
//!         if id == TURN {
//!             ctx.kick(self.players[self.turn], "too slow");
//!         }
//!     }
//! }
//!
//! impl Stones {
//!     fn begin_turn(&self, ctx: &mut Context) {
//!         ctx.set_timer(TURN, 20_000);
//!     }
//! }
//!
//! rookery_sdk::export!(Stones, state = self);
//!
//! // The test fixes the random result: 10 + 0 stones.
//! let mut host = mock::Host::<Stones>::builder().random([0]).start().unwrap();
//! let (ana, ben) = (host.join("ana").unwrap(), host.join("ben").unwrap());
//! host.message(ben, json!({ "take": 1 }));
//! assert!(host.heard_json(ben)[0]["error"].is_string());
//! host.message(ana, json!({ "take": 3 }));
//! assert_eq!(host.view(ben), json!({ "left": 7, "players": [ana, ben], "turn": 1 }));
//! host.save_and_load().unwrap();
//! host.advance(20_000);
//! assert_eq!(host.outcome_json(), Some(json!({ "winner": ana })), "ben was too slow");
//! ```
//!
//! # Realtime, in MessagePack
//!
//! Balls on a line, ten times a second. Typed messages travel as MessagePack, and the saved state too: this module has no JSON in it. All
//! time comes from the context, and everything that is iterated over is in a `BTreeMap`, so that a replay is deterministic.
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use rookery_sdk::prelude::*;
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize)]
//! enum Input {
//!     Push { speed: f32 },
//! }
//!
//! #[derive(Synced, Serialize, Deserialize)]
//! struct Ball {
//!     // Sent in hundredths, and interpolated by clients.
//!     #[sync(fixed = 100, smooth)]
//!     at: f32,
//!     #[sync(skip)]
//!     speed: f32,
//! }
//!
//! #[derive(Synced, Serialize, Deserialize)]
//! struct Line {
//!     balls: BTreeMap<Seat, Ball>,
//! }
//!
//! impl Match for Line {
//!     rookery_sdk::serde_state!(msgpack);
//!
//!     fn manifest() -> Manifest {
//!         Manifest::binary("line").players(1..=8).tick_hz(10).quick_play()
//!     }
//!
//!     fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         Ok(Line { balls: BTreeMap::new() })
//!     }
//!
//!     fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
//!         self.balls.insert(player.seat, Ball { at: 0.0, speed: 0.0 });
//!         Ok(())
//!     }
//!
//!     fn leave(&mut self, _ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
//!         self.balls.remove(&seat);
//!     }
//!
//!     fn message(&mut self, _ctx: &mut Context, from: Seat, input: Payload) {
//!         // Untrusted input: it may not decode, and a number may be NaN.
//!         if let (Ok(Input::Push { speed }), Some(ball)) = (input.msgpack(), self.balls.get_mut(&from)) {
//!             ball.speed = if speed.is_finite() { speed.clamp(-10.0, 10.0) } else { 0.0 };
//!         }
//!     }
//!
//!     fn tick(&mut self, _ctx: &mut Context, elapsed_ms: u32) {
//!         for ball in self.balls.values_mut() {
//!             ball.at += ball.speed * elapsed_ms as f32 / 1_000.0;
//!         }
//!     }
//! }
//!
//! rookery_sdk::export!(Line, state = self);
//!
//! let mut host = mock::Host::<Line>::start(json!(null)).unwrap();
//! let ana = host.join("ana").unwrap();
//! host.message(ana, Payload::of_msgpack(&Input::Push { speed: 5.0 }));
//! host.message(ana, *b"nonsense");
//! host.advance(500);
//! assert_eq!(host.view(ana)["balls"][ana.to_string()], json!({ "at": 2.5 }));
//! ```
//!
//! # Zones of a world
//!
//! A zone is a match that always exists and has a name, `world/zone`. A player who walks on is transferred, with their data, to
//! another match that may run on another machine. Mail, transfers and storage are numbered requests that are answered later:
//! no call blocks.
//!
//! ```
//! use rookery_sdk::prelude::*;
//! use serde::{Deserialize, Serialize};
//!
//! const WALK: u32 = 1;
//! const GREET: u32 = 2;
//!
//! #[derive(Serialize, Deserialize)]
//! struct Zone {
//!     name: String,
//!     visits: u32,
//! }
//!
//! #[derive(Serialize, Deserialize)]
//! struct Purse {
//!     gold: u32,
//! }
//!
//! impl Match for Zone {
//!     rookery_sdk::serde_state!();
//!
//!     fn manifest() -> Manifest {
//!         Manifest::json("zone").players(1..=100)
//!     }
//!
//!     fn start(_ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
//!         let name = setup.name.clone().ok_or("a zone has a name")?;
//!         Ok(Zone { name, visits: 0 })
//!     }
//!
//!     fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
//!         // Trust the purse only if another match sent it; a client can send anything.
//!         let purse = match player.transferred_from() {
//!             Some(_) => data.json()?,
//!             None => Purse { gold: 0 },
//!         };
//!         self.visits += 1;
//!         ctx.send_json(player.seat, &json!({ "zone": self.name, "gold": purse.gold }));
//!         ctx.mail().tell_json(GREET, "world/town-crier", &player.name);
//!         Ok(())
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
//!         if let Ok(exit) = input.json::<String>() {
//!             ctx.mail().transfer_json(WALK, from, &exit, &Purse { gold: 1 });
//!         }
//!     }
//!
//!     fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
//!         // After a failed transfer the player returns through `join`; undelivered mail is only logged.
//!         if let (GREET, Err(failure)) = (request, outcome) {
//!             ctx.warn(&format!("the crier heard nothing: {failure:?}"));
//!         }
//!     }
//!
//!     fn receive(&mut self, ctx: &mut Context, sender: &str, data: Payload) {
//!         if let Ok(news) = data.json::<String>() {
//!             ctx.send_json(To::Everyone, &json!({ "news": news, "from": sender }));
//!         }
//!     }
//! }
//!
//! rookery_sdk::export!(Zone);
//!
//! let mut host = mock::Host::<Zone>::builder().name("world/square").start().unwrap();
//! let ana = host.transfer("ana", "01MILL", json!({ "gold": 7 })).unwrap();
//! assert_eq!(host.heard_json(ana), [json!({ "zone": "world/square", "gold": 7 })]);
//! host.receive("01MILL", json!("the mill burns"));
//! assert_eq!(host.heard_json(ana).len(), 2);
//! host.answer(GREET, Err(Failure::NoTarget));
//! host.message(ana, json!("world/mill"));
//! let requests = host.take_requests();
//! assert!(matches!(&requests[1], mock::Request::Transfer { target, .. } if target == "world/mill"));
//! assert!(host.seats().is_empty());
//! // No zone takes her in, so she is back, on a new seat.
//! let back = host.turn_back("ana", "01MOCKMATCH", json!({ "gold": 1 }));
//! assert!(back > ana);
//! ```
//!
//! # Rewards and a shop
//!
//! The first player to shout wins gold and a place on a board, and a function spends that gold. The commit in the call that finishes the
//! match is stored together with the match's end, once. The [`backend`](crate::backend) has more operations, jobs, hooks and gates.
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use rookery_sdk::backend::{self, Backend, BoardPage, Call, Commit, Error, Leaderboard, Period};
//! use rookery_sdk::prelude::*;
//!
//! const CHAMPION: u32 = 1;
//! const REWARD: u32 = 2;
//!
//! struct Shout {
//!     players: BTreeMap<Seat, String>,
//! }
//!
//! impl Match for Shout {
//!     fn manifest() -> Manifest {
//!         Manifest::json("shout")
//!     }
//!
//!     fn start(ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         ctx.leaderboard(CHAMPION, "wins").limit(1).top();
//!         Ok(Shout { players: BTreeMap::new() })
//!     }
//!
//!     fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
//!         if let (CHAMPION, Ok(page)) = (request, backend::decode::<BoardPage>(outcome)) {
//!             ctx.publish_json("champion", &page.entries.first().map(|first| &first.name));
//!         }
//!     }
//!
//!     fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
//!         self.players.insert(player.seat, player.id.clone());
//!         Ok(())
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, _input: Payload) {
//!         let winner = &self.players[&from];
//!         let mut commit = Commit::new();
//!         commit.add(winner, "gold", 10).reason("won").submit("wins", winner, 1);
//!         commit.webhook("studio", "shout.won", &json!({ "winner": winner }));
//!         ctx.commit(REWARD, "reward", commit);
//!         ctx.finish_json(&json!({ "winner": from }));
//!     }
//! }
//!
//! async fn buy(ctx: &mut Call, item: String) -> Result<(), Error> {
//!     let player = ctx.player()?;
//!     let price = ctx.content::<i64>("prices", &item).await?.ok_or("no such item")?.value;
//!     // A counter does not fall below 0, so a player who cannot pay gets nothing.
//!     ctx.commit.add(&player.id, "gold", -price).add(&player.id, &format!("item/{item}"), 1);
//!     Ok(())
//! }
//!
//! fn backend() -> Backend {
//!     Backend::new().leaderboard("wins", Leaderboard::sum().period(Period::Week)).function("buy", buy)
//! }
//!
//! rookery_sdk::export!(Shout, backend = backend);
//!
//! let cluster = mock::Cluster::new(backend());
//! cluster.set_content("prices", "hat", json!(10));
//! let mut host = mock::Host::<Shout>::builder().on(&cluster).start().unwrap();
//! let ana = host.join("ana").unwrap();
//! host.message(ana, json!("me!"));
//! assert_eq!(cluster.webhooks()[0].data, json!({ "winner": "ana" }));
//!
//! assert_eq!(cluster.call("ana", "buy", json!("hat")), Ok(json!(null)));
//! let refused = mock::CallError::Refused("gold would fall below 0".into());
//! assert_eq!(cluster.call("ana", "buy", json!("hat")), Err(refused));
//! assert_eq!(cluster.counter("ana", "item/hat"), 1);
//!
//! let next = mock::Host::<Shout>::builder().on(&cluster).start().unwrap();
//! assert_eq!(next.published_json("champion"), Some(json!("ana")));
//! ```
