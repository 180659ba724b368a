//! Handles a worker's commands: those for a room, which may have to be queued, and those for the thread itself.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rookery_base::metrics::ModuleMetrics;
use rookery_mods::Tenancy;
use rookery_mods::reach::Grant;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::Down;
use rookery_protocol::peer::insight::HeldState;
use rookery_protocol::{MatchId, NodeLife};
use rookery_runtime::matches::machine::Match;
use rookery_runtime::matches::part::HostPart;

use super::Worker;
use super::meter::Meter;
use super::owned::Owned;
use super::versions::cannot_upgrade;
use crate::executor::command::{Command, ControlCommand, EachMatch, MailCommand, NodeEvent, RoomCommand, busy};
use crate::executor::new_match::{NewMatch, Origin, Restored};
use crate::primary::Primary;
use crate::room::{Room, RoomEffect, Writing};

/// The most commands queued for one room. Beyond this, messages that their senders will resend are dropped.
pub(super) const WAITING_MAX: usize = 4_096;

impl Worker {
    pub(super) fn handle(&mut self, command: Command) {
        let command = match &command {
            // Nearly always.
            Command::Room(..) if self.away.is_empty() => Some(command),
            _ => self.pass_on(command),
        };
        if let Some(command) = command {
            self.carry_out(command);
            self.send_away();
        }
    }

    fn carry_out(&mut self, command: Command) {
        match command {
            Command::Room(match_id, command) => self.route(match_id, command),
            Command::Step(step) => self.offer_step(step),
            Command::Control(match_id, command) => self.control(match_id, command),
            Command::Create { new, reply } => {
                let match_id = new.origin.start().match_id;
                let created = self.create(*new);
                if created.is_err() && self.place.is_slow() {
                    self.threads.home_of(match_id).push_always(Command::MayReturn(match_id));
                }
                let _ = reply.send(created);
            }
            Command::Every(command) => {
                self.pass_on_to_all(&command);
                self.every = Some((Arc::new(command), 0));
                self.continue_every();
            }
            Command::One(match_id, command) => {
                self.check_fence();
                if let Some(slot) = self.slot(match_id) {
                    self.each(slot, &command);
                }
            }
            Command::TakeIn(parcel) => self.take_in(*parcel),
            Command::MayReturn(match_id) => self.call_back(match_id),
            Command::GiveBack(match_id) => self.give_back(match_id),
            Command::GivenBack(match_id, parcel) => self.given_back(match_id, parcel),
        }
    }

    /// Continues applying the current command for all matches to the remaining slots, if such a command is in progress.
    pub(super) fn continue_every(&mut self) {
        let Some((command, _)) = self.every.clone() else { return };
        self.check_fence();
        while let Some((_, next)) = &mut self.every
            && *next < self.rooms.len()
        {
            let slot = std::mem::replace(next, *next + 1);
            self.each(slot, &command);
        }
        self.every = None;
    }

