//! The owner's side of replication for one room. It feeds the room's changes to the ownership state machine (`rookery_ownership::owner`),
//! and holds frames and effects back until that machine clears them for sending.
//!
//! Pure: the network, the database and cluster membership are behind [`PrimaryIo`]. Invariants:
//! - No result of an event is sent before the event is cleared for sending, and results are sent in order.
//! - The database refuses a write unless it has the epoch of the match's row, and a new backup means a new epoch. So no compare-and-swap on
//!   the row starts while an effect is being written, and effects wait while one is pending.

#![deny(clippy::disallowed_methods)]

mod busy_pages;
mod known_pages;
mod refresh;

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use rookery_ownership::lease::Moment;
use rookery_ownership::message::{Answer, Batch};
use rookery_ownership::owner::{AHEAD_BYTES_MAX, AHEAD_EVENTS_MAX, Effect, Input, Keeps, Owner, WaitsFor};
use rookery_ownership::row::{Configuration, Swap};
use rookery_protocol::peer::replication::{Changes, Replication, ReplicationBody};
use rookery_protocol::peer::{DownFrame, MoveCause};
use rookery_protocol::{Digest, MatchId, NodeLife};

use self::known_pages::LastSnapshot;
pub use self::known_pages::{KnownPages, join_parts};
use self::refresh::RefreshSchedule;
use super::room::{BackupRule, CapturedRoom, Room, RoomEffect};

/// The most frames and effects that may wait for the backup's acknowledgement before the room stops taking input. The limit on
/// unacknowledged events is not enough, because a gateway's resent requests are answered without an event.
const HELD_MAX: usize = 4_096;

/// How long a new match waits for its first backup, which may have to compile the module. After that it starts without one, but only if the
/// database answers promptly. Otherwise a database outage is the cause, and the match would run unreplicated throughout it.
const FIRST_BACKUP_WITHIN_MS: u64 = 3_000;
const PROMPTLY_MS: u64 = 1_000;

/// How long a match's output may be held back before its players are told that it is paused. A dead backup is normally replaced sooner.
const TELL_AFTER_MS: u64 = 1_500;

/// How long the next owner of a moving match may take to get its replica before the move is abandoned.
const MOVE_WITHIN_MS: u64 = 25_000;

/// If guest calls block the thread for at least this long, replication timeouts that expired meanwhile are postponed by this long. The
/// backup's answer may still be unread in the inbox.
const HEARS_WITHIN_MS: u64 = 50;

/// If the next tick is at most this far away, records of events without output are sent to the backup together with that tick. In a game
/// with synced state that covers nearly all inputs, and a round trip for each would cost more than the rest of the match.
const TICK_WITHIN_MS: u64 = 100;

/// An input to the owner's replication state machine.
pub type OwnerInput = Input<NodeLife, Changes>;

/// The result of looking for a node to become a match's backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupChoice {
    Node(NodeLife),
    /// There is no other node: the match continues without a backup.
    Nobody,
    /// No decision is possible, because this node may be the one that is partitioned. If it continued alone, it would keep the match from a
    /// backup that players can reach.
    Unknown,
}

/// The network, database and membership operations that a match's replication needs. None may block; any message or request may be lost.
pub trait PrimaryIo {
    fn send(&self, to: &NodeLife, message: Replication);

    /// Sends a snapshot for a match, an epoch and a position in its journal. It may leave out the pages that the node is `known` to have.
    fn send_snapshot(&self, to: &NodeLife, place: (MatchId, u64, u64), room: CapturedRoom, known: KnownPages);

    /// Reads the match's database row, after applying the compare-and-swap `swap` if one is given. The row is delivered later as an input.
    fn ask_row(&self, match_id: MatchId, swap: Option<Swap<NodeLife>>);

    /// Chooses a backup, and prefers nodes that have compiled this module. `bytes` is the match's memory, or 0 for
    /// a match that has had no backup yet.
    fn find_backup(&self, module: Digest, bytes: u64, except: Option<&NodeLife>) -> BackupChoice;

