//! Connects the SDK to a real node, and is compiled only for wasm32. It has the generated bindings, the conversions between them and the
//! SDK's types, and the storage for a component's single match. It contains no game rules.

pub mod functions;
mod requests;
mod tables;

use std::cell::{Cell, OnceCell, RefCell};

use crate::backend::audience::{RECORDING_REQUEST, watchers_in};
use crate::context::{Context, Imports, Level, Place, take_cursor, take_reason};
use crate::inputs::misfits::Misfits;
use crate::manifest::{Codec, Durability, Manifest};
use crate::matches::Match;
use crate::payload::Payload;
use crate::synced::{Root, RowKey, Seen};
use crate::types::{Entry, FROM, Failure, Invitee, LeaveReason, Player, Refusal, Role, Saved, Seat, Setup, Signal, To};

use bindings::rookery::game as wit;

/// The bindings that `wit-bindgen` generates from `wit/match.wit`. Their glue for the component model's memory layout is inherently unsafe
/// code.
#[allow(unsafe_code, unreachable_pub, missing_docs, clippy::all)]
pub mod bindings {
    wit_bindgen::generate!({
        path: "wit/match.wit",
        world: "match-logic",
        pub_export_macro: true,
        export_macro_name: "export_guest",
        default_bindings_module: "rookery_sdk::guest::bindings",
    });
}

thread_local! {
    static MATCH_ID: OnceCell<String> = const { OnceCell::new() };
    static WATCHERS: Cell<u32> = const { Cell::new(0) };
    static MISFITS: RefCell<Misfits> = RefCell::default();
}

/// Where a component keeps its match. `export!` implements it, because a static cannot be generic.
pub trait Slot {
    /// The type that implements the match logic.
    type Game: Match;

    /// Calls `f` with the cell that holds the component's match.
    fn with<R>(f: impl FnOnce(&RefCell<Option<Self::Game>>) -> R) -> R;

    /// Returns the manifest.
    fn manifest() -> Manifest {
        Self::Game::manifest()
    }

    /// Called before `start` and `load`.
    fn prepare() {}

    /// Syncs the state after each call except `save`. `is_due` forces a sync even in a match that normally syncs only after ticks.
    fn end_call(_game: &Self::Game, _is_due: bool) {}

    /// Adds the declarations of the backend to the manifest.
    fn declare(manifest: Manifest) -> Manifest {
        manifest
    }

    /// If the signal is a call of a backend function, starts the function and returns `true`.
    fn call(_topic: &str, _data: &str) -> bool {
        false
    }

    /// Returns the callback for answers to requests, if this instance runs a backend function rather than a match.
    fn called() -> Option<Answer> {
        None
    }
}

/// A callback that passes the answer to a request to the running backend function.
pub type Answer = fn(u32, Result<Vec<Entry>, Failure>);

/// Implements the [`Slot`] methods for a match with synced state.
impl<M: Match> Root<M> {
    pub fn manifest(&self) -> Manifest {
        self.declare(M::manifest())
    }

    pub fn prepare(&self) {
        tables::begin(self.shape, M::manifest().tick_hz);
    }

    pub fn end_call(&self, game: &M, is_due: bool) {
        tables::end_call(is_due, &|out| (self.pack)(game, out), |line| {
            Node.log(Level::Warn, line)
        });
    }
}

/// Implements `Imports` by calling the real node.
pub(crate) struct Node;

fn context() -> Context {
    Context {
        host: Node,
        input_number: 0,
        scan_cursor: None,
        refusal_reason: None,
        sender_module: None,
        is_sync_due: false,
        held: None,
    }
}

/// Calls a method of the running match, then syncs its state if that is due.
fn play<S: Slot, R>(mut context: Context, f: impl FnOnce(&mut S::Game, &mut Context) -> R) -> R {
    running::<S, _>(|game| {
        let result = f(game, &mut context);
        S::end_call(game, context.is_sync_due);
        result
    })
}

