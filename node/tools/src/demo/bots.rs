//! The bots of the demo: ordinary clients of the client protocol that play the arena on all nodes and walk about the village. In the
//! arena they steer to the nearest pellet, not very well. Each bot has its own thread, which is fine for a handful of them.

mod walker;

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{self, Message, WebSocket};

use super::Ports;
use walker::Walker;

const NAMES: [&str; 8] = [
    "Corvin",
    "Maggie",
    "Jack",
    "Daw",
    "Chough",
    "Nutcracker",
    "Pica",
    "Bran",
];
const WALKERS: [&str; 4] = ["Rosalind", "Silas", "Edda", "Barnaby"];
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a bot waits for a frame before it acts. Also the delay with which it notices that the demo ends.
const READ_TIMEOUT: Duration = Duration::from_millis(50);
/// How often a bot changes direction, which is about as often as a person does.
const STEER_EVERY: Duration = Duration::from_millis(150);
/// The pause after a lost connection or match.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// One in this many steps goes in a random direction.
const RANDOM_STEP: u32 = 6;
/// One in this many steps is also a dash.
const DASHES: u32 = 25;

/// All bots. They stop when this is dropped.
pub(super) struct Bots {
    stop: Arc<AtomicBool>,
    bots: Vec<JoinHandle<()>>,
}

impl Bots {
    /// Starts this many bots in the arena, and those of the village.
    pub(super) fn start(ports: &[Ports], movers: usize) -> std::io::Result<Self> {
        let mut started = Self {
            stop: Arc::default(),
            bots: Vec::with_capacity(movers + WALKERS.len()),
        };
        let in_arena = (0..movers).map(|index| {
            let name = format!("{} {}", NAMES[index % NAMES.len()], index / NAMES.len() + 1);
            (name, Game::Arena)
        });
        let in_village = WALKERS.map(|name| (name.to_owned(), Game::Village));
        for (index, (name, game)) in in_arena.chain(in_village).enumerate() {
            let bot = Bot {
                name,
                game,
                addresses: ports
                    .iter()
                    .map(|ports| SocketAddr::from((Ipv4Addr::LOCALHOST, ports.client)))
                    .collect(),
                stop: started.stop.clone(),
            };
            let run = move || bot.run(index);
            started
                .bots
                .push(std::thread::Builder::new().name(format!("bot-{index}")).spawn(run)?);
        }
        Ok(started)
    }
}

impl Drop for Bots {
    fn drop(&mut self) {
        // The threads are not joined: a bot may be connecting, and the process ends in a moment anyway.
        self.stop.store(true, Ordering::Relaxed);
    }
}

#[derive(Debug, Clone, Copy)]
enum Game {
    Arena,
    Village,
}

struct Bot {
    name: String,
    game: Game,
    addresses: Vec<SocketAddr>,
    stop: Arc<AtomicBool>,
}

type Socket = WebSocket<TcpStream>;

