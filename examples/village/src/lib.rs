//! An example world: a small multiplayer text adventure in nine zones, which may run on nine machines. Each zone is a match of this module;
//! players walk from one to the next, and do not notice. In JSON.
//!
//! A client sends one line of text as a JSON string (`"look"`, `"go north"`, `"tell ben hello"`; `"help"` lists them). It has a live copy
//! of the [`Village`], with only its own room in `rooms`, `floors`, `people` and `actors`. It receives `{"event", "line"}`, where `line` is
//! for reading, and more fields by event: `said` and `told` have `from` and `text`.
//!
//! A match learns which zone it is from its name (`village/mill` is the mill of the world `village`), or its parameters, `{"zone":
//! "mill"}`; without a world the roads to other zones are closed, and a zone that is on no map is a meadow. Zones communicate only by mail:
//! `letter.rs` has the messages, and `map.rs` the roads. The other rules are split by subject: `walking.rs`, `things.rs`, `talk.rs`,
//! `actors.rs`.

mod actors;
mod command;
mod letter;
mod map;
mod sight;
mod talk;
mod things;
mod walking;

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use rookery_sdk::state;
use serde::{Deserialize, Serialize};

use actors::Presence;
use command::{Command, Unclear};
use letter::{Letter, Passage};
use sight::Scene;
use things::Description;

const PLAYERS_MAX: u32 = 100;
/// The grace period: a player who has not reconnected within this time loses their seat.
const GRACE_MS: u32 = 30_000;

/// The ids of a zone's timers.
mod timer {
    /// The timer on which this zone's non-player characters act.
    pub(crate) const ACTORS: u32 = 1;
    /// The timer that sends this zone's player list to the other zones, batching changes that come close together.
    pub(crate) const ROSTER: u32 = 2;
    /// The periodic timer that resends messages and repeats look-ups that may have been lost.
    pub(crate) const UPKEEP: u32 = 3;
    /// The timer on which the chapel's clock strikes the hour.
    pub(crate) const HOUR: u32 = 4;
}

const ROSTER_AFTER_MS: u32 = 200;
const UPKEEP_EVERY_MS: u32 = 15_000;
/// The length of an in-game hour.
const HOUR_MS: u32 = 60_000;

/// The most unanswered requests that are tracked. Beyond it the oldest is forgotten, and its failure goes unreported.
const REQUESTS_MAX: usize = 256;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Params {
    zone: Option<String>,
}

/// The state of one zone. Each room is a visibility group, and a player is in the group of their room.
#[derive(Debug, Default, Synced, Serialize, Deserialize)]
struct Village {
    /// The world's name. `None` if this match runs as a standalone zone.
    #[sync(skip)]
    world: Option<String>,
    zone: String,
    /// The items lying in each room.
    #[sync(group)]
    floors: BTreeMap<String, Vec<String>>,
    #[sync(group = room)]
    people: BTreeMap<Seat, Person>,
    /// The non-player characters in this zone, by id.
    #[sync(group = room)]
    actors: BTreeMap<String, Presence>,
    /// The actors who have left this zone and whose arrival is not confirmed, each with the number of upkeep rounds since.
    #[sync(skip)]
    on_the_road: BTreeMap<String, u32>,
    /// The players in each other zone, as last reported by that zone.
    #[sync(skip)]
    roster: BTreeMap<String, Vec<String>>,
    /// The item descriptions read so far from the shared content, by item id.
    catalogue: BTreeMap<String, Description>,
    #[sync(skip)]
    requests: BTreeMap<u32, Purpose>,
    #[sync(skip)]
    next_request: u32,
    #[sync(skip)]
    hour: u32,
    #[serde(skip)]
    #[sync(group, manual)]
    rooms: BTreeMap<String, Scene>,
    /// The names of all non-player characters, by id.
    #[serde(skip)]
    #[sync(manual)]
    cast: BTreeMap<String, String>,
    /// The number of players in all zones.
    #[serde(skip)]
    in_village: usize,
    #[serde(skip)]
    viewers: Viewers,
}

#[derive(Debug, Clone, PartialEq, Eq, Synced, Serialize, Deserialize)]
struct Person {
    name: String,
    room: String,
    #[sync(owner)]
    carried: Vec<String>,
}

