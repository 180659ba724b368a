//! A template for a zone of a world, in JSON. Players arrive, talk, and walk on to the next zone, which may be on another machine.
//!
//! A client sends `{"say": text}` or `{"go": zone}`. It has a live copy of the [`Game`]: the `zone`, its `exits` and its `people`,
//! each with a `name`, and the client's own with its `steps`. It receives `{"said": text, "by": name}` and `{"error": why}`.
//!
//! Every zone of the world is a match of this module. Its name says which one it is (`world/mill` is the mill), its parameters say
//! where its exits lead: `{"exits": ["square"]}`. README.md has the node's configuration for a world of two.

use std::collections::BTreeMap;

use rookery_sdk::prelude::*;
use serde::{Deserialize, Serialize};

/// The storage collection that keeps each player's step count between visits.
const COLLECTION: &str = "walkers";
const KEY: &str = "steps";

const TEXT_CHARS_MAX: usize = 200;

/// The request number used for every transfer to another zone. A successful transfer gets no answer, and a refused player comes back
/// through `join`, so transfers need not be told apart. Other requests are numbered from 1.
const WALK: u32 = 0;

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Params {
    exits: Vec<String>,
}

/// The state of the zone. It survives a restart of all nodes.
#[derive(Debug, Synced, Serialize, Deserialize)]
struct Game {
    #[sync(skip)]
    world: String,
    zone: String,
    exits: Vec<String>,
    people: BTreeMap<Seat, Person>,
    /// The purpose of each unanswered request, by request number.
    #[sync(skip)]
    requests: BTreeMap<u32, Purpose>,
    #[sync(skip)]
    next_request: u32,
}

#[derive(Debug, Clone, PartialEq, Synced, Serialize, Deserialize)]
struct Person {
    #[sync(skip)]
    player_id: String,
    name: String,
    /// The player's total step count, visible only to them. `None` until it has been read from storage.
    #[sync(owner)]
    steps: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Purpose {
    /// A read of the stored step count of the player in this seat.
    Recall(Seat),
    /// A write of a step count. Nothing waits for its answer.
    Remember,
}

/// What a client sends.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Input {
    Say(String),
    Go(String),
}

/// The data that a player carries along when transferred to another zone.
#[derive(Debug, Serialize, Deserialize)]
struct Luggage {
    steps: u32,
}

impl Match for Game {
    rookery_sdk::serde_state!();

    fn manifest() -> Manifest {
        Manifest::json(env!("CARGO_PKG_NAME"))
            .version(env!("CARGO_PKG_VERSION"))
            .players(1..=100)
            .grace_ms(30_000)
            .sleep_after_ms(30_000)
    }

    fn start(_ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
        let params: Option<Params> = setup.params.json()?;
        // A match that is no zone of a world has a name without `/`, or none: it is a place by itself.
        let name = setup.name.as_deref().unwrap_or("somewhere");
        let (world, zone) = name.split_once('/').unwrap_or(("", name));
        Ok(Self {
            world: world.to_owned(),
            zone: zone.to_owned(),
            exits: params.unwrap_or_default().exits,
            people: BTreeMap::new(),
            requests: BTreeMap::new(),
            next_request: 0,
        })
    }

    fn join(&mut self, ctx: &mut Context, player: &Player, data: Payload) -> Result<(), Refusal> {
        // What comes with a player is another zone's word only when a zone handed them over; a client may write anything.
        let luggage = player.transferred_from().and_then(|_| data.json::<Luggage>().ok());
        let person = Person {
            player_id: player.id.clone(),
            name: player.name.clone(),
            steps: luggage.map(|luggage| luggage.steps),
        };
        let is_known = person.steps.is_some();
        self.people.insert(player.seat, person);
        if !is_known {
            let request = self.request(Purpose::Recall(player.seat));
            ctx.storage_of(&player.id, COLLECTION).read(request, KEY);
        }
        Ok(())
    }

    fn leave(&mut self, ctx: &mut Context, seat: Seat, _reason: LeaveReason) {
        let Some(person) = self.people.remove(&seat) else {
            return;
        };
        // Every leave writes, also a transfer. The player's next entry waits for this write, so `join` reads no older value.
        if let Some(steps) = person.steps {
            let request = self.request(Purpose::Remember);
            ctx.storage_of(&person.player_id, COLLECTION)
                .write_json(request, KEY, &steps, If::Any);
        }
    }

    fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
        match ctx.input_json(from, &input) {
            Some(Input::Say(text)) => self.say(ctx, from, &text),
            Some(Input::Go(exit)) => self.walk(ctx, from, &exit),
            None => ctx.send_json(from, &json!({ "error": "send {\"say\": TEXT} or {\"go\": EXIT}" })),
        }
    }

    fn answer(&mut self, ctx: &mut Context, request: u32, outcome: Result<Vec<Entry>, Failure>) {
        match (self.requests.remove(&request), outcome) {
            (None, Err(failure)) => ctx.info(&format!("a way was closed: {failure:?}")),
            (Some(Purpose::Recall(seat)), Ok(entries)) => {
                let steps = entries.first().and_then(|entry| entry.data.json().ok());
                if let Some(person) = self.people.get_mut(&seat) {
                    person.steps = Some(steps.unwrap_or(0));
                }
            }
            // Nothing is written over what could not be read: the steps stay unknown, and are not stored.
            (Some(Purpose::Recall(_) | Purpose::Remember), Err(failure)) => {
                ctx.warn(&format!("the store said {failure:?} to request {request}"));
            }
            (Some(Purpose::Remember) | None, Ok(_)) => {}
        }
    }
}

impl Game {
    fn say(&self, ctx: &mut Context, seat: Seat, text: &str) {
        let Some(person) = self.people.get(&seat) else { return };
        let text: String = text.chars().take(TEXT_CHARS_MAX).collect();
        ctx.send_json(To::Everyone, &json!({ "said": text, "by": person.name }));
    }

    /// Transfers a player to the zone behind an exit. `leave` is called after this.
    fn walk(&self, ctx: &mut Context, seat: Seat, exit: &str) {
        if !self.exits.iter().any(|known| known == exit) {
            return ctx.send_json(seat, &json!({ "error": format!("no way leads to {exit}") }));
        }
        let Some(person) = self.people.get(&seat) else { return };
        let Some(steps) = person.steps else {
            return ctx.send_json(seat, &json!({ "error": "wait a moment" }));
        };
        let target = format!("{}/{exit}", self.world);
        ctx.mail()
            .transfer_json(WALK, seat, &target, &Luggage { steps: steps + 1 });
    }

    fn request(&mut self, purpose: Purpose) -> u32 {
        self.next_request = self.next_request.wrapping_add(1);
        self.requests.insert(self.next_request, purpose);
        self.next_request
    }
}

rookery_sdk::export!(Game, state = self);
rookery_sdk::compact_heap!();

#[cfg(test)]
mod tests;
