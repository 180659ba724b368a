//! Tracks presence: which players are online, with which status and in which match, and which sessions watch them.
//!
//! [`PresenceTracker`] has the rules and does no IO: it derives one directory entry for each player with sessions on this node, and knows
//! which session watches which player. The entries of other nodes come from the directory.
//!
//! A player is online while any node has an entry for them. A node keeps it from the opening of the first session until [`LINGER_MS`] after
//! the last socket was closed, or until the node is dead. The status belongs to the player: the last one that any session has set counts,
//! and every node with a session of the player keeps it. Each change gets a time above all times known for the player, so that a change on
//! a node whose clock is behind counts as later, too.
//!
//! Two players of whom one blocks the other see each other as offline.
//!
//! Anyone who knows a match's id can join it, so only seats in public matches are tracked.
//!
//! Invariant: the answer to a watch request and the pushes that follow it cover every change, without a gap.

#![deny(clippy::disallowed_methods)]

// The driver has a clock.
#[allow(clippy::disallowed_methods)]
mod task;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::peer::PresenceFact;
use rookery_protocol::{MatchId, PlayerId, SessionId};

pub use self::task::Presence;
use rookery_cluster::directory::Sighting;

/// A player stays online for this long after the last socket was closed. To others, a player who reconnects within it was never offline.
pub(crate) const LINGER_MS: u64 = 3_000;

/// The longest status, in characters.
pub(crate) const STATUS_LEN_MAX: usize = 128;

/// A player's status, from the entries of all nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PlayerStatus {
    pub online: bool,
    pub status: Option<String>,
    pub match_id: Option<MatchId>,
}

impl PlayerStatus {
    /// Combines the entries that nodes have for a player: online if there is any, with the last status and the last public match.
    pub(crate) fn of(sightings: &[Sighting]) -> Self {
        let facts = || sightings.iter().map(|sighting| &sighting.fact);
        // The text breaks a tie, so that all nodes come to the same result.
        let status = facts().max_by_key(|fact| (fact.status_at, &fact.status));
        let match_id = facts()
            .filter(|fact| fact.target.is_some())
            .max_by_key(|fact| (fact.target_at, fact.target));
        Self {
            online: !sightings.is_empty(),
            status: status.and_then(|fact| fact.status.clone()),
            match_id: match_id.and_then(|fact| fact.target),
        }
    }

    /// Whether both statuses would produce the same push to watchers. A push does not include the match.
    fn has_same_push(&self, other: &PlayerStatus) -> bool {
        self.online == other.online && self.status == other.status
    }
}

/// What the driver must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Write this node's entry for a player into the directory.
    Hold {
        player: PlayerId,
        attachment: u64,
        fact: PresenceFact,
    },
    /// Remove this node's entry for a player from the directory.
    Release { player: PlayerId },
    /// Watch a player in the directory.
    Watch { player: PlayerId },
    /// Stop watching a player in the directory.
    Unwatch { player: PlayerId },
    /// Send a player's new status to these sessions.
    Push {
        player: PlayerId,
        sessions: Vec<SessionId>,
        player_status: PlayerStatus,
    },
}

/// The error when a session would watch more players than allowed. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a session watches at most {max} players")]
pub struct TooMany {
    pub max: usize,
}

/// The players with sessions on this node, and the players that these sessions watch.
#[derive(Debug, Default)]
pub(crate) struct PresenceTracker {
    local: BTreeMap<PlayerId, LocalPlayer>,
    /// Players whose last socket was closed, by the time at which they go offline.
    leaving: BTreeSet<(u64, PlayerId)>,
    watched: BTreeMap<PlayerId, Watched>,
    watching: BTreeMap<SessionId, BTreeSet<PlayerId>>,
    watches: usize,
    /// The sessions whose player blocks or is blocked by somebody, each with that player. The presence that they see is filtered.
    screened: BTreeMap<SessionId, PlayerId>,
}

/// A player who has a session here, or had one a moment ago.
#[derive(Debug, Default)]
struct LocalPlayer {
    sessions: BTreeMap<SessionId, u64>,
    /// The player's seats in public matches, in the order in which they were joined.
    seats: Vec<HeldSeat>,
    status: Option<String>,
    status_at_ms: u64,
    /// The latest timestamp in any node's directory entry for the player.
    latest_ms: u64,
    leaving_at_ms: Option<u64>,
    /// The players whom this one blocks or is blocked by.
    apart: BTreeSet<PlayerId>,
    /// Whether the player's blocks (`apart`) have been read from the database.
    knows_apart: bool,
}

