//! The API that match logic calls: typed wrappers of the imports of `match.wit`. Calls go to the node on wasm32, and to
//! the mock host otherwise. This module keeps no state of its own, so a snapshot misses nothing.

use serde::Serialize;

use crate::joining::Held;
use crate::label::{self, BadLabel};
use crate::payload::{to_json, to_msgpack, try_json};
use crate::synced::{Key, RowKey, Seen};
use crate::types::{Entry, Failure, Seat, To};

#[cfg(target_arch = "wasm32")]
pub(crate) use crate::guest::Node as Host;
#[cfg(not(target_arch = "wasm32"))]
pub(crate) use crate::mock::Recorder as Host;

/// The imports of `match.wit`, `state.wit` and `backend.wit`. Implemented by the node's side (`guest`) and by the mock (`mock`).
pub(crate) trait Imports {
    fn send(&mut self, to: To, data: &[u8]);
    fn publish(&mut self, to: Option<Seat>, key: &str, data: Option<&[u8]>);
    fn kick(&mut self, seat: Seat, reason: &str);
    fn add_bot(&mut self, display_name: &str) -> Option<Seat>;
    fn set_joinable(&mut self, joinable: bool);
    fn set_label(&mut self, label: &[(&str, &str)]);
    fn finish(&mut self, outcome: &[u8]);
    fn now(&self) -> f64;
    fn unix(&self) -> f64;
    fn set_timer(&mut self, id: u32, after_ms: u32);
    fn cancel_timer(&mut self, id: u32);
    fn random_bits(&mut self) -> u64;
    fn random_below(&mut self, limit: u32) -> u32;
    fn random_unit(&mut self) -> f64;
    fn log(&mut self, level: Level, line: &str);
    /// Records a kind of invalid input, and returns whether to log it. This is not a real import: each implementation keeps its match's
    /// [`Misfits`](crate::inputs::misfits::Misfits).
    fn is_new_misfit(&mut self, kind: &str) -> bool;
    /// Returns the match's id. This is not a real import: each implementation keeps the id from the match's setup.
    fn match_id(&self) -> String;
    /// Returns the number of watchers. This is not a real import: each implementation keeps the number from the `audience` signal.
    fn watchers(&self) -> u32;
    fn tell(&mut self, request: u32, target: &str, data: &[u8]);
    fn transfer(&mut self, request: u32, seat: Seat, target: &str, ctx: &[u8]);
    fn say(&mut self, channel: &str, text: &str);
    fn claim(&mut self, request: u32, name: &str);
    fn release(&mut self, name: &str);
    fn storage_read(&mut self, request: u32, at: Place<'_>, key: &str);
    fn storage_write(&mut self, request: u32, at: Place<'_>, key: &str, value: Option<&[u8]>, version: Option<&str>);
    fn storage_scan(&mut self, request: u32, at: Place<'_>, prefix: &str, limit: u32);
    fn content_read(&mut self, request: u32, collection: &str, key: &str);
    fn backfill_open(&mut self, seats: u32);
    fn backfill_close(&mut self);
    fn touch(&mut self, table: &str);
    fn renew(&mut self, table: &str, key: RowKey<'_>);
    fn seen_at(&self) -> f64;
    fn as_seen(&self, table: &str, key: RowKey<'_>) -> Option<Seen>;
    fn ask(&mut self, request: u32, json: &str);
}

/// The severity of a line in the match's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Detail for debugging.
    Debug,
    /// Normal operation.
    Info,
    /// Something unexpected that the match recovers from.
    Warn,
    /// A failure that needs attention.
    Error,
}

/// A collection of durable values: the module's own, or the module's for one player.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Place<'a> {
    pub(crate) owner: Option<&'a str>,
    pub(crate) collection: &'a str,
}

/// The API of a match during one call. Outputs are delivered in the order in which they were made. Requests carry a
/// number of the caller's choice and are answered later, by [`Match::answer`](crate::Match::answer).
pub struct Context {
    pub(crate) host: Host,
    pub(crate) input_number: u32,
    pub(crate) scan_cursor: Option<String>,
    pub(crate) refusal_reason: Option<String>,
    pub(crate) sender_module: Option<String>,
    /// Whether the state is synced after this call, even in a match that normally syncs only after ticks.
    pub(crate) is_sync_due: bool,
    /// During a `join` that may refuse: the requests that wait for its outcome.
    pub(crate) held: Option<Vec<Held>>,
}

/// The markers for a scan's cursor in `match.wit`. `SCAN_AFTER` separates the prefix from the cursor in a request. `SCAN_MORE` is the key
/// of the extra entry that returns the next cursor.
pub(crate) const SCAN_AFTER: &str = "\0>";
pub(crate) const SCAN_MORE: &str = "\0";

/// The prefix on a mail's target that marks the mail as lossy, as defined in `match.wit`.
pub(crate) const LOSSY: &str = "\0~";

/// The prefix before the reason in the error of a refused transfer, as defined in `match.wit`.
pub(crate) const REFUSED_FOR: &str = "refused\0";

/// Extracts the reason from the answer to a refused transfer, and replaces the error with [`Failure::Refused`].
pub(crate) fn take_reason(outcome: &mut Result<Vec<Entry>, Failure>) -> Option<String> {
    let Err(Failure::Other(error)) = outcome else {
        return None;
    };
    let reason = error.strip_prefix(REFUSED_FOR)?.to_owned();
    *outcome = Err(Failure::Refused);
    Some(reason)
}

/// Removes the extra cursor entry from the answer to a scan, and returns the cursor.
pub(crate) fn take_cursor(outcome: &mut Result<Vec<Entry>, Failure>) -> Option<String> {
    let entries = outcome.as_mut().ok().filter(|entries| entries.len() > 1)?;
    entries.pop_if(|last| last.key == SCAN_MORE).map(|more| more.version)
}

/// Messages, state and seats.
impl Context {
    /// Sends bytes, reliably and in order. In a JSON module they must be one JSON text.
    pub fn send(&mut self, to: impl Into<To>, data: &[u8]) {
        self.host.send(to.into(), data);
    }

    /// Sends a value as JSON, reliably and in order. If JSON cannot hold it, nothing is sent, and the match's log names the field.
    pub fn send_json<T: Serialize + ?Sized>(&mut self, to: impl Into<To>, value: &T) {
        if let Some(json) = self.outgoing("send_json", value) {
            self.send(to, json.as_bytes());
        }
    }

    /// Encodes what players are to get. If that fails, only this message does: it may hold what a player has sent.
    fn outgoing<T: Serialize + ?Sized>(&mut self, method: &str, value: &T) -> Option<String> {
        let unsent = |why: &String| {
            self.report(
                "value_lost",
                method,
                Level::Error,
                &format!("{method} has sent nothing: {why}"),
            )
        };
        try_json(value).inspect_err(unsent).ok()
    }

    /// Sends a value as MessagePack with field names, reliably and in order; for binary modules.
    ///
    /// # Panics
    /// When the type's own `Serialize` fails.
    pub fn send_msgpack<T: Serialize + ?Sized>(&mut self, to: impl Into<To>, value: &T) {
        self.send(to, &to_msgpack(value));
    }

    /// Publishes a state value to everyone. A slow client gets only the newest value of each key. Players who join or
    /// reconnect get the current values.
    pub fn publish(&mut self, key: &str, data: &[u8]) {
        self.host.publish(None, key, Some(data));
    }

    /// Publishes a value as JSON to everyone, unless JSON cannot hold it; see [`send_json`](Context::send_json).
    pub fn publish_json<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) {
        if let Some(json) = self.outgoing("publish_json", value) {
            self.publish(key, json.as_bytes());
        }
    }

    /// Publishes a value that only this seat sees.
    pub fn publish_to(&mut self, seat: Seat, key: &str, data: &[u8]) {
        self.host.publish(Some(seat), key, Some(data));
    }

    /// Publishes a value as JSON that only this seat sees, unless JSON cannot hold it; see [`send_json`](Context::send_json).
    pub fn publish_json_to<T: Serialize + ?Sized>(&mut self, seat: Seat, key: &str, value: &T) {
        if let Some(json) = self.outgoing("publish_json_to", value) {
            self.publish_to(seat, key, json.as_bytes());
        }
    }

    /// Publishes a value as MessagePack to everyone.
    ///
    /// # Panics
    /// As [`send_msgpack`](Context::send_msgpack).
    pub fn publish_msgpack<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) {
        self.publish(key, &to_msgpack(value));
    }

    /// Publishes a value as MessagePack that only this seat sees.
    ///
    /// # Panics
    /// As [`send_msgpack`](Context::send_msgpack).
    pub fn publish_msgpack_to<T: Serialize + ?Sized>(&mut self, seat: Seat, key: &str, value: &T) {
        self.publish_to(seat, key, &to_msgpack(value));
    }

    /// Removes a published value: everyone's, or that of one seat.
    pub fn unpublish(&mut self, seat: Option<Seat>, key: &str) {
        self.host.publish(seat, key, None);
    }

    /// Frees a seat; its player is told the reason, and [`leave`](crate::Match::leave) follows.
    pub fn kick(&mut self, seat: Seat, reason: &str) {
        self.host.kick(seat, reason);
    }

    /// Adds a seat that the match logic controls. Returns `None` when the match is full or has 1,000 bots.
    /// [`kick`](Context::kick) frees the seat.
    pub fn add_bot(&mut self, display_name: &str) -> Option<Seat> {
        self.host.add_bot(display_name)
    }

    /// Opens or closes the match for further players.
    pub fn set_joinable(&mut self, joinable: bool) {
        self.host.set_joinable(joinable);
    }

    /// Sets the label that match lists show and filter by. More than 16 keys, or a key or value of over 256 bytes, fails the whole call.
    /// For texts that players type, use [`try_set_label`](Context::try_set_label).
    pub fn set_label(&mut self, label: &[(&str, &str)]) {
        self.host.set_label(label);
    }

    /// Sets the label if it is within the limits of [`set_label`](Context::set_label). Otherwise the label stays as it was.
    pub fn try_set_label(&mut self, label: &[(&str, &str)]) -> Result<(), BadLabel> {
        label::check(label)?;
        self.set_label(label);
        Ok(())
    }

    /// Ends the match after this call. The outcome is sent to the players, and stored after the match's last writes.
    pub fn finish(&mut self, outcome: &[u8]) {
        self.host.finish(outcome);
        self.sync();
    }

    /// Ends the match after this call, with an outcome as JSON.
    ///
    /// # Panics
    /// When JSON cannot hold the value: it has NaN, an infinity, a map with keys that are neither strings nor numbers, or more than 127
    /// levels. The message names the field.
    pub fn finish_json<T: Serialize + ?Sized>(&mut self, outcome: &T) {
        self.finish(&to_json(outcome));
    }

    /// Ends the match after this call, with an outcome as MessagePack.
    ///
    /// # Panics
    /// As [`send_msgpack`](Context::send_msgpack).
    pub fn finish_msgpack<T: Serialize + ?Sized>(&mut self, outcome: &T) {
        self.finish(&to_msgpack(outcome));
    }

    /// Returns the match's id. Whoever knows it can ask for a seat.
    pub fn match_id(&self) -> String {
        self.host.match_id()
    }

    /// Returns the client's number of the input that is being applied; none when the client did not number it, and outside
    /// [`message`](crate::Match::message).
    pub fn input_number(&self) -> Option<u32> {
        (self.input_number > 0).then_some(self.input_number)
    }

    /// Returns the cursor for [`Storage::scan_after`], in the [`answer`](crate::Match::answer) to a scan that has left
    /// values out. Returns `None` when the scan is complete, and in all other calls.
    pub fn scan_cursor(&self) -> Option<String> {
        self.scan_cursor.clone()
    }

    /// Returns why a transfer was refused, in the [`answer`](crate::Match::answer) with [`Failure::Refused`]. Returns `None` if the node
    /// has given no reason, and in all other calls.
    pub fn refusal_reason(&self) -> Option<String> {
        self.refusal_reason.clone()
    }

    /// Returns the module of the match whose mail [`receive`](crate::Match::receive) has got. Returns `None` in all other calls.
    pub fn sender_module(&self) -> Option<&str> {
        self.sender_module.as_deref()
    }
}

/// [Synced state](crate::synced).
impl Context {
    /// Syncs the state after this call. Without it, a ticking match syncs after its next tick.
    pub fn sync(&mut self) {
        self.is_sync_due = true;
    }

