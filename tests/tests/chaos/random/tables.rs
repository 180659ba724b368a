//! The players of a run, on the real client. Each match has two: one sends commands to tests/guests/witness, and both record everything
//! that they receive. They check nothing themselves.
//!
//! Some matches last for the whole run and receive the mail. Others finish after a few seconds, with a last write. A match that is over is
//! replaced by a new one of its kind.

use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rookery_client::{Applied, Code, Error, Event, LinkState, Match, Over, Rookery, Tap, Tapped};
use rookery_protocol::ErrorCode;
use rookery_tests::harness::{until, until_within, witness};
use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::node::Place;
use super::record::{Heard, Input, Ms, State, Table, now_ms, time_of_day};

pub(super) const DURABILITIES: [&str; 3] = ["memory", "replicated", "stored"];

/// The zones and their modules. Each zone is in a world of its own, since a player may be in both at once.
pub(super) const ZONES: [(&str, &str); 2] = [("beach", "witness-stored"), ("cave", "witness-memory")];

const PLAYERS: usize = 8;

/// How many short-lived matches run at any one time.
const BRIEF_MATCHES: usize = 4;

/// The most inputs of a match that may be unacknowledged. At these rates no outbox fills, so no request is answered `busy`.
const OPEN_INPUTS_MAX: usize = 12;
const BUSY_MS: std::ops::Range<Ms> = 100..500;
const QUIET_MS: std::ops::Range<Ms> = 6_000..25_000;
const BRIEF_LIFE_MS: std::ops::Range<Ms> = 1_000..9_000;

/// The timeout for seating the players. Nodes compile at a low priority, which takes a minute on a machine that runs too many seeds at
/// once.
const SEATED_WITHIN: Duration = Duration::from_secs(180);

const RETRY_AFTER: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub(super) struct Tables(Arc<Shared>);