/// The purpose of a pending request, used to handle its answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Purpose {
    Describe {
        item: String,
    },
    Claim {
        id: String,
    },
    /// An actor is moving to another zone. It comes back if the letter cannot be delivered.
    Journey {
        id: String,
    },
    Crossing {
        seat: Seat,
    },
    /// A player's private message to somebody in another zone.
    Telling {
        seat: Seat,
        to: String,
    },
    /// A letter whose outcome is ignored, because it is repeated anyway.
    Notice,
}

impl Match for Village {
    fn manifest() -> Manifest {
        Manifest::json("village")
            .version(env!("CARGO_PKG_VERSION"))
            .players(1..=PLAYERS_MAX)
            .grace_ms(GRACE_MS)
    }

    fn start(ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
        let params = setup.params.json::<Option<Params>>()?.unwrap_or_default();
        let (world, named) = match setup.name.as_deref().and_then(|name| name.split_once('/')) {
            Some((world, zone)) => (Some(world.to_owned()), Some(zone.to_owned())),
            None => (None, None),
        };
        // Who asks for a zone by parameter means one of the map; a world may have zones of any name.
        if let Some(zone) = params.zone.as_deref().filter(|zone| map::zone(zone).is_none()) {
            return Err(Refusal::new(format!("the village has no zone `{zone}`")));
        }
        let zone = params.zone.or(named).unwrap_or_else(|| "square".to_owned());
        let map = map::zone(&zone).unwrap_or(&map::MEADOW);
        let floors = map.rooms.iter().map(|room| {
            let items = room.items.iter().map(|item| (*item).to_owned()).collect();
            (room.name.to_owned(), items)
        });
        let mut village = Self {
            world,
            zone,
            floors: floors.collect(),
            next_request: 1,
            ..Self::default()
        };
        village.set_scenes();
        ctx.set_label(&[("zone", &village.zone)]);
        village.describe_unknown(ctx);
        village.bring_home(ctx, actors::Home::AtStart);
        village.wind_clocks(ctx);
        ctx.set_timer(timer::ROSTER, ROSTER_AFTER_MS);
        Ok(village)
    }

    fn save(&self) -> Vec<u8> {
        state::readable(state::write(self), state::read::<Self>)
    }

    fn load(_ctx: &mut Context, _setup: &Setup, saved: Saved) -> Result<Self, Refusal> {
        let mut village: Self = state::read(&saved.state)?;
        village.set_scenes();
        Ok(village)
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        // A client may pass anything; only what another match handed over counts.
        let passage = match player.transferred_from() {
            Some(_) => data.json::<Option<Passage>>().unwrap_or_default(),
            None => None,
        };
        self.arrive(ctx, player, passage);
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, reason: LeaveReason) {
        self.depart(ctx, seat, reason);
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        let command = match input.json::<String>() {
            Ok(line) => Command::parse(&line),
            Err(_) => Err(Unclear("A line of text is wanted, as a JSON string.".into())),
        };
        let done = command.and_then(|command| self.obey(ctx, from, command));
        if let Err(Unclear(why)) = done {
            tell(ctx, from, "error", &why);
        }
    }

    fn timer(&mut self, ctx: &mut Context, id: u32) {
        match id {
            timer::ACTORS => {
                self.actors_think(ctx);
                let pause_ms = actors::pause_ms(ctx);
                ctx.set_timer(timer::ACTORS, pause_ms);
            }
            timer::ROSTER => self.announce(ctx),
            timer::UPKEEP => {
                self.describe_unknown(ctx);
                self.give_lost_names_up(ctx);
                self.bring_home(ctx, actors::Home::IfLost);
                self.announce(ctx);
                ctx.set_timer(timer::UPKEEP, UPKEEP_EVERY_MS);
            }
            timer::HOUR => {
                self.strike(ctx);
                ctx.set_timer(timer::HOUR, HOUR_MS);
            }
            _ => {}
        }
    }