    /// Includes a `#[sync(manual)]` table in the next sync. `table` is the path of its field: `"walls"`, or `"level.walls"`.
    ///
    /// # Panics
    /// When the state has no such table.
    pub fn touch(&mut self, table: &str) {
        self.host.touch(table);
    }

    /// Marks the row with this key as a new row. Clients see a removal and an addition and do not interpolate between them, and the row has
    /// no history. Call it when you insert a row under a key that another row may have had at the last sync, such as a ball that is served
    /// again.
    ///
    /// # Panics
    /// When the state has no such map, or the map is in another map or a list.
    pub fn renew<K: Key + ?Sized>(&mut self, table: &str, key: &K) {
        self.host.renew(table, key.key());
    }

    /// Lag compensation: returns a row's smooth fields as the sender of the current input saw them, so that a shot hits what the player
    /// saw. Returns `None` if the row did not exist then.
    ///
    /// # Panics
    /// When the state has no such table with `#[sync(history = ..)]`.
    pub fn as_seen<K: Key + ?Sized>(&self, table: &str, key: &K) -> Option<Seen> {
        self.host.as_seen(table, key.key())
    }

    /// Returns the match time that the sender of the current input was displaying, limited to the longest history that the state keeps. In
    /// other calls it is the current time. Only a match with synced state may call it.
    pub fn seen_at_ms(&self) -> f64 {
        self.host.seen_at()
    }
}

/// Time, as of the event that is being applied.
impl Context {
    /// Returns the milliseconds since the match started. The value never decreases, also across a take-over.
    pub fn now_ms(&self) -> u64 {
        self.host.now() as u64
    }

