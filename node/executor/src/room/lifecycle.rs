//! A room's lifecycle: closed until its database row says `running`, then running, then over.
//!
//! Pure. Invariants: nothing is sent or accepted before the room is open. The end is written only after the match's last mail has arrived,
//! or has had a minute to do so. Players are told of the end after its last commits are written, so that their next read includes their
//! reward. If the database is unreachable they do not wait for it, and are told that the commits are unconfirmed.

#![deny(clippy::disallowed_methods)]

use bytes::Bytes;
use rookery_protocol::client::LastCommits;
use rookery_protocol::peer::Over;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::event::{EndReason, Event};
use rookery_runtime::matches::machine::{Applied, Ending, GivenUp};
use rookery_runtime::matches::part::HostPart;
use rookery_store::op;

use super::config::Resumption;
use super::effect::{MatchEnd, RoomEffect};

/// The failure reason of a match that had not been parked in the database when its node had to stop.
pub const NOT_PARKED: &str = "not_parked";

/// The failure reason of a parked match that no node resumed within `matches.parked_for`.
pub const PARKED_TOO_LONG: &str = "parked_too_long";

/// How many events are queued until a room opens before signals are dropped. The outbox bounds the answers.
const EARLY_EVENTS_MAX: usize = 512;

/// The longest that players wait to be told of a match's end, in addition to three database round trips: for the last save, the players,
/// and the end with its commits.
const END_HELD_FOR_MS: u64 = 1_000;
const END_TRIPS: u64 = 3;

/// How long an ended match's database row stays live while its last mail is undelivered. It is bounded because the row holds the match's
/// name, and the target may lack a node for much longer. Afterwards the mail is still retried, but no backup would take it over.
pub(super) const MAIL_BEFORE_END_MS: u64 = 60_000;

/// How long a match that is over answers gateways that have not confirmed its end.
const OVER_FOR_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The match's database row does not say `running` yet. The match may nevertheless have ended already.
    Closed,
    Running,
    Over {
        since_ms: u64,
    },
}

/// Whether a room is open, and how its match has ended.
#[derive(Debug)]
pub(super) struct Lifecycle {
    phase: Phase,
    /// Why the match is resuming. Set only between loading a saved state and opening the room.
    resumption: Option<Resumption>,
    /// Events that came from outside before the room opened.
    early_events: Vec<Event>,
    end: Option<MatchEnd>,
    /// Whether [`RoomEffect::Over`] has been returned.
    is_end_reported: bool,
    /// The deadline for telling the players of the match's end. Set only while that notice is held back.
    end_held_until_ms: Option<u64>,
    /// Why the players cannot rely on the commits that are written with the match's end. `None` if they can.
    last_commits: Option<LastCommits>,
    /// The reason with which the match fails if a stop of its node ends it.
    stop_reason: &'static str,
}

impl Lifecycle {
    pub(super) fn new() -> Self {
        Self {
            phase: Phase::Closed,
            resumption: None,
            early_events: Vec::new(),
            end: None,
            is_end_reported: false,
            end_held_until_ms: None,
            last_commits: None,
            stop_reason: "draining",
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.phase != Phase::Closed
    }

    /// Whether the room is open, and its match has not ended.
    pub(super) fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }

    /// Whether the room is open, and its match has ended.
    pub(super) fn is_over(&self) -> bool {
        matches!(self.phase, Phase::Over { .. })
    }

    pub(super) fn end(&self) -> Option<&MatchEnd> {
        self.end.as_ref()
    }

    pub(super) fn is_end_reported(&self) -> bool {
        self.is_end_reported
    }