    /// Applies a command that addresses every match to the match in `slot`.
    fn each(&mut self, slot: usize, command: &EachMatch) {
        self.apply_held(slot);
        match command {
            EachMatch::Ownership(input) => self.ownership(slot, (**input).clone()),
            EachMatch::Node(event) => self.deliver(slot, RoomCommand::Node(event.clone())),
            EachMatch::ContentChanged { collection, key } => {
                // This is only a hint: a frozen match may miss it.
                let has_read = |owned: &Owned| {
                    owned.frozen.is_none()
                        && owned.suspended_ms.is_none()
                        && owned.room.has_read(collection)
                        && owned
                            .tenancy
                            .as_ref()
                            .is_none_or(|tenancy| tenancy.of().has(Grant::Content))
                };
                if self.rooms[slot].as_deref().is_some_and(has_read) {
                    self.finish_and_step(slot, |room, now_ms, out| {
                        room.content_changed(now_ms, collection, key, out);
                    });
                }
            }
            EachMatch::ResendMail => {
                let has_mail = |owned: &Owned| !owned.room.game().part().posted().is_empty();
                if self.rooms[slot].as_deref().is_some_and(has_mail) {
                    self.deliver(slot, RoomCommand::Mail(MailCommand::Resend));
                }
            }
            EachMatch::Save { begun } => {
                if self.save_last(slot) {
                    // Nobody may be waiting any more.
                    let _ = begun.send(());
                }
            }
            EachMatch::FindUnsaved { found } => {
                if let Some(room) = self.open_room(slot).filter(|room| room.has_unsaved_events()) {
                    let _ = found.send(room.id());
                }
            }
            EachMatch::Suspend { found } => {
                if let Some(to_park) = self.suspend(slot) {
                    let _ = found.send(to_park);
                }
            }
            EachMatch::HoldSeats => self.hold_seats(slot),
            EachMatch::Worlds(worlds) => {
                let owned = self.rooms[slot].as_deref();
                let owned = owned.filter(|owned| owned.frozen.is_none() && !owned.is_blocked());
                if let Some(room) = owned.map(|owned| &owned.room)
                    && let Some(rules) = room
                        .game()
                        .part()
                        .start()
                        .name
                        .as_deref()
                        .and_then(|name| worlds.of(name))
                    && room.differs_from(rules)
                {
                    self.finish_and_step(slot, |room, _, _| room.follow_world(rules));
                }
            }
            EachMatch::DoubtSaves => _ = self.step_room(slot, |room, _, _| room.doubt_saves()),
            EachMatch::Erase(player) => {
                if self.rooms[slot].as_deref().is_some_and(Owned::is_saved) {
                    self.step_room(slot, |room, _, _| room.erase(*player));
                }
            }
            EachMatch::SaveImage { wanted } => {
                if let Some(writing) = self.prepare_last_save(slot).filter(|_| !wanted.is_closed()) {
                    self.finish_and_step(slot, |room, now_ms, out| room.save_last_image(now_ms, writing, out));
                }
            }
            EachMatch::NotifyPaused { why } => self.notify_paused(slot, why),
            EachMatch::LeaseRestored => self.lease_restored(slot),
        }
    }

    /// Delivers a command to the room of this match, or answers it if the match is not here.
    pub(super) fn route(&mut self, match_id: MatchId, command: RoomCommand) {
        if let RoomCommand::Answer { epoch, id, .. } = command
            && !self.performed(match_id, epoch, id)
        {
            return;
        }
        match self.slot(match_id).filter(|slot| self.accepts(*slot, &command)) {
            // The lease has lapsed: the gateway keeps its numbered inputs, and resends them.
            Some(slot) if matches!(command, RoomCommand::Up { .. }) && self.is_lapsed(slot) => {}
            Some(slot) => self.deliver(slot, command),
            None => self.reject(match_id, command),
        }
    }

    /// Whether this match takes the command, now or later. If not, the command is answered as if the match were not here.
    fn accepts(&self, slot: usize, command: &RoomCommand) -> bool {
        let is_open = || self.rooms[slot].as_ref().is_some_and(|owned| owned.room.is_open());
        match command {
            RoomCommand::Up { .. } => is_open(),
            // Another node may own a paused match by now.
            RoomCommand::Mail(MailCommand::Message { .. }) => !self.is_paused(slot) && is_open(),
            RoomCommand::Mail(_)
            | RoomCommand::Answer { .. }
            | RoomCommand::Node(_)
            | RoomCommand::End { .. }
            | RoomCommand::Signal { .. }
            | RoomCommand::Reserve { .. }
            | RoomCommand::Kick { .. } => true,
        }
    }

    /// Whether the match is paused only because the node's lease has lapsed, and not because it is frozen.
    fn is_lapsed(&self, slot: usize) -> bool {
        self.is_paused(slot) && self.rooms[slot].as_ref().is_some_and(|owned| owned.frozen.is_none())
    }

    /// Answers a command for a match that is not here.
    fn reject(&mut self, match_id: MatchId, command: RoomCommand) {
        match command {
            RoomCommand::Up { from, up } => {
                let not_here = Down::NotHere {
                    target: match_id,
                    stream: up.stream,
                    epoch: 0,
                };
                // Lost if the queue is full: the gateway asks again.
                self.flush_due = true;
                let lane = self.place.lane(match_id, &self.threads);
                self.callbacks.down(lane, &from, not_here);
            }
            RoomCommand::Mail(MailCommand::Message { from, message }) => self.callbacks.mail_not_here(&from, &message),
            RoomCommand::End { reply, .. } | RoomCommand::Kick { reply, .. } => drop(reply.send(false)),
            // The match is over, or on another node: its owner there asks again.
            RoomCommand::Mail(_)
            | RoomCommand::Answer { .. }
            | RoomCommand::Node(_)
            | RoomCommand::Signal { .. }
            | RoomCommand::Reserve { .. } => {}
        }
    }

