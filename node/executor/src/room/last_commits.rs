//! Players hear of the end of a match after its last commits are written, so that what they read next has their reward. They do not wait for
//! a database that is away, and then hear that the commits are unconfirmed. Pure.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::client::LastCommits;
use rookery_protocol::peer::Over;
use rookery_runtime::matches::effect::Effect;
use rookery_store::op;

use super::Room;

/// How long players wait for the end at most, beyond its round trips: the last save, the players, and the end with its commits.
const END_HELD_FOR_MS: u64 = 1_000;
const END_TRIPS: u64 = 3;

/// Whether an effect is a commit.
pub(crate) fn is_commit(effect: &Effect) -> bool {
    matches!(effect, Effect::Backend { json, .. } if op::op_of(json).is_ok_and(|op| op == "commit"))
}

impl Room {
    /// The match is over. Its players are told now, unless a commit is outstanding.
    pub(super) fn hold_or_tell_end(&mut self, now_ms: u64) {
        self.end_held_until_ms = Some(now_ms + END_HELD_FOR_MS + END_TRIPS * self.config().store_distance_ms);
        if self.game.part().outbox().values().any(is_commit) {
            self.last_commits = Some(LastCommits::Unconfirmed);
        } else {
            self.tell_end();
        }
    }

    /// The store has answered the end and its commits.
    pub(crate) fn confirm_end(&mut self, commits: Option<LastCommits>) {
        self.last_commits = commits;
        self.tell_end();
    }

    /// The end as players get it now.
    pub(super) fn told_end(&self) -> Option<Over> {
        let mut over = self.match_end.as_ref()?.over();
        if let Over::Ended { commits, .. } = &mut over {
            *commits = self.last_commits;
        }
        Some(over)
    }

    /// Tells the players of an end that was held back, if there is one.
    pub fn tell_end(&mut self) {
        if let (Some(_), Some(over)) = (self.end_held_until_ms.take(), self.told_end()) {
            let end_seq = self.game.part().last_seq() + 1;
            for stream in &mut self.streams {
                stream.finish(over.clone(), end_seq);
            }
        }
    }
}