#[derive(Debug)]
struct HeldSeat {
    session: SessionId,
    match_id: MatchId,
    since_ms: u64,
}

/// A player whom sessions on this node watch, with the status that they were last sent.
#[derive(Debug, Default)]
struct Watched {
    /// The sessions whose watch request has been answered. They are sent each change.
    answered: BTreeSet<SessionId>,
    /// The sessions whose watch request is not answered yet.
    waiting: BTreeSet<SessionId>,
    player_status: PlayerStatus,
}

impl LocalPlayer {
    /// Returns a timestamp later than all that are known for the player, even if this node's clock is behind.
    fn next_ms(&mut self, unix_ms: u64) -> u64 {
        self.latest_ms = unix_ms.max(self.latest_ms.saturating_add(1));
        self.latest_ms
    }

    /// The effect that writes this node's entry for the player.
    fn hold(&self, player: PlayerId) -> Effect {
        let last = self.seats.last();
        Effect::Hold {
            player,
            attachment: self.sessions.values().copied().max().unwrap_or(0),
            fact: PresenceFact {
                status: self.status.clone(),
                status_at: self.status_at_ms,
                target: last.map(|held| held.match_id),
                target_at: last.map_or(0, |held| held.since_ms),
            },
        }
    }
}

impl PresenceTracker {
    /// Records that a session of the player has opened on this node, which makes the player online.
    pub(crate) fn opened(&mut self, player: PlayerId, session: SessionId, attachment: u64, out: &mut Vec<Effect>) {
        let local = self.local.entry(player).or_default();
        if let Some(at_ms) = local.leaving_at_ms.take() {
            self.leaving.remove(&(at_ms, player));
        }
        // Blocks that were made while the player had no session here are not known.
        local.knows_apart &= !local.sessions.is_empty();
        local.sessions.insert(session, attachment);
        if !local.apart.is_empty() {
            self.screened.insert(session, player);
        }
        out.push(local.hold(player));
    }

    /// Records that a session's socket has closed, and ends its watches. After their last session, the player stays online for `LINGER_MS`.
    pub(crate) fn closed(&mut self, now_ms: u64, player: PlayerId, session: SessionId, out: &mut Vec<Effect>) {
        self.unwatch(session, None, out);
        self.screened.remove(&session);
        let Some(local) = self.local.get_mut(&player) else {
            return;
        };
        local.sessions.remove(&session);
        let before = local.seats.len();
        local.seats.retain(|held| held.session != session);
        if local.sessions.is_empty() {
            let at_ms = now_ms + LINGER_MS;
            local.leaving_at_ms = Some(at_ms);
            self.leaving.insert((at_ms, player));
            // The entry stays as it is until it is released, so that a quick reconnect changes nothing.
        } else if local.seats.len() < before {
            out.push(local.hold(player));
        }
    }

    /// Records that the session has taken a seat in a public match.
    pub(crate) fn seated(
        &mut self,
        unix_ms: u64,
        player: PlayerId,
        session: SessionId,
        match_id: MatchId,
        out: &mut Vec<Effect>,
    ) {
        let Some(local) = self
            .local
            .get_mut(&player)
            .filter(|local| local.sessions.contains_key(&session))
        else {
            return;
        };
        let is_there = |held: &HeldSeat| held.session == session && held.match_id == match_id;
        if !local.seats.iter().any(is_there) {
            let since_ms = local.next_ms(unix_ms);
            local.seats.push(HeldSeat {
                session,
                match_id,
                since_ms,
            });
            out.push(local.hold(player));
        }
    }

    /// Records that the session has left a match.
    pub(crate) fn left(&mut self, player: PlayerId, session: SessionId, match_id: MatchId, out: &mut Vec<Effect>) {
        let Some(local) = self.local.get_mut(&player) else {
            return;
        };
        let last = local.seats.last().map(|held| held.match_id);
        local
            .seats
            .retain(|held| held.session != session || held.match_id != match_id);
        if local.seats.last().map(|held| held.match_id) != last {
            out.push(local.hold(player));
        }
    }