impl Bot {
    /// Plays until the demo ends. After a lost connection the bot uses the next node.
    fn run(&self, index: usize) {
        let mut at = index;
        while !self.is_stopped() {
            let address = self.addresses[at % self.addresses.len()];
            let played = match self.game {
                Game::Arena => self.play(address),
                Game::Village => self.walk(address),
            };
            if let Err(error) = played {
                tracing::debug!(bot = %self.name, %address, error = format!("{error:#}"), "the bot starts again");
            }
            at += 1;
            std::thread::sleep(RETRY_AFTER);
        }
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Plays one match after the other over one connection, until it breaks.
    fn play(&self, address: SocketAddr) -> anyhow::Result<()> {
        let mut socket = self.open(address)?;
        while !self.is_stopped() {
            send(&mut socket, json!({"type": "match.quick", "id": 2, "module": "arena"}))?;
            let joined = self.answer(&mut socket, 2)?;
            let game_match = joined["match"]
                .as_str()
                .context("match.joined names no match")?
                .to_owned();
            let mut mover = Mover {
                game_match,
                seat: joined["seat"].as_u64().unwrap_or_default(),
                n: joined["n"].as_u64().unwrap_or_default(),
                steered: Instant::now(),
                places: Places::default(),
            };
            while !self.is_stopped() {
                if let Some(frame) = receive(&mut socket)?
                    && mover.handle(&frame) == MatchState::Over
                {
                    break;
                }
                if mover.steered.elapsed() >= STEER_EVERY {
                    mover.steer(&mut socket)?;
                }
            }
            std::thread::sleep(RETRY_AFTER);
        }
        Ok(())
    }

    /// Walks about the village over one connection, until it breaks or the player's zone is gone.
    fn walk(&self, address: SocketAddr) -> anyhow::Result<()> {
        let mut socket = self.open(address)?;
        send(&mut socket, json!({"type": "world.enter", "id": 2, "world": "village"}))?;
        let mut walker = Walker::new(&self.answer(&mut socket, 2)?);
        while !self.is_stopped() {
            if let Some(frame) = receive(&mut socket)?
                && walker.handle(&frame) == MatchState::Over
            {
                break;
            }
            walker.act(&mut socket)?;
        }
        Ok(())
    }

    fn open(&self, address: SocketAddr) -> anyhow::Result<Socket> {
        let agent = ureq::Agent::config_builder()
            .timeout_global(Some(CONNECT_TIMEOUT))
            .build()
            .new_agent();
        let account: Value = agent
            .post(format!("http://{address}/v1/auth/guest"))
            .send_json(json!({"name": self.name}))?
            .body_mut()
            .read_json()?;
        let stream = TcpStream::connect_timeout(&address, CONNECT_TIMEOUT)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(CONNECT_TIMEOUT))?;
        let (mut socket, _) = tungstenite::client::client(format!("ws://{address}/v1/ws"), stream)?;
        socket.get_ref().set_read_timeout(Some(READ_TIMEOUT))?;
        send(
            &mut socket,
            json!({"type": "session.open", "id": 1, "token": account["access_token"]}),
        )?;
        self.answer(&mut socket, 1)?;
        Ok(socket)
    }

    fn answer(&self, socket: &mut Socket, id: u64) -> anyhow::Result<Value> {
        let deadline = Instant::now() + CONNECT_TIMEOUT;
        while Instant::now() < deadline && !self.is_stopped() {
            match receive(socket)? {
                Some(frame) if frame["id"] == id && frame["type"] == "error" => bail!("refused: {frame}"),
                Some(frame) if frame["id"] == id => return Ok(frame),
                Some(_) | None => {}
            }
        }
        bail!("no answer")
    }
}

fn send(socket: &mut Socket, frame: Value) -> anyhow::Result<()> {
    Ok(socket.send(Message::text(frame.to_string()))?)
}

