//! The host's part of a match: everything that the host keeps for it, as one value that can be encoded. Together with the guest's memory it
//! is the whole match. The rules that need no guest are here (who is admitted, what is due next, what a seat may see). What an event
//! changes is decided in [`machine`](super::machine).
//!
//! Invariant: `decode(encode(part)) == part`, and everything in it follows from the start record and the events.
//! Recordings, moves and saves rely on that.

#![deny(clippy::disallowed_methods)]

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::num::NonZeroU64;
use std::sync::Arc;

use bytes::Bytes;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_protocol::client::{LeaveReason, PlayerInfo, Role};
use rookery_protocol::output::{Body, Output, PublishedValue};
use rookery_protocol::peer::{self, PeerDecodeError};
use rookery_protocol::trap::TrapKind;
use rookery_protocol::{MatchId, PlayerId, Seat};
use rookery_state::Replica;
use serde::{Deserialize, Serialize};

use super::effect::{Effect, EffectId};
use super::event::{EndReason, Event};
use super::published::Published;
use super::ring::Ring;
use super::seats::{SeatState, Seats};
use super::timers::Timers;
use crate::wasm::manifest::TICK_HZ_MAX;

mod departures;
mod lapsed;
mod mail;
mod nap;
mod packed;
mod start_record;

use self::departures::Departures;
pub(crate) use self::departures::Leaver;
pub use self::lapsed::Lapsed;
pub use self::mail::{FORWARDED_FOR_MS, Forward, Mark, Posted};
pub use self::nap::{Nap, TimerNotes};
pub use self::start_record::StartRecord;
pub use rookery_protocol::peer::backfill::Invitee;

/// How many output numbers an incarnation has: `seq` = incarnation × 2^40 + count, which is an exact integer in a
/// double (below 2^53).
pub const SEQ_PER_INCARNATION: u64 = 1 << 40;

/// The maximum length of a chain of follow-up events, each caused by the one before. They are applied immediately, so a guest that
/// answers each with another (a bot that is replaced whenever it is kicked, a request that is repeated whenever it is
/// refused) would stop the match's clock.
pub(crate) const FOLLOW_UP_DEPTH_MAX: u32 = 8;

/// The match is notified of changes in this many collections of shared content: the first ones that it reads. It has to
/// read others again when it needs them.
pub(crate) const WATCHED_COLLECTIONS_MAX: usize = 64;

/// The maximum number of outputs that a transferred player may miss before their connection arrives, and still have resent. Beyond it, the
/// match logic is asked for a full view.
const MISSED_MAX: usize = 256;
const MISSED_BYTES_MAX: usize = 64 << 10;

/// The maximum size of the missed outputs that a reconnecting client gets at once. More would overflow the queue of its new socket
/// (`limits.outbox`), which would then be closed.
const RETURNED_BYTES_MAX: usize = 512 << 10;

/// The first byte of an encoded `HostPart`. The encoding has field names, so a new field with a default needs no new version.
const ENCODING_VERSION: u8 = 1;

/// The first byte of an encoded `HostPart` of a match with a password. The encoding is otherwise that of `ENCODING_VERSION`.
const ENCODING_LOCKED: u8 = 2;

/// The largest time in a decoded `HostPart`. No match reaches this limit or those below, and sums within them do not overflow.
pub(crate) const TIME_MS_MAX: u64 = 1 << 53;
const INCARNATION_MAX: u32 = 1 << 22;
pub(crate) const SEAT_MAX: Seat = 1 << 31;

/// Whether a player may take a seat.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// The player has a seat already.
    Seated {
        seat: Seat,
    },
    /// The player may join. `seat` is the one to use in the `Join` event, and `team` is that of the player's reservation.
    Free {
        seat: Seat,
        team: Option<u32>,
    },
    Full,
    /// The match takes no new players.
    Closed,
}

/// Why an encoded `HostPart` cannot be read by this version.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("the match's state has encoding {found}, this version reads {ENCODING_VERSION} and {ENCODING_LOCKED}")]
    Version { found: u8 },
    #[error("the match's state is damaged")]
    Damaged(#[source] PeerDecodeError),
    #[error("the match's state is empty")]
    Empty,
    /// The encoding is well-formed, but no match reaches such a state, and calculating with it would overflow.
    #[error("the match's state cannot be: {what}")]
    Impossible { what: &'static str },
}

/// A tick that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DueTick {
    /// When the tick was due, for the metric of late ticks.
    pub due_ms: u64,
    pub elapsed_ms: u32,
}

