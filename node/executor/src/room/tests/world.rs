//! A simulation of a world of three zones: real rooms with a script, their mail and their writes, and a model of the database. After any step a
//! zone may crash and be restored from the database. Zones also move and are ended, `leave` traps, mail is lost, and answers of the database
//! are lost. Each seed is one run, and a failing run prints its seed.

mod store;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_features::scaled;
use rookery_protocol::client::LeaveReason;
use rookery_protocol::peer::admission::PlaceTicket;
use rookery_protocol::peer::replication::{Changes, Snapshot};
use rookery_protocol::peer::{self, JoinRequest, MailMessage, Receipt, Up, UpBody, WirePayload};
use rookery_protocol::{MatchId, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{EndReason, Entry, Event};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::{StartRecord, seed_of};
use rookery_runtime::wasm::preinit::Budget;
use rookery_runtime::wasm::{Engine, EngineConfig, Module};
use rookery_script::{ENGINE, Project};

use self::store::Store;
use super::{join_request, life, player, saved_config, terms};
use crate::room::{Absence, Kin, LogWrite, Rebuilt, Room, RoomConfig, RoomEffect, Writing};
use crate::saver::pieces::{decode, encode};

const NAMES: [&str; 3] = ["w/a", "w/b", "w/c"];
const PLAYERS: u64 = 8;
const STEP_MS: u64 = 20;

fn land() -> &'static Module {
    static LAND: OnceLock<Module> = OnceLock::new();
    LAND.get_or_init(|| {
        let engine = Engine::new(EngineConfig {
            cache_dir: std::env::var_os("ROOKERY_TEST_COMPILED").map(Into::into),
            shared_cache_dir: Some(std::env::current_exe().unwrap().with_file_name("shared-code")),
        });
        let (engine, dir) = (
            engine.unwrap(),
            concat!(env!("CARGO_MANIFEST_DIR"), "/src/room/tests/world"),
        );
        let mut project = Project::new(std::path::Path::new(dir), |path| {
            std::fs::read_to_string(path).map_err(|error| error.to_string())
        });
        let budget = Budget {
            cpu: Duration::from_secs(10),
            memory_bytes: 32 << 20,
        };
        let component = engine.preinit_compiled(ENGINE, &project.match_logic("land.js").unwrap(), budget, |_| ());
        engine.compile(&component.unwrap()).unwrap()
    })
}

/// A message in flight in the simulation. Every kind except mail is tied to the zone that caused it, and to that zone's epoch.
enum Word {
    Mail(Box<MailMessage>),
    Receipt(Receipt),
    Find(String),
    Write(Arc<LogWrite>),
    Written(Option<Vec<PlayerId>>),
    Perform(EffectId, Effect),
    Answer(EffectId, u32, Vec<Entry>),
    End,
}

struct Zone {
    id: MatchId,
    epoch: u64,
    incarnation: u32,
    /// The zone's room. `None` while its node is down.
    room: Option<Room>,
    /// How far the match's clock is behind the simulation's.
    behind_ms: u64,
    /// The zone's pending database requests, which are processed in order.
    requests: VecDeque<Word>,
}

/// A client that is entering the world.
struct Device {
    player: u64,
    version: u64,
    /// The player's inventory as the join gate read it, some time after the player's place row was read. `None` until then.
    bag: Option<Bytes>,
    zone: usize,
}

