//! The main loop of one executor thread: it runs the thread's rooms, schedules their wake-ups and sends their output.
//!
//! This file has the pass (one iteration of the loop), stepping a room, and sending its results. The files of `worker/` have the other
//! methods of [`Worker`]: `commands` (handling commands), `pausing` (frozen matches, and matches whose lease has lapsed), `giving_way`
//! (long guest calls), `away` (moving matches to a slow thread and back), `replicating` (matches with a replica on another node), `writes`
//! (effects, and the match's end after them), `steps` (inputs that wait for a tick without waking the thread). `metering` charges mods.
//! `groups` decides which matches tick together. `worker_cell` has the thread and the task that run a worker.

mod away;
mod commands;
mod giving_way;
mod groups;
mod meter;
mod metering;
pub(super) mod owned;
mod parking;
mod pausing;
mod replica_state;
mod replicating;
mod steps;
mod tallies;
mod versions;
mod wakes;
mod whole_recording;
pub(super) mod worker_cell;
mod writes;

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use rookery_config::Quota;
use rookery_protocol::MatchId;
use rookery_protocol::peer::{Down, DownFrame};
use rookery_runtime::prefetch::Region;
use rookery_runtime::wasm::cpu_time::thread_cpu_time;
use rookery_runtime::wasm::give_way::GIVE_WAY_AFTER;

use self::away::{AWAY_FOR, Away};
use self::groups::Groups;
use self::meter::Meter;
use self::owned::Owned;
use self::tallies::Tallies;
use self::wakes::Wakes;
use self::worker_cell::WorkerCell;
use super::callbacks::Callbacks;
use super::command::{Command, ControlCommand, EachMatch};
use super::id_map::IdMap;
use super::shard::{Shard, Threads};
use crate::fence::{Fence, Holds};
use crate::room::{COST_FREE, Room, RoomEffect};
use crate::throttle::CutOn;

/// How many commands the worker handles between two checks for due wake-ups.
const SLICE: usize = 64;

/// How many due rooms are prefetched into the CPU cache at once.
const PREFETCHED: usize = 16;

/// The most commands that the worker handles before it sends their results.
const PASS: usize = 1_024;

/// The time slice (turn) after which a worker runs due wake-ups and sends results. With short guest calls, `PASS` is reached first. A call
/// that runs so long that the other matches move to a new thread fills a whole turn. So their ticks wait for one such call, not for all
/// queued ones.
const TURN: Duration = Duration::from_millis(4);

/// The longest step of a room that still counts as brief, so that a tokio task may run it instead of the worker's thread. Most steps take
/// microseconds. A step followed by a new base snapshot takes half a millisecond.
const BRIEF: Duration = Duration::from_millis(2);

/// After a step longer than `BRIEF`, all work runs on the worker's own thread for this long, and none in a tokio task.
const NOT_BRIEF_FOR: Duration = Duration::from_secs(1);

/// The most queued commands that a tokio task handles without waking the worker's thread. Each takes about 2 µs.
const BRIEF_COMMANDS: usize = 256;

/// Whether one iteration of the worker's loop handled any commands, apart from due wake-ups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Did {
    Commands,
    Nothing,
}

/// The kind of thread on which a worker runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// An ordinary thread with this index. Each match has one such thread as its home.
    Home(usize),
    /// The slow thread with this index, which runs matches whose guest calls take long.
    Slow(usize),
    /// A thread that only finishes a long guest call of this match. Its other matches have moved to a new thread.
    Aside(MatchId),
}

impl Place {
    fn is_slow(self) -> bool {
        matches!(self, Self::Slow(_))
    }

    /// The index of the queue (lane) for a match's frames. It is always its home thread's, so frames stay in order wherever the match runs.
    fn lane(self, match_id: MatchId, threads: &Threads) -> usize {
        match self {
            Self::Home(number) => number,
            Self::Slow(_) | Self::Aside(_) => threads.home_number(match_id),
        }
    }
}