    /// Keeps the room on this node as a backup replica for its next owner, under that owner's epoch. Returns whether it was kept.
    fn keep_copy(&self, next: &NodeLife, match_id: MatchId, epoch: u64, room: CapturedRoom) -> bool;

    /// Whether the database answers and takes writes.
    fn is_store_up(&self) -> bool;
}

/// The current conditions of a match, which the worker passes to its replication in each loop iteration.
#[derive(Debug, Clone, Copy)]
pub struct Pass {
    /// The current match time, and whether the node's lease holds.
    pub moment: Moment,
    /// Whether any of the match's effects are being written to the database.
    pub is_writing: bool,
    /// Whether the match is frozen while a task changes its database row, for an upgrade or a move by saved state. Meanwhile nothing else
    /// may change the row, and nothing is sent.
    pub is_frozen: bool,
}

/// A frame or effect that is held back until the backup has acknowledged its event.
#[derive(Debug)]
enum Held {
    Frame(NodeLife, DownFrame),
    Effect(RoomEffect),
}

#[derive(Debug)]
struct Move {
    to: NodeLife,
    cause: MoveCause,
    until_ms: Option<u64>,
    /// The match time at which the match was halted for its next owner to take over.
    yielded_ms: Option<u64>,
}

/// The owner's side of one room's replication. It sends changes to the backup, and holds output back until they are acknowledged.
#[derive(Debug)]
pub struct Primary {
    owner: Owner<NodeLife, Changes>,
    /// The position of the last executed event in the replication log.
    executed: u64,
    /// The position of the last event whose outputs may be sent.
    cleared: u64,
    /// Inputs for the state machine that arrived since the last loop iteration. It gets them only after all new events, so that any
    /// snapshot corresponds to a position in its log.
    inputs: Vec<OwnerInput>,
    caused: Vec<RoomEffect>,
    effects: Vec<Effect<NodeLife, Changes>>,
    /// Frames and effects that are held back, each with the log position that the backup must acknowledge first.
    held: VecDeque<(u64, Held)>,
    /// Since when output has been held back without anything being cleared for sending.
    held_since_ms: Option<u64>,
    /// Database writes that are cleared for sending, but wait for a pending compare-and-swap on the match's row.
    writes: Vec<RoomEffect>,
    /// A compare-and-swap on the match's row that waits for database writes in progress to finish.
    swap: Option<Swap<NodeLife>>,
    first_backup_by_ms: Option<u64>,
    /// The deadline for the database check that a new match makes when it finds no backup in time. If its row is read by then, the database
    /// is healthy and the match starts without a backup.
    begins_alone_by_ms: u64,
    moving: Option<Move>,
    refresh: RefreshSchedule,
    last_snapshot: Option<LastSnapshot>,
    /// The time spent executing events since the last loop iteration.
    busy: Duration,
    /// The period in which replication timeouts are postponed: from the start of the last long guest call until shortly after its end. An
    /// answer that arrived then may still be unread in an inbox.
    deaf_ms: Range<u64>,
    /// The time of the match's next tick, as of when changes were last sent to the backup.
    next_tick_ms: Option<u64>,
    is_stopped: bool,
}

impl Primary {
    /// Starts replication for a room whose database row names this node as the owner, and no backup.
    pub fn new(room: &mut Room) -> Self {
        Self::with_backup(room, None)
    }

    /// Starts replication for a room whose database row names `backup`. That is its previous owner, which still has the room in the state
    /// in which it was handed over.
    pub(crate) fn with_backup(room: &mut Room, backup: Option<NodeLife>) -> Self {
        room.begin_copying();
        if backup.is_some() {
            // Its answer shows that it still lives.
            room.mark_changed();
        }
        Self {
            owner: machine(room, backup, 0),
            executed: 0,
            cleared: 0,
            inputs: Vec::new(),
            caused: Vec::new(),
            effects: Vec::new(),
            held: VecDeque::new(),
            held_since_ms: None,
            writes: Vec::new(),
            swap: None,
            first_backup_by_ms: None,
            begins_alone_by_ms: 0,
            moving: None,
            refresh: RefreshSchedule::default(),
            last_snapshot: None,
            busy: Duration::ZERO,
            deaf_ms: 0..0,
            next_tick_ms: None,
            is_stopped: false,
        }
    }