    /// Applies a command to a room, or queues it while the match is frozen or has to wait.
    pub(super) fn deliver(&mut self, slot: usize, command: RoomCommand) {
        self.apply_held(slot);
        let Some(Some(owned)) = self.rooms.get_mut(slot) else {
            return;
        };
        // The end of a match that its next owner is taking over would be confirmed, and then be lost.
        let is_end = matches!(command, RoomCommand::End { .. })
            && owned.suspended_ms.is_none()
            && owned.primary().and_then(Primary::yielded_ms).is_none();
        let has_to_wait = owned.has_to_wait(self.clock);
        let queue = match &mut owned.frozen {
            Some(frozen) => Some(frozen),
            // A match that is ended need not finish anything first.
            None if is_end => None,
            None if has_to_wait || !owned.deferred.is_empty() => Some(&mut owned.deferred),
            None => None,
        };
        if let Some(queue) = queue {
            if queue.len() < WAITING_MAX || !command.is_resent() {
                queue.push_back(command);
            }
            return;
        }
        self.apply(slot, command);
    }

    /// Applies a room's deferred commands, until the time slice is used up or the room has to wait again.
    pub(super) fn apply_deferred(&mut self, slot: usize) {
        while !self.is_turn_over() {
            let Some(Some(owned)) = self.rooms.get_mut(slot) else {
                return;
            };
            if owned.has_to_wait(self.clock) || owned.frozen.is_some() {
                return;
            }
            let Some(command) = owned.deferred.pop_front() else {
                return;
            };
            self.apply(slot, command);
        }
    }

    pub(super) fn apply(&mut self, slot: usize, command: RoomCommand) {
        match command {
            RoomCommand::Up { from, up } => self.apply_up(slot, &from, up, None),
            RoomCommand::Answer { id, answer, .. } => {
                self.finish_and_step(slot, |room, now_ms, out| room.answer(now_ms, id, answer, out));
            }
            RoomCommand::Mail(mail) => {
                self.finish_and_step(slot, |room, now_ms, out| match mail {
                    MailCommand::Message { from, message } => room.take_mail(now_ms, &from, *message, out),
                    MailCommand::Receipt { from, receipt } => room.receipt(now_ms, &from, receipt, out),
                    MailCommand::Found { name, found } => room.found(now_ms, &name, found, out),
                    MailCommand::TargetGone { to, absence } => room.target_gone(now_ms, to, absence, out),
                    MailCommand::NotReceived { number } => room.not_received(number),
                    MailCommand::Resend => room.resend_mail(now_ms, out),
                });
            }
            RoomCommand::Node(event) => {
                self.finish_and_step(slot, |room, now_ms, out| match event {
                    NodeEvent::Gone { node, generation } => room.gateway_gone(now_ms, &node, generation, out),
                    NodeEvent::LinkLost { node } => room.link_lost(&node),
                    NodeEvent::Writable { node } => room.writable(now_ms, &node, out),
                });
            }
            RoomCommand::End { reason, reply } => {
                let found = self.step_room(slot, |room, now_ms, out| room.end(now_ms, reason, out));
                let _ = reply.send(found.is_some());
            }
            RoomCommand::Kick { player, reason, reply } => {
                let found = self.finish_and_step(slot, |room, now_ms, out| room.kick(now_ms, player, &reason, out));
                let _ = reply.send(found.unwrap_or(false));
            }
            // The tickets may be in another match by now.
            RoomCommand::Reserve { reply, .. } if reply.is_closed() => {}
            RoomCommand::Reserve { reservation, reply } => {
                self.finish_and_step(slot, |room, now_ms, out| {
                    match room.reserve(now_ms, *reservation, out) {
                        Ok(()) => out.push(RoomEffect::Reserved(reply)),
                        Err(refusal) => drop(reply.send(Err(refusal))),
                    }
                });
            }
            // Nobody waits any more for a signal that was deferred for long, and its sender was told that it failed.
            RoomCommand::Signal { reply, .. } if reply.is_closed() => {}
            RoomCommand::Signal { data, reply } => {
                if let Some(called) = self.finish_and_step(slot, |room, now_ms, out| room.signal(now_ms, data, out)) {
                    let _ = reply.send(called);
                }
            }
        }
    }

