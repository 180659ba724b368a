//! Finds a player's current match by following their transfers from a match in which they were earlier. Decides which match to ask next,
//! and when the answer is certain.
//!
//! Pure: the caller queries the owners. Invariant: a match is returned as the player's location only if its own owner has just confirmed
//! that they have a seat there. An earlier match's answer may be stale, because the player may have been transferred again.

#![deny(clippy::disallowed_methods)]

use rookery_protocol::MatchId;
use rookery_protocol::peer::Standing;

/// The most transfers that are followed. No player makes so many in the two minutes for which they are remembered,
/// except in a cycle: if one of two matches was restored from an older state, each may name the other.
const HOPS_MAX: usize = 32;

/// Where a player is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlayerLocation {
    /// As far as is known, the player is in the match where the search began.
    SameMatch,
    /// The player is no longer in the match where the search began, and was not transferred from it. That match may be over.
    NoMatch,
    /// The player is being transferred, or was, and their current match is not known yet.
    Moving,
    /// The player was transferred, and now has a seat in this match.
    Moved(MatchId),
}

/// The result of asking one match's owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// The owner's answer: whether the player has a seat in the match.
    Standing(Standing),
    /// The match is over, and no node has it any more.
    Over,
    /// The owner does not answer, or does not have the match now. It may be moving to another node.
    NoAnswer,
    /// The owner is not known, or is no member of the cluster.
    NoOwner,
}

/// What the caller must do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Ask the owner of [`PlayerSearch::match_id`], which is another match now.
    AskNow,
    /// Ask the same match again after a pause.
    AskLater,
    Found(PlayerLocation),
}

#[derive(Debug)]
pub struct PlayerSearch {
    first: MatchId,
    current: MatchId,
    hops: usize,
    /// A match has answered that the player was transferred from it.
    was_transferred: bool,
}

impl PlayerSearch {
    pub fn new(first: MatchId) -> Self {
        Self {
            first,
            current: first,
            hops: 0,
            was_transferred: false,
        }
    }

    /// The match whose owner must be asked.
    pub fn match_id(&self) -> MatchId {
        self.current
    }

    /// Takes the answer of the match that was asked.
    pub fn on_answer(&mut self, answer: Answer) -> Step {
        match answer {
            Answer::Standing(Standing::Seated) if self.current == self.first => Step::Found(PlayerLocation::SameMatch),
            Answer::Standing(Standing::Seated) => Step::Found(PlayerLocation::Moved(self.current)),
            Answer::Standing(Standing::OnTheWay) => {
                self.was_transferred = true;
                Step::AskLater
            }
            Answer::Standing(Standing::Went(to)) if self.hops < HOPS_MAX => {
                self.current = to;
                self.hops += 1;
                self.was_transferred = true;
                Step::AskNow
            }
            Answer::Standing(Standing::Unknown) | Answer::Over if !self.was_transferred => {
                Step::Found(PlayerLocation::NoMatch)
            }
            // They have no seat any more in the match to which they were transferred last, and asking again would not
            // show where they went.
            Answer::Standing(Standing::Went(_) | Standing::Unknown) | Answer::Over => {
                Step::Found(PlayerLocation::SameMatch)
            }
            // Nothing speaks against joining the same match again. When a node has died many clients ask at once, and
            // none of them has to wait.
            Answer::NoOwner if !self.was_transferred => Step::Found(PlayerLocation::SameMatch),
            Answer::NoAnswer | Answer::NoOwner => Step::AskLater,
        }
    }

    /// Returns the best available result when the search has run out of time.
    pub fn on_timeout(&self) -> PlayerLocation {
        if self.was_transferred {
            PlayerLocation::Moving
        } else {
            PlayerLocation::SameMatch
        }
    }
}

#[cfg(test)]
mod tests;