/// An event that was caused by another event.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct FollowUp {
    /// The length of the chain of events that caused this one; see [`FOLLOW_UP_DEPTH_MAX`].
    pub(crate) depth: u32,
    pub(crate) event: Event,
}

/// How a match is to end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Finishing {
    Finished { outcome: Bytes },
    Stopped { reason: EndReason },
}

/// All that the host keeps for a match outside guest memory: seats, timers, published values, pending effects and recent outputs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct HostPart {
    pub(crate) start: StartRecord,
    /// The number of the last event.
    pub(crate) event_no: u64,
    /// The time of the last event, in milliseconds since the match started.
    pub(crate) now_ms: u64,
    pub(crate) random: Xoshiro256PlusPlus,
    /// The number of outputs in this incarnation.
    pub(crate) outputs: u64,
    pub(crate) ring: Ring,
    pub(crate) seats: Seats,
    pub(crate) next_seat: Seat,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    lapsed: Vec<Lapsed>,
    pub(crate) timers: Timers,
    pub(crate) published: Published,
    pub(crate) label: Vec<(String, String)>,
    pub(crate) joinable: bool,
    /// Invited players who have not joined yet.
    pub(crate) reservations: Vec<Invitee>,
    /// How many more players the match requests from the matchmaker.
    pub(crate) backfill: Option<u32>,
    /// Players whom the matchmaker sent to the running match. Players who have left are removed when the next ones are added.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) backfilled: Vec<Invitee>,
    /// Effects that are not settled yet.
    pub(crate) outbox: BTreeMap<EffectId, Effect>,
    /// Follow-ups that have not been applied yet: a snapshot may be taken between an event and its follow-ups.
    #[serde(default)]
    pub(crate) pending: VecDeque<FollowUp>,
    /// For each match that has sent mail here, the number of its last mail and which were refused.
    pub(crate) inbox: BTreeMap<MatchId, Mark>,
    /// The outgoing mail whose target match is known, by mail number. The effect itself is in the outbox.
    #[serde(default)]
    pub(crate) posted: BTreeMap<u64, Posted>,
    /// How many outgoing mails have been numbered, over all incarnations.
    #[serde(default)]
    pub(crate) mailed: u64,
    /// Players who were transferred to another match lately and have not returned.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) forwards: BTreeMap<PlayerId, Forward>,
    #[serde(default, skip_serializing_if = "Departures::is_empty")]
    pub(crate) departures: Box<Departures>,
    /// How the match will end, once it has been told to. It ends as soon as no transfer is in progress.
    #[serde(default)]
    pub(crate) finishing: Option<Finishing>,
    /// The collections of shared content that the match has read: it is notified of their changes.
    #[serde(default)]
    pub(crate) collections: BTreeSet<String>,
    /// The number of aborted calls.
    pub(crate) traps: BTreeMap<TrapKind, u32>,
    /// The match times of the last aborted calls, no more than the limit at which the match fails.
    #[serde(default, skip_serializing_if = "VecDeque::is_empty")]
    pub(crate) traps_at_ms: VecDeque<u64>,
    pub(crate) last_tick_ms: u64,
    /// The synced state as of its last update, if the module has a schema.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) state: Option<Box<Replica>>,
    /// Whether the guest has run since it last put its synced tables, so that `state` may be out of date.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_state_stale: bool,
    /// Whether a synced-state row that is deleted and set again counts as new, with its own history. False in matches stored by 0.2.0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) tells_rows_apart: bool,
    /// Whether the guest may put patches and ask for the past of several rows at once, and gets its inputs as records. False in matches
    /// stored by 0.3.0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) takes_short_forms: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) nap: Option<Box<Nap>>,
    /// The match time until which the next owner ends no seat's grace period. Only encoded parts have it: [`HostPart::take_seat_hold`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seats_held_until_ms: Option<NonZeroU64>,
}