struct World {
    rng: Xoshiro256PlusPlus,
    /// How many of 10,000 steps are followed by a crash.
    crashes: u64,
    now_ms: u64,
    zones: Vec<Zone>,
    made: u128,
    store: Store,
    network: Vec<(u64, usize, u64, Word)>,
    devices: Vec<Device>,
    /// The items that lay on the ground in zones when those ended.
    ended_with: Vec<String>,
    /// The items in mail from zones that had already ended. If the target refuses such mail, no zone is left to take the item back.
    last_parcels: Vec<String>,
    counts: BTreeMap<&'static str, u64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            rng: Xoshiro256PlusPlus::seed_from_u64(seed),
            crashes: 0,
            now_ms: 0,
            zones: Vec::new(),
            made: 0,
            store: Store::default(),
            network: Vec::new(),
            devices: Vec::new(),
            ended_with: Vec::new(),
            last_parcels: Vec::new(),
            counts: BTreeMap::new(),
        };
        for who in 1..=PLAYERS {
            (world.store.bags).insert(player(who), format!(r#"["{who}a","{who}b"]"#).into());
        }
        world.zones = NAMES.iter().map(|_| world.new_zone()).collect();
        world
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.rng.next_u64() % limit
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn new_zone(&mut self) -> Zone {
        self.made += 1;
        // No two zones have an epoch in common, so it tells whose a word is.
        let (id, epoch) = (MatchId::from_u128(self.made), self.made as u64 * 1_000);
        self.store.epochs.insert(id, epoch);
        Zone {
            id,
            epoch,
            incarnation: 0,
            room: None,
            behind_ms: 0,
            requests: VecDeque::new(),
        }
    }

    fn config(&self, at: usize) -> RoomConfig {
        let (modules, world) = (Vec::new(), Some("w".into()));
        RoomConfig {
            kin: Kin { modules, world },
            ..saved_config(self.zones[at].epoch)
        }
    }

    /// Starts a zone from its state in the database.
    fn restore(&mut self, at: usize) {
        let (Zone { id, incarnation, .. }, mut out) = (&self.zones[at], Vec::new());
        let room = if let Some(journal) = self.store.journals.get(id) {
            let (snapshot, changes) = decode(&Vec::from_iter(journal.values().cloned())).unwrap();
            let rebuilt = rebuild(&snapshot, &changes).restored(*incarnation, 0, 0);
            Room::rebuilt(rebuilt.part().now_ms(), rebuilt, self.config(at), &mut out)
        } else {
            let mut start = StartRecord::new(*id, land(), seed_of(self.zones[at].epoch, *incarnation), 0);
            (start.name, start.incarnation) = (Some(NAMES[at].into()), *incarnation);
            (start.is_consistent, start.limits.call_cpu_us) = (true, 5_000_000);
            let mut room = Room::new(Match::create(land(), start).unwrap(), self.config(at));
            room.start(0, &mut out).unwrap();
            room
        };
        self.open(at, room);
    }

    fn open(&mut self, at: usize, room: Room) {
        self.zones[at].behind_ms = self.now_ms - room.game().part().now_ms();
        self.zones[at].room = Some(room);
        self.step(at, |room, now_ms, out| room.open(now_ms, out));
    }

    /// Gives the zone a new epoch, and takes its room. Its requests in flight are refused, or their answers are lost.
    fn depose(&mut self, at: usize) -> Option<Room> {
        let zone = &mut self.zones[at];
        zone.epoch += 1;
        zone.requests.clear();
        self.store.epochs.insert(zone.id, zone.epoch);
        zone.room.take()
    }

    fn crash(&mut self, at: usize) {
        if self.depose(at).is_some() {
            self.zones[at].incarnation += 1;
            self.count("crashes");
        }
    }

    /// The zone's backup takes over.
    fn take_over(&mut self, at: usize) {
        let now_ms = self.now_ms - self.zones[at].behind_ms;
        let Some(mut room) = self.depose(at) else { return };
        let rebuilt = rebuild(&room.capture_room(now_ms).unwrap().encode(), &[]);
        let room = Room::rebuilt(rebuilt.part().now_ms(), rebuilt, self.config(at), &mut Vec::new());
        self.count("take-overs");
        self.open(at, room);
    }

    /// Runs one step of a zone's room, as the executor thread does.
    fn step(&mut self, at: usize, step: impl FnOnce(&mut Room, u64, &mut Vec<RoomEffect>)) {
        let Zone { room, behind_ms, .. } = &mut self.zones[at];
        let (Some(room), now_ms, mut out) = (room, self.now_ms - *behind_ms, Vec::new()) else {
            return;
        };
        room.finish_busy(now_ms, &mut out);
        step(room, now_ms, &mut out);
        room.hold(now_ms, &mut out);
        out.extend(
            room.take_write(now_ms, Writing::All, &|_| Duration::ZERO)
                .map(RoomEffect::WriteLog),
        );
        room.flush(|_, _| true);
        for effect in room
            .game()
            .part()
            .outbox()
            .values()
            .filter(|_| room.match_end().is_some())
        {
            if let Effect::Tell { data, .. } = effect {
                self.last_parcels
                    .extend(serde_json::from_slice::<Vec<String>>(data).unwrap());
            }
        }
        for effect in out {
            match effect {
                RoomEffect::Mail(message) => {
                    self.zones[at].room.as_mut().unwrap().mail_routed(message.number);
                    self.send(at, Word::Mail(message));
                }
                RoomEffect::Receipt { receipt, .. } => self.send(at, Word::Receipt(receipt)),
                RoomEffect::Find { name } | RoomEffect::Summon { name } => self.send(at, Word::Find(name)),
                RoomEffect::WriteLog(write) => self.send(at, Word::Write(write)),
                RoomEffect::Perform { id, effect } => self.zones[at].requests.push_back(Word::Perform(id, effect)),
                RoomEffect::Over(_) => self.zones[at].requests.push_back(Word::End),
                RoomEffect::Failure(_) => self.count("traps"),
                RoomEffect::GiveUp => panic!("a call could not be undone"),
                _ => {}
            }
        }
        self.check_seats();
        if self.below(10_000) < self.crashes {
            self.crash(at);
        }
    }

    fn send(&mut self, from: usize, word: Word) {
        let is_lost = matches!(word, Word::Mail(_) | Word::Receipt(_)) && self.below(20) == 0;
        // What one zone sends keeps its order, as on a connection.
        let before = self
            .network
            .iter()
            .filter(|(_, sender, ..)| *sender == from)
            .map(|(due_ms, ..)| *due_ms)
            .max();
        let due_ms = (self.now_ms + self.below(4 * STEP_MS)).max(before.unwrap_or(0));
        self.network
            .extend((!is_lost).then_some((due_ms, from, self.zones[from].epoch, word)));
    }

    fn deliver(&mut self, from: usize, caused_under: u64, word: Word) {
        let Zone { id, epoch, .. } = self.zones[from];
        let at = |world: &Self, id| world.zones.iter().position(|zone| zone.id == id);
        match word {
            Word::Mail(message) => match at(self, message.to) {
                Some(to) => self.step(to, |room, now_ms, out| {
                    room.take_mail(now_ms, &life("a"), *message, out)
                }),
                None => {
                    let receipts: Vec<Receipt> = peer::decode(&self.store.receipts[&message.to]).unwrap();
                    let receipt = receipts.into_iter().find(|receipt| receipt.to == message.from);
                    let none = Receipt {
                        from: message.to,
                        to: message.from,
                        last: 0,
                        refused: Vec::new(),
                        reasons: Vec::new(),
                        is_over: true,
                        epoch: 0,
                    };
                    self.send(from, Word::Receipt(receipt.unwrap_or(none)));
                }
            },
            Word::Receipt(receipt) => {
                if let Some(to) = at(self, receipt.to) {
                    self.step(to, |room, now_ms, out| room.receipt(now_ms, &life("a"), receipt, out));
                }
            }
            _ if caused_under != epoch => {}
            Word::Find(name) => {
                let found = NAMES
                    .iter()
                    .position(|known| *known == name)
                    .map(|at| self.zones[at].id);
                self.step(from, |room, now_ms, out| {
                    room.found(now_ms, &name, found.ok_or(Absence::Gone), out)
                });
            }
            Word::Write(write) => {
                // One in twenty does not arrive, and the answer to another is lost.
                let luck = self.below(20);
                let lost = (luck > 0)
                    .then(|| self.store.write(encode(id, epoch, &write)))
                    .flatten();
                self.send(from, Word::Written(lost.filter(|_| luck > 1)));
            }
            Word::Written(lost) => self.step(from, |room, now_ms, _| room.written(now_ms, lost.as_deref())),
            Word::Perform(effect_id, effect) => {
                let entries = self.store.perform(id, effect_id, &effect);
                self.zones[from]
                    .requests
                    .push_front(Word::Answer(effect_id, effect.request().unwrap(), entries));
            }
            Word::Answer(id, request, entries) => {
                self.step(from, |room, now_ms, out| {
                    room.answer(now_ms, id, Some((request, Ok(entries))), out)
                });
            }
            Word::End => {
                let ground = self.ground(from);
                self.ended_with.extend(ground);
                self.store.epochs.remove(&id);
                self.zones[from] = self.new_zone();
                self.count("ends");
            }
        }
    }

    fn ground(&self, at: usize) -> Vec<String> {
        let part = self.zones[at].room.as_ref().unwrap().game().part();
        serde_json::from_slice(&part.published(None, "ground").unwrap().data).unwrap()
    }

    fn check_seats(&self) {
        for who in 1..=PLAYERS {
            let rooms = self.zones.iter().filter_map(|zone| zone.room.as_ref());
            let seats =
                rooms.filter(|room| room.match_end().is_none() && room.game().part().seat_of(player(who)).is_some());
            assert!(seats.count() <= 1, "player {who} has two seats");
        }
    }

    fn pass(&mut self) {
        self.now_ms += STEP_MS;
        let now_ms = self.now_ms;
        for (_, from, epoch, word) in Vec::from_iter(self.network.extract_if(.., |(due_ms, ..)| *due_ms <= now_ms)) {
            self.deliver(from, epoch, word);
        }
        for at in 0..NAMES.len() {
            if let Some(word) = self.zones[at].requests.pop_front() {
                self.deliver(at, self.zones[at].epoch, word);
            }
            let Zone { room, behind_ms, .. } = &self.zones[at];
            match room.as_ref().map(Room::next_wake_ms) {
                Some(Some(due_ms)) if due_ms + behind_ms <= now_ms => {
                    self.step(at, |room, now_ms, out| room.wake(now_ms, || true, out));
                }
                None if self.below(10) == 0 => self.restore(at),
                Some(_) | None => {}
            }
        }
    }

    /// Advances each entering client by one step: the join gate reads its inventory, or it asks the zone again for a seat.
    fn enter(&mut self) {
        for mut device in std::mem::take(&mut self.devices) {
            let who = player(device.player);
            match &device.bag {
                _ if self.below(3) > 0 => {}
                None => device.bag = Some(self.store.bags[&who].clone()),
                Some(_) if self.below(8) == 0 => continue,
                Some(bag) => {
                    let version = device.version;
                    let request = JoinRequest {
                        req: self.now_ms,
                        ctx: WirePayload::Json(bag.clone()),
                        terms: terms(PlaceTicket::Free { version }),
                        ..join_request("gateway", device.player)
                    };
                    self.step(device.zone, |room, now_ms, out| {
                        let (target, stream, body) = (room.id(), 1, UpBody::Join(Box::new(request)));
                        room.up(now_ms, &life("gateway"), Up { target, stream, body }, out);
                    });
                }
            }
            self.devices.push(device);
        }
    }

    fn act(&mut self) {
        let (who, target) = (1 + self.below(PLAYERS), self.below(3) as usize);
        let seat_in = |zone: &Zone| {
            zone.room
                .as_ref()
                .filter(|room| room.match_end().is_none())?
                .game()
                .part()
                .seat_of(player(who))
        };
        let Some((at, seat)) = self
            .zones
            .iter()
            .enumerate()
            .find_map(|(at, zone)| Some((at, seat_in(zone)?)))
        else {
            let version = self.store.free_version(player(who));
            return self.devices.extend(version.map(|version| Device {
                player: who,
                version,
                bag: None,
                zone: target,
            }));
        };
        let what = [
            "drop", "take", "take", "post", "buy", "go", "go", "go", "leave", "break",
        ][self.below(10) as usize];
        let event = match what {
            "break" if self.below(4) > 0 => return,
            "leave" => Event::Leave {
                seat,
                reason: LeaveReason::Left,
            },
            _ => Event::Message {
                seat,
                n: 0,
                data: format!(r#"["{what}","{}"]"#, NAMES[target]).into(),
            },
        };
        self.count(what);
        self.step(at, |room, now_ms, out| {
            if room.match_end().is_none() {
                room.apply(now_ms, event, out);
                room.begin_follow_ups(now_ms, out);
            }
        });
    }

    fn signal(&mut self, at: usize, data: &str) {
        self.step(at, |room, now_ms, out| drop(room.signal(now_ms, data.into(), out)));
    }

    fn play(&mut self, for_ms: u64) {
        self.crashes = 25;
        for _ in 0..for_ms / STEP_MS {
            self.pass();
            self.enter();
            self.act();
            let at = self.below(3) as usize;
            match self.below(400) {
                0 => (0..NAMES.len()).for_each(|at| self.crash(at)),
                1..=3 => self.take_over(at),
                4 => self.step(at, |room, now_ms, out| room.end(now_ms, EndReason::Operator, out)),
                _ => {}
            }
        }
    }

    /// Makes all players leave, and returns how many copies of each item exist.
    fn count_things(&mut self) -> BTreeMap<String, usize> {
        self.crashes = 0;
        let is_calm = |world: &Self| {
            let is_idle = |room: &Room| {
                let part = room.game().part();
                part.outbox().is_empty()
                    && part.human_count() == 0
                    && part.leavers().count() == 0
                    && !part.is_finishing()
            };
            world.zones.iter().all(|zone| zone.room.as_ref().is_some_and(is_idle))
                && (1..=PLAYERS).all(|who| world.store.free_version(player(who)).is_some())
        };
        let until_ms = self.now_ms + 30_000;
        while !is_calm(self) {
            assert!(self.now_ms < until_ms, "somebody is stranded: {:?}", self.store.places);
            self.pass();
            for (at, who) in (0..NAMES.len()).flat_map(|at| (1..=PLAYERS).map(move |who| (at, player(who)))) {
                let room = self.zones[at].room.as_ref().filter(|room| room.match_end().is_none());
                if room.is_some_and(|room| room.game().part().seat_of(who).is_some()) {
                    self.step(at, |room, now_ms, out| _ = room.kick(now_ms, who, "enough", out));
                }
            }
        }
        let mut things = self.ended_with.clone();
        for at in 0..NAMES.len() {
            self.signal(at, "null");
            things.extend(self.ground(at));
        }
        things.extend(
            self.store
                .bags
                .values()
                .flat_map(|bag| serde_json::from_slice::<Vec<String>>(bag).unwrap()),
        );
        let first = (1..=PLAYERS).flat_map(|who| [format!("{who}a"), format!("{who}b")]);
        let mut counts = BTreeMap::from_iter(first.chain(self.store.charges.clone()).map(|thing| (thing, 0)));
        assert_eq!(
            counts.len(),
            2 * PLAYERS as usize + self.store.charges.len(),
            "a random value was drawn twice"
        );
        things
            .into_iter()
            .for_each(|thing| *counts.get_mut(&thing).expect("it was paid for") += 1);
        counts
    }
}

fn rebuild(snapshot: &Snapshot, changes: &[Changes]) -> Rebuilt {
    Rebuilt::new(snapshot, changes, &[(land().digest(), land().clone())].into()).unwrap()
}

fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let chosen = std::env::var("ROOKERY_SEED").ok().map(|seed| seed.parse().unwrap());
    chosen
        .map_or(0..count, |seed| seed..seed + 1)
        .inspect(|seed| println!("seed {seed}"))
}

#[test]
fn in_a_world_each_thing_exists_once_whatever_crashes() {
    let mut all = BTreeMap::new();
    for seed in seeds(scaled(15, 1_000)) {
        let mut world = World::new(seed);
        world.play(20_000);
        let mut wrong = world.count_things();
        wrong.retain(|thing, count| *count > 1 || *count == 0 && !world.last_parcels.contains(thing));
        assert_eq!(wrong, BTreeMap::new(), "seed {seed}");
        (world.counts.into_iter()).for_each(|(what, count)| *all.entry(what).or_insert(0) += count);
    }
    println!("{all:?}");
    for what in ["crashes", "take-overs", "ends", "traps", "go", "buy", "post", "leave"] {
        assert!(all.contains_key(what), "{all:?}");
    }
}

#[test]
fn steady_mail_does_not_put_off_the_resending_of_what_was_lost() {
    for seed in seeds(scaled(3, 40)) {
        let (mut world, mut seen) = (World::new(seed), BTreeMap::new());
        for pass in 0..1_500 {
            world.pass();
            for at in 0..NAMES.len() {
                if pass % 20 == 0 {
                    world.signal(at, &format!("{:?}", NAMES[(at + 1) % NAMES.len()]));
                }
                for id in world.zones[at]
                    .room
                    .iter()
                    .flat_map(|room| room.game().part().outbox().keys())
                {
                    let since_ms = *seen.entry((at, *id)).or_insert(world.now_ms);
                    assert!(
                        world.now_ms < since_ms + 8_000,
                        "seed {seed}: a letter has waited for 8 s"
                    );
                }
            }
        }
        assert!(seen.len() > 200, "{}", seen.len());
    }
}
