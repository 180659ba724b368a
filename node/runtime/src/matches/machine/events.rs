//! Implements each event: first the host's own changes, then the call of the guest. Events that seat players are in `seating`.

use std::sync::Arc;

use rookery_protocol::Seat;
use rookery_protocol::output::{Attachment, Body, Output};
use rookery_protocol::trouble::TroubleKind;

use super::{CallMode, Match, State};
use crate::matches::effect::{Effect, EffectId};
use crate::matches::event::{EndReason, Entry, Event, Topic};
use crate::matches::part::StartRecord;
use crate::matches::refusal;
use crate::wasm::Failure;
use crate::wasm::host::{HostState, bindings};

/// The longest text of a refusal that is passed on to a player.
const REASON_BYTES_MAX: usize = 1_024;

/// The result of an event, before it is committed.
pub(super) enum CallResult {
    Done,
    Saved(Vec<u8>),
    /// `start` or `join` returned an error.
    Refused(String),
    /// The guest was not called, because the event no longer applies.
    Stale,
    /// The match was ended from outside.
    Ended(EndReason),
    Failed(Failure),
}

impl From<Result<(), Failure>> for CallResult {
    fn from(result: Result<(), Failure>) -> Self {
        match result {
            Ok(()) => Self::Done,
            Err(failure) => Self::Failed(failure),
        }
    }
}

impl From<Result<Result<(), String>, Failure>> for CallResult {
    fn from(result: Result<Result<(), String>, Failure>) -> Self {
        match result {
            Ok(Ok(())) => Self::Done,
            Ok(Err(reason)) => Self::Refused(truncate_reason(reason)),
            Err(failure) => Self::Failed(failure),
        }
    }
}

impl Match {
    /// Runs an event: applies the host's own changes, then calls the guest.
    pub(super) fn run(&mut self, event: &Event) -> CallResult {
        if self.part().is_finishing() {
            match event {
                Event::Join { .. }
                | Event::Message { .. }
                | Event::LaggedMessage { .. }
                | Event::Tick { .. }
                | Event::Timer { .. }
                | Event::Receive { .. } => return CallResult::Stale,
                _ => {}
            }
        }
        match event {
            Event::Start => {
                let setup = setup(&self.part().start);
                self.call_guest(|guest, store| guest.call_start(store, &setup)).into()
            }
            Event::Load { saved_by, state } => {
                let setup = setup(&self.part().start);
                self.call_guest(|guest, store| guest.call_load(store, &setup, saved_by, state))
                    .into()
            }
            Event::Upgrade { saved_by, state, .. } => self.load_upgraded(saved_by, state),
            Event::Join { seat, occupant, ctx } => self.join(*seat, occupant, ctx),
            Event::Leave { seat, reason } => self.leave(*seat, *reason),
            Event::Message { seat, n, data } | Event::LaggedMessage { seat, n, data, .. } => {
                if !self.host().part.seats.note_input(*seat, *n) {
                    return CallResult::Stale;
                }
                let n = u32::try_from(*n).unwrap_or(u32::MAX);
                // In records of 0.3.0 the guest got JSON, which leaves another memory.
                let inputs = self.module.inputs().filter(|_| self.part().takes_short_forms);
                let record = inputs.and_then(|inputs| inputs.record(data));
                let data = record.as_ref().map_or(&data[..], |record| record.as_bytes());
                self.call_guest(|guest, store| guest.call_message(store, *seat, n, data))
                    .into()
            }
            Event::Tick { elapsed_ms } => {
                let part = &mut self.host().part;
                part.last_tick_ms = part.now_ms;
                self.call_guest(|guest, store| guest.call_tick(store, *elapsed_ms))
                    .into()
            }
            Event::Timer { id } => {
                let part = &mut self.host().part;
                // The timer may have been moved or cancelled since the event was made.
                if part.timers.due_ms(*id).is_none_or(|due_ms| due_ms > part.now_ms) {
                    return CallResult::Stale;
                }
                part.timers.put(*id, None);
                self.call_guest(|guest, store| guest.call_timer(store, *id)).into()
            }
            Event::Receive { sender, data, stamp } => {
                if stamp.is_some_and(|stamp| !self.host().part.note_mail(&stamp)) {
                    return CallResult::Stale;
                }
                self.call_guest(|guest, store| guest.call_receive(store, sender, data))
                    .into()
            }
            Event::Arrive {
                stamp,
                traveller,
                module,
                seat: _,
            } => self.arrive(stamp, traveller, module.as_deref()),
            Event::Return { traveller, messages } => self.take_back(traveller, messages),
            Event::Addressed { effect, to } => match self.host().part.post(*effect, *to) {
                true => CallResult::Done,
                false => CallResult::Stale,
            },
            Event::Answer {
                request,
                effect,
                outcome,
            } => self.answer(*request, *effect, outcome),
            Event::Settled { effect } => {
                let part = &mut self.host().part;
                part.note_forward(*effect);
                match part.settle(*effect) {
                    Some(_) => CallResult::Done,
                    None => CallResult::Stale,
                }
            }
            Event::Signal { topic } => self.signal(topic),
            Event::Resync { seat, attach } => self.resync(*seat, attach.as_ref()),
            Event::Rejoin { seat, attachment } => self.rejoin(*seat, attachment),
            Event::Unreserve { player } => {
                let reservations = &mut self.host().part.reservations;
                let before = reservations.len();
                reservations.retain(|invitee| invitee.player != *player);
                if reservations.len() < before {
                    CallResult::Done
                } else {
                    CallResult::Stale
                }
            }
            Event::Kick { seat, reason } => match self.host().kick_seat(*seat, reason.clone()) {
                Ok(true) => CallResult::Done,
                // A kick from outside has depth 0, so the limit of follow-ups cannot be exceeded.
                Ok(false) | Err(_) => CallResult::Stale,
            },
            Event::End { reason } => CallResult::Ended(*reason),
            Event::Save => self.save(),
            Event::Amend(amendment) => self.amend(amendment),
            Event::Reserve(invited) => {
                self.host().part.reserve(invited);
                CallResult::Done
            }
        }
    }