    /// Handles a control command, which the worker itself carries out for one of its matches.
    fn control(&mut self, match_id: MatchId, command: ControlCommand) {
        let slot = self.slot(match_id).inspect(|slot| self.apply_held(*slot));
        let Some(command) = self.unless_swapping(slot, command) else {
            return;
        };
        match command {
            ControlCommand::Flush { reply } => {
                self.flush();
                let _ = reply.send(());
            }
            ControlCommand::Holds { reply } => drop(reply.send(slot.is_some())),
            ControlCommand::Footing { reply } => {
                let _ = reply.send(slot.and_then(|slot| Some(self.rooms[slot].as_ref()?.footing())));
            }
            ControlCommand::AwaitBackup { reply } => {
                if let Some(slot) = slot {
                    self.await_backup(slot, reply);
                }
            }
            ControlCommand::Ownership(input) => {
                if let Some(slot) = slot {
                    self.ownership(slot, *input);
                }
            }
            ControlCommand::Move { to, cause, reply } => {
                if let Some(slot) = slot {
                    self.begin_move(slot, to, cause, reply);
                }
            }
            ControlCommand::Open => {
                if let Some(slot) = slot {
                    self.open(slot);
                }
            }
            ControlCommand::LogWritten { epoch, lost } => {
                if let Some(slot) = slot {
                    self.log_written(slot, epoch, lost.as_deref());
                }
            }
            ControlCommand::Fenced { epoch } => {
                if let Some(slot) = slot {
                    self.fenced(slot, epoch);
                }
            }
            ControlCommand::EndWritten { epoch, commits } => {
                if let Some(slot) = slot {
                    self.end_written(slot, epoch, commits);
                }
            }
            ControlCommand::Freeze { reply } => {
                let _ = reply.send(slot.and_then(|slot| self.freeze(slot)));
            }
            ControlCommand::Parking(command) => {
                if let Some(slot) = slot {
                    self.parking(slot, command);
                }
            }
            ControlCommand::Thaw { epoch } => {
                if let Some(slot) = slot {
                    self.thaw(slot, epoch);
                }
            }
            ControlCommand::Upgrade { module, how, reply } => {
                let upgraded = slot.map(|slot| self.upgrade(slot, &module, how));
                let _ = reply.send(upgraded.unwrap_or_else(|| Err(cannot_upgrade())));
            }
            ControlCommand::SaveFor { module, reply } => {
                let saved = slot.map(|slot| self.save_for(slot, &module));
                let _ = reply.send(saved.unwrap_or_else(|| Err(cannot_upgrade())));
            }
            ControlCommand::Rollback { reply } => drop(reply.send(slot.and_then(|slot| self.rollback(slot)))),
            ControlCommand::Stay { why } => {
                if let Some(slot) = slot {
                    self.step_room(slot, |room, now_ms, out| room.stay(now_ms, why, out));
                }
            }
            ControlCommand::View { reply } => {
                let owned = slot.and_then(|slot| self.rooms[slot].as_mut());
                let _ = reply.send(owned.map(|owned| owned.view(self.clock)));
            }
            ControlCommand::State { reply } => {
                if let Some(room) = slot.and_then(|slot| self.open_room(slot)) {
                    let _ = reply.send(room.game().part().state().map(|state| HeldState {
                        snapshot: state.snapshot().into(),
                        step_bytes: state.sizes().iter().map(|size| size.step_bytes as u64).collect(),
                    }));
                }
            }
            ControlCommand::Capture { reply } => {
                let owned = slot.and_then(|slot| self.rooms[slot].as_mut());
                let _ = reply.send(owned.map(|owned| owned.room.capture()));
            }
            ControlCommand::BeginProfile { reply } => {
                if let Some(owned) = slot.and_then(|slot| self.rooms[slot].as_mut()) {
                    let _ = reply.send(match owned.room.begin_profile() {
                        Ok(true) => Ok(()),
                        Ok(false) => Err(Refusal::new(
                            ErrorCode::Unavailable,
                            "the match is being profiled already",
                        )),
                        Err(_) => Err(busy()),
                    });
                }
            }
            ControlCommand::EndProfile { reply } => {
                let owned = slot.and_then(|slot| self.rooms[slot].as_mut());
                let _ = reply.send(owned.and_then(|owned| owned.room.end_profile()));
            }
            ControlCommand::RecordingBuffer { order, reply } => {
                if let Some(slot) = slot {
                    self.order_recording(slot, order);
                }
                let _ = reply.send(());
            }
            ControlCommand::KeepRecording => {
                let owned = slot.and_then(|slot| self.rooms[slot].as_mut());
                if let Some(Ok(taken)) = owned.map(|owned| owned.room.capture()) {
                    self.callbacks.keep_recording(match_id, taken);
                }
            }
            ControlCommand::PlayerCount { reply } => {
                let room = slot.and_then(|slot| self.open_room(slot));
                let _ = reply.send(room.map(|room| room.game().part().human_count() as u32));
            }
            ControlCommand::Standing { player, reply } => {
                // Who has this answer relies on the index of seats and on the listing, which a match gets with its first flush.
                let owned = slot.and_then(|slot| self.rooms[slot].as_ref());
                if owned.is_some_and(|owned| owned.listing.is_none()) {
                    self.flush();
                }
                // A paused match may continue on another node by now: what is known of its players here may be out of date.
                let slot = slot.filter(|slot| !self.is_paused(*slot));
                let room = slot.and_then(|slot| self.open_room(slot));
                let _ = reply.send(room.map(|room| room.standing_of(player)));
            }
            ControlCommand::Vacancy { reply } => {
                let slot = slot.filter(|slot| !self.is_paused(*slot));
                let owned = slot.and_then(|slot| self.rooms[slot].as_ref());
                let owned = owned.filter(|owned| !owned.is_blocked());
                let _ = reply.send(owned.and_then(|owned| owned.room.vacancy()));
            }
            ControlCommand::Drop { epoch } => {
                let is_older = |owned: &Owned| owned.room.epoch() <= epoch;
                if let Some(slot) = slot
                    && self.rooms[slot].as_deref().is_some_and(is_older)
                {
                    self.drop_room(slot);
                }
            }
        }
    }

