//! `Room`: a match on its owner node, with everything that connects it to players, other matches, the database and its backup.
//!
//! Pure: no clock, socket, task or database. The match logic is deterministic, and the seats are part of it. The room decides which events
//! it gets, and who receives its outputs. Invariants: nothing is sent before the match's database row says `running`; every wait has a
//! wake-up.
//!
//! A room consists of parts, which are the fields of [`Room`]. Each has its own file, private state and rules, and none has access to the
//! room. A part reads the match and returns events. Only the room applies them, in the files that connect the parts:
//!
//! | file | what it connects |
//! | --- | --- |
//! | this one | queries about a room, and requests of operators and the matchmaker |
//! | `apply` | one event and all its results, up to the end of the match |
//! | `gateways` | the messages of gateways: joins, inputs, broken connections |
//! | `post` | mail and transfers, in both directions |
//! | `saving` | the writes to the database, and the outputs that wait for them |
//! | `zone` | zones only: the rows that say which zone holds a player |
//! | `schedule` | what is due when: timers, ticks, deadlines, saves |
//! | `resume` | continuing elsewhere, later or under another version |
//! | `drowsiness` | when to check whether a match may sleep |
//! | `sleep` | what keeps a match awake, and what it stores when it falls asleep |

#![deny(clippy::disallowed_methods)]

mod admission;
mod apply;
mod audience;
mod blame;
mod config;
mod copy;
mod copying;
mod drowsiness;
mod effect;
mod gateways;
mod grace;
mod inputs;
mod lifecycle;
mod log;
mod mail;
mod post;
mod repeats;
mod reservations;
mod resume;
mod retries;
mod saving;
mod schedule;
mod sleep;
mod streams;
mod tick_pace;
mod transfers;
mod upgrade_watch;
mod waiting;
mod write_log;
mod zone;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::client::{LeaveReason, ListedMatch};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::backfill::{Reservation, Vacancy};
use rookery_protocol::peer::seats::Hold;
use rookery_protocol::peer::{DownFrame, MatchHead, MatchView};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{MatchId, NodeLife, PlayerId};
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{EndReason, Entry, Event, Topic};
use rookery_runtime::matches::machine::{Applied, IncludeRing, Match};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::matches::scan::{self, SCAN_MAX};
use rookery_runtime::wasm::profile::Samples;

use self::admission::{Admissions, failed_to_start, is_starting};
pub use self::admission::{holds, refusal_in};
pub(crate) use self::apply::COST_FREE;
use self::audience::Audience;
use self::blame::Blame;
pub use self::config::{BackupRule, Kin, Resumption, RoomConfig, WorldRules, ZoneRules};
pub use self::copy::{CapturedRoom, RebuildError, Rebuilt};
use self::copying::Copying;
pub use self::drowsiness::Awake;
use self::drowsiness::Drowsiness;
pub use self::effect::{HandedRoom, ImageNeed, JournalWrite, LogWrite, MatchEnd, RoomEffect, SavedState};
use self::grace::Grace;
use self::inputs::Inputs;
pub use self::inputs::{INPUT_DROPPED, INPUT_MISFIT, INPUT_SLOWED};
use self::lifecycle::Lifecycle;
pub(crate) use self::lifecycle::is_commit;
pub use self::lifecycle::is_http;
pub use self::lifecycle::{NOT_PARKED, PARKED_TOO_LONG};
use self::log::Log;
pub use self::mail::Absence;
use self::mail::Mailbox;
use self::repeats::Repeats;
use self::reservations::Reservations;
use self::retries::Retries;
pub use self::saving::SaveHealth;
pub(crate) use self::saving::Writing;
pub use self::sleep::{Bedtime, Sleeper, SleeperContent};
use self::streams::Streams;
use self::tick_pace::TickPace;
use self::transfers::Transfers;
use self::upgrade_watch::UpgradeWatch;
use self::waiting::Waiting;
use self::write_log::WriteLog;
use self::zone::{ABANDON, Zone};
use super::last_views::EndedMatch;

/// The removal reason for a player who cancels the matchmaking ticket from which the match was formed. Most such players never had a seat.
pub const TICKET_LEFT: &str = "queue.left";