    /// Sets the player's status, or clears it with `None`. Returns the player's resulting presence.
    pub(crate) fn set_status(
        &mut self,
        unix_ms: u64,
        player: PlayerId,
        status: Option<String>,
        out: &mut Vec<Effect>,
    ) -> PlayerStatus {
        let Some(local) = self.local.get_mut(&player) else {
            return PlayerStatus::default();
        };
        local.status_at_ms = local.next_ms(unix_ms);
        local.status = status;
        out.push(local.hold(player));
        PlayerStatus {
            online: true,
            status: local.status.clone(),
            match_id: local.seats.last().map(|held| held.match_id),
        }
    }

    /// A session starts watching players. It gets their status by [`PresenceTracker::answer`], and each change after that.
    ///
    /// Returns the players that it did not watch before.
    ///
    /// # Errors
    /// It would watch more than `max`.
    pub(crate) fn watch(
        &mut self,
        session: SessionId,
        players: &BTreeSet<PlayerId>,
        max: usize,
        out: &mut Vec<Effect>,
    ) -> Result<BTreeSet<PlayerId>, TooMany> {
        let nobody = BTreeSet::new();
        let watching = self.watching.get(&session).unwrap_or(&nobody);
        let added: BTreeSet<PlayerId> = players.difference(watching).copied().collect();
        if watching.len() + added.len() > max {
            return Err(TooMany { max });
        }
        if added.is_empty() {
            return Ok(added);
        }
        self.watching.entry(session).or_default().extend(&added);
        self.watches += added.len();
        for player in &added {
            let watched = self.watched.entry(*player).or_insert_with(|| {
                out.push(Effect::Watch { player: *player });
                Watched::default()
            });
            watched.waiting.insert(session);
        }
        Ok(added)
    }

    /// Completes a session's watch request once the directory has answered, and returns the statuses to reply with. From then on the
    /// session is sent changes. The reply includes players whom the session has stopped watching meanwhile, because it asked for them.
    pub(crate) fn answer(
        &mut self,
        session: SessionId,
        known: Vec<(PlayerId, PlayerStatus)>,
        out: &mut Vec<Effect>,
    ) -> Vec<(PlayerId, PlayerStatus)> {
        for (player, player_status) in &known {
            // This may be news to sessions that were answered before.
            self.update_watched(*player, player_status.clone(), out);
            if let Some(watched) = self.watched.get_mut(player)
                && watched.waiting.remove(&session)
            {
                watched.answered.insert(session);
            }
        }
        let shown = |(player, player_status)| (player, self.shown_to(session, player, player_status));
        known.into_iter().map(shown).collect()
    }

    /// A player's status as this session may see it: offline if either of the two players blocks the other.
    pub(crate) fn shown_to(&self, session: SessionId, player: PlayerId, player_status: PlayerStatus) -> PlayerStatus {
        if self.is_hidden(session, player) {
            PlayerStatus::default()
        } else {
            player_status
        }
    }

    /// Whether a session's request to watch this player has been answered.
    pub(crate) fn is_answered(&self, session: SessionId, player: PlayerId) -> bool {
        self.watched
            .get(&player)
            .is_some_and(|watched| watched.answered.contains(&session))
    }

    fn is_hidden(&self, session: SessionId, player: PlayerId) -> bool {
        let watcher = self.screened.get(&session).and_then(|watcher| self.local.get(watcher));
        watcher.is_some_and(|watcher| watcher.apart.contains(&player))
    }

    /// Replaces the set of players whom a local player blocks or is blocked by, as read from the database.
    pub(crate) fn set_apart(&mut self, player: PlayerId, apart: BTreeSet<PlayerId>, out: &mut Vec<Effect>) {
        let Some(local) = self.local.get_mut(&player) else {
            return;
        };
        local.knows_apart = true;
        let changed: Vec<PlayerId> = local.apart.symmetric_difference(&apart).copied().collect();
        local.apart = apart;
        self.screen(player, &changed, out);
    }

    /// Records a new block between a local player and `other`, which hides `other`'s presence from that player.
    pub(crate) fn keep_apart(&mut self, player: PlayerId, other: PlayerId, out: &mut Vec<Effect>) {
        if self
            .local
            .get_mut(&player)
            .is_some_and(|local| local.apart.insert(other))
        {
            self.screen(player, &[other], out);
        }
    }

    /// Whether a local player's blocks have been read from the database.
    pub(crate) fn knows_apart(&self, player: PlayerId) -> bool {
        self.local.get(&player).is_none_or(|local| local.knows_apart)
    }

