//! Finds the match that a player is in by following their transfers from a match that they were in ([`PlayerSearch`]).
//!
//! Only a match's owner knows who has a seat in it, so each query goes to an owner. The directory learns of a new owner sooner than the
//! database, but may be stale: if the match is not where it says, the database is asked.

pub(super) mod ending;

use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_executor::player_search::{Answer, PlayerLocation, PlayerSearch, Step};
use rookery_hosting::locate::Located;
use rookery_protocol::peer::{PeerAnswer, PeerRequest, Standing};
use rookery_protocol::{MatchId, NodeName, PlayerId};

use super::Hub;

/// The pause before the same match is asked again, while the player or the match itself is moving.
const ASK_AGAIN: Duration = Duration::from_millis(100);

/// The timeout for asking a match's owner about a player. The owner answers from memory. A paused owner may have been replaced, and only a
/// later query finds its successor.
const ANSWERED_WITHIN: Duration = Duration::from_millis(400);

#[boxed]
impl Hub {
    /// Finds a player's current match by following their transfers from `first`. At the deadline `by`, returns what is known so far.
    pub(crate) async fn where_player_is(&self, first: MatchId, player: PlayerId, by: Instant) -> PlayerLocation {
        let mut search = PlayerSearch::new(first);
        let following = async {
            loop {
                let answer = self.standing(search.match_id(), player).await;
                match search.on_answer(answer) {
                    Step::AskNow => {}
                    Step::AskLater => tokio::time::sleep(ASK_AGAIN).await,
                    Step::Found(found) => return found,
                }
            }
        };
        let followed = tokio::time::timeout_at(by.into(), following).await;
        followed.unwrap_or_else(|_| search.on_timeout())
    }

    /// Asks the owner of a match whether the player has a seat in it. If the directory's answer is stale, the owner
    /// that the store names is asked.
    pub async fn standing(&self, match_id: MatchId, player: PlayerId) -> Answer {
        if let Some(standing) = self.matches().executor().standing(match_id, player).await {
            return Answer::Standing(standing);
        }
        let mut stale = None;
        loop {
            match self.matches().locate(match_id, stale).await {
                Ok(Located::Known(owner)) => {
                    if let Some(standing) = self.standing_at(&owner.node.name, match_id, player).await {
                        return Answer::Standing(standing);
                    }
                    stale = Some(owner.epoch);
                }
                Ok(Located::Stored(row)) if row.status.is_live() => {
                    let owner = row.configuration.owner;
                    if !self.member().is_member(&owner) {
                        return Answer::NoOwner;
                    }
                    let standing = self.standing_at(&owner.name, match_id, player).await;
                    return standing.map_or(Answer::NoAnswer, Answer::Standing);
                }
                Ok(Located::Stored(_) | Located::Nowhere) => return Answer::Over,
                // The directory knew an owner a moment ago, and will soon know the next one.
                Err(_) if stale.is_some() => return Answer::NoAnswer,
                Err(_) => return Answer::NoOwner,
            }
        }
    }

    pub(super) async fn standing_at(&self, owner: &NodeName, match_id: MatchId, player: PlayerId) -> Option<Standing> {
        let request = PeerRequest::Standing {
            target: match_id,
            player,
        };
        match self.parts.peers.ask(owner, &request, ANSWERED_WITHIN).await {
            Ok(PeerAnswer::Standing(standing)) => Some(standing),
            Ok(_) | Err(_) => None,
        }
    }
}