/// What happened in a step, counted for metrics.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub events: u64,
    /// How many of the step's events failed in the guest and were undone.
    pub undone: u64,
    pub ticks_late: u64,
    /// Ticks that were left out, because the one before came too late or took too long.
    pub ticks_skipped: u64,
    /// Processor time of the guest's calls.
    pub cpu: Duration,
    /// How late the tick began, if there was one.
    pub tick_late_ms: Option<u64>,
    /// Log lines that the rate limit has dropped.
    pub log_dropped: u64,
    /// The number of mail messages and transfers refused because the manifest does not accept their sender.
    pub mail_refused: u64,
    /// How often a player was slowed down because their calls keep failing. `players_removed` counts removals for the same reason.
    pub players_slowed: u64,
    pub players_removed: u64,
    /// The number of paced inputs that were applied. `paced_wait_ms` is their total waiting time, and `paced_missed` counts the steps for
    /// which an input came too late.
    pub paced: u64,
    pub paced_wait_ms: u64,
    pub paced_missed: u64,
    /// CPU time of aborted guest calls and of undoing them. Only calls that cost more than `COST_FREE` count.
    pub cut_cost: Duration,
}

/// A match that this node owns, together with its players' connections, output streams, mail and saves.
pub struct Room {
    game: Match,
    config: RoomConfig,
    head: Arc<MatchHead>,

    /// The results of the last event.
    applied: Applied,
    /// Follow-up events caused by earlier events. They are applied before any other event.
    follow_ups: VecDeque<Event>,
    /// No event is applied before this time.
    throttled_until_ms: u64,
    counts: Counts,

    life: Lifecycle,
    streams: Streams,
    admissions: Admissions,
    reservations: Reservations,
    grace: Grace,
    drowsiness: Drowsiness,
    inputs: Inputs,
    tick_pace: TickPace,
    mail: Mailbox,
    transfers: Transfers,
    waiting: Waiting,
    zone: Option<Box<Zone>>,
    /// `None` if the match is not saved.
    write_log: Option<Box<WriteLog>>,
    repeats: Repeats,
    /// Whether the match was loaded from a state that it saved after its end.
    has_had_last_call: bool,
    copying: Copying,
    audience: Audience,
    blame: Blame,
    retries: Retries,
    upgrade_watch: UpgradeWatch,
    log: Log,
}

impl Room {
    /// Creates a room for a newly created match whose `start` has not been applied yet.
    pub fn new(mut game: Match, config: RoomConfig) -> Self {
        if game.history().is_none() {
            game.keep_history();
        }
        let is_saved = config.save_every_ms.is_some() || config.kin.world.is_some();
        if is_saved {
            game.begin_storing_from_instance();
        }
        let mut room = Self {
            head: head_of(&game, &config),
            applied: Applied::default(),
            follow_ups: VecDeque::new(),
            throttled_until_ms: 0,
            counts: Counts::default(),
            life: Lifecycle::new(),
            streams: Streams::default(),
            admissions: Admissions::default(),
            reservations: Reservations::default(),
            grace: Grace::new(&game, &config),
            drowsiness: Drowsiness::new(&game, &config),
            inputs: Inputs::default(),
            tick_pace: TickPace::default(),
            mail: Mailbox::default(),
            transfers: Transfers::default(),
            waiting: Waiting::default(),
            zone: config.kin.world.is_some().then(Box::default),
            write_log: is_saved.then(Box::default),
            repeats: Repeats::new(game.part().now_ms()),
            has_had_last_call: false,
            copying: Copying::new(),
            audience: Audience::default(),
            blame: Blame::default(),
            retries: Retries::after_sleep(game.part()),
            upgrade_watch: UpgradeWatch::after_sleep(game.part()).unwrap_or_default(),
            log: Log::default(),
            game,
            config,
        };
        room.inputs.follow(&room.game, &mut room.streams);
        room.audience.follow(&room.game);
        room
    }

    pub(crate) fn id(&self) -> MatchId {
        self.game.part().start().match_id
    }

    pub(crate) fn module(&self) -> &str {
        &self.head.module
    }

    pub fn epoch(&self) -> u64 {
        self.config.epoch
    }

    pub fn game(&self) -> &Match {
        &self.game
    }