    fn receive(&mut self, ctx: &mut Context, sender: &str, data: Payload) {
        match data.json::<Letter>() {
            Ok(letter) => self.read(ctx, sender, letter),
            Err(error) => ctx.warn(&format!("a letter that nobody can read: {error}")),
        }
    }

    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        let Some(purpose) = self.requests.remove(&request) else {
            return;
        };
        match purpose {
            Purpose::Describe { item } => self.described(ctx, item, outcome),
            Purpose::Claim { id } => self.claimed(ctx, &id, outcome.err()),
            Purpose::Journey { id } => self.journey_failed(ctx, &id),
            Purpose::Crossing { seat } => self.crossing_failed(ctx, seat),
            Purpose::Telling { seat, to } => tell(ctx, seat, "error", &format!("No word reaches {to} now.")),
            Purpose::Notice => {}
        }
    }

    fn signal(&mut self, ctx: &mut Context, signal: Signal) {
        match signal.read() {
            Notice::ContentChanged { collection, key } if collection == things::COLLECTION => {
                self.describe_again(ctx, key);
            }
            // What happened since the state was saved is forgotten here, and known elsewhere.
            Notice::Resumed { .. } => {
                self.settle_names(ctx);
                self.wind_clocks(ctx);
                self.announce(ctx);
            }
            _ => {}
        }
    }
}

impl Village {
    fn obey(&mut self, ctx: &mut Context, seat: Seat, command: Command) -> Result<(), Unclear> {
        match command {
            Command::Look(None) => self.look(ctx, seat),
            Command::Look(Some(thing)) => self.examine(ctx, seat, &thing),
            Command::Go(direction) => self.go(ctx, seat, &direction),
            Command::Say(text) => self.say(ctx, seat, &text),
            Command::Tell { to, text } => self.tell(ctx, seat, &to, text),
            Command::Shout(text) => self.shout(ctx, seat, &text),
            Command::Who => self.who(ctx, seat),
            Command::Get(thing) => self.get(ctx, seat, &thing),
            Command::Drop(thing) => self.put_down(ctx, seat, &thing),
            Command::Inventory => self.inventory(ctx, seat),
            Command::Help => {
                tell(ctx, seat, "help", command::HELP);
                Ok(())
            }
        }
    }

    fn person(&self, seat: Seat) -> Result<&Person, Unclear> {
        self.people
            .get(&seat)
            .ok_or_else(|| Unclear("You are not here.".into()))
    }

    fn map(&self) -> &'static map::Zone {
        map::zone(&self.zone).unwrap_or(&map::MEADOW)
    }

    fn room(&self, name: &str) -> &'static map::Room {
        self.map().room(name).unwrap_or(self.map().entrance())
    }

    fn in_room(&self, room: &str) -> Vec<Seat> {
        let here = self.people.iter().filter(|(_, person)| person.room == room);
        here.map(|(seat, _)| *seat).collect()
    }

    /// Returns the name of another zone's match, or `None` if this zone is not part of a world.
    fn address(&self, zone: &str) -> Option<String> {
        self.world.as_ref().map(|world| format!("{world}/{zone}"))
    }

    /// Records a request's purpose, and returns a new number for it.
    fn ask(&mut self, purpose: Purpose) -> u32 {
        let number = self.next_request;
        self.next_request = self.next_request.checked_add(1).unwrap_or(1);
        self.requests.insert(number, purpose);
        while self.requests.len() > REQUESTS_MAX {
            self.requests.pop_first();
        }
        number
    }

    fn write(&mut self, ctx: &mut Context, to: &str, letter: &Letter, purpose: Purpose) {
        let number = self.ask(purpose);
        ctx.mail().tell_json(number, to, letter);
    }

    fn wind_clocks(&self, ctx: &mut Context) {
        let pause_ms = actors::pause_ms(ctx);
        ctx.set_timer(timer::ACTORS, pause_ms);
        ctx.set_timer(timer::UPKEEP, UPKEEP_EVERY_MS);
        if self.zone == talk::CLOCK_ZONE && self.world.is_some() {
            ctx.set_timer(timer::HOUR, HOUR_MS);
        }
    }

    /// Sends a line of narration to everyone in a room, apart from `except`.
    fn narrate(&self, ctx: &mut Context, room: &str, except: Option<Seat>, line: &str) {
        let mut hearing = self.in_room(room);
        hearing.retain(|seat| Some(*seat) != except);
        if !hearing.is_empty() {
            ctx.send_json(To::Seats(hearing), &json!({ "event": "seen", "line": line }));
        }
    }
}

/// Sends an event with a line of text to one player.
fn tell(ctx: &mut Context, seat: Seat, event: &str, line: &str) {
    ctx.send_json(seat, &json!({ "event": event, "line": line }));
}

/// Joins words into an English list: `a, b and c`.
fn list(words: &[String]) -> String {
    match words {
        [] => "nothing".to_owned(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} and {last}", first.join(", ")),
    }
}

rookery_sdk::export!(Village, state = self);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