    /// Returns the milliseconds since the Unix epoch.
    pub fn unix_ms(&self) -> u64 {
        self.host.unix() as u64
    }

    /// Calls [`timer`](crate::Match::timer) once, after this many milliseconds. Setting the same id again reschedules
    /// it.
    pub fn set_timer(&mut self, id: u32, after_ms: u32) {
        self.host.set_timer(id, after_ms);
    }

    /// Cancels a timer. Does nothing if the timer is not set.
    pub fn cancel_timer(&mut self, id: u32) {
        self.host.cancel_timer(id);
    }
}

/// The match's log, which its author and the operator read.
impl Context {
    /// Writes a line to the match's log.
    pub fn log(&mut self, level: Level, line: &str) {
        self.host.log(level, line);
    }

    /// Writes a line at [`Level::Info`].
    pub fn info(&mut self, line: &str) {
        self.log(Level::Info, line);
    }

    /// Writes a line at [`Level::Warn`].
    pub fn warn(&mut self, line: &str) {
        self.log(Level::Warn, line);
    }
}

/// Random numbers, mail, storage, shared content and backfill.
impl Context {
    /// Returns the match's random number generator. It is seeded, so a replay draws the same numbers.
    pub fn random(&mut self) -> Random<'_> {
        Random { host: &mut self.host }
    }