    /// Sends a player's sessions the now visible status of `others`, after a block with them was added or removed.
    fn screen(&mut self, player: PlayerId, others: &[PlayerId], out: &mut Vec<Effect>) {
        let Some(local) = self.local.get(&player).filter(|_| !others.is_empty()) else {
            return;
        };
        self.screened
            .extend(local.sessions.keys().map(|session| (*session, player)));
        for other in others {
            let Some(watched) = self.watched.get(other) else {
                continue;
            };
            let answered = local
                .sessions
                .keys()
                .filter(|session| watched.answered.contains(session));
            let sessions: Vec<SessionId> = answered.copied().collect();
            if let Some(session) = sessions.first()
                && !watched.player_status.has_same_push(&PlayerStatus::default())
            {
                let player_status = self.shown_to(*session, *other, watched.player_status.clone());
                out.push(Effect::Push {
                    player: *other,
                    sessions,
                    player_status,
                });
            }
        }
    }

    /// A session stops watching these players, or all if none are given. Returns those that it still watches.
    pub(crate) fn unwatch(
        &mut self,
        session: SessionId,
        players: Option<&BTreeSet<PlayerId>>,
        out: &mut Vec<Effect>,
    ) -> BTreeSet<PlayerId> {
        let Some(watching) = self.watching.get_mut(&session) else {
            return BTreeSet::new();
        };
        let gone: Vec<PlayerId> = match players {
            None => watching.iter().copied().collect(),
            Some(players) => players.intersection(watching).copied().collect(),
        };
        for player in gone {
            watching.remove(&player);
            self.watches -= 1;
            if let Some(watched) = self.watched.get_mut(&player) {
                watched.answered.remove(&session);
                watched.waiting.remove(&session);
                if watched.answered.is_empty() && watched.waiting.is_empty() {
                    self.watched.remove(&player);
                    out.push(Effect::Unwatch { player });
                }
            }
        }
        let rest = watching.clone();
        if rest.is_empty() {
            self.watching.remove(&session);
        }
        rest
    }

    /// Updates a watched player's status from the directory, and pushes it to the watching sessions if it has changed.
    pub(crate) fn update_watched(&mut self, player: PlayerId, player_status: PlayerStatus, out: &mut Vec<Effect>) {
        let Some(watched) = self.watched.get_mut(&player) else {
            return;
        };
        let before = std::mem::replace(&mut watched.player_status, player_status.clone());
        if player_status.has_same_push(&before) {
            return;
        }
        let mut sessions: Vec<SessionId> = watched.answered.iter().copied().collect();
        sessions.retain(|session| !self.is_hidden(*session, player));
        if !sessions.is_empty() {
            out.push(Effect::Push {
                player,
                sessions,
                player_status,
            });
        }
    }

    /// Merges all nodes' directory entries for a player with sessions here. Another node's newer status is copied into this node's entry.
    pub(crate) fn adopt(&mut self, player: PlayerId, sightings: &[Sighting], out: &mut Vec<Effect>) {
        let Some(local) = self.local.get_mut(&player) else {
            return;
        };
        let times = sightings
            .iter()
            .flat_map(|sighting| [sighting.fact.status_at, sighting.fact.target_at]);
        local.latest_ms = times.fold(local.latest_ms, u64::max);
        let latest = sightings
            .iter()
            .map(|sighting| &sighting.fact)
            .max_by_key(|fact| (fact.status_at, &fact.status));
        if let Some(latest) = latest
            && (latest.status_at, &latest.status) > (local.status_at_ms, &local.status)
        {
            local.status = latest.status.clone();
            local.status_at_ms = latest.status_at;
            out.push(local.hold(player));
        }
    }

    /// Removes this node's directory entries for players whose last socket closed [`LINGER_MS`] ago.
    pub(crate) fn wake(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        while let Some((at_ms, player)) = self.leaving.first().copied().filter(|(at_ms, _)| *at_ms <= now_ms) {
            self.leaving.remove(&(at_ms, player));
            self.local.remove(&player);
            out.push(Effect::Release { player });
        }
    }

    /// When [`PresenceTracker::wake`] is due.
    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.leaving.first().map(|(at_ms, _)| *at_ms)
    }

    /// The number of players with an open socket on this node.
    pub(crate) fn players(&self) -> usize {
        self.local.len() - self.leaving.len()
    }

    /// The number of watches, counting each pair of a session and a player that it watches.
    pub(crate) fn watches(&self) -> usize {
        self.watches
    }
}