    pub(crate) fn into_game(self) -> Match {
        self.game
    }

    pub fn config(&self) -> &RoomConfig {
        &self.config
    }

    /// The gateways that subscribe to the match, and the numbers of their streams.
    pub(crate) fn gateways(&self) -> impl Iterator<Item = (&NodeLife, u64)> {
        self.streams.iter().map(|stream| (stream.gateway(), stream.number()))
    }

    pub(crate) fn is_private(&self) -> bool {
        self.config.private
    }

    /// The end of the match, once it is over.
    pub fn match_end(&self) -> Option<&MatchEnd> {
        self.life.end()
    }

    /// Whether the room has asked for its end to be written.
    pub(crate) fn is_end_reported(&self) -> bool {
        self.life.is_end_reported()
    }

    /// Returns the ended match's final state, for players who reconnect later. `None` if no player has a seat to return to.
    pub fn for_returning_players(&mut self) -> Option<EndedMatch> {
        let has_players = self.game.part().seats().any(|(_, seated)| seated.attachment.is_some());
        has_players.then(|| EndedMatch {
            head: MatchHead::clone(&self.head),
            part: self.game.encode_part(IncludeRing::Yes),
            grace_ms: self
                .game
                .part()
                .start()
                .grace_ms
                .min(rookery_runtime::wasm::manifest::GRACE_MS_MAX)
                .into(),
            has_away_seat: self.game.part().first_away_since_ms().is_some(),
            failed: self.inputs.failed().all(),
        })
    }

    /// A recording of the match, to be replayed elsewhere.
    pub(crate) fn capture(&mut self) -> Result<MatchCapture, Arc<str>> {
        self.game.capture()
    }

    /// Records how long the last events took. Returns whether undoing failed calls needs a new base snapshot; see [`Room::renew_base`].
    pub(crate) fn took(&mut self, took: Duration) -> bool {
        self.game.note_event_time(took)
    }

    /// Snapshots the current state as the base from which a failed call is undone. This takes time, which the caller should record with
    /// [`Room::base_took`].
    pub(crate) fn renew_base(&mut self) {
        copying::renew_base(&mut self.game, self.life.end());
    }

    /// Records how long the last [`Room::renew_base`] took.
    pub(crate) fn base_took(&mut self, took: Duration) {
        self.game.note_base_time(took);
    }

    /// Records how long the step that just ended took, when it included a tick. The pacing of later ticks uses this.
    pub(crate) fn tick_took(&mut self, now_ms: u64, took: Duration) {
        self.tick_pace.leave_room(now_ms, took);
    }

    /// Starts profiling the guest; see [`Match::begin_profile`].
    pub(crate) fn begin_profile(&mut self) -> std::io::Result<bool> {
        self.game.begin_profile()
    }

    pub(crate) fn end_profile(&mut self) -> Option<Samples> {
        self.game.end_profile()
    }

    /// Returns the counts since the last call, and resets them.
    pub(crate) fn take_counts(&mut self) -> Counts {
        self.counts.log_dropped = self.log.take_dropped();
        std::mem::take(&mut self.counts)
    }

    /// The players who have a seat or may come back to one, if that has changed since the last call.
    pub(crate) fn take_holds(&mut self) -> Option<Vec<(PlayerId, Hold)>> {
        self.admissions.take_holds(&self.game, self.life.end())
    }

    /// Whether the guest's `start` spans several calls and has not finished yet.
    pub(crate) fn is_starting(&self) -> bool {
        is_starting(&self.game)
    }

