//! A match and its subscribers: the connections of its seats, the order of numbered inputs, the streams to gateways,
//! grace periods, and when an empty match ends.
//!
//! Pure: no clock, socket, task or database. The match logic behind it is deterministic; the room decides who receives
//! its output. Invariants: input `n` of a seat is applied only after `n - 1`, and once; only the connection that took a
//! seat last may act for it; nothing is sent before the match's row says `running`; every wait has a wake-up.
//!
//! Here are the parts of a room and its requests. The files of `room/` have its other methods: `apply` (one event and
//! its results), `schedule` (what is due when), `gateways` (messages of gateways), `inputs` and `pacing`,
//! `blame` (who pays for a failed call), `mail` (messages of other matches),
//! `saving` and `resume` (saved states and images), `copy` (what a backup gets, and makes a room of), `repeats` (which effects the store
//! may forget), `signals` (an operator's, and the last call), `retries` (timers whose call failed), `watch` (the time after an upgrade),
//! `admission` (who gets a new seat), `starting` (joins that wait for `start`), `coming_back` (players who were here before),
//! `parking` (a stop of the node), `audience` (watchers without a seat).

#![deny(clippy::disallowed_methods)]

mod admission;
mod apply;
mod audience;
mod backfill;
mod blame;
mod coming_back;
mod config;
mod copy;
mod effect;
mod failed_inputs;
mod gateways;
mod inputs;
mod last_commits;
mod mail;
mod missed;
mod pacing;
mod parking;
mod repeats;
mod resume;
mod retries;
mod rows;
mod saving;
mod schedule;
mod senders;
mod signals;
mod starting;
mod taping;
mod tick_pace;
mod visitors;
mod watch;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rookery_protocol::client::{LeaveReason, ListedMatch};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{DownFrame, MatchHead, MatchView};
use rookery_protocol::trouble::TroubleKind;
use rookery_protocol::{MatchId, NodeLife, PlayerId};

pub(crate) use self::apply::COST_FREE;
use self::blame::Blame;
pub use self::config::{BackupRule, Kin, Resumption, RoomConfig};
pub use self::copy::{CapturedRoom, RebuildError, Rebuilt};
pub use self::effect::{HandedRoom, MatchEnd, RoomEffect, SavedImage, SavedState};
use self::failed_inputs::FailedInputs;
pub use self::failed_inputs::{INPUT_DROPPED, INPUT_SLOWED};
pub(crate) use self::last_commits::is_commit;
pub use self::mail::Absence;
use self::mail::Mailbox;
use self::pacing::Pacing;
pub use self::parking::{NOT_PARKED, PARKED_TOO_LONG};
use self::repeats::Repeats;
pub use self::saving::SaveHealth;
use self::saving::SaveMode;
pub use self::starting::refusal_in;
use self::tick_pace::TickPace;
use self::watch::Upgraded;
use super::last_views::EndedMatch;
use super::log_limit::LogLimiter;
use super::stream::Stream;
use rookery_ownership::save_schedule::SaveSchedule;
use rookery_runtime::matches::effect::{Effect, EffectId};
use rookery_runtime::matches::event::{EndReason, Entry, Event, Topic};
use rookery_runtime::matches::incident::Incidents;
use rookery_runtime::matches::machine::{Applied, IncludeRing, LogLevel, Match};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::matches::scan::{self, SCAN_MAX};
use rookery_runtime::wasm::profile::Samples;

/// Answers and signals that are queued until a match is released: as many as a full outbox has, and as many changes of
/// content.
const BEFORE_RELEASE_MAX: usize = 512;

/// The reason with which a player is removed who gives up the ticket that the match was formed with. Most of them were
/// never seated.
pub const TICKET_LEFT: &str = "queue.left";

#[derive(Debug, PartialEq, Eq)]
enum Phase {
    /// The row does not say `running` yet: nothing is sent or accepted.
    Starting,
    Running,
    Over {
        since_ms: u64,
    },
}

/// What happened in a step, counted for metrics.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Counts {
    pub events: u64,
    /// How many of these events failed in the guest and were undone.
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
    /// Mail and transfers from senders that the manifest does not accept.
    pub mail_refused: u64,
    /// Pauses and removals of players whose calls keep failing.
    pub players_slowed: u64,
    pub players_removed: u64,
    /// Paced inputs that were applied, how long they had waited in all, and steps for which one came too late.
    pub paced: u64,
    pub paced_wait_ms: u64,
    pub paced_missed: u64,
    /// Processor time of calls that were cut off and of undoing them, if they cost more than is free.
    pub cut_cost: Duration,
}

