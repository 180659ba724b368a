//! The native host behind [`Context`](crate::Context): records a mock match's outputs, requests and seats. It neither holds nor calls the
//! match. Follow-up calls, such as `leave` after a kick, are queued here for the `Host` to run.

use std::collections::{BTreeMap, VecDeque};

use rookery_rules::recording::{Note, dropped};

use super::budget::{self, Meter, fail};
use super::notes::Notes;
use super::outputs::{Output, Request};
use super::tables::Tables;
use super::travellers::Travellers;
use crate::context::{Imports, LOSSY, Level, Place, SCAN_AFTER};
use crate::inputs::misfits::Misfits;
use crate::manifest::{Codec, Manifest};
use crate::payload::Payload;
use crate::synced::syncer::NOT_SYNCED;
use crate::synced::{RowKey, Seen};
use crate::types::{Failure, LeaveReason, Role, Seat, To};

/// Unix time at which a mock match starts unless the test says otherwise: the first second of 2024.
pub(super) const EPOCH_MS: u64 = 1_704_067_200_000;

/// A request that the match's cluster has yet to answer.
pub(super) enum Unserved {
    Backend {
        request: u32,
        json: String,
    },
    /// A storage or content request. `cursor` is used only by scans.
    Storage {
        request: Request,
        cursor: String,
    },
}

impl Unserved {
    pub(super) fn is_commit(&self) -> bool {
        matches!(self, Self::Backend { json, .. } if json.starts_with(r#"{"op":"commit""#))
    }
}

/// The player, spectator or bot in a seat of the mock match.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Occupant {
    pub(super) player_id: String,
    pub(super) name: String,
    pub(super) role: Role,
}

/// A further call that the current call has caused, to be run after it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FollowUp {
    Leave { seat: Seat, reason: LeaveReason },
    Answer { request: u32, failure: Failure },
}

/// Tracks the seat whose `join` call is running. `began_at` and `kicked_at` are indexes into the recorded outputs.
struct Joining {
    seat: Seat,
    began_at: usize,
    kicked_at: Option<usize>,
}

/// The mock implementation of the host's imports. It records everything that the match has output and requested.
pub(crate) struct Recorder {
    pub(super) manifest: Manifest,
    pub(super) match_id: String,
    pub(super) unix_start_ms: u64,
    pub(super) now_ms: u64,
    random: u64,
    pub(super) scripted: VecDeque<u64>,
    next_seat: u32,
    pub(super) seats: BTreeMap<Seat, Occupant>,
    /// By player id, the seats whose grace period has run out.
    pub(super) lapsed: BTreeMap<String, Seat>,
    pub(super) outputs: Vec<Output>,
    pub(super) published: BTreeMap<(Option<Seat>, String), Payload>,
    pub(super) publishes: usize,
    pub(super) timers: BTreeMap<u32, u64>,
    /// The queued follow-up calls, each with its depth in the chain of calls that caused it.
    pub(super) follow_ups: VecDeque<(u32, FollowUp)>,
    /// The current call's depth in a chain of follow-up calls. 0 for a call that is not a follow-up.
    pub(super) depth: u32,
    pub(super) joinable: bool,
    pub(super) label: BTreeMap<String, String>,
    pub(super) outcome: Option<Payload>,
    pub(super) requests: Vec<Request>,
    pub(super) lossy_mail: Vec<Request>,
    pub(super) travellers: Travellers,
    pub(super) has_cluster: bool,
    pub(super) unserved: VecDeque<Unserved>,
    /// The prefix, cursor and limit of the latest scan, by request number.
    pub(super) scans: BTreeMap<u32, (String, String, u32)>,
    /// The match has had its last call.
    pub(super) is_over: bool,
    pub(super) log: Vec<(Level, String)>,
    misfits: Misfits,
    /// The reason for each input that was dropped because it did not match the schema.
    pub(crate) dropped: Vec<String>,
    pub(super) watchers: u32,
    pub(super) notes: Notes,
    pub(super) meter: Meter,
    /// The synced state, if the match has one.
    pub(super) tables: Option<Tables>,
    /// The match time that the sender of the current input was displaying.
    pub(super) seen_at_ms: Option<u64>,
    /// The number and the total size in bytes of the requests made in the current call.
    requested: (usize, usize),
    joining: Option<Joining>,
}

