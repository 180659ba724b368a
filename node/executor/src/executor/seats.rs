//! The `Executor` methods that query and update the node's [`SeatIndex`](crate::seat_index::SeatIndex), which finds matches by player.

use rookery_protocol::peer::seats::{FoundSeat, SeatSurvey};
use rookery_protocol::{MatchId, PlayerId};

use super::Executor;

/// The most matches that one node reports for a player. It equals the default limit of matches per session.
const FOUND_MAX: usize = 64;

impl Executor {
    /// The seats that these players have in this node's matches.
    pub fn seats_of(&self, players: &[PlayerId]) -> SeatSurvey {
        let now_ms = self.uptime_ms();
        let mut survey = SeatSurvey::default();
        for &player in players {
            let mut index = self.threads.seats.lock();
            survey.is_partial |= !index.is_settled(now_ms);
            survey
                .recent
                .extend(index.recent(now_ms, player).take(FOUND_MAX).map(|id| (player, id)));
            let holds: Vec<_> = index.holds(player).take(FOUND_MAX).collect();
            drop(index);
            survey.seats.extend(holds.into_iter().filter_map(|(target, hold)| {
                let listing = self.listing_of(target)?;
                let quick_label = listing.listed.filter(|_| listing.quick).map(|listed| listed.label);
                Some(FoundSeat {
                    player,
                    target,
                    module: listing.module,
                    quick_label,
                    label: listing.label,
                    hold,
                    is_asleep: false,
                })
            }));
        }
        survey
    }

    /// Records in the seat index that these players were the latest to take seats in a match that this node backs up.
    pub fn note_newest_seats(&self, match_id: MatchId, players: &[PlayerId]) {
        self.threads
            .seats
            .lock()
            .note_recent(self.uptime_ms(), match_id, players);
    }

    /// Marks the seat index as incomplete for a while, because this node is taking over matches that do not run here yet.
    pub fn expect_matches(&self) {
        self.threads.seats.lock().unsettle(self.uptime_ms());
    }

    fn uptime_ms(&self) -> u64 {
        self.clock_start.elapsed().as_millis() as u64
    }
}
