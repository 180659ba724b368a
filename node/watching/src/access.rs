//! Decides from which seats' points of view a viewer may watch a match. Pure logic, without IO.

#![deny(clippy::disallowed_methods)]

use rookery_backend::gates::Seats;
use rookery_protocol::client::PlayerInfo;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{PlayerId, Seat};

/// The seat number that stands for the audience's view. Real seats are counted from 1.
pub(crate) const AUDIENCE: Seat = 0;

#[derive(Debug, Clone)]
pub(crate) struct Access {
    granted: Seats,
    own: Vec<Seat>,
    /// The match runs, and the viewer is one of its players.
    is_playing: bool,
}

/// A player's seats among these, in order.
pub(crate) fn seats_of(player: PlayerId, cast: &[PlayerInfo]) -> Vec<Seat> {
    let id = player.to_string();
    let own = cast.iter().filter(|member| member.player == id);
    own.map(|member| member.seat).collect()
}

impl Access {
    pub(crate) fn new(granted: Seats, own: Vec<Seat>, is_playing: bool) -> Self {
        Self {
            granted,
            own,
            is_playing,
        }
    }

    pub(crate) fn first_view(&self) -> Seat {
        self.own.last().copied().unwrap_or(AUDIENCE)
    }

    /// Returns the seats whose view this viewer may take. `None` means all seats.
    pub(crate) fn seats(&self) -> Option<Vec<Seat>> {
        match &self.granted {
            _ if self.is_playing => Some(self.own.clone()),
            Seats::All => None,
            Seats::Only(seats) => Some([&self.own[..], seats].concat()),
        }
    }

    pub(crate) fn check(&self, view: Seat) -> Result<(), Refusal> {
        let why = match &self.granted {
            _ if self.own.contains(&view) => return Ok(()),
            _ if self.is_playing => "a player of a running match may see it only from their own seat".into(),
            Seats::Only(seats) if view != AUDIENCE && !seats.contains(&view) => {
                format!("the game's gate has not allowed the view of seat {view}")
            }
            Seats::All | Seats::Only(_) => return Ok(()),
        };
        Err(Refusal::new(ErrorCode::Forbidden, why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_gate_shows_a_player_of_a_running_match_more_than_their_own_seats() {
        let views = |granted: Seats, own: &[Seat], is_playing| {
            let access = Access::new(granted, own.to_vec(), is_playing);
            (0..4).filter(|view| access.check(*view).is_ok()).collect::<Vec<_>>()
        };
        assert_eq!(views(Seats::Only(vec![]), &[], false), [0]);
        assert_eq!(views(Seats::Only(vec![3]), &[1], false), [0, 1, 3]);
        assert_eq!(views(Seats::All, &[], false), [0, 1, 2, 3]);
        assert_eq!(views(Seats::All, &[1, 2], true), [1, 2]);
        assert!(views(Seats::Only(vec![0, 3]), &[], true).is_empty());
    }
}