/// One owned match.
pub struct Room {
    game: Match,
    config: RoomConfig,
    head: Arc<MatchHead>,
    phase: Phase,
    match_end: Option<MatchEnd>,
    /// [`RoomEffect::Over`] was returned.
    is_end_reported: bool,
    /// Set while the players are not told of the end yet.
    end_held_until_ms: Option<u64>,
    /// Why the players cannot count on the commits that go with the end.
    last_commits: Option<rookery_protocol::client::LastCommits>,
    streams: Vec<Stream>,
    audience: Option<Box<audience::state::Audience>>,
    follow_ups: VecDeque<Event>,
    /// Events that came from outside before the match was released.
    before_release: Vec<Event>,
    grace_ms: u64,
    tick_ms: u64,
    tick_pace: TickPace,
    /// None unless the module paces its inputs.
    pacing: Option<Box<Pacing>>,
    /// Steps whose input came too late. They are counted with the next event.
    missed_steps: u64,
    /// Since when no player has been seated, present or away.
    empty_since_ms: Option<u64>,
    /// How long that may last; none for zones.
    empty_after_ms: Option<u64>,
    /// The gateway, stream and number of each join that waits for `start`.
    waiting_joins: Vec<(NodeLife, u64, u64)>,
    /// The last joins that have lost a seat to a newer connection, named likewise. Their streams may be closed.
    overtaken_joins: Vec<(NodeLife, u64, u64)>,
    /// What [`Room::take_holds`] saw last: the next seat, how many people sat here, and whether the match was over.
    holds_mark: Option<(rookery_protocol::Seat, u32, bool)>,
    saving: Option<SaveSchedule>,
    /// None before the first save.
    save_mode: Option<Box<SaveMode>>,
    repeats: Repeats,
    mail: Mailbox,
    /// Set between loading a saved state and the release.
    resumption: Option<Resumption>,
    /// Seats that no gateway has reclaimed by then are marked away: their gateways are gone, or have forgotten them.
    reclaim_by_ms: Option<u64>,
    /// No grace period ends before this time.
    seats_held_until_ms: u64,
    /// The reason with which the match fails if a stop of its node ends it.
    stop_reason: &'static str,
    /// Until when seats are reserved for invited players; none before the match runs.
    reserved_until_ms: Option<u64>,
    /// Until when the seats are reserved that the match asked for since.
    backfilled_until_ms: BTreeMap<PlayerId, u64>,
    counts: Counts,
    applied: Applied,
    log_limiter: LogLimiter,
    /// No event is applied before this time.
    throttled_until_ms: u64,
    incidents: Incidents,
    failed_inputs: FailedInputs,
    blame: Blame,
    /// Something has changed that a backup must know, and that follows from no event.
    is_changed: bool,
    /// See [`Room::is_tape_due`].
    is_tape_due: bool,
    /// Until then the ring keeps what gateways have confirmed, too.
    keeps_outputs_until_ms: u64,
    /// The last upgrade, if there was one.
    upgraded: Option<Box<Upgraded>>,
    /// Timers that were set again because their calls failed, and how often in a row that was.
    failed_timers: BTreeMap<u32, u32>,
    /// A node of 0.1.0 gets the records of the events, so there must be none that it cannot replay.
    has_older_copy: bool,
    /// A node of 0.2.0 or earlier gets them, so there must be none that it would replay differently.
    has_copy_before_0_3: bool,
    /// A node of 0.3.0 or earlier gets the records of the events, so there must be none that it would replay differently.
    has_copy_before_0_4: bool,
}

