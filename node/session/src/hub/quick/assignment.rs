//! Assigns players who want to play at the same time to matches that have room, and to new ones.
//!
//! It does no IO. Matches are filled one after the other, beginning with the one that has most connected players. The remaining
//! players are split into new matches that are full at once, and at most one that is not: only that one has to be found
//! by others. Nobody is sent to a match whose players have all lost their connection. A nearer region comes before a fuller match.
#![deny(clippy::disallowed_methods)]

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use rookery_protocol::client::ListedMatch;
use rookery_protocol::{MatchId, PlayerId};

/// Where a group of players goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Destination {
    /// A match that has room.
    Existing(MatchId),
    /// A new match, which the group fills.
    NewFull,
    /// A new match, which has room for others.
    NewWithRoom,
}

/// The `match.quick` requests that go to the same match, as indices into the list of all requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) destination: Destination,
    pub(super) calls: Vec<usize>,
}

/// Whether the match has players and none of them is connected.
pub(super) fn is_abandoned(listed: &ListedMatch) -> bool {
    listed.players > 0 && connected(listed) == 0
}

fn connected(listed: &ListedMatch) -> u32 {
    listed.connected.unwrap_or(listed.players)
}

/// How many players may be sent to a match. Its owner lists it only if it has room for at least one.
pub(super) fn room(listed: &ListedMatch) -> usize {
    match is_abandoned(listed) {
        true => 0,
        false => listed.max_players.saturating_sub(listed.players).max(1) as usize,
    }
}

/// Assigns each `match.quick` request to an open or a new match, in request order. Requests of the same player go to the same match.
pub(super) fn assign(
    callers: &[PlayerId],
    open: &[ListedMatch],
    players_max: usize,
    distance: impl Fn(&ListedMatch) -> Duration,
) -> Vec<Group> {
    let mut calls: BTreeMap<PlayerId, Vec<usize>> = BTreeMap::new();
    let mut order = Vec::new();
    for (index, player) in callers.iter().enumerate() {
        let calls = calls.entry(*player).or_default();
        if calls.is_empty() {
            order.push(*player);
        }
        calls.push(index);
    }
    let group = |destination, players: &[PlayerId]| Group {
        destination,
        calls: players
            .iter()
            .flat_map(|player| calls[player].iter().copied())
            .collect(),
    };

    let mut open: Vec<&ListedMatch> = open.iter().filter(|listed| !is_abandoned(listed)).collect();
    open.sort_by_cached_key(|listed| {
        (
            distance(listed),
            Reverse(connected(listed)),
            Reverse(listed.players),
            listed.target,
        )
    });
    let mut groups = Vec::new();
    let mut waiting = order.as_slice();
    for listed in open {
        if waiting.is_empty() {
            break;
        }
        let (going, left) = waiting.split_at(room(listed).min(waiting.len()));
        groups.push(group(Destination::Existing(listed.target), going));
        waiting = left;
    }
    let players_max = players_max.max(1);
    groups.extend(
        waiting
            .chunks(players_max)
            .map(|players| match players.len() == players_max {
                true => group(Destination::NewFull, players),
                false => group(Destination::NewWithRoom, players),
            }),
    );
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn players(count: u128) -> Vec<PlayerId> {
        (1..=count).map(PlayerId::from_u128).collect()
    }

    fn listed(id: u128, players: u32, connected: Option<u32>) -> ListedMatch {
        ListedMatch {
            target: MatchId::from_u128(id),
            module: "duel".into(),
            players,
            max_players: 4,
            label: Vec::new(),
            joinable: true,
            node: "n1".into(),
            connected,
            locked: false,
        }
    }

    fn destinations(groups: &[Group]) -> Vec<(Destination, usize)> {
        groups
            .iter()
            .map(|group| (group.destination, group.calls.len()))
            .collect()
    }

    fn open(id: u128) -> Destination {
        Destination::Existing(MatchId::from_u128(id))
    }

    #[test]
    fn a_crowd_fills_matches_and_leaves_one_open_at_most() {
        let groups = assign(&players(41), &[], 2, |_| Duration::ZERO);
        assert_eq!(groups.len(), 21);
        assert!(
            groups[..20]
                .iter()
                .all(|group| group.destination == Destination::NewFull && group.calls.len() == 2)
        );
        assert_eq!(destinations(&groups[20..]), [(Destination::NewWithRoom, 1)]);
        let mut sent: Vec<usize> = groups.into_iter().flat_map(|group| group.calls).collect();
        sent.sort_unstable();
        assert_eq!(sent, (0..41).collect::<Vec<_>>(), "each once");
    }

    #[test]
    fn matches_that_have_room_are_filled_before_others_are_made() {
        let standing = [listed(1, 1, None), listed(2, 3, None), listed(3, 0, None)];
        let groups = assign(&players(10), &standing, 4, |_| Duration::ZERO);
        assert_eq!(
            destinations(&groups),
            [(open(2), 1), (open(1), 3), (open(3), 4), (Destination::NewWithRoom, 2)]
        );
    }

    #[test]
    fn a_match_in_which_somebody_waits_goes_before_a_fuller_one_of_players_who_are_away() {
        let standing = [listed(1, 3, Some(1)), listed(2, 2, Some(2)), listed(3, 3, Some(0))];
        let groups = assign(&players(4), &standing, 4, |_| Duration::ZERO);
        assert_eq!(
            destinations(&groups),
            [(open(2), 2), (open(1), 1), (Destination::NewWithRoom, 1)]
        );
    }

    #[test]
    fn nobody_is_sent_to_a_match_that_everybody_has_dropped_out_of() {
        assert_eq!(
            destinations(&assign(&players(1), &[listed(1, 3, Some(0))], 4, |_| Duration::ZERO)),
            [(Destination::NewWithRoom, 1)]
        );
        // A match without players has nobody who could have lost the connection.
        assert_eq!(
            destinations(&assign(&players(1), &[listed(1, 0, Some(0))], 4, |_| Duration::ZERO)),
            [(open(1), 1)]
        );
    }

    #[test]
    fn a_player_who_asks_twice_is_sent_to_one_match() {
        let [ana, ben, cleo] = [1, 2, 3].map(PlayerId::from_u128);
        let groups = assign(&[ana, ben, ana, cleo], &[], 2, |_| Duration::ZERO);
        let calls: Vec<_> = groups.into_iter().map(|group| group.calls).collect();
        assert_eq!(calls, [vec![0, 2, 1], vec![3]]);
    }
}