/// The next frame. None if there is none yet.
fn receive(socket: &mut Socket) -> anyhow::Result<Option<Value>> {
    match socket.read() {
        Ok(Message::Text(text)) => Ok(Some(serde_json::from_str(&text)?)),
        // The library answers pings with the next write or read.
        Ok(_) => Ok(None),
        Err(tungstenite::Error::Io(error))
            if matches!(
                error.kind(),
                std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut
            ) =>
        {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

#[derive(Debug, PartialEq, Eq)]
enum MatchState {
    Running,
    /// The match is over for this bot.
    Over,
}

/// A bot in a match.
#[derive(Debug)]
struct Mover {
    game_match: String,
    seat: u64,
    /// The number of the last input.
    n: u64,
    steered: Instant,
    places: Places,
}

impl Mover {
    fn handle(&mut self, frame: &Value) -> MatchState {
        if frame["match"] != self.game_match.as_str() {
            return MatchState::Running;
        }
        match frame["type"].as_str().unwrap_or_default() {
            "match.data" => {
                let key = frame["key"].as_str().unwrap_or_default();
                self.places.take(self.seat, key, frame["data"].as_str());
                MatchState::Running
            }
            "match.resend" => {
                self.n = frame["n"].as_u64().map_or(self.n, |next| next.saturating_sub(1));
                MatchState::Running
            }
            "match.ended" | "match.lost" | "match.failed" | "match.kicked" => MatchState::Over,
            _ => MatchState::Running,
        }
    }

    fn steer(&mut self, socket: &mut Socket) -> anyhow::Result<()> {
        self.steered = Instant::now();
        let direction = match self.places.nearest_pellet() {
            Some(target) if !rand::random_ratio(1, RANDOM_STEP) => target,
            Some(_) | None => (rand::random_range(-100..=100), rand::random_range(-100..=100)),
        };
        let [dx, dy] = unit(direction);
        self.input(socket, &[1, dx.cast_unsigned(), dy.cast_unsigned()])?;
        if rand::random_ratio(1, DASHES) {
            self.input(socket, &[2])?;
        }
        Ok(())
    }

    fn input(&mut self, socket: &mut Socket, bytes: &[u8]) -> anyhow::Result<()> {
        self.n += 1;
        let data = STANDARD.encode(bytes);
        send(
            socket,
            json!({"type": "match.send", "match": self.game_match, "n": self.n, "data": data}),
        )
    }
}

/// A direction as the arena expects it: a unit vector in units of 1/127.
fn unit((dx, dy): (i32, i32)) -> [i8; 2] {
    let (dx, dy) = (f64::from(dx), f64::from(dy));
    let length = dx.hypot(dy).max(1.0);
    [dx, dy].map(|part| (part / length * 127.0) as i8)
}

/// The positions that a bot needs from the state of examples/arena. A client without state frames gets them as published values.
#[derive(Debug, Default)]
struct Places {
    own: Option<(i32, i32)>,
    pellets: BTreeMap<String, (i32, i32)>,
}

impl Places {
    /// Updates the positions from a published value. `data` is a row as base64-encoded JSON, or `None` if the row was deleted.
    fn take(&mut self, seat: u64, key: &str, data: Option<&str>) {
        let place = || {
            let row: Value = serde_json::from_slice(&STANDARD.decode(data?).ok()?).ok()?;
            Some((row["x"].as_f64()? as i32, row["y"].as_f64()? as i32))
        };
        match key.split_once('/') {
            Some(("movers", mover)) if mover.parse() == Ok(seat) => self.own = place(),
            Some(("pellets", pellet)) => {
                self.pellets.remove(pellet);
                self.pellets.extend(place().map(|place| (pellet.to_owned(), place)));
            }
            _ => {}
        }
    }

    /// The vector from the bot's mover to the nearest pellet.
    fn nearest_pellet(&self) -> Option<(i32, i32)> {
        let (x, y) = self.own?;
        let vectors = self.pellets.values().map(|(to_x, to_y)| (to_x - x, to_y - y));
        vectors.min_by_key(|(dx, dy)| dx * dx + dy * dy)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(x: f64, y: f64) -> String {
        STANDARD.encode(json!({"x": x, "y": y}).to_string())
    }

    #[test]
    fn a_bot_goes_to_the_pellet_next_to_its_own_mover() {
        let mut places = Places::default();
        places.take(3, "pellets/0", Some(&row(800.0, 500.0)));
        places.take(3, "pellets/1", Some(&row(110.0, 80.0)));
        places.take(3, "movers/4", Some(&row(900.0, 500.0)));
        assert_eq!(places.nearest_pellet(), None);
        places.take(3, "movers/3", Some(&row(100.25, 100.0)));
        assert_eq!(places.nearest_pellet(), Some((10, -20)));
        places.take(3, "pellets/1", None);
        assert_eq!(places.nearest_pellet(), Some((700, 400)));
        places.take(3, "pellets/0", Some("no row"));
        assert_eq!(places.nearest_pellet(), None);
        assert_eq!(unit((-300, 0)), [-127, 0]);
        assert_eq!(unit((0, 0)), [0, 0]);
    }

    #[test]
    fn a_bot_goes_on_from_where_the_node_asks_and_leaves_what_is_over() {
        let mut mover = Mover {
            game_match: "m".into(),
            seat: 3,
            n: 9,
            steered: Instant::now(),
            places: Places::default(),
        };
        for (key, x) in [("movers/3", 100.0), ("pellets/0", 90.0)] {
            let state = json!({"type": "match.data", "match": "m", "key": key, "data": row(x, 100.0)});
            assert_eq!(mover.handle(&state), MatchState::Running);
        }
        assert_eq!(mover.places.nearest_pellet(), Some((-10, 0)));
        assert_eq!(
            mover.handle(&json!({"type": "match.resend", "match": "m", "n": 5})),
            MatchState::Running
        );
        assert_eq!(mover.n, 4);
        assert_eq!(
            mover.handle(&json!({"type": "match.lost", "match": "another"})),
            MatchState::Running
        );
        for kind in ["match.ended", "match.lost", "match.failed", "match.kicked"] {
            assert_eq!(
                mover.handle(&json!({"type": kind, "match": "m"})),
                MatchState::Over,
                "{kind}"
            );
        }
    }
}