impl Room {
    /// A room for a match that was created, and whose `start` was not applied yet.
    pub fn new(mut game: Match, config: RoomConfig) -> Self {
        if game.history().is_none() {
            game.keep_history();
        }
        let start = game.part().start();
        let (head, grace_ms, tick_ms) = (head_of(&game, &config), u64::from(start.grace_ms), tick_ms_of(start));
        let now_ms = game.part().now_ms();
        let saving = config.save_every_ms.map(|every_ms| SaveSchedule::new(every_ms, 0));
        let mut room = Self {
            empty_after_ms: empty_after_ms(&game, &config),
            waiting_joins: Vec::new(),
            overtaken_joins: Vec::new(),
            holds_mark: None,
            game,
            config,
            head,
            phase: Phase::Starting,
            match_end: None,
            is_end_reported: false,
            end_held_until_ms: None,
            last_commits: None,
            streams: Vec::new(),
            audience: None,
            follow_ups: VecDeque::new(),
            before_release: Vec::new(),
            grace_ms,
            tick_ms,
            tick_pace: TickPace::default(),
            pacing: None,
            missed_steps: 0,
            empty_since_ms: Some(now_ms),
            saving,
            save_mode: None,
            repeats: Repeats::new(now_ms),
            mail: Mailbox::default(),
            resumption: None,
            reclaim_by_ms: None,
            seats_held_until_ms: 0,
            stop_reason: "draining",
            reserved_until_ms: None,
            backfilled_until_ms: BTreeMap::new(),
            counts: Counts::default(),
            applied: Applied::default(),
            log_limiter: LogLimiter::default(),
            throttled_until_ms: 0,
            incidents: Incidents::default(),
            failed_inputs: FailedInputs::default(),
            blame: Blame::default(),
            is_changed: false,
            is_tape_due: false,
            keeps_outputs_until_ms: 0,
            upgraded: None,
            failed_timers: BTreeMap::new(),
            has_older_copy: false,
            has_copy_before_0_3: false,
            has_copy_before_0_4: false,
        };
        room.follow_pace();
        room.follow_audience();
        room
    }

    pub fn id(&self) -> MatchId {
        self.game.part().start().match_id
    }

    pub fn module(&self) -> &str {
        &self.head.module
    }

    pub fn epoch(&self) -> u64 {
        self.config.epoch
    }

    pub fn game(&self) -> &Match {
        &self.game
    }

    pub fn into_game(self) -> Match {
        self.game
    }

    pub fn config(&self) -> &RoomConfig {
        &self.config
    }

    /// The gateways that subscribe to the match, and the numbers of their streams.
    pub fn gateways(&self) -> impl Iterator<Item = (&NodeLife, u64)> {
        self.streams.iter().map(|stream| (stream.gateway(), stream.number()))
    }

    pub fn is_private(&self) -> bool {
        self.config.private
    }

    /// The end of the match, once it is over.
    pub fn match_end(&self) -> Option<&MatchEnd> {
        self.match_end.as_ref()
    }

    /// Whether the room has asked for its end to be written.
    pub fn is_end_reported(&self) -> bool {
        self.is_end_reported
    }

    /// The match as it has ended, if anybody has a seat to come back to.
    pub fn for_returning_players(&mut self) -> Option<EndedMatch> {
        let has_players = self.game.part().seats().any(|(_, seated)| seated.attachment.is_some());
        has_players.then(|| EndedMatch {
            head: MatchHead::clone(&self.head),
            part: self.game.encode_part(IncludeRing::Yes),
            grace_ms: self.grace_ms,
            has_away_seat: self.game.part().first_away_since_ms().is_some(),
            failed: self.failed_inputs.all(),
        })
    }

    /// A recording of the match, to be replayed elsewhere.
    pub fn capture(&mut self) -> Result<MatchCapture, Arc<str>> {
        self.game.capture()
    }

    /// Records how long the last events took. Returns whether the match needs a new base, see [`Room::renew_base`].
    pub fn took(&mut self, took: Duration) -> bool {
        self.game.note_event_time(took)
    }

    /// Makes the current state the base from which a failed call is undone. This takes time, to be recorded with
    /// [`Room::base_took`].
    pub fn renew_base(&mut self) {
        // A copy that began with a base from after the end would take the match for running.
        if self.match_end.is_none() {
            self.game.renew_base();
        }
    }

    /// Records how long the last [`Room::renew_base`] took.
    pub fn base_took(&mut self, took: Duration) {
        self.game.note_base_time(took);
    }

    /// The step that ends now had a tick, and took this long.
    pub fn tick_took(&mut self, now_ms: u64, took: Duration) {
        self.tick_pace.leave_room(now_ms, took);
    }

    /// See [`Match::begin_profile`].
    pub fn begin_profile(&mut self) -> std::io::Result<bool> {
        self.game.begin_profile()
    }

    pub fn end_profile(&mut self) -> Option<Samples> {
        self.game.end_profile()
    }