    /// Holds all output back until the match has a backup, or it is clear that it will not get one soon.
    pub(crate) fn await_first_backup(&mut self, now_ms: u64) {
        self.first_backup_by_ms = Some(now_ms + FIRST_BACKUP_WITHIN_MS);
    }

    pub(crate) fn awaits_first_backup(&self) -> bool {
        self.first_backup_by_ms.is_some()
    }

    /// Restarts the replication state machine after a task has changed the match's row to the room's epoch, with no backup.
    pub(crate) fn restart(&mut self, room: &Room) {
        (self.owner, self.swap) = (machine(room, None, self.executed), None);
        self.inputs = vec![Input::Wake];
    }

    /// Queues an input for the replication state machine, to be processed in the next loop iteration.
    pub fn input(&mut self, input: OwnerInput) {
        self.inputs.push(input);
    }

    /// Starts moving the match to the node `to`. If [`Primary::is_moving`] turns false, the move was abandoned and the match stays here.
    pub(crate) fn begin_move(&mut self, now_ms: u64, room: &mut Room, to: NodeLife, cause: MoveCause) {
        room.mark_changed();
        self.inputs.push(Input::Move(to.clone()));
        self.moving = Some(Move {
            to,
            cause,
            until_ms: Some(now_ms + MOVE_WITHIN_MS),
            yielded_ms: None,
        });
    }

    pub(crate) fn is_moving(&self) -> bool {
        self.moving.is_some()
    }

    /// The match time at which the match was halted for its next owner to take over, if it was.
    pub(crate) fn yielded_ms(&self) -> Option<u64> {
        self.moving.as_ref()?.yielded_ms
    }

    pub(crate) fn machine(&self) -> &Owner<NodeLife, Changes> {
        &self.owner
    }

    /// Whether the match has another owner, and must be dropped.
    pub(crate) fn is_stopped(&self) -> bool {
        self.is_stopped
    }

    /// The number of events that the backup has not acknowledged.
    pub(crate) fn lag(&self) -> u64 {
        self.executed - self.cleared
    }

    /// Whether none of the room's frames or effects is still held back.
    pub(crate) fn is_settled(&self) -> bool {
        self.held.is_empty() && self.writes.is_empty() && self.caused.is_empty()
    }

    /// Whether the room must take nothing more until the backup has answered, or the match has moved.
    pub(crate) fn is_blocked(&self, room: &Room) -> bool {
        let is_ahead = room.game().uncopied().is_some_and(|records| {
            self.lag() + records.events() >= AHEAD_EVENTS_MAX || records.len() as u64 >= AHEAD_BYTES_MAX
        });
        is_ahead || !self.owner.may_execute() || self.held.len() >= HELD_MAX
    }

