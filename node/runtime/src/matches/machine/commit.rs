//! Finishes every event: the outputs and effects that it has collected are numbered and take effect, or are rolled back.

use std::sync::Arc;

use rookery_protocol::output::{Audience, Body, Output};
use rookery_protocol::trouble::TroubleKind;

use super::events::CallResult;
use super::{Applied, Ending, GivenUp, Match, State};
use crate::matches::effect::{Effect, EffectId};
use crate::matches::event::{Event, Outcome, Record};
use crate::matches::part::{Finishing, FollowUp, WATCHED_COLLECTIONS_MAX};
use crate::wasm::host::HostState;

impl Match {
    /// Commits what the event has collected, or rolls it back.
    pub(super) fn commit(&mut self, event: Event, call_result: CallResult, applied: &mut Applied) {
        let host = self.instance.state_mut();
        applied.clear();
        if matches!(event, Event::Save) {
            applied.timer_notes = std::mem::take(&mut host.call.timer_notes);
        }
        let outcome = match call_result {
            CallResult::Done => Outcome::Applied,
            CallResult::Saved(state) => {
                applied.saved = Some(state.into());
                Outcome::Applied
            }
            CallResult::Stale => Outcome::Stale,
            CallResult::Ended(reason) => {
                host.part.finishing.get_or_insert(Finishing::Stopped { reason });
                Outcome::Applied
            }
            CallResult::Refused(reason) => {
                applied.refused = Some(reason);
                Outcome::Refused
            }
            CallResult::Failed(failure) => {
                if let Event::Timer { id } = event {
                    applied.timer_again_ms = host.part.timers.due_ms(id);
                }
                host.roll_back();
                applied.has_undone_draws = host.call.has_undone_draws;
                applied.given_up = match event {
                    _ if host.part.note_trap(failure.kind) => Some(GivenUp::TooOften),
                    Event::Start | Event::Load { .. } | Event::Upgrade { .. } => Some(GivenUp::AtTheStart),
                    _ => None,
                };
                if applied.given_up.is_some() && self.state == State::Running {
                    self.state = State::Failed;
                }
                Outcome::Trapped(applied.failure.insert(failure).kind)
            }
        };
        host.call.undo.clear();
        host.sync_state(&event, outcome, applied);
        host.number_outputs(&mut applied.outputs, applied.step.as_ref().map(|step| step.seq));
        // A player who rejoins is about to get what they have missed, and after a restart the others follow.
        if !applied.outputs.is_empty() && !matches!(event, Event::Rejoin { .. }) {
            host.part.expire_outputs();
        }
        host.post_effects(&mut applied.effects);
        if let Some(leaver) = host.call.leaver.take() {
            let has_failed = (host.call.is_written).map_or(applied.failure.is_some(), |is_written| !is_written);
            host.part.note_departure(leaver, has_failed, &applied.effects);
        }
        let depth = host.call.depth + 1;
        host.part.pending.extend(
            host.call
                .follow_ups
                .iter()
                .cloned()
                .map(|event| FollowUp { depth, event }),
        );
        applied.follow_ups.append(&mut host.call.follow_ups);
        applied.log.append(&mut host.call.log);
        applied.trouble.append(&mut host.call.trouble);
        applied.is_misfit = applied.trouble.iter().any(|it| it.kind == TroubleKind::InputMisfit);
        if let Some(outcome) = host.call.finished.take() {
            host.part.finishing.get_or_insert(Finishing::Finished { outcome });
        }
        if self.state == State::Running
            && let Some(event) = host.part.next_last_leave()
        {
            applied.follow_ups.push(event.clone());
            host.part.pending.push_back(FollowUp { depth: 0, event });
        }
        // A player whose transfer is refused returns to this match. So it ends only when all transfers are settled.
        if self.state == State::Running
            && let Some(finishing) = &host.part.finishing
            && !host.part.has_open_transfers()
            && !host.part.has_open_departures()
        {
            applied.ended = Some(match finishing.clone() {
                Finishing::Finished { outcome } => Ending::Finished { outcome },
                Finishing::Stopped { reason } => Ending::Stopped(reason),
            });
            self.state = State::Ended;
        }
        applied.record = Record {
            no: host.part.event_no,
            at_ms: host.part.now_ms,
            event,
            outcome,
            answers: Vec::new(),
        };
    }
}

impl HostState {
    /// Assigns sequence numbers to the event's outputs, skipping `step_seq`, which the update of the synced state has taken.
    fn number_outputs(&mut self, outputs: &mut Vec<Arc<Output>>, step_seq: Option<u64>) {
        let part = &mut self.part;
        let at_ms = part.now_ms;
        let is_for_nobody = self.call.was_empty && part.seats.humans() == 0;
        let number = |(audience, body): (Audience, Body)| {
            part.outputs += 1 + u64::from(step_seq == Some(part.next_seq()));
            let seq = part.last_seq();
            match &body {
                Body::Published { key, data } => {
                    let to = if let Audience::One(seat) = &audience {
                        Some(*seat)
                    } else {
                        None
                    };
                    let was = data.as_ref().and_then(|_| part.published.set_seq(to, key, seq, at_ms));
                    if let Some(was) = was {
                        part.ring.supersede(was);
                    }
                }
                Body::Players { joined, .. } => {
                    for player in joined {
                        part.seats.note_joined(player.seat, seq);
                    }
                }
                Body::Data { .. } | Body::Kicked { .. } | Body::Joined(_) | Body::Transferring => {}
            }
            let output = Arc::new(Output {
                seq,
                at_ms,
                audience,
                body,
            });
            match is_for_nobody {
                true => part.ring.skip(at_ms),
                false => part.ring.push(output.clone()),
            }
            output
        };
        outputs.extend(self.call.outputs.drain(..).map(number));
        self.part.outputs += u64::from(step_seq == Some(self.part.next_seq()));
    }

    fn post_effects(&mut self, effects: &mut Vec<(EffectId, Effect)>) {
        let (incarnation, event) = (self.part.start.incarnation, self.part.event_no);
        let (outbox, collections) = (&mut self.part.outbox, &mut self.part.collections);
        let post = |(index, effect): (usize, Effect)| {
            if let Effect::ContentRead { collection, .. } = &effect
                && collections.len() < WATCHED_COLLECTIONS_MAX
            {
                collections.insert(collection.clone());
            }
            let id = EffectId {
                incarnation,
                event,
                index: index as u32,
            };
            outbox.insert(id, effect.clone());
            (id, effect)
        };
        effects.extend(self.call.effects.drain(..).enumerate().map(post));
    }
}
