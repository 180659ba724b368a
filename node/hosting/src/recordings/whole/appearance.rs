//! Finds the players who are named in a recording, whether they got a seat or not.

use rookery_protocol::{PlayerId, Seat};
use rookery_runtime::matches::event::{Event, Outcome};
use rookery_runtime::matches::journal::Recorded;
use rookery_runtime::matches::part::HostPart;

/// One mention of a player in a recording's snapshot or event.
#[derive(Debug)]
pub struct Appearance {
    pub(super) event: u64,
    pub player: PlayerId,
    /// The player's name. Empty for a seat reservation.
    pub name: String,
    /// The player's seat. `None` if they got none, and in the record of a transfer.
    pub seat: Option<Seat>,
}

impl Appearance {
    pub(super) fn in_base(base: &HostPart) -> impl Iterator<Item = Self> {
        let event = base.event_no();
        let seated = base
            .seats()
            .filter_map(move |(seat, state)| Some(Self::new(event, state.player?, &state.name, Some(seat))));
        let invited = base.start().invited.iter().chain(base.reservations());
        seated.chain(invited.map(move |invitee| Self::new(event, invitee.player, "", None)))
    }

    pub(super) fn in_record(recorded: &Recorded) -> impl Iterator<Item = Self> {
        let (seat, invited) = match &recorded.event {
            Event::Join { seat, .. } if recorded.outcome == Outcome::Applied => (Some(*seat), &[][..]),
            Event::Reserve(invited) => (None, &invited[..]),
            _ => (None, &[][..]),
        };
        let joiner = recorded.event.joiner().map(|(player, name, _)| (player, name));
        let all = invited.iter().map(|invitee| (invitee.player, "")).chain(joiner);
        all.map(move |(player, name)| Self::new(recorded.no, player, name, seat))
    }

    fn new(event: u64, player: PlayerId, name: &str, seat: Option<Seat>) -> Self {
        let name = name.to_owned();
        Self {
            event,
            player,
            name,
            seat,
        }
    }
}