fn running<S: Slot, R>(f: impl FnOnce(&mut S::Game) -> R) -> R {
    S::with(|slot| {
        let mut slot = slot.borrow_mut();
        f(slot.as_mut().expect("the node calls start or load first"))
    })
}

/// Stores a newly started or loaded match in its slot, or returns the reason why it refused.
fn begin<S: Slot>(made: Result<S::Game, Refusal>) -> Result<(), String> {
    match made {
        Ok(game) => {
            S::end_call(&game, true);
            S::with(|slot| *slot.borrow_mut() = Some(game));
            Ok(())
        }
        Err(refusal) => Err(refusal.to_string()),
    }
}

/// Installs a panic hook that writes the panic message to the match's log. A panic becomes a WebAssembly trap, which carries no message.
fn tell_panics() {
    std::panic::set_hook(Box::new(|panic| Node.log(Level::Error, &panic.to_string())));
}

impl<S: Slot> bindings::Guest for S {
    fn describe() -> bindings::Manifest {
        tell_panics();
        let mut declared = S::declare(S::manifest());
        if declared.property("readable").is_none() {
            declared = declared.extra("readable", "[]");
        }
        manifest(
            declared
                .extra("scan", "cursor")
                .extra("refusals", "reason")
                .extra("sender", "module"),
        )
    }

    fn start(made: bindings::Setup) -> Result<(), String> {
        tell_panics();
        S::prepare();
        begin::<S>(S::Game::start(&mut context(), &setup(made)))
    }

    fn join(joined: bindings::Player, ctx: Vec<u8>) -> Result<(), String> {
        let player = player::<S>(joined);
        let is_own = |(name, id): &(String, String)| name == FROM && MATCH_ID.with(|own| own.get() == Some(id));
        let is_back = player.extra.iter().any(is_own);
        play::<S, _>(context(), |game, context| {
            context.join(game, &player, Payload::from(ctx), is_back)
        })
        .map_err(|refusal| refusal.to_string())
    }

    fn leave(seat: u32, reason: bindings::LeaveReason) {
        let reason = match reason {
            bindings::LeaveReason::Left => LeaveReason::Left,
            bindings::LeaveReason::TimedOut => LeaveReason::TimedOut,
            bindings::LeaveReason::Kicked => LeaveReason::Kicked,
            bindings::LeaveReason::Transferred => LeaveReason::Transferred,
            bindings::LeaveReason::Ended => LeaveReason::Ended,
        };
        play::<S, _>(context(), |game, context| game.leave(context, Seat(seat), reason));
    }

    fn message(seat: u32, n: u32, data: Vec<u8>) {
        let context = Context {
            input_number: n,
            ..context()
        };
        play::<S, _>(context, |game, context| {
            game.message(context, Seat(seat), Payload::from(data))
        });
    }

    fn tick(elapsed_ms: u32) {
        play::<S, _>(context(), |game, context| {
            context.sync();
            game.tick(context, elapsed_ms);
        });
    }

    fn timer(id: u32) {
        play::<S, _>(context(), |game, context| game.timer(context, id));
    }

    fn receive(sender: String, data: Vec<u8>) {
        let (sender, module) = sender
            .split_once(' ')
            .map_or((&sender[..], None), |(id, module)| (id, Some(module)));
        let context = Context {
            sender_module: module.map(str::to_owned),
            ..context()
        };
        play::<S, _>(context, |game, context| {
            game.receive(context, sender, Payload::from(data))
        });
    }

    fn answer(request: u32, outcome: Result<Vec<bindings::Entry>, String>) {
        if request == RECORDING_REQUEST {
            if let Err(why) = outcome {
                let line = format!("trouble:request_failed\t\ta request about the recording is dropped: {why}");
                Node.log(Level::Debug, &line);
            }
            return;
        }
        let mut outcome = match outcome {
            Ok(entries) => Ok(entries.into_iter().map(entry).collect()),
            Err(reason) => Err(Failure::from(reason.as_str())),
        };
        if let Some(answer) = S::called() {
            return answer(request, outcome);
        }
        let context = Context {
            scan_cursor: take_cursor(&mut outcome),
            refusal_reason: take_reason(&mut outcome),
            ..context()
        };
        play::<S, _>(context, |game, context| game.answer(context, request, outcome));
    }

