//! The life of a room: closed until its row says `running`, then running, then over.
//!
//! Pure. Invariants: nothing is sent or accepted before the room is open. The end is written only after the match's last mail has
//! arrived, or had a minute to. Players hear of the end after its last commits are written, so that what they read next has their reward.
//! They do not wait for a database that is away, and then hear that the commits are unconfirmed.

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

/// The reason of a match that was not in the store when its node had to stop.
pub const NOT_PARKED: &str = "not_parked";

/// The reason of a match that no node resumed within `matches.parked_for`.
pub const PARKED_TOO_LONG: &str = "parked_too_long";

/// Answers and signals that are queued until a room opens: as many as a full outbox has, and as many changes of content.
const EARLY_EVENTS_MAX: usize = 512;

/// How long players wait for the end at most, beyond its round trips: the last save, the players, and the end with its commits.
const END_HELD_FOR_MS: u64 = 1_000;
const END_TRIPS: u64 = 3;

/// How long the row of a match that is over stays live for its last mail. The row holds the match's name, and the target may
/// be without a node for much longer. The mail is repeated after this time too, but no backup would take it over.
pub(super) const MAIL_BEFORE_END_MS: u64 = 60_000;

/// How long a match that is over answers gateways that have not confirmed its end.
const OVER_FOR_MS: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The row does not say `running` yet. The match may have ended all the same.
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
    /// Set between loading a saved state and opening.
    resumption: Option<Resumption>,
    /// Events that came from outside before the room opened.
    early_events: Vec<Event>,
    end: Option<MatchEnd>,
    /// [`RoomEffect::Over`] was returned.
    is_end_reported: bool,
    /// Set while the players are not told of the end yet.
    end_held_until_ms: Option<u64>,
    /// Why the players cannot count on the commits that go with the end.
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
            Phase::Closed if self.early_events.len() < EARLY_EVENTS_MAX => self.early_events.push(event),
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

    /// The store has answered the end and its commits.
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

    /// Stops holding the end back. Returns it if it was held.
    pub(super) fn take_held_end(&mut self) -> Option<Over> {
        self.end_held_until_ms.take()?;
        self.told_end()
    }

    /// Has the end written, once the room is open and the last mail has arrived. As long as the row is live, a backup would deliver that
    /// mail if this node died.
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

    /// When the end is next reported or told.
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