    /// Returns the API for mail to other matches, transfers and chat.
    pub fn mail(&mut self) -> Mail<'_> {
        Mail { host: &mut self.host }
    }

    /// Returns the module's own durable values of a collection.
    pub fn storage<'a>(&'a mut self, collection: &'a str) -> Storage<'a> {
        Storage {
            ctx: self,
            place: Place {
                owner: None,
                collection,
            },
        }
    }

    /// Returns the durable values that the module keeps for one player, who may read them if the collection is
    /// [readable](crate::Manifest::readable).
    pub fn storage_of<'a>(&'a mut self, player_id: &'a str, collection: &'a str) -> Storage<'a> {
        Storage {
            ctx: self,
            place: Place {
                owner: Some(player_id),
                collection,
            },
        }
    }

    /// Reads a value of the shared read-only content (items, skills, help texts). The result arrives in
    /// [`Match::answer`](crate::Match::answer).
    pub fn read_content(&mut self, request: u32, collection: &str, key: &str) {
        self.host.content_read(request, collection, key);
    }

    /// Asks the matchmaking queue for `seats` more players, replacing any earlier request. Each player is announced by a signal that
    /// [`Signal::invitee`](crate::Signal::invitee) reads. A player who does not show up is replaced.
    pub fn open_backfill(&mut self, seats: u32) {
        self.host.backfill_open(seats);
    }

    /// Withdraws the request of [`open_backfill`](Context::open_backfill). Seats that are reserved stay so.
    pub fn close_backfill(&mut self) {
        self.host.backfill_close();
    }
}

