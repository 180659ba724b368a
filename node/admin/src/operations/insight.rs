//! Fetches a match's log, failed calls and profile for game developers, from whichever node is asked.

use std::time::Duration;

use rookery_hosting::logs;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::MatchProfile;
use rookery_protocol::peer::{MatchFailure, PeerAnswer, PeerRequest};
use rookery_protocol::trouble::Trouble;

use super::Operator;
use crate::ops::insight::LogPage;

/// How many failed calls are returned from a match's log. A live match keeps the same number.
const FAILURES_MAX: usize = 8;

/// The time that a profiling request is allowed beyond its sampling period, to finish the running call and resolve function names.
const PROFILED_WITHIN: Duration = Duration::from_secs(20);

impl Operator {
    pub(super) async fn log_page(&self, target: &str, after_us: u64) -> Result<LogPage, Refusal> {
        // First, so that the lines of a match that is over by then are all there.
        let row = self.row(target).await?;
        if let Some(modder) = rookery_protocol::mods::modder_of(&row.module) {
            let message = format!("the match of a mod logs for its modder: see `rookery mod logs {modder}`");
            return Err(Refusal::new(ErrorCode::MatchNotFound, message));
        }
        let (lines, unanswered) = logs::read(&self.parts.peers, self.parts.context.store(), row.id, after_us).await?;
        Ok(LogPage {
            id: row.id,
            status: row.status.as_str().into(),
            cursor: lines.last().map_or(after_us, |line| line.at_us).to_string(),
            lines: Vec::from_iter(lines.into_iter().filter(|line| line.trouble.is_none())),
            unanswered,
        })
    }

    /// Reads from a match's log its latest failed calls, oldest first, and its counts of errors and warnings.
    pub(super) async fn logged_trouble(&self, match_id: MatchId) -> Result<(Vec<MatchFailure>, Vec<Trouble>), Refusal> {
        let (lines, _) = logs::read(&self.parts.peers, self.parts.context.store(), match_id, 0).await?;
        let trouble = logs::current_trouble(lines.iter().filter_map(|line| line.trouble.as_deref().cloned()));
        let mut failures: Vec<MatchFailure> = lines.into_iter().filter_map(|line| Some(*line.failure?)).collect();
        failures.drain(..failures.len().saturating_sub(FAILURES_MAX));
        Ok((failures, trouble))
    }

    pub(super) async fn sample(&self, target: &str, time: Duration) -> Result<MatchProfile, Refusal> {
        let row = self.woken_row(target).await?;
        if !row.status.is_live() {
            let message = "the match is over; one that has failed has a recording, which can be exported and profiled";
            return Err(Refusal::new(ErrorCode::MatchClosed, message).with("status", row.status.as_str()));
        }
        let request = PeerRequest::Profile {
            target: row.id,
            for_ms: time.as_millis() as u64,
        };
        let owner = &row.configuration.owner.name;
        match self.parts.peers.ask(owner, &request, time + PROFILED_WITHIN).await? {
            PeerAnswer::Profile(profile) => Ok(profile),
            PeerAnswer::Refused(refusal) => Err(refusal),
            _ => Err(Refusal::new(
                ErrorCode::Unavailable,
                "the match has ended, or was moved or upgraded, while it was sampled",
            )),
        }
    }
}