/// The state of one thread.
pub(super) struct Worker {
    place: Place,
    /// Whether a message that did not come from a room's flush is queued for the local gateway, and still has to be delivered.
    flush_due: bool,
    /// The last reading of the clock, since `clock_start`.
    clock: Duration,
    /// When the current time slice (see `TURN`) began, measured from `clock_start`.
    turn_began: Duration,
    threads: Arc<Threads>,
    /// This thread's shared state: its inbox and the listings of its matches.
    shard: Arc<Shard>,
    callbacks: Arc<dyn Callbacks>,
    fence: Fence,
    /// Whether the node's lease held at the fence's last check. It is checked once per loop iteration, and before anything is sent.
    lease: Holds,
    /// How many of this thread's rooms may send only while the node's lease holds.
    leased: usize,
    clock_start: Instant,
    rooms: Vec<Option<Box<Owned>>>,
    free: Vec<usize>,
    by_id: IdMap<usize>,
    tallies: Tallies,
    /// The matches whose home is this thread, but which currently run on another, usually a slow thread.
    away: IdMap<Away>,
    /// The slots of rooms that move to a slow thread as soon as the current command is done.
    leaving: Vec<usize>,
    wakes: Wakes,
    groups: Groups,
    dirty: Vec<usize>,
    effects: Vec<RoomEffect>,
    /// Commands taken from the inbox but not handled yet. The remaining work of a loop iteration is kept here and in `every`, not on the
    /// stack, because another thread may have to continue it.
    taken: VecDeque<Command>,
    /// The command that is currently being applied to every match, and the next slot to apply it to.
    every: Option<(Arc<EachMatch>, usize)>,
    /// The cell that holds this worker between loop iterations. Set only for a home thread's worker, as is `stand_in`, the empty worker
    /// that replaces it during a guest call.
    worker_cell: Weak<WorkerCell>,
    stand_in: Option<Box<Worker>>,
    /// Until this time, all work runs on the worker's own thread and none in a tokio task, because a recent step took long.
    brief_from: Duration,
}

impl Worker {
    pub(super) fn new(
        place: Place,
        threads: Arc<Threads>,
        callbacks: Arc<dyn Callbacks>,
        fence: Fence,
        clock_start: Instant,
    ) -> Self {
        let shard = match place {
            Place::Home(number) => &threads.homes()[number],
            Place::Slow(number) => &threads.slow[number],
            Place::Aside(_) => &Arc::default(),
        };
        Self {
            place,
            flush_due: false,
            clock: Duration::ZERO,
            turn_began: Duration::ZERO,
            shard: Arc::clone(shard),
            threads,
            callbacks,
            fence,
            lease: Holds::ForAll,
            leased: 0,
            clock_start,
            rooms: Vec::new(),
            free: Vec::new(),
            by_id: IdMap::default(),
            tallies: Tallies::default(),
            away: IdMap::default(),
            leaving: Vec::new(),
            wakes: Wakes::default(),
            groups: Groups::default(),
            dirty: Vec::new(),
            effects: Vec::new(),
            taken: VecDeque::new(),
            every: None,
            worker_cell: Weak::new(),
            stand_in: None,
            brief_from: Duration::ZERO,
        }
    }

    /// Whether the worker's thread has a low priority and exists only while it has matches. True for slow threads and mods' threads.
    fn is_low(&self) -> bool {
        self.place.is_slow() || matches!(self.place, Place::Home(number) if self.threads.is_for_mods(number))
    }

    /// Reads the clock. Its value stays the same until the next reading, so each call is measured from the end of the one before.
    fn read_clock(&mut self) {
        self.clock = self.clock_start.elapsed();
    }

    /// Runs one loop iteration on the caller's thread while the worker's own sleeps, since waking it costs more than most guest calls.
    /// Returns false if it must be woken: after a long call or base snapshot, with many commands queued, or if it is a slow thread.
    pub(super) fn pass_briefly(&mut self) -> bool {
        let is_brief = !self.is_low()
            && self.clock_start.elapsed() >= self.brief_from
            && self.shard.inbox.lock().len() <= BRIEF_COMMANDS;
        if !is_brief {
            return false;
        }
        self.pass();
        // If more has come meanwhile the thread goes on; and it must not sleep longer than until the next wake-up.
        self.may_sleep() && self.next_wake_us() >= self.shard.sleeps_until_us.load(Ordering::Acquire)
    }

    /// Runs one iteration of the worker's loop: wakes the rooms that are due, handles the inbox, and sends the results.
    pub(super) fn pass(&mut self) -> Did {
        if self.taken.is_empty() {
            let mut taken = Vec::from(std::mem::take(&mut self.taken));
            std::mem::swap(&mut taken, &mut *self.shard.inbox.lock());
            self.taken = taken.into();
        }
        self.read_clock();
        self.turn_began = self.clock;
        self.check_fence();
        // A pass in which a call gave way has not sent its results, and the next call may take as long.
        if !self.dirty.is_empty() {
            self.flush();
        }
        self.continue_every();
        self.send_away();
        self.take_steps();
        self.run_due();
        let did = if self.taken.is_empty() {
            Did::Nothing
        } else {
            Did::Commands
        };
        if did == Did::Commands {
            self.handle_taken();
            self.run_due();
        }
        self.flush();
        did
    }

