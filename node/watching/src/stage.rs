//! Holds a watched or replayed match's state as of the last event applied: everything that any viewer could see. It does no IO.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_protocol::client::{PlayerInfo, Role};
use rookery_protocol::output::{Audience, Body, Output, PublishedValue};
use rookery_protocol::peer::audience::{Change, Scene};
use rookery_protocol::peer::{MatchHead, Over};
use rookery_protocol::{MatchId, Seat};
use rookery_runtime::matches::published::Published;
use rookery_state::{Replica, Sight, StepError};
use rookery_store::{MatchRow, MatchStatus};

pub(crate) struct Stage {
    pub(crate) link: MatchId,
    pub(crate) head: MatchHead,
    pub(crate) at_ms: u64,
    /// Players and bots.
    pub(crate) players: BTreeMap<Seat, PlayerInfo>,
    pub(crate) values: Published,
    pub(crate) state: Option<(Replica, Sight)>,
    pub(crate) over: Option<Over>,
}

impl Stage {
    /// Creates an empty match state, which waits for its first scene (full snapshot).
    pub(crate) fn new(link: MatchId, head: MatchHead) -> Self {
        Self {
            link,
            head,
            at_ms: 0,
            players: BTreeMap::new(),
            values: Published::default(),
            state: None,
            over: None,
        }
    }

    /// Returns the change without its seated spectators, or none if nothing else is in it.
    pub(crate) fn without_spectators(&self, change: &Change) -> Option<Change> {
        let mut change = change.clone();
        if let Change::Output(output) = &mut change
            && matches!(output.body, Body::Players { .. })
            && let Body::Players {
                joined,
                left,
                away,
                back,
            } = &mut Arc::make_mut(output).body
        {
            joined.retain(|player| player.role != Role::Spectator);
            left.retain(|departure| self.players.contains_key(&departure.seat));
            away.retain(|seat| self.players.contains_key(seat));
            back.retain(|seat| self.players.contains_key(seat));
            if joined.len() + left.len() + away.len() + back.len() == 0 {
                return None;
            }
        }
        Some(change)
    }

    /// Applies a change that happened at match time `at_ms`.
    ///
    /// # Errors
    /// The synced state cannot be read. The stage then has none until the next scene (full snapshot).
    pub(crate) fn apply(&mut self, at_ms: u64, change: &Change) -> Result<(), StepError> {
        match change {
            Change::Scene(scene) => self.set(scene)?,
            Change::Step(step) => {
                let followed = self.state.as_mut().map_or(Ok(()), |(replica, _)| replica.follow(step));
                followed.inspect_err(|_| self.state = None)?;
            }
            Change::Output(output) => self.note(output),
            Change::Over(over) => self.over = Some(over.clone()),
        }
        self.at_ms = self.at_ms.max(at_ms);
        Ok(())
    }

    /// Returns the seat whose visibility of the synced state applies to this view now, if any. A player's client gets no seat-specific rows
    /// until the state knows the seat.
    pub(crate) fn eye_of(&self, view: Seat) -> Option<Seat> {
        let (player, (replica, _)) = self.players.get(&view).zip(self.state.as_ref())?;
        (player.role == Role::Bot || replica.input_of(view).is_some()).then_some(view)
    }

    fn set(&mut self, scene: &Scene) -> Result<(), StepError> {
        *self = Self::new(self.link, scene.head.clone());
        self.seat(&scene.players);
        (scene.values.iter()).for_each(|(to, value)| self.publish(*to, &value.key, Some(value.clone())));
        let replica = scene.state.as_deref().map(Replica::from_snapshot).transpose()?;
        self.state = replica.map(|replica| (replica, Sight::default()));
        Ok(())
    }

    fn note(&mut self, output: &Output) {
        match &output.body {
            Body::Published { key, data } => {
                let to = match output.audience {
                    Audience::One(seat) => Some(seat),
                    _ => None,
                };
                let value = data.clone().map(|data| PublishedValue {
                    key: Arc::clone(key),
                    seq: output.seq,
                    at_ms: output.at_ms,
                    data,
                });
                self.publish(to, key, value);
            }
            Body::Players { joined, left, .. } => {
                self.seat(joined);
                for departure in left {
                    self.players.remove(&departure.seat);
                    self.values.remove_seat(departure.seat);
                }
            }
            Body::Data { .. } | Body::Kicked { .. } | Body::Transferring | Body::Joined(_) => {}
        }
    }

    fn seat(&mut self, players: &[PlayerInfo]) {
        (self.players).extend(players.iter().map(|player| (player.seat, player.clone())));
    }

    fn publish(&mut self, to: Option<Seat>, key: &Arc<str>, value: Option<PublishedValue>) {
        if to.is_none_or(|seat| self.players.contains_key(&seat)) {
            self.values.restore(to, key, value);
        }
    }
}

/// How a match has ended, by its row.
pub(crate) fn end_of(row: &MatchRow) -> Option<Over> {
    match row.status {
        MatchStatus::Starting | MatchStatus::Running => None,
        MatchStatus::Ended => Some(Over::Ended {
            result: row.outcome.clone().unwrap_or_default(),
            commits: None,
        }),
        MatchStatus::Failed => Some(Over::Failed {
            reason: row.reason.clone().unwrap_or_default(),
        }),
        MatchStatus::Lost => Some(Over::Lost),
    }
}
