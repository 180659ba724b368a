//! The seats of a match: who has which, and who is away. The counts are kept up to date with each change, because the
//! owner reads them after every event and a match may have a thousand seats.

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::Role;
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::seats::Via;
use rookery_protocol::{PlayerId, Seat};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The host's record of one occupied seat and its occupant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeatState {
    /// The id of the player in this seat. `None` for a bot.
    pub player: Option<PlayerId>,
    pub name: String,
    pub role: Role,
    pub team: Option<u32>,
    /// The connection that gets the seat's outputs; none for a bot.
    pub attachment: Option<Attachment>,
    /// The number of this seat's last applied input. An input counts as applied even if the guest trapped on it.
    pub last_n: u64,
    pub away_since_ms: Option<u64>,
    /// The number of the output that announced this seat to the others.
    pub joined_seq: u64,
    /// The player was transferred here, and their connection has not arrived yet.
    #[serde(default)]
    pub is_unclaimed: bool,
    /// The request by which the player got this seat. `None` in data stored by 0.3.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<Via>,
}

/// All seats of a match.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Seats {
    by_seat: BTreeMap<Seat, SeatState>,
    away: BTreeSet<(u64, Seat)>,
    playing: usize,
    /// How many of the players and bots are away.
    playing_away: usize,
    bots: usize,
    unclaimed: usize,
}

impl Seats {
    pub(crate) fn insert(&mut self, seat: Seat, state: SeatState) {
        self.remove(seat);
        self.playing += usize::from(state.role != Role::Spectator);
        self.bots += usize::from(state.role == Role::Bot);
        self.unclaimed += usize::from(state.is_unclaimed);
        if let Some(since_ms) = state.away_since_ms {
            self.away.insert((since_ms, seat));
            self.playing_away += usize::from(state.role != Role::Spectator);
        }
        self.by_seat.insert(seat, state);
    }

    pub(crate) fn remove(&mut self, seat: Seat) -> Option<SeatState> {
        let state = self.by_seat.remove(&seat)?;
        self.playing -= usize::from(state.role != Role::Spectator);
        self.bots -= usize::from(state.role == Role::Bot);
        self.unclaimed -= usize::from(state.is_unclaimed);
        if let Some(since_ms) = state.away_since_ms {
            self.away.remove(&(since_ms, seat));
            self.playing_away -= usize::from(state.role != Role::Spectator);
        }
        Some(state)
    }

    pub(crate) fn get(&self, seat: Seat) -> Option<&SeatState> {
        self.by_seat.get(&seat)
    }

    pub(crate) fn contains(&self, seat: Seat) -> bool {
        self.by_seat.contains_key(&seat)
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (Seat, &SeatState)> {
        self.by_seat.iter().map(|(seat, state)| (*seat, state))
    }

    pub(crate) fn seat_of(&self, player: PlayerId) -> Option<Seat> {
        self.iter()
            .find(|(_, state)| state.player == Some(player))
            .map(|(seat, _)| seat)
    }

    /// Marks a seat as away. False if it is empty or was away already.
    pub(crate) fn mark_away(&mut self, seat: Seat, now_ms: u64) -> bool {
        match self.by_seat.get_mut(&seat) {
            Some(state) if state.away_since_ms.is_none() => {
                state.away_since_ms = Some(now_ms);
                self.playing_away += usize::from(state.role != Role::Spectator);
                self.away.insert((now_ms, seat))
            }
            _ => false,
        }
    }

    /// Marks a seat as present. False if it was not away.
    pub(crate) fn mark_back(&mut self, seat: Seat) -> bool {
        let Some(state) = self.by_seat.get_mut(&seat) else {
            return false;
        };
        let Some(since_ms) = state.away_since_ms.take() else {
            return false;
        };
        self.playing_away -= usize::from(state.role != Role::Spectator);
        self.away.remove(&(since_ms, seat))
    }

    /// The seat that has been away longest, and since when.
    pub(crate) fn first_away(&self) -> Option<(u64, Seat)> {
        self.away.first().copied()
    }

    pub(crate) fn attach(&mut self, seat: Seat, attachment: Attachment) {
        if let Some(state) = self.by_seat.get_mut(&seat) {
            state.attachment = Some(attachment);
            self.unclaimed -= usize::from(std::mem::take(&mut state.is_unclaimed));
        }
    }

    /// The lowest `joined_seq` of the seats that are unclaimed.
    pub(crate) fn first_unclaimed_seq(&self) -> Option<u64> {
        if self.unclaimed == 0 {
            return None;
        }
        let unclaimed = self.by_seat.values().filter(|state| state.is_unclaimed);
        unclaimed.map(|state| state.joined_seq).min()
    }

    /// Records `n` as the seat's last applied input number. An `n` of 0 means an unnumbered input. Returns false if the seat is empty.
    pub(crate) fn note_input(&mut self, seat: Seat, n: u64) -> bool {
        self.by_seat.get_mut(&seat).is_some_and(|state| {
            state.last_n = state.last_n.max(n);
            true
        })
    }

    pub(crate) fn note_joined(&mut self, seat: Seat, seq: u64) {
        if let Some(state) = self.by_seat.get_mut(&seat) {
            state.joined_seq = seq;
        }
    }

    /// The number of bots, which the match itself controls.
    pub(crate) fn bots(&self) -> usize {
        self.bots
    }

    /// The number of players and bots, without spectators.
    pub(crate) fn playing(&self) -> usize {
        self.playing
    }

    /// The number of players who are not away, plus the bots.
    pub(crate) fn present(&self) -> usize {
        self.playing - self.playing_away
    }

    /// The number of players and spectators who are not away. Bots are not counted, and are never away.
    pub(crate) fn connected(&self) -> usize {
        self.humans().saturating_sub(self.away.len())
    }

    pub(crate) fn spectators(&self) -> usize {
        self.by_seat.len() - self.playing
    }

    /// The number of players and spectators, whether present or away. Bots are not counted.
    pub(crate) fn humans(&self) -> usize {
        self.by_seat.len() - self.bots
    }
}

impl Serialize for Seats {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_seat.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Seats {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut seats = Self::default();
        for (seat, state) in BTreeMap::<Seat, SeatState>::deserialize(deserializer)? {
            seats.insert(seat, state);
        }
        Ok(seats)
    }
}