impl Recorder {
    pub(super) fn new(manifest: Manifest, seed: u64) -> Self {
        let faults = manifest.faults();
        assert!(
            faults.is_empty(),
            "the node would refuse this manifest: {}",
            faults.join("; ")
        );
        Self {
            manifest,
            match_id: String::new(),
            unix_start_ms: EPOCH_MS,
            now_ms: 0,
            random: seed,
            scripted: VecDeque::new(),
            next_seat: 1,
            seats: BTreeMap::new(),
            lapsed: BTreeMap::new(),
            outputs: Vec::new(),
            published: BTreeMap::new(),
            publishes: 0,
            timers: BTreeMap::new(),
            follow_ups: VecDeque::new(),
            depth: 0,
            joinable: true,
            label: BTreeMap::new(),
            outcome: None,
            requests: Vec::new(),
            lossy_mail: Vec::new(),
            travellers: Travellers::default(),
            has_cluster: false,
            unserved: VecDeque::new(),
            scans: BTreeMap::new(),
            is_over: false,
            log: Vec::new(),
            misfits: Misfits::default(),
            dropped: Vec::new(),
            watchers: 0,
            notes: Notes::default(),
            meter: Meter::default(),
            tables: None,
            seen_at_ms: None,
            requested: (0, 0),
            joining: None,
        }
    }

    /// Starts a new call of match logic, and resets the per-call budgets.
    pub(super) fn begin(&mut self, depth: u32) {
        self.depth = depth;
        self.meter = Meter::default();
        self.requested = (0, 0);
    }

    pub(super) fn seat(&mut self, occupant: Occupant) -> Seat {
        let seat = Seat(self.next_seat);
        self.next_seat += 1;
        self.seats.insert(seat, occupant);
        seat
    }

    pub(super) fn begin_join(&mut self, seat: Seat) {
        self.joining = Some(Joining {
            seat,
            began_at: self.outputs.len(),
            kicked_at: None,
        });
    }

    /// Ends a `join` call, and withdraws the outputs that its player must not get. A refused player gets nothing. A kicked player gets only
    /// the messages sent to them alone before the kick.
    pub(super) fn end_join(&mut self, is_refused: bool) {
        let Some(joining) = self.joining.take() else { return };
        let Some(until) = is_refused.then_some(0).or(joining.kicked_at) else {
            return;
        };
        for (place, output) in self.outputs.iter_mut().enumerate().skip(joining.began_at) {
            if place >= until || output.to != To::Seat(joining.seat) {
                output.heard_by.retain(|seat| *seat != joining.seat);
            }
        }
    }

    /// Frees a seat and drops the values published to it. Returns `false` if the seat was empty.
    pub(super) fn free(&mut self, seat: Seat) -> bool {
        self.published.retain(|(owner, _), _| *owner != Some(seat));
        self.seats.remove(&seat).is_some()
    }

    /// Whether all seats for this role are taken. Bots count as players.
    pub(super) fn is_full(&self, role: Role) -> bool {
        let watching = self
            .seats
            .values()
            .filter(|occupant| occupant.role == Role::Spectator)
            .count();
        match role {
            Role::Player | Role::Bot => self.seats.len() - watching >= self.manifest.max_players as usize,
            Role::Spectator => watching >= self.manifest.max_spectators as usize,
        }
    }

    pub(super) fn is_starting(&self) -> bool {
        let timer = self.manifest.property("start-timer").and_then(|id| id.parse().ok());
        timer.is_some_and(|id| self.timers.contains_key(&id))
    }