    fn signal(topic: String, data: String) {
        if let Some(watchers) = watchers_in(&topic, &data) {
            return WATCHERS.set(watchers);
        }
        if S::call(&topic, &data) {
            return;
        }
        let context = Context {
            is_sync_due: topic == "match.ending",
            ..context()
        };
        play::<S, _>(context, |game, context| game.signal(context, Signal { topic, data }));
    }

    fn resync(seat: u32) {
        play::<S, _>(context(), |game, context| game.resync(context, Seat(seat)));
    }

    fn save() -> Vec<u8> {
        running::<S, _>(|game| game.save())
    }

    fn load(made: bindings::Setup, saved_by: String, state: Vec<u8>) -> Result<(), String> {
        tell_panics();
        S::prepare();
        begin::<S>(S::Game::load(
            &mut context(),
            &setup(made),
            Saved { by: saved_by, state },
        ))
    }
}

impl Imports for Node {
    fn send(&mut self, to: To, data: &[u8]) {
        wit::room::send(&audience(to), data);
    }

    fn publish(&mut self, to: Option<Seat>, key: &str, data: Option<&[u8]>) {
        wit::room::publish(to.map(|seat| seat.0), key, data);
    }

    fn kick(&mut self, seat: Seat, reason: &str) {
        wit::room::kick(seat.0, reason);
    }

    fn add_bot(&mut self, display_name: &str) -> Option<Seat> {
        wit::room::add_bot(display_name).map(Seat)
    }

    fn set_joinable(&mut self, joinable: bool) {
        wit::room::set_joinable(joinable);
    }

    fn set_label(&mut self, label: &[(&str, &str)]) {
        let label: Vec<(String, String)> = label
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        wit::room::set_label(&label);
    }

    fn finish(&mut self, outcome: &[u8]) {
        wit::room::finish(outcome);
    }

    fn now(&self) -> f64 {
        wit::clock::now()
    }

    fn unix(&self) -> f64 {
        wit::clock::unix()
    }

    fn set_timer(&mut self, id: u32, after_ms: u32) {
        wit::clock::set_timer(id, after_ms);
    }

    fn cancel_timer(&mut self, id: u32) {
        wit::clock::cancel_timer(id);
    }

    fn random_bits(&mut self) -> u64 {
        wit::random::bits()
    }

    fn random_below(&mut self, limit: u32) -> u32 {
        wit::random::below(limit)
    }

    fn random_unit(&mut self) -> f64 {
        wit::random::unit()
    }

    fn log(&mut self, level: Level, line: &str) {
        let level = match level {
            Level::Debug => wit::types::Level::Debug,
            Level::Info => wit::types::Level::Info,
            Level::Warn => wit::types::Level::Warn,
            Level::Error => wit::types::Level::Error,
        };
        wit::log::write(level, line);
    }

    fn is_new_misfit(&mut self, kind: &str) -> bool {
        MISFITS.with_borrow_mut(|misfits| misfits.is_new(kind))
    }

    fn match_id(&self) -> String {
        MATCH_ID
            .with(|id| id.get().cloned())
            .expect("the node calls start or load first")
    }

    fn watchers(&self) -> u32 {
        WATCHERS.get()
    }

    fn tell(&mut self, request: u32, target: &str, data: &[u8]) {
        wit::mail::tell(request, target, data);
    }

    fn transfer(&mut self, request: u32, seat: Seat, target: &str, ctx: &[u8]) {
        wit::mail::transfer(request, seat.0, target, ctx);
    }

    fn say(&mut self, channel: &str, text: &str) {
        wit::mail::say(channel, text);
    }

    fn claim(&mut self, request: u32, name: &str) {
        wit::mail::claim(request, name);
    }

    fn release(&mut self, name: &str) {
        wit::mail::release(name);
    }

    fn storage_read(&mut self, request: u32, at: Place<'_>, key: &str) {
        wit::storage::read(request, at.owner, at.collection, key);
    }

