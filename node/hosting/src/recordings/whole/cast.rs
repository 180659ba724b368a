//! Lists the players and bots of a recording, from whose viewpoints a replay can be shown.

use rookery_protocol::Seat;
use rookery_protocol::client::{LeaveReason, PlayerInfo, Role};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::journal::Recorded;
use rookery_runtime::matches::part::HostPart;

/// The players and bots of one piece. The seat of a bot, or of a player whose transfer has failed, is known only from the next snapshot.
#[derive(Debug, Default)]
pub(super) struct Cast {
    /// The players and bots, each with an event number and a match time at which they held their seat.
    pub(super) members: Vec<(u64, u64, PlayerInfo)>,
    /// The seat of the player who joined last, while only that join's follow-up events have come. A player kicked meanwhile is not listed.
    joining: Option<Seat>,
}

impl Cast {
    pub(super) fn note_part(&mut self, part: &HostPart) {
        let members = part.cast().into_iter().filter(|member| !part.is_kicked(member.seat));
        (self.members).extend(members.map(|member| (part.event_no(), part.now_ms(), member)));
    }

    pub(super) fn note(&mut self, recorded: &Recorded) {
        match &recorded.event {
            Event::Join { seat, .. } | Event::Arrive { seat: Some(seat), .. }
                if recorded.outcome == Outcome::Applied
                    && let Some((player, name, role @ Role::Player)) = recorded.event.joiner() =>
            {
                let member = PlayerInfo {
                    seat: *seat,
                    player: player.to_string(),
                    name: name.to_owned(),
                    role,
                };
                self.members.push((recorded.no, recorded.at_ms, member));
                self.joining = Some(*seat);
            }
            // A player who is kicked within `join` has seen nothing of the match.
            Event::Leave { seat, reason } => {
                if self.joining.take_if(|joining| joining == seat).is_some() && *reason == LeaveReason::Kicked {
                    self.members.pop();
                }
            }
            Event::Addressed { .. } | Event::Answer { effect: None, .. } => {}
            _ => self.joining = None,
        }
    }
}