    /// Whether a player whose grace period ran out may come back even if the match is not joinable (`come_back` in the manifest).
    pub(super) fn belongs(&self, player_id: &str) -> bool {
        self.manifest.property("come-back") == Some("true") && self.lapsed.contains_key(player_id)
    }

    fn hears(to: &To, seat: Seat, role: Role) -> bool {
        match to {
            To::Everyone => true,
            To::Players => role != Role::Spectator,
            To::Spectators => role == Role::Spectator,
            To::Seat(one) => *one == seat,
            To::Seats(seats) => seats.contains(&seat),
            To::Except(one) => *one != seat,
        }
    }

    /// Fails the call if the module's codec is JSON and `data` is not valid JSON.
    pub(super) fn check(&self, what: &str, data: &[u8]) {
        if self.manifest.codec == Codec::Json
            && let Err(error) = serde_json::from_slice::<serde::de::IgnoredAny>(data)
        {
            fail("bad_output", format_args!("{what} is not one JSON text: {error}"));
        }
    }

    fn follow_up(&mut self, follow_up: FollowUp) {
        if self.depth >= budget::FOLLOW_UP_DEPTH_MAX {
            fail(
                "host_calls",
                format_args!(
                    "more than {} times in a row it met a refusal or a leaving with the next one",
                    budget::FOLLOW_UP_DEPTH_MAX
                ),
            );
        }
        self.follow_ups.push_back((self.depth + 1, follow_up));
    }

    fn answer(&mut self, request: u32, failure: Failure) {
        let waiting = self.follow_ups.iter();
        if waiting
            .filter(|(_, follow_up)| matches!(follow_up, FollowUp::Answer { .. }))
            .count()
            >= budget::REQUESTS_MAX
        {
            fail(
                "host_calls",
                format_args!(
                    "more than {} refused requests that have not been answered yet",
                    budget::REQUESTS_MAX
                ),
            );
        }
        self.follow_up(FollowUp::Answer { request, failure });
    }

    fn is_leaving(&self, seat: Seat) -> bool {
        let mut waiting = self.follow_ups.iter();
        waiting.any(|(_, follow_up)| matches!(follow_up, FollowUp::Leave { seat: leaving, .. } if *leaving == seat))
    }

    fn throw_out(&mut self, seat: Seat, reason: LeaveReason) {
        if self.seats.contains_key(&seat) && !self.is_leaving(seat) {
            self.follow_up(FollowUp::Leave { seat, reason });
        }
    }

    /// Records a request, or answers it with `busy` if there are too many. Only the current call's requests are counted, because the mock
    /// does not know when earlier ones complete. So no write is `busy` here.
    fn request(&mut self, bytes: usize, number: Option<u32>, request: Request) -> bool {
        let is_for_the_end = matches!(
            request,
            Request::Tell { .. } | Request::Say { .. } | Request::Release { .. }
        );
        let is_exempt =
            matches!(request, Request::Write { .. }) || is_for_the_end && (self.outcome.is_some() || self.is_over);
        let is_taken = self.take(bytes, number, is_exempt);
        self.requests.extend(is_taken.then_some(request));
        is_taken
    }

    /// Records a storage or content request, and queues it for the match's cluster, if there is one.
    fn request_stored(&mut self, bytes: usize, number: u32, request: Request, cursor: &str) {
        if self.request(bytes, Some(number), request.clone()) && self.has_cluster {
            let cursor = cursor.to_owned();
            self.unserved.push_back(Unserved::Storage { request, cursor });
        }
    }

    fn take(&mut self, bytes: usize, number: Option<u32>, is_exempt: bool) -> bool {
        self.meter.charge(bytes);
        let (count, sum) = (self.requested.0 + 1, self.requested.1 + bytes);
        if is_exempt || count <= budget::REQUESTS_MAX && sum <= budget::REQUEST_BYTES_MAX {
            self.requested = (count, sum);
            return true;
        }
        match number {
            Some(request) => self.answer(request, Failure::Busy),
            None => self.log.push((
                Level::Warn,
                "the outbox is full: a request without an answer was dropped".to_owned(),
            )),
        }
        false
    }
}