/// The match's seeded random number generator. A replay draws the same numbers.
pub struct Random<'a> {
    host: &'a mut Host,
}

impl Random<'_> {
    /// Returns 64 random bits.
    pub fn bits(&mut self) -> u64 {
        self.host.random_bits()
    }

    /// Returns a uniformly distributed number from 0 to `limit` - 1; 0 for a limit of 0.
    pub fn below(&mut self, limit: u32) -> u32 {
        self.host.random_below(limit)
    }

    /// Returns a number from 0 to 1, 1 excluded.
    pub fn unit(&mut self) -> f64 {
        self.host.random_unit()
    }

    /// Returns `true` with a probability of `numerator` in `denominator`.
    pub fn chance(&mut self, numerator: u32, denominator: u32) -> bool {
        self.below(denominator) < numerator
    }

    /// Returns a random item, or `None` if the slice is empty.
    pub fn pick<'t, T>(&mut self, items: &'t [T]) -> Option<&'t T> {
        let count = u32::try_from(items.len()).unwrap_or(u32::MAX);
        items.get(self.below(count) as usize)
    }

    /// Puts the items into a random order.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            let limit = u32::try_from(last + 1).unwrap_or(u32::MAX);
            items.swap(last, self.below(limit) as usize);
        }
    }
}

/// Sends messages and players to other matches, on any node. A target is a match id or a registered name.
pub struct Mail<'a> {
    host: &'a mut Host,
}

impl Mail<'_> {
    /// Sends mail, which the target gets in [`receive`](crate::Match::receive), once and in order. The request is
    /// answered only if the mail was certainly not delivered.
    pub fn tell(&mut self, request: u32, target: &str, data: &[u8]) {
        self.host.tell(request, target, data);
    }

    /// Sends mail as JSON, as [`tell`](Mail::tell).
    ///
    /// # Panics
    /// As [`Context::finish_json`].
    pub fn tell_json<T: Serialize + ?Sized>(&mut self, request: u32, target: &str, value: &T) {
        self.tell(request, target, &to_json(value));
    }

    /// Sends mail as MessagePack, as [`tell`](Mail::tell).
    ///
    /// # Panics
    /// As [`Context::send_msgpack`].
    pub fn tell_msgpack<T: Serialize + ?Sized>(&mut self, request: u32, target: &str, value: &T) {
        self.tell(request, target, &to_msgpack(value));
    }

    /// Sends mail at once, without waiting for the database. It is never resent or answered, and may be lost or overtake other mail.
    pub fn tell_lossy(&mut self, request: u32, target: &str, data: &[u8]) {
        self.host.tell(request, &[LOSSY, target].concat(), data);
    }

    /// Sends mail as JSON, as [`tell_lossy`](Mail::tell_lossy).
    ///
    /// # Panics
    /// As [`Context::finish_json`].
    pub fn tell_lossy_json<T: Serialize + ?Sized>(&mut self, request: u32, target: &str, value: &T) {
        self.tell_lossy(request, target, &to_json(value));
    }

    /// Sends mail as MessagePack, as [`tell_lossy`](Mail::tell_lossy).
    ///
    /// # Panics
    /// As [`Context::send_msgpack`].
    pub fn tell_lossy_msgpack<T: Serialize + ?Sized>(&mut self, request: u32, target: &str, value: &T) {
        self.tell_lossy(request, target, &to_msgpack(value));
    }

    /// Moves a player to another match. [`leave`](crate::Match::leave) follows this call. If the target does not accept
    /// the player, the request is answered with the failure, and the player returns through
    /// [`join`](crate::Match::join) with `ctx`. That join cannot be refused. What `answer` sends to the old seat
    /// reaches the player on the new one.
    pub fn transfer(&mut self, request: u32, seat: Seat, target: &str, ctx: &[u8]) {
        self.host.transfer(request, seat, target, ctx);
    }

    /// Moves a player to another match with a `ctx` as JSON, as [`transfer`](Mail::transfer).
    ///
    /// # Panics
    /// As [`Context::finish_json`].
    pub fn transfer_json<T: Serialize + ?Sized>(&mut self, request: u32, seat: Seat, target: &str, ctx: &T) {
        self.transfer(request, seat, target, &to_json(ctx));
    }

    /// Moves a player to another match with a `ctx` as MessagePack, as [`transfer`](Mail::transfer).
    ///
    /// # Panics
    /// As [`Context::send_msgpack`].
    pub fn transfer_msgpack<T: Serialize + ?Sized>(&mut self, request: u32, seat: Seat, target: &str, ctx: &T) {
        self.transfer(request, seat, target, &to_msgpack(ctx));
    }

    /// Sends a chat message as the match, to a `room:`, a `world:` or the match's own channel.
    pub fn say(&mut self, channel: &str, text: &str) {
        self.host.say(channel, text);
    }

    /// Registers an additional cluster-wide name for this match (an NPC, a shop). The result arrives in
    /// [`Match::answer`](crate::Match::answer).
    pub fn claim(&mut self, request: u32, name: &str) {
        self.host.claim(request, name);
    }

    /// Releases a claimed name.
    pub fn release(&mut self, name: &str) {
        self.host.release(name);
    }
}