    /// What the match is waiting for (`backup` or `store`), once it has been stalled long enough that its players should be told.
    pub(crate) fn waits_for(&self, moment: Moment) -> Option<&'static str> {
        self.held_since_ms
            .filter(|since_ms| moment.now_ms >= since_ms + TELL_AFTER_MS)?;
        self.owner.waits_for(moment).map(|what| match what {
            WaitsFor::Backup => "backup",
            WaitsFor::Database => "store",
        })
    }

    /// When replication next needs to run, if nothing happens before then.
    pub(crate) fn next_wake_ms(&self, now_ms: u64) -> Option<u64> {
        let tell = self
            .held_since_ms
            .map(|since_ms| since_ms + TELL_AFTER_MS)
            .filter(|at_ms| *at_ms > now_ms);
        let moving = self.moving.as_ref().and_then(|moving| moving.until_ms);
        let refresh = self.refresh_due_ms().filter(|due_ms| *due_ms > now_ms);
        [
            self.owner.next_wake_ms(),
            self.first_backup_by_ms,
            tell,
            moving,
            refresh,
        ]
        .into_iter()
        .flatten()
        .min()
    }

    fn refresh_due_ms(&self) -> Option<u64> {
        let is_answered = self.last_snapshot.as_ref().is_none_or(LastSnapshot::is_acknowledged);
        self.refresh.due_ms(is_answered)
    }

    /// Records the time that executing events took, as an estimate of how long the backup would need to replay them.
    pub(crate) fn took(&mut self, took: Duration) {
        self.refresh.played(took);
        self.busy += took;
    }

    /// Takes from `effects` those visible outside the match, and holds them until the backup has their event. The rest may run at once.
    pub(crate) fn hold(&mut self, effects: &mut Vec<RoomEffect>) {
        self.caused.extend(effects.extract_if(.., |effect| match effect {
            RoomEffect::Perform { .. }
            | RoomEffect::Forget { .. }
            | RoomEffect::Mail(_)
            | RoomEffect::Receipt { .. }
            | RoomEffect::Arrived { .. }
            | RoomEffect::Seated { .. }
            | RoomEffect::Reserved(_)
            | RoomEffect::FinalState(_)
            | RoomEffect::Over(_) => true,
            // A backup that takes over replaces the journal, and a restore begins a new incarnation. So neither needs the other's events.
            RoomEffect::WriteLog(write) => !write.has_only_events(),
            RoomEffect::Find { .. } | RoomEffect::Log { .. } | RoomEffect::Failure(_) | RoomEffect::Keep(_) => false,
            RoomEffect::LogFor(_) | RoomEffect::Trouble(_) | RoomEffect::RollBack => false,
            RoomEffect::Summon { .. } | RoomEffect::GiveUp | RoomEffect::Drowsy => false,
        }));
    }

    /// Sends the room's changes to the backup, and takes the inputs. [`Primary::send_cleared`] follows.
    pub fn replicate(&mut self, pass: Pass, room: &mut Room, io: &dyn PrimaryIo) {
        let (moment, now_ms) = (pass.moment, pass.moment.now_ms);
        if self.may_wait_for_tick(now_ms, room) {
            return;
        }
        self.next_tick_ms = room.game().part().next_tick_ms();
        if let Some((events, records)) = room.take_changes(now_ms) {
            let (events, bytes) = (events.max(1) as u32, size_of_changes(&records));
            self.executed += u64::from(events);
            self.refresh.appended(bytes);
            self.step(moment, Input::Executed { events, bytes, records }, room, io);
        }
        let mut inputs = std::mem::take(&mut self.inputs);
        for input in inputs.drain(..) {
            if matches!(input, Input::Row(_)) && now_ms < self.begins_alone_by_ms {
                self.first_backup_by_ms = None;
            }
            if !(pass.is_frozen && matches!(input, Input::Row(_))) {
                self.step(moment, input, room, io);
            }
        }
        self.inputs = inputs;
        self.wake(moment, room, io);
        room.set_epoch(self.owner.configuration().epoch);
        if let Some(swap) = self.swap.take_if(|_| !pass.is_writing && !pass.is_frozen) {
            io.ask_row(room.id(), Some(swap));
        }
        let (held, place) = (&mut self.held, self.executed);
        held.extend(self.caused.drain(..).map(|effect| (place, Held::Effect(effect))));
        room.flush(|gateway, frame| {
            held.push_back((place, Held::Frame(gateway.clone(), frame)));
            true
        });
    }

    /// Whether sending to the backup can wait for the next tick: the tick is near, and no output depends on the pending records. None of
    /// their inputs is acknowledged yet, so gateways can still resend them.
    fn may_wait_for_tick(&self, now_ms: u64, room: &Room) -> bool {
        let tick_ms = room.game().part().next_tick_ms();
        let is_near = tick_ms.is_some_and(|tick_ms| (now_ms + 1..=now_ms + TICK_WITHIN_MS).contains(&tick_ms));
        let are_few = room.game().uncopied().is_some_and(|records| {
            (1..AHEAD_EVENTS_MAX / 4).contains(&records.events()) && (records.len() as u64) < AHEAD_BYTES_MAX / 4
        });
        is_near
            && tick_ms == self.next_tick_ms
            && are_few
            && self.inputs.is_empty()
            && self.caused.is_empty()
            && self.swap.is_none()
            && self.next_wake_ms(now_ms).is_none_or(|wake_ms| wake_ms > now_ms)
            && self.busy < Duration::from_millis(HEARS_WITHIN_MS)
            && room.is_quiet()
    }

    fn wake(&mut self, moment: Moment, room: &mut Room, io: &dyn PrimaryIo) {
        let now_ms = moment.now_ms;
        let busy_ms = std::mem::take(&mut self.busy).as_millis() as u64;
        if busy_ms >= HEARS_WITHIN_MS {
            self.deaf_ms = now_ms.saturating_sub(busy_ms)..now_ms + HEARS_WITHIN_MS;
        }
        let is_excused = |wake_ms| self.deaf_ms.contains(&wake_ms) && self.deaf_ms.contains(&now_ms);
        if self
            .owner
            .next_wake_ms()
            .is_some_and(|wake_ms| now_ms >= wake_ms && !is_excused(wake_ms))
        {
            self.step(moment, Input::Wake, room, io);
        }
        if let Some(moving) = &mut self.moving
            && moving.until_ms.take_if(|until_ms| now_ms >= *until_ms).is_some()
        {
            let given_up = Input::Gone(moving.to.clone());
            self.step(moment, given_up, room, io);
        }
        let has_backup = self.owner.configuration().backup.is_some();
        self.refresh.has_memory(room.game().memory_bytes());
        if has_backup && self.refresh_due_ms().is_some_and(|due_ms| now_ms >= due_ms) {
            self.step(moment, Input::Refresh, room, io);
        }
        self.first_backup_by_ms.take_if(|_| has_backup);
        if let Some(by_ms) = self.first_backup_by_ms.as_mut().filter(|by_ms| now_ms >= **by_ms) {
            (*by_ms, self.begins_alone_by_ms) = (now_ms + FIRST_BACKUP_WITHIN_MS, now_ms + PROMPTLY_MS);
            io.ask_row(room.id(), None);
        }
    }

    fn step(&mut self, moment: Moment, input: OwnerInput, room: &mut Room, io: &dyn PrimaryIo) {
        let (match_id, mut found) = (room.id(), None);
        let is_refresh = matches!(input, Input::Refresh);
        if let (Input::Answer { from, answer }, Some(last)) = (&input, &mut self.last_snapshot)
            && let Answer::Has { image, .. } = answer.answer
        {
            last.acknowledged(from, image);
        }
        self.owner.step(moment, input, &mut self.effects);
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Append { to, epoch, batch } => {
                    let Batch {
                        after,
                        up_to,
                        records: changes,
                    } = batch;
                    let body = ReplicationBody::Append { after, up_to, changes };
                    io.send(&to, Replication { match_id, epoch, body });
                }
                Effect::SendImage { to, epoch, at } => {
                    if let Some(captured) = room.capture_room(moment.now_ms) {
                        // Nobody waits for a refresh. Any other snapshot is whole, so that it cannot fail to fit.
                        let last = self.last_snapshot.take().filter(|_| is_refresh);
                        let (last, known) = LastSnapshot::follow(last, &to, at);
                        self.last_snapshot = Some(last);
                        io.send_snapshot(&to, (match_id, epoch, at), captured, known);
                    }
                    self.refresh =
                        RefreshSchedule::after(moment.now_ms, room.game().base_bytes(), room.game().memory_bytes());
                }
                Effect::Yield { ref to, epoch, last } | Effect::Exchange { ref to, epoch, last } => {
                    if let Some(moving) = &mut self.moving {
                        moving.yielded_ms = Some(moment.now_ms);
                        let keeps_copy = matches!(effect, Effect::Exchange { .. })
                            && room
                                .capture_room(moment.now_ms)
                                .is_some_and(|captured| io.keep_copy(to, match_id, epoch + 1, captured));
                        let body = ReplicationBody::Yield {
                            last,
                            cause: moving.cause,
                            keeps_copy,
                        };
                        io.send(to, Replication { match_id, epoch, body });
                    }
                }
                Effect::Clear { up_to } => (self.cleared, self.held_since_ms) = (up_to, None),
                Effect::Swap(swap) => self.swap = Some(swap),
                Effect::ReadRow => io.ask_row(match_id, None),
                Effect::FindBackup { except } => {
                    let budgets = room.game().usage().budgets;
                    let memory = budgets.iter().find(|budget| budget.name == "memory_bytes");
                    let bytes = memory
                        .filter(|_| room.epoch() > rookery_ownership::row::FIRST_EPOCH)
                        .map_or(0, |memory| memory.used);
                    // Of a package's large memory, a copy needs only the pages that the match has written.
                    let image = room.game().history().and_then(|history| history.image());
                    let image = image.filter(|_| bytes > rookery_runtime::wasm::Limits::default().memory_bytes);
                    let bytes = image.map_or(bytes, |image| image.resident_bytes());
                    found = Some(io.find_backup(room.game().part().start().digest, bytes, except.as_ref()));
                }
                Effect::Stayed => self.moving = None,
                Effect::Stop => self.is_stopped = true,
            }
        }
        match found {
            Some(BackupChoice::Node(node)) => self.step(moment, Input::Found(Some(node)), room, io),
            Some(BackupChoice::Nobody) => {
                self.first_backup_by_ms = None;
                self.step(moment, Input::Found(None), room, io);
            }
            Some(BackupChoice::Unknown) | None => {}
        }
    }

    /// Passes frames cleared for sending to `send`, and cleared effects to `out`. `send` returns whether the transport took the frame.
    pub fn send_cleared(
        &mut self,
        pass: Pass,
        room: &mut Room,
        mut send: impl FnMut(&NodeLife, DownFrame) -> bool,
        out: &mut Vec<RoomEffect>,
    ) {
        if pass.is_frozen || self.awaits_first_backup() || !self.owner.may_speak(pass.moment) {
            return;
        }
        while let Some((_, held)) = self.held.pop_front_if(|(place, _)| *place <= self.cleared) {
            match held {
                Held::Frame(gateway, frame) => {
                    let (stream, prev, epoch) = (frame.stream, frame.prev, room.epoch());
                    if !send(&gateway, DownFrame { epoch, ..frame }) {
                        room.frame_refused(&gateway, stream, prev);
                        let follows = |held: &Held| matches!(held, Held::Frame(to, next) if *to == gateway && next.stream == stream);
                        self.held.retain(|(_, held)| !follows(held));
                    }
                }
                Held::Effect(
                    write @ (RoomEffect::Perform { .. } | RoomEffect::FinalState(_) | RoomEffect::Over(_)),
                ) => {
                    self.writes.push(write);
                }
                Held::Effect(effect) => out.push(effect),
            }
        }
        // The row ends last: from then on the backup would acknowledge nothing.
        let ends_early = room.match_end().is_some() && !self.held.is_empty();
        if !self.owner.is_swapping() && !ends_early {
            out.append(&mut self.writes);
        }
        if !self.held.is_empty() {
            self.held_since_ms.get_or_insert(pass.moment.now_ms);
        }
    }
}

/// Creates the owner's replication state machine for a room whose database row names `backup`.
fn machine(room: &Room, backup: Option<NodeLife>, executed: u64) -> Owner<NodeLife, Changes> {
    let config = room.config();
    let configuration = Configuration {
        epoch: config.epoch,
        owner: NodeLife {
            name: config.node.clone(),
            generation: config.generation,
        },
        backup,
    };
    let keeps = match config.backups {
        BackupRule::Wanted => Keeps::Backup,
        BackupRule::NotWanted | BackupRule::Impossible => Keeps::Nothing,
    };
    Owner::new(configuration, executed, keeps)
}

/// Estimates how many bytes of a backup's memory these changes take.
fn size_of_changes(changes: &Changes) -> usize {
    let streams = changes.room.iter().flat_map(|room| &room.streams);
    let seats: usize = streams.map(|(stream, _)| size_of_val(stream.seats.as_slice())).sum();
    size_of::<Batch<Changes>>() + changes.journal.len() + seats
}