    /// Returns the counts since the last call, and resets them.
    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)
    }

    /// Applies `start`. If the module refuses, the match has ended before anything was sent.
    pub fn start(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) -> Result<(), Refusal> {
        // The largest number asks for whatever the operator allows.
        if let (Some(asked_ms), Some(granted_ms)) = (self.game.module().manifest().empty_ms(), self.empty_after_ms)
            && asked_ms != u32::MAX
            && granted_ms < asked_ms.into()
        {
            let line = format!("the match stays empty for {granted_ms} ms, not {asked_ms} (matches.empty_max)");
            self.warn(now_ms, line, out);
        }
        self.apply(now_ms, Event::Start, out);
        if let Some(reason) = self.applied.refused.take() {
            return Err(
                Refusal::new(ErrorCode::MatchRefused, "the module refused to start this match").with("reason", reason),
            );
        }
        match &self.match_end {
            Some(MatchEnd::Failed { reason }) => Err(failed_to_start(reason)),
            Some(MatchEnd::Ended { .. }) | None => Ok(()),
        }
    }

    /// The match's row says `running` under our epoch: the match may send.
    pub fn release(&mut self, now_ms: u64, out: &mut Vec<RoomEffect>) {
        if self.phase != Phase::Starting {
            return;
        }
        if self.match_end.is_some() {
            self.phase = Phase::Over { since_ms: now_ms };
            if self.resumption.take().is_some() {
                // Its last writes and mail may not have left the previous owner. The match logic is not called any more.
                self.resume_play(now_ms, Resumption::Copied, out);
            }
            self.send_mail(now_ms, false, out);
            self.report_end(now_ms, out);
            return;
        }
        self.phase = Phase::Running;
        self.reserved_until_ms = Some(now_ms + self.config.reserve_ms);
        if let Some(why) = self.resumption.take() {
            self.resume_play(now_ms, why, out);
        }
        for event in std::mem::take(&mut self.before_release) {
            self.external_event(now_ms, event, out);
            self.run_follow_ups(now_ms, out);
        }
        self.run_follow_ups(now_ms, out);
        self.send_mail(now_ms, false, out);
    }

    /// Whether gateways may send to this match. Before its release, a match is answered for as if it were not here.
    pub fn is_open(&self) -> bool {
        self.phase != Phase::Starting
    }

    /// An answer to an effect; none if the effect has no answer and was performed.
    pub fn answer(
        &mut self,
        now_ms: u64,
        id: EffectId,
        answer: Option<(u32, Result<Vec<Entry>, String>)>,
        out: &mut Vec<RoomEffect>,
    ) {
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

    /// A module that knows no cursor gets none with its scan. Its log says so if it got less than it asked for.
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
            self.report(now_ms, TroubleKind::ValueLost, line, out);
        }
        entries
    }

    /// Counts trouble that the node has found, and logs it.
    fn report(&mut self, now_ms: u64, kind: TroubleKind, line: String, out: &mut Vec<RoomEffect>) {
        out.push(RoomEffect::trouble(kind, &line));
        self.warn(now_ms, line, out);
    }

    /// Adds a warning of the node to the match's log.
    fn warn(&mut self, now_ms: u64, line: String, out: &mut Vec<RoomEffect>) {
        let level = LogLevel::Warn;
        match self.log_limiter.allow(now_ms, level) {
            Some(_) => out.push(RoomEffect::Log { level, line }),
            None => self.counts.log_dropped += 1,
        }
    }

    /// Applies an event from outside that no gateway has sent. Before the match is released, the event is queued.
    fn external_event(&mut self, now_ms: u64, event: Event, out: &mut Vec<RoomEffect>) {
        match self.phase {
            // An effect of `start` may be answered before the row says `running`. That answer must not be lost.
            Phase::Starting if self.before_release.len() < BEFORE_RELEASE_MAX => self.before_release.push(event),
            Phase::Running if self.match_end.is_none() => {
                self.apply(now_ms, event, out);
                self.begin_follow_ups(now_ms, out);
            }
            Phase::Starting | Phase::Running | Phase::Over { .. } => {}
        }
    }

    /// Whether the match has read this collection of shared content.
    pub fn has_read(&self, collection: &str) -> bool {
        self.game.part().has_read(collection)
    }

    /// A value of shared content was changed or removed.
    pub fn content_changed(&mut self, now_ms: u64, collection: &str, key: &str, out: &mut Vec<RoomEffect>) {
        let topic = Topic::ContentChanged {
            collection: collection.into(),
            key: key.into(),
        };
        self.external_event(now_ms, Event::Signal { topic }, out);
    }

    /// Ends the match on request.
    pub fn end(&mut self, now_ms: u64, reason: EndReason, out: &mut Vec<RoomEffect>) {
        if self.match_end.is_none() {
            self.apply(now_ms, Event::End { reason }, out);
        }
    }

    /// Takes a player's seat away, or the reservation for one. Returns whether there was either.
    pub fn kick(&mut self, now_ms: u64, player: PlayerId, reason: &str, out: &mut Vec<RoomEffect>) -> bool {
        if self.phase != Phase::Running {
            return false;
        }
        let part = self.game.part();
        let Some(seat) = part.seat_of(player) else {
            let is_invited = part.reservations().iter().any(|invitee| invitee.player == player);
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

    /// Passes the frames that are due to `send`, which returns whether the transport took them.
    pub fn flush(&mut self, mut send: impl FnMut(&NodeLife, DownFrame) -> bool) {
        if self.phase == Phase::Starting {
            return;
        }
        let (match_id, epoch) = (self.id(), self.config.epoch);
        let mut snapshot = None;
        for stream in &mut self.streams {
            if let Some(state) = self.game.part().state() {
                stream.complete_state(state, self.game.module().inputs(), &mut snapshot);
            }
            if let Some(frame) = stream.take_frame(match_id, epoch, &self.head) {
                let prev = frame.prev;
                let gateway = stream.gateway().clone();
                if !send(&gateway, frame) {
                    stream.refused(prev);
                }
            }
        }
        self.flush_audience(|gateway, frame| _ = send(gateway, frame));
        if self.phase == Phase::Running {
            self.streams.retain(|stream| !stream.is_idle());
        }
    }

    /// Whether lists that show the match like this are up to date. Called after every batch of events, so it copies
    /// nothing.
    pub fn is_listed_as(&self, shown: Option<&ListedMatch>) -> bool {
        let part = self.game.part();
        let listed = self.phase == Phase::Running && part.start().listed && !self.config.private;
        match shown {
            None => !listed,
            Some(shown) => {
                listed
                    && shown.players == part.player_count() as u32
                    && shown.connected == Some(part.present_count() as u32)
                    && shown.joinable == (part.is_joinable() && part.has_free_seat())
                    && shown.label == part.label()
            }
        }
    }

    /// How the match is shown in lists; none if it is not listed.
    pub fn listing(&self) -> Option<ListedMatch> {
        let part = self.game.part();
        let start = part.start();
        (self.phase == Phase::Running && start.listed && !self.config.private).then(|| ListedMatch {
            target: start.match_id,
            module: start.module.clone(),
            players: part.player_count() as u32,
            max_players: start.max_players,
            label: part.label().to_vec(),
            joinable: part.is_joinable() && part.has_free_seat(),
            locked: start.is_locked,
            node: self.config.node.to_string(),
            connected: Some(part.present_count() as u32),
        })
    }

    /// The match as operators see it. This hashes its state.
    pub fn view(&mut self) -> MatchView {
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
            status: match (&self.phase, &self.match_end) {
                (Phase::Starting, _) => "starting",
                (Phase::Running, _) => "running",
                (Phase::Over { .. }, Some(MatchEnd::Failed { .. })) => "failed",
                (Phase::Over { .. }, _) => "ended",
            }
            .into(),
            players: part.player_count() as u32,
            durability: start.durability.as_str().into(),
            unsaved: saves.unsaved.as_deref().map(str::to_owned),
            saved_as_images: saves.as_images.as_deref().map(str::to_owned),
            state_hash,
            outcome: None,
            failures: self.incidents.kept().cloned().collect(),
            trouble: Vec::new(),
            usage: Some(usage),
            waits: None,
            version: Some(self.config.version.to_string()),
            upgrade: self.upgraded.as_ref().map(|upgraded| upgraded.last.clone()),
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
    })
}

fn empty_after_ms(game: &Match, config: &RoomConfig) -> Option<u64> {
    let asked_ms = game.module().manifest().empty_ms().map_or(0, u64::from);
    Some(config.empty_after_ms?.max(asked_ms.min(config.empty_max_ms)))
}

fn failed_to_start(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::ModuleInvalid, "the match failed to start").with("reason", reason)
}

fn tick_ms_of(start: &StartRecord) -> u64 {
    1_000u64.checked_div(u64::from(start.tick_hz)).unwrap_or(0)
}

#[cfg(test)]
mod invited;
#[cfg(test)]
mod tests;