/// The condition of a storage write or delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum If<'a> {
    /// Applies unconditionally.
    Any,
    /// Applies only if there is no value yet.
    Absent,
    /// Applies only if the value still has this version.
    Version(&'a str),
}

impl<'a> If<'a> {
    pub(crate) fn version(self) -> Option<&'a str> {
        match self {
            Self::Any => None,
            Self::Absent => Some(""),
            Self::Version(version) => Some(version),
        }
    }
}

/// Reads and writes a collection of durable values. Each request is executed once and in order, even after `finish`, and is answered in
/// [`Match::answer`](crate::Match::answer).
pub struct Storage<'a> {
    ctx: &'a mut Context,
    place: Place<'a>,
}

impl Storage<'_> {
    /// Makes a request about a key or a prefix. `write` is the number of a write.
    fn request(
        &mut self,
        write: Option<u32>,
        key: &str,
        make: impl FnOnce(&mut Host, Place<'_>, &str) + Send + 'static,
    ) {
        let (owner, collection) = (self.place.owner.map(str::to_owned), self.place.collection.to_owned());
        let key = key.to_owned();
        self.ctx.request(write, move |host| {
            let (owner, collection) = (owner.as_deref(), &collection);
            make(host, Place { owner, collection }, &key);
        });
    }

    fn change(&mut self, request: u32, key: &str, value: Option<&[u8]>, condition: If<'_>) {
        let (value, version) = (value.map(<[u8]>::to_vec), condition.version().map(str::to_owned));
        self.request(Some(request), key, move |host, at, key| {
            host.storage_write(request, at, key, value.as_deref(), version.as_deref());
        });
    }

    /// Reads a value.
    pub fn read(&mut self, request: u32, key: &str) {
        self.request(None, key, move |host, at, key| host.storage_read(request, at, key));
    }

    /// Writes a value.
    pub fn write(&mut self, request: u32, key: &str, value: &[u8], condition: If<'_>) {
        self.change(request, key, Some(value), condition);
    }

    /// Writes a value as JSON.
    ///
    /// # Panics
    /// As [`Context::finish_json`].
    pub fn write_json<T: Serialize + ?Sized>(&mut self, request: u32, key: &str, value: &T, condition: If<'_>) {
        self.write(request, key, &to_json(value), condition);
    }

    /// Writes a value as MessagePack.
    ///
    /// # Panics
    /// As [`Context::send_msgpack`].
    pub fn write_msgpack<T: Serialize + ?Sized>(&mut self, request: u32, key: &str, value: &T, condition: If<'_>) {
        self.write(request, key, &to_msgpack(value), condition);
    }

    /// Deletes a value.
    pub fn delete(&mut self, request: u32, key: &str, condition: If<'_>) {
        self.change(request, key, None, condition);
    }

    /// Reads up to `limit` values whose keys begin with `prefix`, in key order, and 1,000 at most. In the answer,
    /// [`Context::scan_cursor`] says whether more remain.
    pub fn scan(&mut self, request: u32, prefix: &str, limit: u32) {
        self.request(None, prefix, move |host, at, prefix| {
            host.storage_scan(request, at, prefix, limit)
        });
    }

    /// Continues a [`scan`](Storage::scan) from the cursor of its answer.
    pub fn scan_after(&mut self, request: u32, prefix: &str, limit: u32, cursor: &str) {
        self.scan(request, &[prefix, SCAN_AFTER, cursor].concat(), limit);
    }
}