    /// Carries out commands in order. Between them, due wake-ups run and results are sent.
    fn handle_taken(&mut self) {
        for index in 0.. {
            if self.taken.is_empty() {
                return;
            }
            if index % SLICE == SLICE - 1 || self.is_turn_over() {
                self.read_clock();
                self.run_due();
            }
            if index % PASS == PASS - 1 || self.is_turn_over() {
                self.flush();
            }
            if let Some(command) = self.taken.pop_front() {
                self.handle(command);
            }
        }
    }

    /// Whether the current time slice (`TURN`) is used up, according to the last clock reading.
    fn is_turn_over(&self) -> bool {
        self.clock.saturating_sub(self.turn_began) >= TURN
    }

    /// Marks the worker as asleep, so the next command wakes it. Returns false and stays awake if a command or stop request has arrived.
    fn may_sleep(&self) -> bool {
        self.shard.asleep.store(true, Ordering::Release);
        let waits = !self.shard.inbox.lock().is_empty() || self.shard.stop.load(Ordering::Acquire);
        if waits {
            self.shard.asleep.store(false, Ordering::Release);
        }
        !waits
    }

    /// When the first wake-up is due, on the worker's clock. Wake-ups fall on whole milliseconds (see [`Owned`]), so the thread wakes once
    /// for all that share a millisecond. It sleeps at most 1,000 times a second, however many matches there are.
    fn next_wake_us(&self) -> u64 {
        self.wakes.first_us().unwrap_or(u64::MAX)
    }

    /// Wakes the due rooms in order of their wake-up times, until the time slice is used up, but at least one. The caller must have just
    /// read the clock. Each step reads it again when it ends.
    fn run_due(&mut self) {
        for woken in 0.. {
            let now_us = self.clock.as_micros() as u64;
            if woken > 0 && self.is_turn_over() {
                return;
            }
            if woken % PREFETCHED == 0 && self.next_wake_us() <= now_us {
                self.prefetch_due(now_us);
            }
            let Some((due_us, slot)) = self.wakes.pop_due(now_us) else {
                return;
            };
            let owned = match self.rooms.get_mut(slot) {
                Some(Some(owned)) if owned.wake_us == Some(due_us) => owned,
                Some(_) | None => continue,
            };
            owned.wake_us = None;
            self.rest_in_debt(slot);
            self.apply_held(slot);
            let waits = |owned: &Owned| owned.is_paused(|| self.lease) || owned.is_blocked() || owned.is_leaving;
            if self.rooms[slot].as_deref().is_some_and(waits) {
                // Only its replication goes on. The room's own wake-up is set again when it continues.
                self.touch(slot);
            } else {
                let (clock_start, until) = (self.clock_start, self.clock + TURN);
                let has_time = || clock_start.elapsed() < until;
                self.step_room(slot, |room, now_ms, out| room.wake(now_ms, has_time, out));
                self.apply_deferred(slot);
            }
            self.send_away();
        }
    }

    /// Prefetches the next due rooms into the CPU cache: first the rooms themselves, then the memory that they point to.
    fn prefetch_due(&mut self, now_us: u64) {
        let due = || self.wakes.due(now_us).take(PREFETCHED);
        due()
            .filter_map(|slot| self.rooms.get(slot)?.as_deref())
            .for_each(|owned| Region::of(owned).prefetch());
        let mut rooms = [[Region::default(); 3]; PREFETCHED];
        for (regions, slot) in rooms.iter_mut().zip(due()) {
            if let Some(Some(owned)) = self.rooms.get_mut(slot) {
                *regions = owned.room.regions();
            }
        }
        // Those of one kind in a row, so that the processor walks the page tables of several guests at once.
        for kind in 0..3 {
            rooms.iter().for_each(|regions| regions[kind].prefetch());
        }
    }

    /// Marks a room as dirty, so that it is flushed at the end of this loop iteration.
    fn touch(&mut self, slot: usize) {
        if let Some(Some(owned)) = self.rooms.get_mut(slot)
            && !std::mem::replace(&mut owned.dirty, true)
        {
            self.dirty.push(slot);
        }
    }