impl HostPart {
    /// The part of a match that has not started.
    pub fn new(start: StartRecord) -> HostPart {
        HostPart {
            event_no: 0,
            now_ms: 0,
            random: Xoshiro256PlusPlus::seed_from_u64(start.seed),
            outputs: 0,
            ring: Ring::starting_after(u64::from(start.incarnation) * SEQ_PER_INCARNATION),
            seats: Seats::default(),
            next_seat: 1,
            lapsed: Vec::new(),
            timers: Timers::default(),
            published: Published::default(),
            label: Vec::new(),
            joinable: true,
            reservations: start.invited.clone(),
            backfill: None,
            backfilled: Vec::new(),
            outbox: BTreeMap::new(),
            pending: VecDeque::new(),
            inbox: BTreeMap::new(),
            posted: BTreeMap::new(),
            mailed: 0,
            forwards: BTreeMap::new(),
            departures: Box::default(),
            finishing: None,
            collections: BTreeSet::new(),
            traps: BTreeMap::new(),
            traps_at_ms: VecDeque::new(),
            last_tick_ms: 0,
            state: None,
            is_state_stale: false,
            tells_rows_apart: true,
            takes_short_forms: true,
            nap: None,
            seats_held_until_ms: None,
            start,
        }
    }

    /// The Unix time at which the next timer is due, if the match has no ticks. Its clock may run until then without any event.
    pub fn quiet_until_unix_ms(&self) -> Option<u64> {
        let due_ms = self.next_timer_ms().filter(|_| self.next_tick_ms().is_none())?;
        Some(self.start.unix_start_ms.saturating_add(due_ms))
    }

    /// Advances the clock of a saved match to the Unix time until which it is known to have run, but not past its next timer.
    pub fn ran_until(&mut self, unix_ms: u64) {
        let unix_ms = unix_ms.min(self.quiet_until_unix_ms().unwrap_or(0));
        self.now_ms = self.now_ms.max(unix_ms.saturating_sub(self.start.unix_start_ms));
    }

    /// Prepares the part for continuing on another node or as a new incarnation. Unless the match slept, its clock was paused meanwhile, so
    /// its start time is shifted to make its wall clock show `unix_now_ms`. A new incarnation draws different random numbers than the
    /// events that were undone, in which they may have become keys of commits.
    pub fn resumed(mut self, incarnation: u32, unix_now_ms: u64) -> HostPart {
        self.sleep_until(unix_now_ms);
        self.start.unix_start_ms = unix_now_ms.saturating_sub(self.now_ms);
        if incarnation != self.start.incarnation {
            self.start.incarnation = incarnation;
            self.random = Xoshiro256PlusPlus::seed_from_u64(seed_of(self.random.next_u64(), incarnation));
            self.outputs = 0;
            self.ring = Ring::starting_after(self.last_seq());
        }
        self
    }

    /// Takes the match time until which no seat's grace period may end, as noted by the previous owner. It does not follow from any event,
    /// so it must not stay in a running match.
    pub fn take_seat_hold(&mut self) -> Option<u64> {
        self.seats_held_until_ms.take().map(NonZeroU64::get)
    }