impl Imports for Recorder {
    fn send(&mut self, to: To, data: &[u8]) {
        let listed = if let To::Seats(seats) = &to { 4 * seats.len() } else { 0 };
        self.meter.charge(data.len() + listed);
        self.check("what was sent", data);
        let hears = |(seat, occupant): &(&Seat, &Occupant)| Self::hears(&to, **seat, occupant.role);
        let heard_by = self.seats.iter().filter(hears).map(|(seat, _)| *seat).collect();
        let data = Payload::from(data);
        self.travellers.keep(&to, &data);
        self.outputs.push(Output { to, data, heard_by });
    }

    fn publish(&mut self, to: Option<Seat>, key: &str, data: Option<&[u8]>) {
        self.meter.charge(key.len() + data.map_or(0, <[u8]>::len));
        if let Some(data) = data {
            self.check("what was published", data);
        }
        if to.is_some_and(|seat| !self.seats.contains_key(&seat)) {
            return;
        }
        self.publishes += 1;
        let key = (to, key.to_owned());
        match data {
            Some(data) => self.published.insert(key, Payload::from(data)),
            None => self.published.remove(&key),
        };
        if self.published.len() > budget::PUBLISHED_KEYS_MAX {
            fail(
                "bytes",
                format_args!("more than {} published keys", budget::PUBLISHED_KEYS_MAX),
            );
        }
        let bytes: usize = self
            .published
            .iter()
            .map(|((_, key), data)| key.len() + data.len())
            .sum();
        if bytes > budget::PUBLISHED_BYTES_MAX {
            fail(
                "bytes",
                format_args!("more than {} bytes of published state", budget::PUBLISHED_BYTES_MAX),
            );
        }
    }

    fn kick(&mut self, seat: Seat, reason: &str) {
        self.meter.charge(reason.len());
        if let Some(joining) = self.joining.as_mut().filter(|joining| joining.seat == seat) {
            joining.kicked_at.get_or_insert(self.outputs.len());
        }
        self.throw_out(seat, LeaveReason::Kicked);
    }

    fn add_bot(&mut self, display_name: &str) -> Option<Seat> {
        self.meter.charge(display_name.len());
        let bots = self
            .seats
            .values()
            .filter(|occupant| occupant.role == Role::Bot)
            .count();
        if self.is_full(Role::Bot) || bots >= budget::BOTS_MAX {
            return None;
        }
        let player_id = format!("bot:{}", self.next_seat);
        Some(self.seat(Occupant {
            player_id,
            name: display_name.to_owned(),
            role: Role::Bot,
        }))
    }

    fn set_joinable(&mut self, joinable: bool) {
        self.meter.charge(0);
        self.joinable = joinable;
    }

    fn set_label(&mut self, label: &[(&str, &str)]) {
        self.meter
            .charge(label.iter().map(|(key, value)| key.len() + value.len()).sum());
        if label.len() > budget::LABEL_KEYS_MAX {
            fail(
                "bytes",
                format_args!("a label of more than {} keys", budget::LABEL_KEYS_MAX),
            );
        }
        let longest = label.iter().map(|(key, value)| key.len().max(value.len())).max();
        if longest.is_some_and(|longest| longest > budget::LABEL_TEXT_BYTES_MAX) {
            fail(
                "bytes",
                format_args!("a label's text of more than {} bytes", budget::LABEL_TEXT_BYTES_MAX),
            );
        }
        self.label = label
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
    }

    fn finish(&mut self, outcome: &[u8]) {
        self.meter.charge(outcome.len());
        self.check("the outcome", outcome);
        self.outcome.get_or_insert_with(|| Payload::from(outcome));
    }