    /// Finishes what the room's last event has caused, then steps the room and performs the effects.
    #[cfg_attr(test, track_caller)]
    fn finish_and_step<T>(
        &mut self,
        slot: usize,
        step: impl FnOnce(&mut Room, u64, &mut Vec<RoomEffect>) -> T,
    ) -> Option<T> {
        self.step_room(slot, |room, now_ms, out| {
            room.finish_busy(now_ms, out);
            step(room, now_ms, out)
        })
    }

    /// Runs `step` on a room, which may still be busy with its last event, and performs the effects. Use it only for steps that cause no
    /// match event, or that continue the unfinished work. All others use [`Worker::finish_and_step`].
    #[cfg_attr(test, track_caller)]
    fn step_room<T>(&mut self, slot: usize, step: impl FnOnce(&mut Room, u64, &mut Vec<RoomEffect>) -> T) -> Option<T> {
        let began = self.clock;
        let mut owned = self.rooms.get_mut(slot)?.take()?;
        let now_ms = owned
            .suspended_at_ms()
            .unwrap_or_else(|| owned.match_ms(began.as_micros() as u64));
        let mut effects = std::mem::take(&mut self.effects);
        let (work, meter) = (owned.work(), Meter::of(owned.tenancy.as_deref()));
        let result = self.giving_way(slot, &mut owned, |room| step(room, now_ms, &mut effects));
        let owned = self.rooms[slot].insert(owned);
        if !owned.dirty {
            owned.dirty = true;
            self.dirty.push(slot);
        }
        let counts = owned.room.take_counts();
        self.clock = self.clock_start.elapsed();
        let mut cpu = counts.cpu;
        if counts.events > 0 {
            let took = self.clock - began;
            self.tallies.count(owned.tally, &counts, took / counts.events as u32);
            if let Some(replicating) = &mut owned.replicating {
                replicating.primary.took(took);
            }
            if owned.room.took(took) {
                let (since, cpu_before) = (self.clock, thread_cpu_time());
                owned.room.renew_base();
                cpu += thread_cpu_time().saturating_sub(cpu_before);
                // This time must not count for the next event.
                self.clock = self.clock_start.elapsed();
                owned.room.base_took(self.clock - since);
            }
            let ended_ms = owned.match_ms(self.clock.as_micros() as u64);
            if counts.tick_late_ms.is_some() {
                owned.room.tick_took(ended_ms, self.clock - began);
                if owned.room.pace_rule().is_some() {
                    self.groups.ticked(&mut owned.phase, began, took);
                }
            }
            if counts.cut_cost > Duration::ZERO {
                let module = owned.room.game().part().start().digest;
                // A short call that throws is cheap, and only to undo it takes long. That counts as any long call does.
                let was_long = counts.cpu > COST_FREE;
                let on = match was_long && !self.place.is_slow() {
                    true => CutOn::Ordinary,
                    false => CutOn::Slow,
                };
                let rest = self.threads.throttle().add(module, counts.cut_cost, on, self.clock);
                owned.room.throttle(ended_ms, rest);
                self.tallies.rested(owned.tally, rest);
                if was_long {
                    owned.away_until = Some(self.clock + AWAY_FOR);
                }
                cpu = cpu.max(counts.cut_cost);
            }
        }
        owned.hold(now_ms, &mut effects);
        if counts.cut_cost > Duration::ZERO || cpu > GIVE_WAY_AFTER || matches!(self.place, Place::Aside(_)) {
            self.after_long_step(slot, work, cpu);
        }
        if self.clock - began > BRIEF {
            self.brief_from = self.clock + NOT_BRIEF_FOR;
        }
        if !effects.is_empty() {
            self.perform(slot, &mut effects);
        }
        self.effects = effects;
        if let Some(meter) = meter {
            self.charge(slot, meter);
            self.rest_in_debt(slot);
        }
        Some(result)
    }