    /// Encodes the whole part, for snapshots and for other nodes.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![if self.start.is_locked {
            ENCODING_LOCKED
        } else {
            ENCODING_VERSION
        }];
        rmp_serde::encode::write_named(&mut bytes, self).expect("plain data into memory");
        bytes
    }

    /// Decodes what [`encode`](Self::encode) wrote.
    pub fn decode(bytes: &[u8]) -> Result<HostPart, DecodeError> {
        match bytes.split_first() {
            None => Err(DecodeError::Empty),
            Some((&(ENCODING_VERSION | ENCODING_LOCKED), body)) => {
                let part: HostPart = peer::decode(body).map_err(DecodeError::Damaged)?;
                part.find_impossible()
                    .map_or(Ok(part), |what| Err(DecodeError::Impossible { what }))
            }
            Some((&found, _)) => Err(DecodeError::Version { found }),
        }
    }

    /// Describes the part's first value that no real match can have. Parts come from other nodes, and our arithmetic needs these bounds.
    fn find_impossible(&self) -> Option<&'static str> {
        let times = [self.now_ms, self.last_tick_ms, self.start.unix_start_ms];
        let away = self.seats.iter().filter_map(|(_, state)| state.away_since_ms);
        let forwarded = self.forwards.values().map(|forward| forward.at_ms);
        let counts = [self.outputs, self.mailed, self.event_no];
        let rules = [
            (
                times
                    .into_iter()
                    .chain(away)
                    .chain(forwarded)
                    .all(|ms| ms <= TIME_MS_MAX),
                "a time in more than a hundred thousand years",
            ),
            (
                counts.into_iter().all(|count| count < SEQ_PER_INCARNATION),
                "more events or outputs than have numbers",
            ),
            (self.start.incarnation <= INCARNATION_MAX, "too many incarnations"),
            (self.start.tick_hz <= TICK_HZ_MAX, "too many ticks a second"),
            (self.next_seat <= SEAT_MAX, "too many seats"),
            (self.ring.is_ordered(), "outputs out of order"),
        ];
        rules.into_iter().find(|(holds, _)| !holds).map(|(_, what)| what)
    }

    /// The number of the last output. A view of the match that is complete now carries this number.
    pub fn last_seq(&self) -> u64 {
        u64::from(self.start.incarnation) * SEQ_PER_INCARNATION + self.outputs
    }

    /// The number of the next output.
    pub(crate) fn next_seq(&self) -> u64 {
        self.last_seq() + 1
    }

    pub fn start(&self) -> &StartRecord {
        &self.start
    }

    /// Whether the match has read this collection of shared content.
    pub fn has_read(&self, collection: &str) -> bool {
        self.collections.contains(collection)
    }

    /// The number of the last event.
    pub fn event_no(&self) -> u64 {
        self.event_no
    }

    /// The match's clock: the time of the last event.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// The recent outputs above a number, oldest first; none if some of them have been dropped. See [`Ring`].
    pub fn since(&self, seq: u64) -> Option<impl Iterator<Item = &Arc<Output>>> {
        self.ring.since(seq)
    }

    /// The recent outputs, oldest first.
    pub fn recent(&self) -> impl Iterator<Item = &Arc<Output>> {
        self.ring.iter()
    }

    /// Decides whether a player may take a seat. Nothing is changed: the event that follows assigns the seat.
    pub(crate) fn admit(&self, player: PlayerId, role: Role) -> Admission {
        self.admit_as_if(self.joinable, player, role)
    }

    /// Like [`admit`](Self::admit), but as if the match logic had set its joinable flag to `joinable`.
    pub fn admit_as_if(&self, joinable: bool, player: PlayerId, role: Role) -> Admission {
        if let Some(seat) = self.seats.seat_of(player) {
            return Admission::Seated { seat };
        }
        let seat = self.next_seat;
        let reservation = self.reservations.iter().find(|invitee| invitee.player == player);
        match (role, reservation) {
            // `set-joinable` applies to players only: a duel that has begun may be watched.
            (Role::Spectator, _) if self.seats.spectators() < self.start.max_spectators as usize => {
                Admission::Free { seat, team: None }
            }
            (Role::Spectator, _) => Admission::Full,
            (Role::Player | Role::Bot, Some(invitee)) if self.has_room(0) => Admission::Free {
                seat,
                team: Some(invitee.team),
            },
            (Role::Player | Role::Bot, Some(_)) => Admission::Full,
            (Role::Player | Role::Bot, None) if !joinable => Admission::Closed,
            (Role::Player | Role::Bot, None) if !self.has_room(self.reservations.len()) => Admission::Full,
            (Role::Player | Role::Bot, None) => Admission::Free { seat, team: None },
        }
    }

    /// Whether there is a seat for one more player while this many are reserved for others.
    pub(crate) fn has_room(&self, reserved: usize) -> bool {
        self.seats.playing() + reserved < self.start.max_players as usize
    }

    pub fn spectator_count(&self) -> usize {
        self.seats.spectators()
    }

    /// Whether a player without an invitation could join.
    pub fn has_free_seat(&self) -> bool {
        self.joinable && self.has_room(self.reservations.len())
    }

    /// Invited players who have not joined yet.
    pub fn reservations(&self) -> &[Invitee] {
        &self.reservations
    }

    pub fn seat(&self, seat: Seat) -> Option<&SeatState> {
        self.seats.get(seat)
    }

    pub fn seats(&self) -> impl DoubleEndedIterator<Item = (Seat, &SeatState)> {
        self.seats.iter()
    }

    pub fn seat_of(&self, player: PlayerId) -> Option<Seat> {
        self.seats.seat_of(player)
    }

    /// The seat that the next player gets.
    pub fn next_seat(&self) -> Seat {
        self.next_seat
    }

    /// Everyone in the match: players, bots and spectators.
    pub fn players(&self) -> Vec<PlayerInfo> {
        self.seats
            .iter()
            .map(|(seat, state)| player_info(seat, state))
            .collect()
    }

    /// The number of players and bots.
    pub fn player_count(&self) -> usize {
        self.seats.playing()
    }

    /// The number of players who are not away, plus the bots.
    pub fn present_count(&self) -> usize {
        self.seats.present()
    }

    /// The number of players and spectators, whether present or away. Bots are not counted.
    pub fn human_count(&self) -> usize {
        self.seats.humans()
    }

    /// The number of players and spectators who are not away.
    pub fn connected_count(&self) -> usize {
        self.seats.connected()
    }

    /// When the seat that has been away longest went away.
    pub fn first_away_since_ms(&self) -> Option<u64> {
        self.seats.first_away().map(|(since_ms, _)| since_ms)
    }

    /// The seat that has been away longest, if it went away at this time or before.
    pub fn first_away_seat(&self, since_at_most_ms: u64) -> Option<Seat> {
        self.seats
            .first_away()
            .filter(|(since_ms, _)| *since_ms <= since_at_most_ms)
            .map(|(_, seat)| seat)
    }

    /// The published values that a seat may see, in key order.
    pub fn visible_values(&self, seat: Seat) -> Vec<PublishedValue> {
        self.published.visible(seat).cloned().collect()
    }

    /// The published value of a key, for everyone or for one seat.
    pub fn published(&self, to: Option<Seat>, key: &str) -> Option<&PublishedValue> {
        self.published.get(to, key)
    }

    /// The synced state as of its last update, if the module has a schema.
    pub fn state(&self) -> Option<&Replica> {
        self.state.as_deref()
    }

    /// Whether a row of the synced state that is deleted and set again counts as a new row. If not, rows are identified by key alone, as in
    /// a match stored by 0.2.0.
    pub fn tells_rows_apart(&self) -> bool {
        self.tells_rows_apart
    }

    /// Whether the guest may put patches, ask for the past of several rows at once, and get its inputs as records. A match stored by 0.3.0
    /// begins without these.
    pub fn takes_short_forms(&self) -> bool {
        self.takes_short_forms
    }

    /// The match's label: the key-value pairs that match lists show and filter by.
    pub fn label(&self) -> &[(String, String)] {
        &self.label
    }

    pub fn is_joinable(&self) -> bool {
        self.joinable
    }

    /// How many more players the match requests from the matchmaker.
    pub fn backfill(&self) -> Option<u32> {
        self.backfill
    }

    /// Players whom the matchmaker sent to the running match, the earliest first. Some may be gone.
    pub fn backfilled(&self) -> &[Invitee] {
        &self.backfilled
    }

    /// Whether a seat is reserved for this player because the match asked for more.
    pub(crate) fn awaits_backfilled(&self, player: PlayerId) -> bool {
        let has = |invitees: &[Invitee]| invitees.iter().any(|invitee| invitee.player == player);
        has(&self.backfilled) && has(&self.reservations)
    }

    pub(crate) fn reserve(&mut self, invited: &[Invitee]) {
        let mut backfilled = std::mem::take(&mut self.backfilled);
        let is_awaited = |player| self.reservations.iter().any(|invitee| invitee.player == player);
        backfilled.retain(|invitee| self.seat_of(invitee.player).is_some() || is_awaited(invitee.player));
        backfilled.extend_from_slice(invited);
        self.backfilled = backfilled;
        self.reservations.extend_from_slice(invited);
    }

    /// Effects that are not settled yet.
    pub fn outbox(&self) -> &BTreeMap<EffectId, Effect> {
        &self.outbox
    }

    /// Whether the match has been told to end, and only waits for its transfers or, as a consistent zone, for its `leave` calls.
    pub fn is_finishing(&self) -> bool {
        self.finishing.is_some()
    }

    /// The outputs that a transferred player missed before their connection arrived. None if some of them have been
    /// dropped, if they are too many, or if the player was not transferred.
    pub(crate) fn missed_before_claim(&self, seat: Seat) -> Option<Vec<Arc<Output>>> {
        let state = self.seats.get(seat).filter(|state| state.is_unclaimed)?;
        let is_heard = |output: &&Arc<Output>| {
            let said = matches!(output.body, Body::Data { .. } | Body::Players { .. });
            said && output.audience.includes(seat, state.role)
        };
        let missed: Vec<Arc<Output>> = self.since(state.joined_seq)?.filter(is_heard).cloned().collect();
        (missed.len() <= MISSED_MAX && payload_bytes(&missed) <= MISSED_BYTES_MAX).then_some(missed)
    }

    /// Drops outputs that are too old.
    pub(crate) fn expire_outputs(&mut self) {
        self.ring.expire(self.now_ms, self.droppable_to());
    }

    /// Drops the buffered outputs up to `seq`, which every gateway has, unless an event may still need them. Nothing is dropped while a
    /// player is away, because they get the missed outputs when they return.
    pub(crate) fn confirm_outputs(&mut self, seq: u64) {
        if self.seats.first_away().is_none() {
            self.ring.confirm(self.now_ms, seq.min(self.droppable_to()));
        }
    }

    /// The outputs between `since` and `until` that a client missed before it reconnected to this seat. `None` if some of them have been
    /// dropped, if they are too many, or if the seat is a new one.
    pub fn missed_since(&self, seat: Seat, since: u64, until: u64) -> Option<Vec<Arc<Output>>> {
        let state = self.seats.get(seat)?;
        // The answer to a join comes one number before the news of it.
        if state.is_unclaimed || since > self.last_seq() || since + 1 < state.joined_seq {
            return None;
        }
        let missed = self.since(since)?.take_while(|output| output.seq < until);
        // Of published values only the removed ones: the current ones follow.
        let is_heard = |output: &&Arc<Output>| {
            let is_missed = match &output.body {
                Body::Data { .. } | Body::Players { .. } | Body::Published { data: None, .. } => true,
                Body::Published { data: Some(_), .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {
                    false
                }
            };
            is_missed && output.audience.includes(seat, state.role)
        };
        let heard: Vec<Arc<Output>> = missed.filter(is_heard).cloned().collect();
        (payload_bytes(&heard) <= RETURNED_BYTES_MAX).then_some(heard)
    }

    /// The number of the last output that can be dropped without affecting any event. When a transferred player's connection arrives, the
    /// outputs that they have missed decide whether the guest is called ([`missed_before_claim`](Self::missed_before_claim)). Those are
    /// kept, so a replay reaches the same state whatever was dropped up to here, and when.
    fn droppable_to(&self) -> u64 {
        self.seats.first_unclaimed_seq().unwrap_or(u64::MAX)
    }

    /// Counts an aborted call. Returns true if there were too many within the window, so that the match fails. A consistent zone never
    /// fails this way, since its players' belongings would be lost with it.
    pub(crate) fn note_trap(&mut self, kind: TrapKind) -> bool {
        *self.traps.entry(kind).or_default() += 1;
        let (max, window_ms) = (self.start.limits.traps_max, self.start.limits.traps_window_ms);
        let since_ms = self.now_ms.saturating_sub(window_ms);
        while self.traps_at_ms.front().is_some_and(|at_ms| *at_ms < since_ms) {
            self.traps_at_ms.pop_front();
        }
        self.traps_at_ms.push_back(self.now_ms);
        let is_too_often = self.traps_at_ms.len() >= max as usize;
        if is_too_often && self.is_consistent() {
            self.traps_at_ms.pop_front();
            return false;
        }
        is_too_often
    }

    /// The number of aborted calls within the window that ended with the last one.
    pub fn recent_traps(&self) -> usize {
        self.traps_at_ms.len()
    }

    /// Follow-ups that have not been applied yet, for an owner that takes the match over.
    pub fn pending(&self) -> impl Iterator<Item = &Event> {
        self.pending.iter().map(|follow_up| &follow_up.event)
    }

    /// Whether the seat's player was kicked, and `leave` has not followed yet. It never does if the match has ended in the same call.
    pub fn is_kicked(&self, seat: Seat) -> bool {
        let reason = LeaveReason::Kicked;
        self.pending().any(|event| *event == Event::Leave { seat, reason })
    }

    /// When the match has to be woken if nothing else happens, in match time.
    pub fn next_wake_ms(&self) -> Option<u64> {
        [self.next_timer_ms(), self.next_tick_ms()].into_iter().flatten().min()
    }

    pub fn has_timer(&self, id: u32) -> bool {
        self.timers.due_ms(id).is_some()
    }

    /// When the first timer is due.
    pub fn next_timer_ms(&self) -> Option<u64> {
        self.timers.first().map(|(due_ms, _)| due_ms)
    }

    /// The id of the earliest timer, if it is due at `now_ms`.
    pub fn due_timer(&self, now_ms: u64) -> Option<u32> {
        self.timers
            .first()
            .filter(|(due_ms, _)| *due_ms <= now_ms)
            .map(|(_, id)| id)
    }

    /// The tick due at `now_ms`, if any. Missed ticks are skipped: the following tick is at the next point of the fixed schedule.
    pub fn due_tick(&self, now_ms: u64) -> Option<DueTick> {
        let due_ms = self.next_tick_ms().filter(|due_ms| *due_ms <= now_ms)?;
        let elapsed_ms = u32::try_from(now_ms.saturating_sub(self.last_tick_ms)).unwrap_or(u32::MAX);
        Some(DueTick { due_ms, elapsed_ms })
    }

    /// When the next tick is due: the first multiple of 1000 / tick_hz milliseconds after the last tick, rounded up to a whole millisecond.
    pub fn next_tick_ms(&self) -> Option<u64> {
        let hz = u64::from(self.start.tick_hz);
        if hz == 0 || self.event_no == 0 {
            return None;
        }
        let number = self.last_tick_ms * hz / 1_000 + 1;
        Some((number * 1_000).div_ceil(hz))
    }

    /// Encodes the fields by which two copies of a match are compared. It leaves out the seats' attachments, which say where a player is
    /// connected and not what happened in the match.
    pub(crate) fn comparable(&self) -> Vec<u8> {
        let seats: BTreeMap<Seat, SeatState> = self
            .seats
            .iter()
            .map(|(seat, state)| {
                (
                    seat,
                    SeatState {
                        attachment: None,
                        via: None,
                        ..state.clone()
                    },
                )
            })
            .collect();
        let state = (
            &self.random,
            self.next_seq(),
            (seats, self.next_seat),
            &self.timers,
            &self.published,
            &self.outbox,
        );
        let mut bytes = rmp_serde::to_vec_named(&state).expect("plain data into memory");
        bytes.extend(self.state().map(Replica::snapshot).unwrap_or_default());
        bytes
    }

    /// 64 random bits from the match's own generator.
    pub(crate) fn random_bits(&mut self) -> u64 {
        self.random.next_u64()
    }
}

/// The seed of an incarnation's random numbers. That of the first is `seed` itself.
pub fn seed_of(seed: u64, incarnation: u32) -> u64 {
    seed ^ u64::from(incarnation).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// A seat as clients see it.
pub(crate) fn player_info(seat: Seat, state: &SeatState) -> PlayerInfo {
    PlayerInfo {
        seat,
        player: player_text(seat, state.player),
        name: state.name.clone(),
        role: state.role,
    }
}

/// The player's id as text. Bots have ids of their own form.
pub(crate) fn player_text(seat: Seat, player: Option<PlayerId>) -> String {
    match player {
        Some(player) => player.to_string(),
        None => format!("bot:{seat}"),
    }
}

fn payload_bytes(outputs: &[Arc<Output>]) -> usize {
    let bytes = outputs.iter().map(|output| match &output.body {
        Body::Data { data } => data.len(),
        _ => 0,
    });
    bytes.sum()
}

#[cfg(test)]
mod tests;