    /// The room in `slot`, if it is open: its database row says `running`, so it may send.
    fn open_room(&self, slot: usize) -> Option<&Room> {
        let owned = self.rooms[slot].as_ref();
        owned.map(|owned| &owned.room).filter(|room| room.is_open())
    }

    fn create(&mut self, new: NewMatch) -> Result<(), Refusal> {
        let NewMatch {
            module,
            origin,
            config,
            metrics,
            tenancy,
        } = new;
        let match_id = origin.start().match_id;
        if let Some(slot) = self.slot(match_id) {
            let epoch = self.rooms[slot].as_ref().map_or(0, |owned| owned.room.epoch());
            if epoch >= config.epoch {
                return Ok(());
            }
            // The room is of an earlier epoch: another node owned the match since, or this one starts it again.
            self.remove(slot);
        }
        let name = origin.start().module.clone();
        let mut from_image = None;
        let (mut part, load) = match origin {
            Origin::Copy {
                rebuilt,
                now_ms,
                backup,
            } => {
                let mut effects = Vec::new();
                let mut room = Room::rebuilt(now_ms, *rebuilt, config, &mut effects);
                if backup.is_some() {
                    // The backup's copy ends here.
                    room.begin_copying();
                }
                let slot = self.add_new(room, now_ms, metrics, tenancy);
                if let Some(owned) = &mut self.rooms[slot] {
                    owned.first_backup = backup.map(Box::new);
                }
                self.perform(slot, &mut effects);
                return Ok(());
            }
            Origin::Woken(mut woken) => {
                let now_ms = woken.room.game().part().now_ms();
                let slot = self.add_new(woken.room, now_ms, metrics, tenancy);
                self.touch(slot);
                self.perform(slot, &mut woken.effects);
                return Ok(());
            }
            Origin::Start(start) => (HostPart::new(*start), None),
            Origin::Image { image, part } => {
                from_image = Some(*image);
                (*part, None)
            }
            Origin::Saved(restored) => {
                let Restored {
                    why,
                    saved_by,
                    state,
                    part,
                    streams,
                } = *restored;
                (part, Some((why, saved_by, state, streams)))
            }
        };
        let (is_from_image, held_until_ms) = (from_image.is_some(), part.take_seat_hold());
        let meter = Meter::of(tenancy.as_ref());
        let game = match from_image {
            Some(image) => Match::from_base(&module, part, Some(image)),
            None => Match::restore(&module, part),
        };
        meter.inspect(|meter| meter.charge(tenancy.as_ref()));
        let game = game.map_err(|failure| {
            if failure.is_system_error {
                let message = "the node has no memory or mappings left for another match (vm.max_map_count)";
                tracing::error!(target = %match_id, module = name, error = %failure.message, "{message}");
                return Refusal::new(ErrorCode::Unavailable, message);
            }
            self.callbacks.not_created(match_id, &name, &failure);
            Refusal::new(ErrorCode::ModuleInvalid, "the match could not be created").with("reason", failure.message)
        })?;
        let now_ms = game.part().now_ms();
        let mut room = Room::new(game, config);
        room.continue_hold(now_ms, held_until_ms);
        let slot = self.add_new(room, now_ms, metrics, tenancy);
        let started = self
            .finish_and_step(slot, |room, now_ms, out| match load {
                None if is_from_image => {
                    room.resume_from_image();
                    Ok(())
                }
                None => room.start(now_ms, out),
                Some((why, saved_by, state, streams)) => {
                    room.take_streams(streams);
                    room.load(now_ms, why, saved_by, state, out)
                }
            })
            .unwrap_or_else(|| Err(busy()));
        if started.is_err() {
            self.remove(slot);
        }
        started
    }