    fn now(&self) -> f64 {
        self.meter.charge(0);
        self.now_ms as f64
    }

    fn unix(&self) -> f64 {
        self.meter.charge(0);
        (self.unix_start_ms + self.now_ms) as f64
    }

    fn set_timer(&mut self, id: u32, after_ms: u32) {
        self.meter.charge(0);
        // At the earliest one millisecond later, as on the node: otherwise time would never go on.
        self.timers.insert(id, self.now_ms + u64::from(after_ms.max(1)));
        if self.timers.len() > budget::TIMERS_MAX {
            fail("host_calls", format_args!("more than {} timers", budget::TIMERS_MAX));
        }
    }

    fn cancel_timer(&mut self, id: u32) {
        self.meter.charge(0);
        self.timers.remove(&id);
    }

    /// Returns the next scripted result, or else 64 bits from SplitMix64, which is short and good enough for tests.
    fn random_bits(&mut self) -> u64 {
        self.meter.charge(0);
        if let Some(bits) = self.scripted.pop_front() {
            return bits;
        }
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut bits = self.random;
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        bits ^ (bits >> 31)
    }

    fn random_below(&mut self, limit: u32) -> u32 {
        match limit {
            0 => {
                self.meter.charge(0);
                0
            }
            limit => (self.random_bits() % u64::from(limit)) as u32,
        }
    }

    fn random_unit(&mut self) -> f64 {
        (self.random_bits() >> 11) as f64 / (1u64 << 53) as f64
    }

    fn log(&mut self, level: Level, line: &str) {
        self.meter.charge(line.len());
        self.meter.charge_log_line();
        let end = line.floor_char_boundary(budget::LOG_LINE_BYTES_MAX);
        self.log.push((level, line[..end].to_owned()));
    }

    fn is_new_misfit(&mut self, kind: &str) -> bool {
        self.misfits.is_new(kind)
    }

    fn match_id(&self) -> String {
        self.match_id.clone()
    }

    fn watchers(&self) -> u32 {
        self.watchers
    }

    fn tell(&mut self, request: u32, target: &str, data: &[u8]) {
        let (bytes, lossy_target) = (target.len() + data.len(), target.strip_prefix(LOSSY));
        let tell = Request::Tell {
            request,
            target: lossy_target.unwrap_or(target).to_owned(),
            data: data.into(),
        };
        if lossy_target.is_none() {
            self.request(bytes, Some(request), tell);
        } else if self.request(bytes, None, tell.clone()) {
            self.lossy_mail.push(tell);
        }
    }

    fn transfer(&mut self, request: u32, seat: Seat, target: &str, ctx: &[u8]) {
        let bytes = target.len() + ctx.len();
        // Nobody sits there, or only a bot, which belongs to this match.
        let is_player = self.seats.get(&seat).is_some_and(|occupant| occupant.role != Role::Bot);
        if !is_player || self.is_leaving(seat) {
            self.meter.charge(bytes);
            return self.answer(request, Failure::Refused);
        }
        let transfer = Request::Transfer {
            request,
            seat,
            target: target.to_owned(),
            ctx: ctx.into(),
        };
        if self.request(bytes, Some(request), transfer) {
            self.travellers.depart(
                seat,
                (self.seats[&seat].player_id.clone(), self.seats[&seat].role),
                request,
                ctx.into(),
            );
            self.throw_out(seat, LeaveReason::Transferred);
        }
    }

    fn say(&mut self, channel: &str, text: &str) {
        let say = Request::Say {
            channel: channel.to_owned(),
            text: text.to_owned(),
        };
        self.request(channel.len() + text.len(), None, say);
    }

    fn claim(&mut self, request: u32, name: &str) {
        let claim = Request::Claim {
            request,
            name: name.to_owned(),
        };
        self.request(name.len(), Some(request), claim);
    }