    /// The status as operators see it.
    pub(super) fn status(&self) -> &'static str {
        match (self.phase, &self.end) {
            (Phase::Closed, _) => "starting",
            (Phase::Running, _) => "running",
            (Phase::Over { .. }, Some(MatchEnd::Failed { .. })) => "failed",
            (Phase::Over { .. }, _) => "ended",
        }
    }

    /// Notes that the match continues from an earlier state when the room opens.
    pub(super) fn resume(&mut self, why: Resumption) {
        self.resumption = Some(why);
    }

    pub(super) fn is_resuming(&self) -> bool {
        self.resumption.is_some()
    }

    /// Opens the room. Returns why its match resumes, if it does.
    pub(super) fn open(&mut self, now_ms: u64) -> Option<Resumption> {
        self.phase = match self.end {
            Some(_) => Phase::Over { since_ms: now_ms },
            None => Phase::Running,
        };
        self.resumption.take()
    }

    /// Returns an event from outside if it is to be applied now. While the room is closed, the event is kept for
    /// [`Lifecycle::take_early_events`]: an effect of `start` may be answered before the row says `running`.
    pub(super) fn admit(&mut self, event: Event) -> Option<Event> {
        match self.phase {
            Phase::Running => return Some(event),
            Phase::Closed if self.early_events.len() < EARLY_EVENTS_MAX || matches!(event, Event::Answer { .. }) => {
                self.early_events.push(event);
            }
            Phase::Closed | Phase::Over { .. } => {}
        }
        None
    }

    pub(super) fn take_early_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.early_events)
    }

    pub(super) fn set_stop_reason(&mut self, reason: &'static str) {
        self.stop_reason = reason;
    }

    /// The end that an event has brought about, if any.
    pub(super) fn end_after(&self, applied: &Applied, ending: Option<Ending>) -> Option<MatchEnd> {
        Some(match (&applied.given_up, ending) {
            (Some(given_up), _) => MatchEnd::Failed {
                reason: match (given_up, &applied.failure) {
                    (GivenUp::Diverged(_), _) | (_, None) => "diverged".into(),
                    (
                        GivenUp::AtTheStart | GivenUp::TooOften | GivenUp::TooSlow | GivenUp::NoHistory(_),
                        Some(failure),
                    ) => failure.kind.as_str().into(),
                },
            },
            (None, Some(Ending::Finished { outcome })) => MatchEnd::Ended { outcome },
            (None, Some(Ending::Stopped(EndReason::Operator | EndReason::Empty))) => {
                MatchEnd::Ended { outcome: Bytes::new() }
            }
            (None, Some(Ending::Stopped(EndReason::Draining))) => MatchEnd::Failed {
                reason: self.stop_reason.into(),
            },
            (None, None) => return None,
        })
    }

    /// Ends the match. Returns whether its players may be told at once, which they may unless a commit is outstanding.
    pub(super) fn finish(&mut self, now_ms: u64, end: MatchEnd, part: &HostPart, store_distance_ms: u64) -> bool {
        if self.phase == Phase::Running {
            self.phase = Phase::Over { since_ms: now_ms };
        }
        self.end = Some(end);
        self.end_held_until_ms = Some(now_ms + END_HELD_FOR_MS + END_TRIPS * store_distance_ms);
        let has_commits = part.outbox().values().any(is_commit);
        if has_commits {
            self.last_commits = Some(LastCommits::Unconfirmed);
        }
        !has_commits
    }

    /// Records the database's result for the commits that were written with the match's end.
    pub(super) fn confirm_commits(&mut self, commits: Option<LastCommits>) {
        self.last_commits = commits;
    }

    /// The end as players get it; none while it is held back.
    pub(super) fn told_end(&self) -> Option<Over> {
        let mut over = self.end.as_ref().filter(|_| self.end_held_until_ms.is_none())?.over();
        if let Over::Ended { commits, .. } = &mut over {
            *commits = self.last_commits;
        }
        Some(over)
    }

    pub(super) fn is_held_end_due(&self, now_ms: u64) -> bool {
        self.end_held_until_ms.is_some_and(|until_ms| now_ms >= until_ms)
    }

    /// Stops holding back the notice of the match's end to its players. Returns the notice if it was held.
    pub(super) fn take_held_end(&mut self) -> Option<Over> {
        self.end_held_until_ms.take()?;
        self.told_end()
    }

    /// Requests the database write of the match's end, once the room is open and its last mail has arrived. While the match's row is live,
    /// a backup would deliver that mail if this node died.
    pub(super) fn report_end(&mut self, now_ms: u64, part: &HostPart, out: &mut Vec<RoomEffect>) {
        if let Some(due_ms) = self.report_due_ms(part)
            && now_ms >= due_ms
            && let Some(end) = &self.end
        {
            self.is_end_reported = true;
            out.push(RoomEffect::Over(end.clone()));
        }
    }

    /// When the end is reported at the latest; none if the match is not over, or its end is reported.
    fn report_due_ms(&self, part: &HostPart) -> Option<u64> {
        match self.phase {
            Phase::Over { since_ms } if !self.is_end_reported => {
                let has_mail = part.outbox().values().any(Effect::is_mail);
                // The target of a match that was not parked is likely to be parked, and the node cannot wait.
                let waits = has_mail && self.stop_reason != NOT_PARKED;
                match waits {
                    // Only a live row can be restored, and the mail with it.
                    true if part.is_consistent() => None,
                    true => Some(since_ms + MAIL_BEFORE_END_MS),
                    false => Some(0),
                }
            }
            Phase::Closed | Phase::Running | Phase::Over { .. } => None,
        }
    }

    /// The next deadline for writing the match's end to the database, or for telling the players of it.
    pub(super) fn due_ms(&self, part: &HostPart) -> Option<u64> {
        self.report_due_ms(part).into_iter().chain(self.end_held_until_ms).min()
    }

    /// Until when gateways may ask for the end; none before it is reported.
    pub(super) fn lingers_until_ms(&self) -> Option<u64> {
        match self.phase {
            Phase::Over { since_ms } if self.is_end_reported => Some(since_ms + OVER_FOR_MS),
            Phase::Closed | Phase::Running | Phase::Over { .. } => None,
        }
    }

    pub(super) fn is_end_held(&self) -> bool {
        self.end_held_until_ms.is_some()
    }
}

/// Whether an effect is a commit.
pub(crate) fn is_commit(effect: &Effect) -> bool {
    matches!(effect, Effect::Backend { json, .. } if op::op_of(json).is_ok_and(|op| op == "commit"))
}

/// Whether an effect is a request to an HTTP endpoint. It does not go to the store, so no epoch fences it.
pub fn is_http(effect: &Effect) -> bool {
    matches!(effect, Effect::Backend { json, .. } if op::op_of(json).is_ok_and(|op| op == "http"))
}