    fn perform(&mut self, slot: usize, effects: &mut Vec<RoomEffect>) {
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let (match_id, epoch) = (owned.room.id(), owned.room.epoch());
        for effect in effects.drain(..) {
            if matches!(effect, RoomEffect::WriteLog(_))
                && let Some(unix_ms) = owned.room.quiet_until_unix_ms()
            {
                self.callbacks.keep_time_until(unix_ms);
            }
            match effect {
                RoomEffect::Perform { id, effect } => owned.writes.push(id, effect),
                RoomEffect::Forget { before } => self.callbacks.forget_effects(match_id, before),
                RoomEffect::FinalState(saved) => owned.writes.save_last(saved),
                RoomEffect::WriteLog(write) => self.callbacks.write_log(match_id, epoch, write),
                RoomEffect::GiveUp => {
                    // Under any epoch that this room may get meanwhile.
                    let command = Command::Control(match_id, ControlCommand::Drop { epoch: u64::MAX });
                    self.threads.home_of(match_id).push_always(command);
                }
                RoomEffect::Summon { name } => self.callbacks.summon_zone(match_id, name),
                RoomEffect::Find { name } => self.callbacks.find_match(match_id, name),
                // Dropped while the match is paused: the room resends them when it continues.
                RoomEffect::Mail(_) | RoomEffect::Receipt { .. } | RoomEffect::Arrived { .. }
                    if owned.is_paused(|| self.fence.holds()) => {}
                RoomEffect::Mail(message) => {
                    if let Some(tenancy) = &owned.tenancy {
                        tenancy
                            .of()
                            .modder()
                            .charge(Quota::Traffic, rookery_protocol::peer::encode(&message).len() as u64);
                    }
                    let number = message.number;
                    if self.callbacks.send_mail(*message) {
                        owned.room.mail_routed(number);
                    }
                }
                RoomEffect::Receipt { to, receipt } => self.callbacks.send_receipt(&to, receipt),
                RoomEffect::Arrived { to, from, session } => {
                    let arrived = Down::Arrived {
                        target: match_id,
                        epoch,
                        from,
                        session,
                    };
                    // Lost if the queue is full: the room resends it.
                    self.flush_due = true;
                    let lane = self.place.lane(match_id, &self.threads);
                    self.callbacks.down(lane, &to, arrived);
                }
                RoomEffect::Over(match_end) => {
                    owned.hand_out_piece(&*self.callbacks);
                    if let Some(ended) = owned.room.for_returning_players() {
                        let now_ms = self.clock.as_millis() as u64;
                        self.threads.last_views.lock().keep(now_ms, match_id, ended);
                    }
                    owned.writes.end(match_end);
                }
                RoomEffect::Seated { player } => self.callbacks.player_seated(match_id, player),
                // Another node may own a paused match by now. The matchmaker asks again.
                RoomEffect::Reserved(_) if owned.is_paused(|| self.fence.holds()) => {}
                RoomEffect::Reserved(reply) => drop(reply.send(Ok(()))),
                RoomEffect::Log { level, line } => self.callbacks.log(match_id, owned.room.module(), level, line),
                RoomEffect::LogFor(visitor) => self.callbacks.log_for(match_id, visitor),
                RoomEffect::Trouble(trouble) => self.callbacks.trouble(match_id, owned.room.module(), &trouble),
                RoomEffect::Keep(taken) => self.callbacks.keep_recording(match_id, *taken),
                RoomEffect::RollBack => self.callbacks.roll_back(match_id),
                RoomEffect::Drowsy => self.callbacks.drowsy(match_id),
                RoomEffect::Failure(failure) => self.callbacks.call_failed(match_id, owned.room.module(), &failure),
            }
        }
    }

    fn slot(&self, match_id: MatchId) -> Option<usize> {
        self.by_id.get(&match_id).copied()
    }

    /// Sends the frames of all rooms that were stepped, updates their listings, and sets their next wake-ups.
    fn flush(&mut self) {
        if self.dirty.is_empty() {
            if std::mem::take(&mut self.flush_due) {
                self.deliver_sent();
            }
            self.turn_began = self.clock;
            return;
        }
        self.flush_due = false;
        self.begin_sending();
        let mut dirty = std::mem::take(&mut self.dirty);
        dirty.drain(..).for_each(|slot| self.flush_room(slot));
        self.dirty = dirty;
        self.deliver_sent();
        self.read_clock();
        self.turn_began = self.clock;
    }

    /// Publishes the metrics and rechecks the node's lease. Called before a loop iteration sends any frames.
    fn begin_sending(&mut self) {
        // Nobody has heard of an event that is not counted yet.
        self.tallies.publish();
        // This is the moment of sending, so the fence is checked again, whatever it was when the frames were made.
        self.check_fence();
    }

    fn flush_room(&mut self, slot: usize) {
        let meter = self
            .rooms
            .get(slot)
            .and_then(|owned| Meter::of(owned.as_ref()?.tenancy.as_deref()));
        self.send_results(slot);
        if let Some(meter) = meter {
            self.charge(slot, meter);
        }
    }