    fn storage_write(&mut self, request: u32, at: Place<'_>, key: &str, value: Option<&[u8]>, version: Option<&str>) {
        wit::storage::write(request, at.owner, at.collection, key, value, version);
    }

    fn storage_scan(&mut self, request: u32, at: Place<'_>, prefix: &str, limit: u32) {
        wit::storage::scan(request, at.owner, at.collection, prefix, limit);
    }

    fn content_read(&mut self, request: u32, collection: &str, key: &str) {
        wit::content::read(request, collection, key);
    }

    fn backfill_open(&mut self, seats: u32) {
        wit::backfill::open(seats);
    }

    fn backfill_close(&mut self) {
        wit::backfill::close();
    }

    fn touch(&mut self, table: &str) {
        tables::touch(table);
    }

    fn renew(&mut self, table: &str, key: RowKey<'_>) {
        tables::renew(table, key);
    }

    fn seen_at(&self) -> f64 {
        tables::seen_at()
    }

    fn as_seen(&self, table: &str, key: RowKey<'_>) -> Option<Seen> {
        tables::as_seen(table, key)
    }

    fn ask(&mut self, request: u32, json: &str) {
        requests::ask(request, json);
    }
}

fn audience(to: To) -> wit::types::Audience {
    use wit::types::Audience;
    match to {
        To::Everyone => Audience::Everyone,
        To::Players => Audience::Players,
        To::Spectators => Audience::Spectators,
        To::Seat(seat) => Audience::One(seat.0),
        To::Seats(seats) => Audience::Some(seats.into_iter().map(|seat| seat.0).collect()),
        To::Except(seat) => Audience::Except(seat.0),
    }
}

fn manifest(manifest: Manifest) -> bindings::Manifest {
    bindings::Manifest {
        name: manifest.name,
        version: manifest.version,
        codec: match manifest.codec {
            Codec::Json => wit::types::Codec::Json,
            Codec::Binary => wit::types::Codec::Binary,
        },
        durability: match manifest.durability {
            Durability::Memory => wit::types::Durability::Memory,
            Durability::Replicated => wit::types::Durability::Replicated,
            Durability::Stored => wit::types::Durability::Stored,
        },
        tick_hz: manifest.tick_hz,
        min_players: manifest.min_players,
        max_players: manifest.max_players,
        max_spectators: manifest.max_spectators,
        grace_ms: manifest.grace_ms,
        quick_play: manifest.quick_play,
        listed: manifest.listed,
        extra: manifest.extra,
    }
}

fn setup(setup: bindings::Setup) -> Setup {
    MATCH_ID.with(|id| drop(id.set(setup.match_id.clone())));
    let invitee = |invitee: wit::types::Invitee| Invitee {
        player_id: invitee.player_id,
        team: invitee.team,
        party: invitee.party,
        properties: invitee.properties,
    };
    Setup {
        match_id: setup.match_id,
        name: setup.name,
        params: Payload::from(setup.params),
        invited: setup.invited.into_iter().map(invitee).collect(),
        extra: setup.extra,
    }
}

fn player<S: Slot>(player: bindings::Player) -> Player {
    let property = |wanted: &str| {
        player
            .extra
            .iter()
            .find(|(name, _)| name == wanted)
            .map(|(_, value)| value)
    };
    let from_module = match property(FROM) {
        Some(from) if MATCH_ID.with(|id| id.get() == Some(from)) => Some(S::Game::manifest().name),
        _ => property("from-module").cloned(),
    };
    Player {
        from_module,
        seat: Seat(player.seat),
        id: player.player_id,
        name: player.display_name,
        role: match player.role {
            wit::types::Role::Player => Role::Player,
            wit::types::Role::Spectator => Role::Spectator,
            wit::types::Role::Bot => Role::Bot,
        },
        team: player.team,
        extra: player.extra,
    }
}

fn entry(entry: bindings::Entry) -> Entry {
    Entry {
        key: entry.key,
        data: Payload::from(entry.data),
        version: entry.version,
    }
}