    /// Adds a room that is new on this node. Its match's clock continues from `now_ms`.
    fn add_new(&mut self, mut room: Room, now_ms: u64, metrics: ModuleMetrics, tenancy: Option<Tenancy>) -> usize {
        if self.callbacks.is_recorded(room.game().module(), room.id()) {
            room.begin_recording();
        }
        self.read_clock();
        metrics.owned.inc();
        if self.threads.home_of(room.id()).owned.fetch_add(1, Ordering::Relaxed) == 0 {
            self.threads.first_match.notify_waiters();
        }
        let (tally, digest) = (
            self.tallies.of(room.module(), metrics),
            room.game().part().start().digest,
        );
        let mut owned = Owned::new(room, self.clock.as_micros() as u64, now_ms, tally);
        owned.tenancy = tenancy.map(Box::new);
        if owned.room.pace_rule().is_some() && owned.room.game().part().human_count() == 0 {
            owned.phase = self.groups.join(owned.phase, self.clock);
        }
        if self.place.is_slow() {
            let suspected_until = self.threads.throttle().suspected_until(digest, self.clock);
            owned.away_until = Some(suspected_until.unwrap_or(self.clock));
        }
        self.add_room(Box::new(owned))
    }

    fn open(&mut self, slot: usize) {
        self.keep_replicating(slot);
        self.finish_and_step(slot, |room, now_ms, out| room.open(now_ms, out));
        self.begin_replicating(slot);
        if self.threads.holds_seats.load(Ordering::Acquire) {
            self.hold_seats(slot);
        }
        if self.threads.is_suspended.load(Ordering::Acquire) {
            self.suspend(slot);
        }
    }

    /// Starts saving a match if it has changed since its last save. Returns whether the database lacks any of its events.
    fn save_last(&mut self, slot: usize) -> bool {
        if let Some(writing) = self.prepare_last_save(slot) {
            self.finish_and_step(slot, |room, now_ms, out| room.save_last(now_ms, writing, out));
        }
        self.open_room(slot).is_some_and(Room::has_unsaved_events)
    }

    /// Halts a saved match that needs no lease, if the node's lease is over for good. Returns what its last write may carry, or `None` if
    /// it can make none now.
    fn prepare_last_save(&mut self, slot: usize) -> Option<Writing> {
        let owned = self.rooms[slot]
            .as_ref()
            .filter(|owned| owned.is_saved() && owned.frozen.is_none())?;
        let writing = owned.writing(&self.fence);
        if !owned.room.config().leased && self.fence.is_sealed() {
            self.suspend(slot);
        }
        Some(writing)
    }

    /// Removes a match that this node no longer owns. Sends `NotHere` to the gateways that subscribe to it or have messages queued for it.
    pub(super) fn drop_room(&mut self, slot: usize) {
        let Some(owned) = self.rooms[slot].as_ref() else { return };
        let (match_id, epoch) = (owned.room.id(), owned.room.epoch());
        let lane = self.place.lane(match_id, &self.threads);
        let mut streams: BTreeSet<(&NodeLife, u64)> = owned.room.gateways().collect();
        for command in owned.frozen.iter().flatten().chain(&owned.deferred) {
            if let RoomCommand::Up { from, up } = command {
                streams.insert((from, up.stream));
            }
        }
        for (gateway, stream) in streams {
            // Lost if the queue is full: the gateway gets the same answer when it asks next.
            self.callbacks.down(
                lane,
                gateway,
                Down::NotHere {
                    target: match_id,
                    stream,
                    epoch,
                },
            );
        }
        self.flush_due = true;
        self.remove(slot);
    }
}