struct Shared {
    players: Vec<Rookery>,
    tables: Mutex<Vec<Arc<Mutex<Table>>>>,
    /// The ids of the long-lived matches, which receive the mail.
    lasting: Mutex<Vec<String>>,
    /// Cancelled when the faults are over. From then on no matches are created, and players ask only for reports.
    healed: CancellationToken,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    Zone(&'static str),
    Lasting { durability: &'static str, is_named: bool },
    Brief,
}

/// Sends the inputs of one match.
#[derive(Clone)]
pub(super) struct Dealer {
    pub(super) id: String,
    seat: Match,
    table: Arc<Mutex<Table>>,
    /// A lock that keeps inputs in order. It is held from numbering an input until the input is handed to the client.
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Tables {
    /// Publishes the modules, and returns when every lasting match plays.
    pub(super) async fn seat(seed: u64, places: &[Place], logs: &Path) -> Self {
        for durability in DURABILITIES {
            places[0].ops.publish(&witness(durability, 0)).await;
        }
        let mut players = Vec::new();
        for (number, place) in places.iter().cycle().take(PLAYERS).enumerate() {
            let connect = Rookery::connect(format!("http://{}", place.client));
            let connect = connect.tap(frame_log(&logs.join(format!("client-{number}.log"))));
            let connect = if number % 2 == 0 {
                connect.synced_state()
            } else {
                connect
            };
            players.push(until("a guest signs in", async || connect.clone().guest("Guest").await.ok()).await);
        }
        let tables = Self(Arc::new(Shared {
            players,
            tables: Mutex::default(),
            lasting: Mutex::default(),
            healed: CancellationToken::new(),
        }));
        let mut kinds = Vec::from(ZONES.map(|(zone, _)| Kind::Zone(zone)));
        for durability in DURABILITIES {
            kinds.extend([false, false, true].map(|is_named| Kind::Lasting { durability, is_named }));
        }
        let lasting = kinds.len();
        kinds.extend([Kind::Brief; BRIEF_MATCHES]);
        for (slot, kind) in (0..).zip(kinds) {
            let pace = if (slot + seed).is_multiple_of(2) {
                BUSY_MS
            } else {
                QUIET_MS
            };
            tokio::spawn(tables.clone().keep(kind, pace, StdRng::seed_from_u64(seed << 8 | slot)));
        }
        let all_play = async || (tables.0.lasting.lock().unwrap().len() == lasting).then_some(());
        until_within(SEATED_WITHIN, "every match plays", all_play).await;
        tables
    }

    /// From now on every match is asked for its report once a second, and for nothing else.
    pub(super) fn ask_for_reports(&self) {
        self.0.healed.cancel();
    }

    /// Points disconnected clients to these nodes, as a load balancer would. All nodes that a client knows may be permanently dead.
    pub(super) async fn guide(&self, places: &[Place]) {
        for (player, place) in self.0.players.iter().zip(places.iter().cycle()) {
            if player.status().link == LinkState::Retrying {
                player.prefer(format!("http://{}", place.client)).await;
            }
        }
    }

    pub(super) fn record(&self) -> Vec<Table> {
        let tables = self.0.tables.lock().unwrap();
        tables.iter().map(|table| table.lock().unwrap().clone()).collect()
    }

    /// Keeps one match of this kind going until the faults are over.
    async fn keep(self, kind: Kind, pace: std::ops::Range<Ms>, mut random: StdRng) {
        while !self.0.healed.is_cancelled() {
            let dealer = match kind {
                Kind::Zone(zone) => self.enter(zone, &mut random).await,
                Kind::Lasting { durability, is_named } => self.open(durability, is_named, &mut random).await,
                Kind::Brief => {
                    let durability = DURABILITIES.choose(&mut random).unwrap();
                    self.open(durability, random.random_bool(0.3), &mut random).await
                }
            };
            match (dealer, kind) {
                (None, _) => sleep(RETRY_AFTER).await,
                (Some(dealer), Kind::Brief) => {
                    let until = now_ms() + random.random_range(BRIEF_LIFE_MS);
                    self.play(&dealer, BUSY_MS, until, &mut random).await;
                    if !self.0.healed.is_cancelled() {
                        let tell = self.tell(&mut random).unwrap_or_else(|| "claim".into());
                        dealer.apply(&["write", "say", &tell, "finish"]).await;
                    }
                }
                (Some(dealer), Kind::Zone(_) | Kind::Lasting { .. }) => {
                    self.0.lasting.lock().unwrap().push(dealer.id.clone());
                    self.play(&dealer, pace.clone(), Ms::MAX, &mut random).await;
                    self.0.lasting.lock().unwrap().retain(|id| *id != dealer.id);
                }
            }
        }
    }

    fn tell(&self, random: &mut StdRng) -> Option<String> {
        Some(format!("tell={}", self.0.lasting.lock().unwrap().choose(random)?))
    }

    async fn play(&self, dealer: &Dealer, pace: std::ops::Range<Ms>, until: Ms, random: &mut StdRng) {
        let mut open = std::collections::VecDeque::new();
        while now_ms() < until && !dealer.seat.is_over() && !self.0.healed.is_cancelled() {
            let tell = self.tell(random);
            let chances = [("write", 0.3), ("say", 0.2), ("claim", 0.03)];
            let orders = chances.into_iter().chain(tell.as_deref().map(|tell| (tell, 0.2)));
            let orders = orders.filter(|(_, chance)| random.random_bool(*chance));
            let orders: Vec<&str> = orders.map(|(order, _)| order).collect();
            open.push_back(dealer.send(&orders).await);
            if open.len() == OPEN_INPUTS_MAX
                && let Some(oldest) = open.pop_front()
            {
                oldest.cancelled().await;
            }
            sleep(Duration::from_millis(random.random_range(pace.clone()))).await;
        }
    }

    /// Creates a match and seats two players. Returns none if it could not be created, or was over before they came.
    pub(super) async fn open(&self, durability: &str, is_named: bool, random: &mut StdRng) -> Option<Dealer> {
        let name = is_named.then(|| format!("named-{}", random.random::<u64>()));
        let (creator, module) = (self.0.players.choose(random)?, format!("witness-{durability}"));
        let id = creator.create(&module, json!({"name": name})).await.ok()?;
        self.sit(id, random).await
    }

    async fn enter(&self, zone: &str, random: &mut StdRng) -> Option<Dealer> {
        let scout = self.0.players.choose(random)?;
        let listed = scout.request("world.list", json!({})).await.ok()?;
        let world = listed["worlds"]
            .as_array()?
            .iter()
            .find(|world| world["world"] == zone)?;
        let id = world["zones"][0]["match"].as_str()?;
        let is_new = !self
            .0
            .tables
            .lock()
            .unwrap()
            .iter()
            .any(|table| table.lock().unwrap().id == id);
        self.sit(is_new.then_some(id)?.into(), random).await
    }

    async fn sit(&self, id: String, random: &mut StdRng) -> Option<Dealer> {
        let first = random.random_range(0..PLAYERS);
        let clients = [first, (first + random.random_range(1..PLAYERS)) % PLAYERS];
        let table = Arc::new(Mutex::new(Table {
            id: id.clone(),
            clients,
            ..Table::default()
        }));
        self.0.tables.lock().unwrap().push(Arc::clone(&table));
        let pair = clients.map(|client| self.0.players[client].clone());
        // A task of its own seats them, so that a caller who stops waiting leaves no match without players.
        let healed = self.0.healed.clone();
        let seating = tokio::spawn(async move {
            let (seat, _) = tokio::join!(join(&pair[0], &table, 0), join(&pair[1], &table, 1));
            let dealer = Dealer {
                id,
                seat: seat?,
                table,
                turn: Arc::default(),
            };
            tokio::spawn(dealer.clone().report(healed));
            Some(dealer)
        });
        seating.await.expect("seating does not panic")
    }
}

impl Dealer {
    /// Sends an input. The token is cancelled when it is acknowledged or refused.
    pub(super) async fn send(&self, orders: &[&str]) -> CancellationToken {
        let _turn = self.turn.lock().await;
        let number = {
            let inputs = &mut self.table.lock().unwrap().inputs;
            inputs.push(Input {
                sent: now_ms(),
                orders: orders.iter().map(|order| order.to_string()).collect(),
                refused: None,
            });
            inputs.len()
        };
        let text = orders.iter().fold(number.to_string(), |text, order| text + " " + order);
        let applied: Applied = self.seat.submit(json!(text)).await.expect("the session lasts");
        let (table, settled) = (Arc::clone(&self.table), CancellationToken::new());
        let on_drop = settled.clone().drop_guard();
        tokio::spawn(async move {
            if let Err(error) = applied.await {
                table.lock().unwrap().inputs[number - 1].refused = Some(error.code.to_string());
            }
            drop(on_drop);
        });
        settled
    }

    /// Sends an input, and waits until it is acknowledged or refused.
    pub(super) async fn apply(&self, orders: &[&str]) {
        self.send(orders).await.cancelled().await;
    }

    async fn report(self, healed: CancellationToken) {
        healed.cancelled().await;
        while !self.seat.is_over() {
            self.apply(&["report"]).await;
            sleep(RETRY_AFTER * 2).await;
        }
    }
}

/// Writes what a client receives into a file.
fn frame_log(path: &Path) -> Tap {
    let file = std::fs::File::create(path).expect("there is room for logs");
    Tap::new(move |tapped| {
        let time = time_of_day(now_ms());
        let line = match tapped {
            Tapped::Frame(frame) => format!("{time} {}\n", String::from_utf8_lossy(&frame)),
            event => format!("{time} {event:?}\n"),
        };
        (&file).write_all(line.as_bytes()).is_ok()
    })
}

/// Joins a player to the match, retrying as long as needed, and records what they receive from then on. Returns `None` if the match is
/// over.
async fn join(player: &Rookery, table: &Arc<Mutex<Table>>, chair: usize) -> Option<Match> {
    let id = table.lock().unwrap().id.clone();
    let (table, watched) = (Arc::clone(table), Arc::clone(table));
    let note = move |heard| table.lock().unwrap().heard[chair].push((now_ms(), heard));
    let seat = loop {
        match player.join(&id, ()).await {
            Ok(seat) => break seat,
            Err(error) => match final_refusal(&error) {
                Some(heard) => {
                    note(heard);
                    return None;
                }
                None => sleep(RETRY_AFTER).await,
            },
        }
    };
    note(Heard::Joined);
    tokio::spawn(watch_state(seat.clone(), watched, chair));
    let listening = seat.clone();
    tokio::spawn(async move {
        while let Some(event) = listening.next().await {
            heard(event).into_iter().for_each(&note);
        }
    });
    Some(seat)
}

/// Records each synced state that a player sees, if their client has asked for synced state.
async fn watch_state(seat: Match, table: Arc<Mutex<Table>>, chair: usize) {
    let Ok(world) = seat.sync::<State>().await else { return };
    loop {
        let state = world.state().expect("the state has the types of its schema");
        table.lock().unwrap().states[chair].push((seat.seat() as u32, state));
        if !world.changed().await {
            return;
        }
    }
}

/// Converts a join error into the final event to record for the player. Returns `None` if the join should be retried.
fn final_refusal(error: &Error) -> Option<Heard> {
    let Code::Server(code) = error.code else { return None };
    let detail = |name| error.details.get(name).and_then(|detail| detail.as_str());
    match (code, detail("status")) {
        (ErrorCode::Unavailable | ErrorCode::NotReady | ErrorCode::Draining | ErrorCode::RateLimited, _) => None,
        (ErrorCode::MatchClosed, Some("lost")) => Some(Heard::Lost),
        (ErrorCode::MatchClosed, Some("failed")) => Some(Heard::Failed(detail("reason").unwrap_or_default().into())),
        _ => Some(Heard::Dismissed(error.to_string())),
    }
}

fn heard(event: Event) -> Option<Heard> {
    Some(match event {
        Event::Data { data, seq, .. } => match data.read() {
            Ok(output) => Heard::Output { seq, output },
            Err(error) => Heard::Dismissed(format!("{error} in {data:?}")),
        },
        Event::Waiting(why) => Heard::Waiting(why?),
        Event::Reset { .. } => Heard::Reset,
        Event::Over(Over::Ended(result)) => Heard::Ended(result.read().ok()),
        Event::Over(Over::Lost) => Heard::Lost,
        Event::Over(Over::Failed(reason)) => Heard::Failed(reason),
        Event::Over(_) | Event::Moved(_) => Heard::Dismissed(format!("{event:?}")),
        Event::Seated(_) | Event::Value { .. } | Event::Players(_) => return None,
    })
}