    /// Applies `start`. If the module refuses, the match has ended before anything was sent.
    pub fn start(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Result<(), Refusal> {
        if let Some(line) = self.grace.shortfall(&self.game) {
            self.log.warn(now_ms, line, out);
        }
        if let Some(why @ Awake::NotStored) = self.why_awake(now_ms) {
            self.log.warn(now_ms, format!("the match never sleeps: {why}"), out);
        }
        self.apply(now_ms, Event::Start, out);
        if let Some(reason) = self.applied.refused.take() {
            return Err(
                Refusal::new(ErrorCode::MatchRefused, "the module refused to start this match").with("reason", reason),
            );
        }
        match self.life.end() {
            Some(MatchEnd::Failed { reason }) => Err(failed_to_start(reason)),
            Some(MatchEnd::Ended { .. }) | None => Ok(()),
        }
    }

    /// Opens the room, because the match's row says `running` under our epoch. From now on the match may send.
    pub fn open(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.life.is_open() {
            return;
        }
        let resumption = self.life.open(now_ms);
        if let Some(write_log) = &mut self.write_log {
            write_log.open(now_ms, &self.game, &self.config);
        }
        self.renew_places(self.game.part().is_consistent() || resumption != Some(Resumption::Restored));
        if self.life.is_over() {
            if resumption.is_some() {
                // Its last writes and mail may not have left the previous owner. The match logic is not called any more.
                self.resume_play(now_ms, Resumption::Copied, out);
            }
            self.send_mail(now_ms, false, out);
            return self.life.report_end(now_ms, self.game.part(), out);
        }
        self.reservations.begin(now_ms + self.config.reserve_ms);
        if let Some(why) = resumption {
            self.resume_play(now_ms, why, out);
        }
        self.make_consistent(now_ms, out);
        for event in self.life.take_early_events() {
            self.external_event(now_ms, event, out);
            self.run_follow_ups(now_ms, out);
        }
        self.run_follow_ups(now_ms, out);
        self.send_mail(now_ms, false, out);
    }

    /// Whether gateways may send to this match. Until it is open, they are answered as if the match were not on this node.
    pub(crate) fn is_open(&self) -> bool {
        self.life.is_open()
    }

    /// Delivers the result of an effect to the match. `answer` is `None` for an effect that was performed and has no result.
    pub(crate) fn answer(
        &mut self,
        now_ms: u64,
        id: EffectId,
        answer: Option<(u32, Result<Vec<Entry>, String>)>,
        out: &mut Vec<RoomEffect>,
    ) {
        // A restore would send the request again, and only its receiver could tell.
        if self.game.part().outbox().get(&id).is_some_and(is_http) {
            self.hurry_save();
        }
        let event = match answer {
            Some((request, outcome)) => Event::Answer {
                request,
                effect: Some(id),
                outcome: outcome.map(|entries| self.fit_scan(now_ms, id, entries, out)),
            },
            None => Event::Settled { effect: id },
        };
        self.external_event(now_ms, event, out);
    }

    /// Removes the cursor from a storage scan's result if the module does not support cursors. Warns in the match's log if the module then
    /// gets fewer values than it asked for.
    fn fit_scan(
        &mut self,
        now_ms: u64,
        id: EffectId,
        mut entries: Vec<Entry>,
        out: &mut Vec<RoomEffect>,
    ) -> Vec<Entry> {
        if let Some(&Effect::StorageScan { request, limit, .. }) = self.game.part().outbox().get(&id)
            && scan::withhold_cursor(&mut entries, self.game.module().manifest())
            && limit > SCAN_MAX
        {
            let line = format!(
                "scan {request} was cut off at {SCAN_MAX} values: build the module again, and continue from the cursor"
            );
            self.log.report(now_ms, TroubleKind::ValueLost, line, out);
        }
        entries
    }

    /// Applies an event from outside that no gateway has sent. Before the room opens, the event is queued.
    fn external_event(&mut self, now_ms: u64, event: Event, out: &mut Vec<RoomEffect>) {
        if let Some(event) = self.life.admit(event) {
            self.apply(now_ms, event, out);
            self.begin_follow_ups(now_ms, out);
        }
    }

    /// Whether the match has read this collection of shared content.
    pub(crate) fn has_read(&self, collection: &str) -> bool {
        self.game.part().has_read(collection)
    }

    /// About how many bytes a mod's match has sent to players since the last call.
    pub(crate) fn take_sent(&mut self) -> u64 {
        std::mem::take(&mut self.streams.sent)
    }

    /// Signals the match logic that a value of shared content was changed or removed.
    pub(crate) fn content_changed(&mut self, now_ms: u64, collection: &str, key: &str, out: &mut Vec<RoomEffect>) {
        let topic = Topic::ContentChanged {
            collection: collection.into(),
            key: key.into(),
        };
        self.external_event(now_ms, Event::Signal { topic }, out);
    }

    /// Ends the match on request.
    pub fn end(&mut self, now_ms: u64, reason: EndReason, out: &mut Vec<RoomEffect>) {
        if self.life.end().is_none() {
            self.apply(now_ms, Event::End { reason }, out);
        }
    }

    /// Removes a player's seat, or their reservation. Returns whether they had either. With the reason `abandon`, a zone stops retrying a
    /// `leave` call for this player that keeps trapping.
    pub(crate) fn kick(&mut self, now_ms: u64, player: PlayerId, reason: &str, out: &mut Vec<RoomEffect>) -> bool {
        if reason.trim().eq_ignore_ascii_case(ABANDON) && self.abandon_leave(now_ms, player, out) {
            return true;
        }
        if !self.life.is_running() {
            return false;
        }
        let part = self.game.part();
        let Some(seat) = part.seat_of(player) else {
            let is_invited = reservations::is_invited(part, player);
            if is_invited {
                let reason = match reason {
                    TICKET_LEFT => LeaveReason::Left,
                    _ => LeaveReason::Kicked,
                };
                self.withdraw_invitation(now_ms, player, reason, out);
            }
            return is_invited;
        };
        self.apply(
            now_ms,
            Event::Kick {
                seat,
                reason: reason.into(),
            },
            out,
        );
        self.run_follow_ups(now_ms, out);
        true
    }

    /// Gives the match logic the signal `operator`, with this JSON text.
    ///
    /// # Errors
    /// `match.closed`, `unavailable` (it does not run yet), `match.input_failed` (the call was undone).
    pub(crate) fn signal(&mut self, now_ms: u64, data: String, out: &mut Vec<RoomEffect>) -> Result<(), Refusal> {
        if self.life.end().is_some() {
            return Err(Refusal::new(ErrorCode::MatchClosed, "the match is over"));
        }
        if !self.life.is_open() {
            return Err(Refusal::new(ErrorCode::Unavailable, "the match is starting; try again"));
        }
        self.drowsiness.requested(now_ms);
        let topic = Topic::Operator { data };
        self.apply(now_ms, Event::Signal { topic }, out);
        let failure = self.applied.failure.as_ref().map(ToString::to_string);
        self.begin_follow_ups(now_ms, out);
        failure.map_or(Ok(()), |reason| {
            let message = "the match logic failed on the signal, which had no effect";
            Err(Refusal::new(ErrorCode::MatchInputFailed, message).with("reason", reason))
        })
    }

    /// How many seats the matchmaker may reserve now for backfill. `None` unless the match asks for players or awaits some it asked for.
    pub(crate) fn backfill_seats(&self) -> Option<u32> {
        reservations::open_seats(self.game.part()).filter(|_| self.life.is_running())
    }

    /// The match's openings for backfill, as the matchmaker sees them. `None` if [`Room::backfill_seats`] is `None`.
    pub(crate) fn vacancy(&self) -> Option<Vacancy> {
        Some(reservations::vacancy(self.game.part(), self.backfill_seats()?))
    }

    /// Reserves seats, and gives the match logic the signal `invitee.added` for each. A seat that is reserved already is kept for longer.
    ///
    /// # Errors
    /// `match.closed` if the match does not ask for players, `match.full` if it asks for fewer, and `match.refused` if its players are not
    /// those that the matchmaker compared the invitees with. In these cases no seat is reserved.
    pub(crate) fn reserve(
        &mut self,
        now_ms: u64,
        reservation: Reservation,
        out: &mut Vec<RoomEffect>,
    ) -> Result<(), Refusal> {
        let closed = || Refusal::new(ErrorCode::MatchClosed, "the match asks for no players");
        let (vacancy, until_ms) = (self.vacancy().ok_or_else(closed)?, now_ms + self.config.reserve_ms);
        let added = (self.reservations).add(self.game.part(), &vacancy, reservation, until_ms)?;
        if !added.is_empty() {
            self.apply(now_ms, Event::Reserve(added.clone()), out);
        }
        for invitee in added {
            let topic = Topic::InviteeAdded(Box::new(invitee));
            self.external_event(now_ms, Event::Signal { topic }, out);
            self.run_follow_ups(now_ms, out);
        }
        self.life.end().map_or(Ok(()), |_| Err(closed()))
    }

    /// Cancels the reservation of an invited player who will not join, which frees the seat, and signals the match logic.
    fn withdraw_invitation(&mut self, now_ms: u64, player: PlayerId, reason: LeaveReason, out: &mut Vec<RoomEffect>) {
        self.apply(now_ms, Event::Unreserve { player }, out);
        self.run_follow_ups(now_ms, out);
        if self.life.is_running() {
            let topic = Topic::InviteeAbsent { player, reason };
            self.apply(now_ms, Event::Signal { topic }, out);
            self.run_follow_ups(now_ms, out);
        }
    }

    /// Passes the frames that are due to `send`, which returns whether the transport took them.
    pub fn flush(&mut self, mut send: impl FnMut(&NodeLife, DownFrame) -> bool) {
        if !self.life.is_open() {
            return;
        }
        let epoch = self.config.epoch;
        self.streams.flush(&self.game, epoch, &self.head, &mut send);
        let send = |gateway: &NodeLife, frame| _ = send(gateway, frame);
        self.audience.flush(&self.game, epoch, self.life.end(), send);
        if self.life.is_running() {
            self.streams.drop_idle();
        }
    }

    /// Whether `shown` is still the match's correct list entry. It is called after every batch of events, so it copies nothing.
    pub(crate) fn is_listed_as(&self, shown: Option<&ListedMatch>) -> bool {
        let part = self.game.part();
        let listed = self.life.is_running() && part.start().listed && !self.config.private;
        match shown {
            None => !listed,
            Some(shown) => {
                listed
                    && shown.players == part.player_count() as u32
                    && shown.connected == Some(part.present_count() as u32)
                    && shown.joinable == self.takes_anybody()
                    && shown.label == part.label()
            }
        }
    }

    fn takes_anybody(&self) -> bool {
        let part = self.game.part();
        part.is_joinable() && part.has_free_seat() && !admission::is_matched(part, &self.config)
    }

    /// How the match is shown in lists; none if it is not listed.
    pub(crate) fn listing(&self) -> Option<ListedMatch> {
        let part = self.game.part();
        let start = part.start();
        (self.life.is_running() && start.listed && !self.config.private).then(|| ListedMatch {
            target: start.match_id,
            module: start.module.clone(),
            players: part.player_count() as u32,
            max_players: start.max_players,
            label: part.label().to_vec(),
            joinable: self.takes_anybody(),
            locked: start.is_locked,
            node: self.config.node.to_string(),
            connected: Some(part.present_count() as u32),
        })
    }

    /// The match as operators see it. This hashes its state.
    pub(crate) fn view(&mut self) -> MatchView {
        let state_hash = self.game.state_hash().map(|hash| hash.to_string());
        let saves = self.save_health();
        let part = self.game.part();
        let start = part.start();
        let mut usage = self.game.usage();
        usage.budgets.extend(self.tick_pace.budgets(start.tick_hz));
        MatchView {
            target: start.match_id,
            module: start.module.clone(),
            digest: start.digest,
            name: start.name.clone(),
            owner: Some(self.config.node.clone()),
            backup: None,
            epoch: self.config.epoch,
            status: self.life.status().into(),
            players: part.player_count() as u32,
            durability: start.durability.as_str().into(),
            unsaved: saves.unsaved.as_deref().map(str::to_owned),
            state_hash,
            outcome: None,
            failures: self.log.failures(),
            trouble: Vec::new(),
            usage: Some(usage),
            waits: None,
            awake: None,
            version: Some(self.config.version.to_string()),
            upgrade: self.upgrade_watch.last().cloned(),
            label: part.label().to_vec(),
        }
    }
}

/// The facts about the match that every gateway gets.
fn head_of(game: &Match, config: &RoomConfig) -> Arc<MatchHead> {
    let start = game.part().start();
    Arc::new(MatchHead {
        module: start.module.clone(),
        codec: start.codec,
        tick_hz: start.tick_hz,
        synced: game.module().schema().is_some(),
        public: !config.private,
        keeps_seats: game.module().manifest().has_lasting_seats(),
    })
}

#[cfg(test)]
pub(crate) mod tests;