    /// Runs an event on a match that has ended. Such a match only gets its final call, finishes delivering its mail, and can be saved.
    pub(super) fn run_after_end(&mut self, event: &Event) -> CallResult {
        if matches!(event, Event::Save) && self.state == State::Ended {
            return self.save();
        }
        if let Event::Signal {
            topic: topic @ Topic::MatchEnding { .. },
        } = event
        {
            return self.call_last(topic);
        }
        let HostState { part, call, .. } = self.host();
        let done = match event {
            Event::Addressed { effect, to } => part.post(*effect, *to),
            Event::Settled { effect } => {
                part.note_forward(*effect);
                part.settle(*effect).is_some()
            }
            Event::Answer {
                effect: Some(effect),
                outcome,
                ..
            } => {
                let settled = part.settle(*effect);
                if let (Some(effect), Err(error)) = (&settled, outcome)
                    && effect.outlives_match()
                {
                    let line = format!("a write or a mail failed after the match's end: {error}");
                    call.warn(TroubleKind::RequestFailed, line);
                }
                settled.is_some()
            }
            _ => false,
        };
        if done { CallResult::Done } else { CallResult::Stale }
    }

    /// Asks the guest for its logical state. Everything else that it does in this call is discarded.
    fn save(&mut self) -> CallResult {
        let saved = match self.call_mode {
            CallMode::Live | CallMode::Replay => self.instance.save(),
            CallMode::Skip(kind) => Err(Failure::new(kind, "it was cut off when it was recorded")),
        };
        self.host().note_timers();
        match saved {
            Ok(saved) => {
                self.host().roll_back();
                self.host().call.log.clear();
                CallResult::Saved(saved)
            }
            Err(failure) => CallResult::Failed(failure),
        }
    }

    /// Calls the new version's `load`, then signals `match.resumed`. Both calls belong to one event, so a version that loads the state and
    /// then fails has not taken over.
    fn load_upgraded(&mut self, saved_by: &str, state: &[u8]) -> CallResult {
        let setup = setup(&self.part().start);
        let loaded = self.call_guest(|guest, store| guest.call_load(store, &setup, saved_by, state));
        match loaded {
            Ok(Ok(())) => {
                let reason = "upgrade".to_owned();
                self.call_signal(&Topic::MatchResumed { reason }).into()
            }
            refused_or_failed => refused_or_failed.into(),
        }
    }

