//! Produces a match's diagnostics for its author: rate-limited log lines, errors and warnings (trouble), and failed calls.
//!
//! Pure. Lines caused by a visitor (a spectator, or a player who got no seat) are marked with that player. The match's record does not name
//! visitors, so an erasure of personal data finds their lines by this mark.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::PlayerId;
use rookery_protocol::client::Role;
use rookery_protocol::peer::MatchFailure;
use rookery_protocol::trouble::{Occurrence, TroubleKind};
use rookery_runtime::matches::event::{Outcome, Record};
use rookery_runtime::matches::incident::Incidents;
use rookery_runtime::matches::machine::{Applied, LogLevel};
use rookery_runtime::matches::part::HostPart;
use rookery_runtime::wasm::Limits;

use super::blame::actor_of;
use super::effect::RoomEffect;
use crate::log_limit::{LINES_PER_SECOND, LogLimiter};

/// The log of one match.
#[derive(Default)]
pub(super) struct Log {
    limiter: LogLimiter,
    incidents: Incidents,
    /// The number of lines that the rate limit has dropped and that are not yet counted in the metrics.
    dropped: u64,
}

impl Log {
    /// Writes a warning from the node, rather than from the guest, to the match's log.
    pub(super) fn warn(&mut self, now_ms: u64, line: String, out: &mut Vec<RoomEffect>) {
        let level = LogLevel::Warn;
        match self.limiter.allow(now_ms, level) {
            Some(_) => out.push(RoomEffect::Log { level, line }),
            None => self.dropped += 1,
        }
    }

    /// Counts a problem that the node has detected in the match's errors and warnings, and logs it.
    pub(super) fn report(&mut self, now_ms: u64, kind: TroubleKind, line: String, out: &mut Vec<RoomEffect>) {
        out.push(RoomEffect::trouble(kind, &line));
        self.warn(now_ms, line, out);
    }

    /// Emits an event's errors and warnings, and as many of its log lines as the rate limit allows.
    pub(super) fn write(&mut self, now_ms: u64, applied: &mut Applied, out: &mut Vec<RoomEffect>) {
        out.extend(applied.trouble.drain(..).map(Box::new).map(RoomEffect::Trouble));
        let dropped_before = self.dropped;
        for (level, line) in applied.log.drain(..) {
            let Some(dropped) = self.limiter.allow(now_ms, level) else {
                self.dropped += 1;
                continue;
            };
            if dropped > 0 {
                let line = format!(
                    "{dropped} lines before this were not written: the match writes more than {LINES_PER_SECOND} a second"
                );
                let level = LogLevel::Warn;
                out.push(RoomEffect::Log { level, line });
            }
            out.push(RoomEffect::Log { level, line });
        }
        if let count @ 1.. = self.dropped - dropped_before {
            let example = format!("the match logs more than {LINES_PER_SECOND} lines a second");
            let occurrence = Occurrence::new(TroubleKind::LogDropped, example);
            out.push(RoomEffect::Trouble(Box::new(Occurrence { count, ..occurrence })));
        }
    }

    /// Records a failed guest call. If it ended the match, the record includes `why_not_returned`: why the match was not rolled back.
    pub(super) fn note_failure(
        &mut self,
        now_ms: u64,
        part: &HostPart,
        applied: &Applied,
        why_not_returned: Option<String>,
        out: &mut Vec<RoomEffect>,
    ) {
        self.incidents.note(part.start(), applied);
        if let Some(why) = why_not_returned {
            self.incidents.explain_end(&why);
        }
        if let Some(incident) = self.incidents.last() {
            out.push(RoomEffect::Failure(Box::new(incident.clone())));
        }
        // `rookery dev` allows more, so that the match is still there when its author has mended it.
        let usual = Limits::default().traps_max;
        if applied.given_up.is_none() && part.recent_traps() == usual as usize {
            let line = format!(
                "{usual} calls have failed within a minute: on a node with default settings that ends the match"
            );
            let level = LogLevel::Warn;
            out.extend((self.limiter.allow(now_ms, level)).map(|_| RoomEffect::Log { level, line }));
        }
    }

    pub(super) fn failures(&self) -> Vec<MatchFailure> {
        self.incidents.kept().cloned().collect()
    }

    pub(super) fn take_dropped(&mut self) -> u64 {
        std::mem::take(&mut self.dropped)
    }
}

/// If a visitor (a spectator, or a player who got no seat) caused an event, attributes its log lines and its failure to them. Those are in
/// `out` from index `first` on. `leaver` is the spectator whose seat the event freed.
pub(super) fn mark_visitors_lines(
    part: &HostPart,
    record: &Record,
    leaver: Option<PlayerId>,
    first: usize,
    out: &mut Vec<RoomEffect>,
) {
    let is_line = |effect: &RoomEffect| {
        matches!(
            effect,
            RoomEffect::Log { .. } | RoomEffect::Failure(_) | RoomEffect::Trouble(_)
        )
    };
    if out[first..].iter().any(is_line)
        && let Some(visitor) = leaver.or_else(|| visitor_of(part, record))
    {
        out.insert(first, RoomEffect::LogFor(Some(visitor)));
        out.push(RoomEffect::LogFor(None));
    }
}

fn visitor_of(part: &HostPart, record: &Record) -> Option<PlayerId> {
    if let Some((player, _, role)) = record.event.joiner() {
        return (role == Role::Spectator || record.outcome != Outcome::Applied).then_some(player);
    }
    let sender = part.seat(part.seat_of(actor_of(&record.event, part)?)?)?;
    sender.player.filter(|_| sender.role == Role::Spectator)
}