    fn send_results(&mut self, slot: usize) {
        // Before the frames: a player who hears that they have left must not be led back.
        if let Some(Some(owned)) = self.rooms.get_mut(slot)
            && let Some(holds) = owned.room.take_holds()
        {
            self.threads.seats.lock().set(owned.room.id(), holds);
        }
        self.write_log(slot);
        self.flush_replicated(slot);
        self.write(slot);
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        owned.dirty = false;
        let (now_us, callbacks) = (self.clock.as_micros() as u64, &self.callbacks);
        if owned.room.is_piece_due() {
            owned.hand_out_piece(&**callbacks);
        }
        if owned.is_paused(|| self.lease) {
            return self.set_wake(slot, None);
        }
        let lane = self.place.lane(owned.room.id(), &self.threads);
        let home = &self.threads.homes()[lane];
        let is_alone = owned.replicating.is_none();
        if is_alone {
            owned
                .room
                .flush(|gateway, frame: DownFrame| callbacks.down(lane, gateway, Down::Frame(frame)));
        }
        if owned.room.is_open() {
            owned.update_listing(home, &**callbacks);
        }
        let is_done = is_alone && owned.room.is_done(owned.match_ms(now_us));
        if is_done && owned.writes.is_end_written() {
            self.remove(slot);
            return;
        }
        // A room that is done only waits for answers of the store.
        let mut wake_us = owned.next_wake_us().filter(|_| !is_done || !owned.deferred.is_empty());
        if self.place.is_slow()
            && let Some(until) = owned.away_until
        {
            if until <= self.clock {
                owned.away_until = None;
                home.push_always(Command::MayReturn(owned.room.id()));
            } else {
                let until_us = until.as_micros() as u64 + 1;
                wake_us = Some(wake_us.map_or(until_us, |wake_us| wake_us.min(until_us)));
            }
        }
        self.set_wake(slot, wake_us);
    }

    /// Schedules a room's next wake-up at `wake_us`, or earlier if its replication needs that.
    fn set_wake(&mut self, slot: usize, wake_us: Option<u64>) {
        self.announce(slot, wake_us.is_some());
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        let now_us = self.clock.as_micros() as u64;
        let wake_us = replicating::wake_us(owned, now_us, wake_us);
        // A room that has more to do than fits into a turn goes behind all rooms that are due: its delay must not become theirs.
        let wake_us = wake_us.map(|wake_us| wake_us.max(now_us));
        if wake_us != owned.wake_us {
            owned.wake_us = wake_us;
            if let Some(wake_us) = wake_us {
                self.wakes.push(wake_us, slot);
            }
        }
    }

    /// Tells this node's own gateway to process the messages that were queued for it.
    fn deliver_sent(&self) {
        match self.place {
            Place::Home(lane) => self.callbacks.flushed(lane),
            Place::Slow(_) | Place::Aside(_) => {
                (0..self.threads.homes().len()).for_each(|lane| self.callbacks.flushed(lane))
            }
        }
    }

    /// Adds a room to this thread, and returns its slot.
    fn add_room(&mut self, owned: Box<Owned>) -> usize {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.rooms.push(None);
            self.rooms.len() - 1
        });
        self.leased += usize::from(owned.room.config().leased);
        self.by_id.insert(owned.room.id(), slot);
        self.rooms[slot] = Some(owned);
        slot
    }

    fn take_room(&mut self, slot: usize) -> Option<Box<Owned>> {
        self.announce(slot, false);
        let owned = self.rooms.get_mut(slot)?.take()?;
        self.leased -= usize::from(owned.room.config().leased);
        self.by_id.remove(&owned.room.id());
        self.tallies.left(owned.tally);
        self.free.push(slot);
        Some(owned)
    }

    /// Removes a match from this thread, and from the listings.
    fn remove(&mut self, slot: usize) {
        let Some(mut owned) = self.take_room(slot) else { return };
        if let Some(replicating) = owned.replicating.take() {
            replicating.removed(owned.match_ms(self.clock.as_micros() as u64), &*self.callbacks);
        }
        let match_id = owned.room.id();
        owned.hand_out_piece(&*self.callbacks);
        self.callbacks.recording_ended(match_id);
        self.threads
            .seats
            .lock()
            .remove(self.clock.as_millis() as u64, match_id);
        let home = self.threads.home_of(match_id);
        if home.listings().remove(&match_id).is_some() {
            self.callbacks.match_gone(match_id);
        }
        home.ending().remove(&match_id);
        home.owned.fetch_sub(1, Ordering::Relaxed);
        self.tallies.owned(owned.tally).dec();
        if self.place.is_slow() {
            home.push_always(Command::MayReturn(match_id));
        }
        owned.room.into_game().retire();
    }
}