    fn answer(&mut self, request: u32, effect: Option<EffectId>, outcome: &Result<Vec<Entry>, String>) -> CallResult {
        let host = self.host();
        host.call.leaver = effect.and_then(|effect| host.part.take_leaver(effect));
        let settled = match effect {
            Some(effect) => match self.host().part.settle(effect) {
                Some(settled) => Some(settled),
                None => return CallResult::Stale,
            },
            None => None,
        };
        let host = self.host();
        if let Some((leaver, write)) = host
            .call
            .leaver
            .zip(settled.as_ref())
            .filter(|(_, it)| it.writes_value())
        {
            let is_written = match outcome.as_ref().map_err(String::as_str) {
                Ok(entries) if matches!(write, Effect::Backend { .. }) => {
                    entries.first().is_some_and(|entry| entry.data.starts_with(br#"{"ok""#))
                }
                // A condition that does not hold is the game's own matter.
                Ok(_) | Err("conflict" | "not_found") => true,
                Err(_) => false,
            };
            if is_written {
                host.part.departures.note_written(leaver);
            }
            host.call.is_written = (!is_written || !write.is_awaited()).then_some(is_written);
        }
        if let (Some(Effect::Transfer { seat, .. }), Err(error)) = (&settled, outcome)
            && refusal::has_reason(error)
        {
            self.host().call.returning = Some((*seat, Vec::new()));
        }
        let back = settled
            .filter(|_| outcome.is_err())
            .and_then(|settled| settled.traveller());
        let outcome = match outcome {
            Ok(entries) => Ok(entries.iter().map(guest_entry).collect::<Vec<_>>()),
            Err(error) => Err(refusal::for_guest(error, self.module.manifest()).to_owned()),
        };
        let outcome = outcome.as_ref().map(Vec::as_slice).map_err(String::as_str);
        let answered = self.call_guest(|guest, store| guest.call_answer(store, request, outcome));
        if let Some(traveller) = back {
            let host = self.host();
            // The player returns even if the guest failed to handle the answer.
            if answered.is_err() {
                host.roll_back();
            }
            let returning = host.call.returning.take().filter(|_| answered.is_ok());
            let messages = returning.map(|(_, messages)| messages).unwrap_or_default();
            host.call.follow_ups.push(Event::Return { traveller, messages });
            host.call.host_follow_ups = host.call.follow_ups.len();
        }
        answered.into()
    }

    fn signal(&mut self, topic: &Topic) -> CallResult {
        match topic {
            Topic::SeatAway { seat } => {
                let host = self.host();
                let now_ms = host.part.now_ms;
                if !host.part.seats.mark_away(*seat, now_ms) {
                    return CallResult::Stale;
                }
                let away = vec![*seat];
                host.send_to_others(
                    *seat,
                    Body::Players {
                        joined: Vec::new(),
                        left: Vec::new(),
                        away,
                        back: Vec::new(),
                    },
                );
            }
            Topic::SeatBack { seat } => {
                if !self.host().mark_back(*seat) {
                    return CallResult::Stale;
                }
            }
            Topic::MatchEnding { .. } => return self.call_last(topic),
            Topic::MatchWoken { .. } => self.host().part.nap = None,
            Topic::Operator { .. }
            | Topic::MatchResumed { .. }
            | Topic::ContentChanged { .. }
            | Topic::Audience { .. }
            | Topic::InviteeAdded(_)
            | Topic::InviteeAbsent { .. } => {}
        }
        self.call_signal(topic).into()
    }

    fn resync(&mut self, seat: Seat, attach: Option<&Attachment>) -> CallResult {
        let host = self.host();
        if !host.part.seats.contains(seat) {
            return CallResult::Stale;
        }
        let mut has_all = false;
        if let Some(attachment) = attach {
            let missed = host.part.missed_before_claim(seat);
            has_all = missed.is_some();
            if let Err(failure) = self.attach(seat, attachment, missed.unwrap_or_default()) {
                return CallResult::Failed(failure);
            }
        }
        if has_all {
            return CallResult::Done;
        }
        self.call_guest(|guest, store| guest.call_resync(store, seat)).into()
    }

    fn rejoin(&mut self, seat: Seat, attachment: &Attachment) -> CallResult {
        if !self.host().part.seats.contains(seat) {
            return CallResult::Stale;
        }
        self.attach(seat, attachment, Vec::new()).into()
    }

    /// Attaches another connection to the seat, and sends it the `Joined` output with the outputs that it has missed.
    fn attach(&mut self, seat: Seat, attachment: &Attachment, missed: Vec<Arc<Output>>) -> Result<(), Failure> {
        let host = self.host();
        host.part.seats.attach(seat, attachment.clone());
        host.send_joined(seat, Some(missed));
        host.call.host_outputs = host.call.outputs.len();
        match host.mark_back(seat) {
            true => self.call_signal(&Topic::SeatBack { seat }),
            false => Ok(()),
        }
    }

    pub(super) fn call_signal(&mut self, topic: &Topic) -> Result<(), Failure> {
        let (topic, data) = signal_text(topic);
        self.call_guest(|guest, store| guest.call_signal(store, topic, &data))
    }
}

fn setup(start: &StartRecord) -> bindings::Setup {
    let invited = start.invited.iter().map(|invitee| bindings::Invitee {
        player_id: invitee.player.to_string(),
        team: invitee.team,
        party: invitee.party.clone(),
        properties: invitee.properties.clone(),
    });
    bindings::Setup {
        match_id: start.match_id.to_string(),
        name: start.name.clone(),
        params: start.params.to_vec(),
        invited: invited.collect(),
        extra: Vec::new(),
    }
}

fn guest_entry(entry: &Entry) -> bindings::Entry {
    bindings::Entry {
        key: entry.key.clone(),
        data: entry.data.to_vec(),
        version: entry.version.clone(),
    }
}

/// A signal's name and its JSON. An operator's text is embedded as it is if it is JSON, and as a string otherwise.
fn signal_text(topic: &Topic) -> (&'static str, String) {
    match topic {
        Topic::SeatAway { seat } => ("seat.away", format!("{{\"seat\":{seat}}}")),
        Topic::SeatBack { seat } => ("seat.back", format!("{{\"seat\":{seat}}}")),
        Topic::Audience { watchers } => ("audience", format!("{{\"watchers\":{watchers}}}")),
        Topic::Operator { data } => {
            let data = bare_json(data).map_or_else(|| serde_json::json!(data).to_string(), str::to_owned);
            ("operator", format!("{{\"data\":{data}}}"))
        }
        Topic::MatchResumed { reason } => ("match.resumed", serde_json::json!({ "reason": reason }).to_string()),
        Topic::MatchWoken { slept_ms } => (
            "match.resumed",
            format!(r#"{{"reason":"woken","slept_ms":{slept_ms}}}"#),
        ),
        Topic::MatchEnding { reason } => ("match.ending", serde_json::json!({ "reason": reason }).to_string()),
        Topic::ContentChanged { collection, key } => (
            "content.changed",
            serde_json::json!({ "collection": collection, "key": key }).to_string(),
        ),
        Topic::InviteeAdded(invitee) => {
            let properties = bare_json(&invitee.properties).unwrap_or("{}");
            let (player, team, party) = (invitee.player, invitee.team, serde_json::json!(invitee.party));
            let data = format!(r#"{{"player_id":"{player}","team":{team},"party":{party},"properties":{properties}}}"#);
            ("invitee.added", data)
        }
        Topic::InviteeAbsent { player, reason } => (
            "invitee.absent",
            serde_json::json!({ "player_id": player, "reason": reason.as_str() }).to_string(),
        ),
    }
}

/// The text without the spaces around it, if it is one JSON value. `RawValue` refuses some JSON that recordings have, and a replay must
/// give the guest what it got the first time.
fn bare_json(text: &str) -> Option<&str> {
    serde_json::from_str::<serde::de::IgnoredAny>(text)
        .ok()
        .map(|_| text.trim())
}

fn truncate_reason(mut text: String) -> String {
    let mut end = text.len().min(REASON_BYTES_MAX);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    text.truncate(end);
    text
}