    fn release(&mut self, name: &str) {
        self.request(name.len(), None, Request::Release { name: name.to_owned() });
    }

    fn storage_read(&mut self, request: u32, at: Place<'_>, key: &str) {
        let bytes = at.bytes() + key.len();
        let (owner, collection) = at.owned();
        let read = Request::Read {
            request,
            owner,
            collection,
            key: key.to_owned(),
        };
        self.request_stored(bytes, request, read, "");
    }

    fn storage_write(&mut self, request: u32, at: Place<'_>, key: &str, value: Option<&[u8]>, version: Option<&str>) {
        let bytes = at.bytes() + key.len() + value.map_or(0, <[u8]>::len) + version.map_or(0, str::len);
        if let Some(value) = value {
            self.check("what was stored", value);
        }
        let (owner, collection) = at.owned();
        let write = Request::Write {
            request,
            owner,
            collection,
            key: key.to_owned(),
            value: value.map(Payload::from),
            version: version.map(str::to_owned),
        };
        self.request_stored(bytes, request, write, "");
    }

    fn storage_scan(&mut self, request: u32, at: Place<'_>, prefix: &str, limit: u32) {
        let bytes = at.bytes() + prefix.len();
        let (prefix, cursor) = prefix.split_once(SCAN_AFTER).unwrap_or((prefix, ""));
        self.scans
            .insert(request, (prefix.to_owned(), cursor.to_owned(), limit));
        let (owner, collection) = at.owned();
        let scan = Request::Scan {
            request,
            owner,
            collection,
            prefix: prefix.to_owned(),
            limit,
        };
        self.request_stored(bytes, request, scan, cursor);
    }

    fn content_read(&mut self, request: u32, collection: &str, key: &str) {
        let read = Request::Content {
            request,
            collection: collection.to_owned(),
            key: key.to_owned(),
        };
        self.request_stored(collection.len() + key.len(), request, read, "");
    }

    /// Records a backfill request. It does not count against the request limits, because a node only keeps the latest one.
    fn backfill_open(&mut self, seats: u32) {
        self.meter.charge(0);
        self.requests.push(Request::Backfill { seats });
    }

    fn backfill_close(&mut self) {
        self.meter.charge(0);
        self.requests.push(Request::EndBackfill);
    }

    fn touch(&mut self, table: &str) {
        self.tables.as_mut().expect(NOT_SYNCED).syncer.touch(table);
    }

    fn renew(&mut self, table: &str, key: RowKey<'_>) {
        self.tables.as_mut().expect(NOT_SYNCED).syncer.renew(table, key);
    }

    fn seen_at(&self) -> f64 {
        self.meter.charge(0);
        self.seen_at_ms.unwrap_or(self.now_ms) as f64
    }

    fn as_seen(&self, table: &str, key: RowKey<'_>) -> Option<Seen> {
        self.meter.charge(0);
        self.tables
            .as_ref()
            .expect(NOT_SYNCED)
            .as_seen(table, key, self.seen_at())
    }

    fn ask(&mut self, request: u32, json: &str) {
        if let Some(note) = Note::read(json) {
            if self.take(json.len(), None, false)
                && let Err(why) = note.and_then(|note| self.notes.take(note))
            {
                self.log.push((Level::Warn, dropped(&why)));
            }
            return;
        }
        assert!(
            self.has_cluster,
            "the match uses the backend: start it by `Host::builder().on(&cluster)`, with `mock::Cluster::new(backend())`"
        );
        let (bytes, json) = (json.len(), json.to_owned());
        let asked = Unserved::Backend { request, json };
        if self.take(bytes, Some(request), asked.is_commit()) {
            self.unserved.push_back(asked);
        }
    }
}

impl Place<'_> {
    fn owned(self) -> (Option<String>, String) {
        (self.owner.map(str::to_owned), self.collection.to_owned())
    }

    fn bytes(self) -> usize {
        self.owner.map_or(0, str::len) + self.collection.len()
    }
}
