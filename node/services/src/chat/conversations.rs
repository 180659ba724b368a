//! Decides which nodes receive the lines of a direct conversation (`dm:`). It tracks the conversations recently written to on this node,
//! which nodes their two players are on, and which of those have been sent the last line. It does no IO: it is given the directory's data
//! on players, and `task` performs its effects.
//!
//! A line goes once to each node with a session of either player. A session that opens while a line is being sent may reach the directory
//! too late for it. So a node that appears shortly afterwards is sent the last line, and detects from its number that earlier lines are
//! missing.
//!
//! Ordering and deduplicating lines (`order`), and choosing the sessions that receive them, happen elsewhere. Invariant: a line is never
//! sent to fewer nodes than the directory knew of. If the directory knew nothing, every node gets the line.
#![deny(clippy::disallowed_methods)]

// The driver has tasks.
#[allow(clippy::disallowed_methods)]
mod task;

use std::collections::{BTreeMap, BTreeSet};

use rookery_protocol::client::ChatLine;
use rookery_protocol::{NodeLife, PlayerId};

pub(super) use self::task::Routes;
use super::name::ChannelName;

/// How long a direct message waits for all directory replicas to report where its players are. An answer takes about 60 ms. After this
/// time, the answers that have arrived are used.
pub(super) const ANSWER_WITHIN_MS: u64 = 250;

/// How long after a direct message it is still sent to a node on which one of its players newly appears. Directory entries are known after
/// about 60 ms, or after seconds if a replica died. This is less than the 3 s for which a player who reconnects elsewhere stays online.
pub(super) const LATE_MS: u64 = 2_000;

/// How long the players of a conversation are watched after its last line, so that a reply needs no new lookup.
pub(super) const QUIET_MS: u64 = 60_000;

/// The most lines of one conversation that may wait for the directory to locate its players. Beyond that the oldest is dropped; a node that
/// receives a later line reads the dropped one from the database.
const UNROUTED_MAX: usize = 64;

/// The most conversations that are tracked. Beyond that, the one that has been idle longest is dropped.
const TRACKED_MAX: usize = 1 << 16;

/// Which replicas of a player's directory entries have answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) enum Answered {
    #[default]
    Nobody,
    Some,
    All,
}

/// The other nodes on which a player has a session.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Location {
    pub(super) nodes: BTreeSet<NodeLife>,
    pub(super) answered: Answered,
}

/// What the driver must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Effect {
    /// Start watching a player's location in the directory. The driver must pass what is already known to [`Conversations::locate`].
    Watch(PlayerId),
    Unwatch(PlayerId),
    /// Send lines to a node.
    Send {
        node: NodeLife,
        name: ChannelName,
        lines: Vec<ChatLine>,
    },
    /// Send lines to every node, because no replica has answered where the players are.
    SendToAll {
        name: ChannelName,
        lines: Vec<ChatLine>,
    },
}

/// The conversations that were written to on this node lately.
#[derive(Debug, Default)]
pub(super) struct Conversations {
    open: BTreeMap<ChannelName, Conversation>,
    players: BTreeMap<PlayerId, Player>,
    /// The conversations with lines that are waiting for the directory to locate their players.
    unrouted: BTreeSet<ChannelName>,
    /// All conversations, by the time of their last line.
    by_age: BTreeSet<(u64, ChannelName)>,
}

#[derive(Debug, Default)]
struct Player {
    location: Location,
    conversations: BTreeSet<ChannelName>,
}

#[derive(Debug, Default)]
struct Conversation {
    last_line_ms: u64,
    last: Option<ChatLine>,
    /// The nodes that were sent the last line.
    sent_to: BTreeSet<NodeLife>,
    unrouted: Vec<ChatLine>,
    unrouted_since_ms: u64,
}

impl Conversations {
    /// Routes a line that was written on this node. Does nothing unless the channel is a `dm:`.
    pub(super) fn write(&mut self, now_ms: u64, name: &ChannelName, line: ChatLine, out: &mut Vec<Effect>) {
        let Some(players) = name.players() else { return };
        if !self.open.contains_key(name) {
            if self.open.len() >= TRACKED_MAX
                && let Some((_, quietest)) = self.by_age.first().cloned()
            {
                self.close(&quietest, out);
            }
            for player in players {
                let known = self.players.entry(player).or_insert_with(|| {
                    out.push(Effect::Watch(player));
                    Player::default()
                });
                known.conversations.insert(name.clone());
            }
        }
        let conversation = self.open.entry(name.clone()).or_default();
        self.by_age.remove(&(conversation.last_line_ms, name.clone()));
        self.by_age.insert((now_ms, name.clone()));
        conversation.last_line_ms = now_ms;
        if conversation.unrouted.is_empty() {
            conversation.unrouted_since_ms = now_ms;
        }
        conversation.unrouted.push(line.clone());
        if conversation.unrouted.len() > UNROUTED_MAX {
            conversation.unrouted.remove(0);
        }
        // Two nodes may write at once, and lines may arrive out of order: the last line is the one with the highest number.
        if conversation
            .last
            .as_ref()
            .is_none_or(|last| last.message < line.message)
        {
            conversation.last = Some(line);
            conversation.sent_to.clear();
        }
        self.unrouted.insert(name.clone());
        if self.answered(name) == Answered::All {
            self.route(name, out);
        }
    }

    /// Updates a player's location from the directory. Sends waiting lines, and sends a recent last line to nodes that have newly appeared.
    pub(super) fn locate(&mut self, now_ms: u64, player: PlayerId, location: Location, out: &mut Vec<Effect>) {
        let Some(known) = self.players.get_mut(&player) else {
            return;
        };
        known.location = location;
        for name in known.conversations.clone() {
            if self.unrouted.contains(&name) {
                if self.answered(&name) == Answered::All {
                    self.route(&name, out);
                }
                continue;
            }
            let nodes = self.nodes(&name);
            let Some(conversation) = self.open.get_mut(&name) else {
                continue;
            };
            let Some(last) = conversation
                .last
                .as_ref()
                .filter(|_| now_ms < conversation.last_line_ms + LATE_MS)
            else {
                continue;
            };
            for node in nodes {
                if conversation.sent_to.insert(node.clone()) {
                    out.push(Effect::Send {
                        node,
                        name: name.clone(),
                        lines: vec![last.clone()],
                    });
                }
            }
        }
    }

    /// Sends lines that have waited for long enough, and drops conversations that had no line for a while.
    pub(super) fn wake(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        let is_due = |name: &&ChannelName| {
            let conversation = self.open.get(*name);
            conversation.is_some_and(|conversation| conversation.unrouted_since_ms + ANSWER_WITHIN_MS <= now_ms)
        };
        let due: Vec<ChannelName> = self.unrouted.iter().filter(is_due).cloned().collect();
        for name in due {
            self.route(&name, out);
        }
        while let Some((_, name)) = self
            .by_age
            .first()
            .filter(|(at_ms, _)| at_ms + QUIET_MS <= now_ms)
            .cloned()
        {
            self.close(&name, out);
        }
    }

    pub(super) fn has_unrouted(&self) -> bool {
        !self.unrouted.is_empty()
    }

    /// The players whose location is needed to route waiting lines.
    pub(super) fn awaited_players(&self) -> BTreeSet<PlayerId> {
        self.unrouted
            .iter()
            .filter_map(ChannelName::players)
            .flatten()
            .collect()
    }

    /// How completely the directory has answered for a conversation's two players: the less complete of the two answers.
    fn answered(&self, name: &ChannelName) -> Answered {
        let players = name.players().into_iter().flatten();
        let answers = players.map(|player| {
            self.players
                .get(&player)
                .map_or(Answered::Nobody, |one| one.location.answered)
        });
        answers.min().unwrap_or_default()
    }

    /// The nodes with a session of either player.
    fn nodes(&self, name: &ChannelName) -> BTreeSet<NodeLife> {
        let players = name.players().into_iter().flatten();
        let players = players.filter_map(|player| self.players.get(&player));
        players
            .flat_map(|player| player.location.nodes.iter().cloned())
            .collect()
    }

    /// Sends the lines that wait, to the nodes that are known now.
    fn route(&mut self, name: &ChannelName, out: &mut Vec<Effect>) {
        let (answered, nodes) = (self.answered(name), self.nodes(name));
        self.unrouted.remove(name);
        let Some(conversation) = self.open.get_mut(name) else {
            return;
        };
        let lines = std::mem::take(&mut conversation.unrouted);
        if lines.is_empty() {
            return;
        }
        let name = name.clone();
        if answered == Answered::Nobody {
            out.push(Effect::SendToAll { name, lines });
            return;
        }
        for node in &nodes {
            out.push(Effect::Send {
                node: node.clone(),
                name: name.clone(),
                lines: lines.clone(),
            });
        }
        conversation.sent_to.extend(nodes);
    }

    fn close(&mut self, name: &ChannelName, out: &mut Vec<Effect>) {
        self.route(name, out);
        if let Some(conversation) = self.open.remove(name) {
            self.by_age.remove(&(conversation.last_line_ms, name.clone()));
        }
        for player in name.players().into_iter().flatten() {
            let Some(known) = self.players.get_mut(&player) else {
                continue;
            };
            known.conversations.remove(name);
            if known.conversations.is_empty() {
                self.players.remove(&player);
                out.push(Effect::Unwatch(player));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn player(number: u128) -> PlayerId {
        PlayerId::from_u128(number)
    }

    fn line(message: u64) -> ChatLine {
        ChatLine {
            message,
            from: Arc::from("ana"),
            text: Arc::from("x"),
            at: 0,
        }
    }

    fn node(name: &str) -> NodeLife {
        NodeLife {
            name: name.parse().unwrap(),
            generation: 1,
        }
    }

    fn location(nodes: &[&str], answered: Answered) -> Location {
        Location {
            nodes: nodes.iter().map(|name| node(name)).collect(),
            answered,
        }
    }

    /// A test harness that runs the routing state machine and records its effects.
    #[derive(Default)]
    struct World {
        machine: Conversations,
        watched: BTreeSet<PlayerId>,
        told: Vec<(String, Vec<u64>)>,
    }

    impl World {
        fn step(&mut self, step: impl FnOnce(&mut Conversations, &mut Vec<Effect>)) -> Vec<(String, Vec<u64>)> {
            let mut out = Vec::new();
            step(&mut self.machine, &mut out);
            for effect in out {
                let (to, lines) = match effect {
                    Effect::Watch(player) => {
                        assert!(self.watched.insert(player), "watched twice");
                        continue;
                    }
                    Effect::Unwatch(player) => {
                        assert!(self.watched.remove(&player), "not watched");
                        continue;
                    }
                    Effect::Send { node, lines, .. } => (node.name.to_string(), lines),
                    Effect::SendToAll { lines, .. } => ("everyone".to_owned(), lines),
                };
                self.told.push((to, lines.iter().map(|line| line.message).collect()));
            }
            std::mem::take(&mut self.told)
        }

        fn write(&mut self, now_ms: u64, message: u64) -> Vec<(String, Vec<u64>)> {
            let name = ChannelName::Dm(player(1), player(2));
            self.step(|machine, out| machine.write(now_ms, &name, line(message), out))
        }

        fn locate(&mut self, now_ms: u64, of: PlayerId, location: Location) -> Vec<(String, Vec<u64>)> {
            self.step(|machine, out| machine.locate(now_ms, of, location, out))
        }

        fn wake(&mut self, now_ms: u64) -> Vec<(String, Vec<u64>)> {
            self.step(|machine, out| machine.wake(now_ms, out))
        }
    }

    fn told(list: &[(&str, &[u64])]) -> Vec<(String, Vec<u64>)> {
        list.iter()
            .map(|(to, lines)| ((*to).to_owned(), lines.to_vec()))
            .collect()
    }

    #[test]
    fn a_line_goes_once_to_each_node_with_a_session_of_either_player() {
        let mut world = World::default();
        assert_eq!(world.write(0, 1), told(&[]), "nothing is known yet");
        assert_eq!(world.watched, BTreeSet::from([player(1), player(2)]));
        assert_eq!(world.locate(10, player(1), location(&["b"], Answered::All)), told(&[]));
        let both = location(&["b", "c"], Answered::All);
        assert_eq!(
            world.locate(20, player(2), both.clone()),
            told(&[("b", &[1]), ("c", &[1])])
        );
        assert_eq!(world.locate(30, player(2), both), told(&[]), "not twice");
        assert_eq!(
            world.write(40, 2),
            told(&[("b", &[2]), ("c", &[2])]),
            "nobody is asked again"
        );
        assert_eq!(world.locate(50, player(1), location(&[], Answered::All)), told(&[]));
        assert_eq!(world.locate(50, player(2), location(&[], Answered::All)), told(&[]));
        assert_eq!(world.write(60, 3), told(&[]), "nobody else is anywhere");
    }

    #[test]
    fn a_node_that_turns_up_soon_after_a_line_is_told_of_the_last_one() {
        let mut world = World::default();
        world.write(0, 1);
        world.locate(0, player(1), location(&[], Answered::All));
        assert_eq!(world.locate(0, player(2), location(&[], Answered::All)), told(&[]));
        world.write(10, 2);
        let at_c = location(&["c"], Answered::All);
        assert_eq!(world.locate(100, player(2), at_c.clone()), told(&[("c", &[2])]));
        assert_eq!(world.locate(110, player(2), location(&[], Answered::All)), told(&[]));
        assert_eq!(world.locate(120, player(2), at_c), told(&[]), "it was told");
        let late = location(&["d"], Answered::All);
        assert_eq!(
            world.locate(10 + LATE_MS, player(2), late),
            told(&[]),
            "that is history"
        );
    }

    #[test]
    fn without_an_answer_every_node_is_told_and_with_half_of_one_those_that_are_known() {
        let mut world = World::default();
        world.write(0, 1);
        world.write(5, 2);
        assert_eq!(world.machine.awaited_players(), BTreeSet::from([player(1), player(2)]));
        assert_eq!(world.wake(ANSWER_WITHIN_MS - 1), told(&[]));
        assert_eq!(world.wake(ANSWER_WITHIN_MS), told(&[("everyone", &[1, 2])]));
        assert_eq!(world.machine.awaited_players(), BTreeSet::new());
        world.locate(300, player(1), location(&[], Answered::Some));
        world.locate(300, player(2), location(&["c"], Answered::Some));
        assert_eq!(world.write(400, 3), told(&[]), "a second replica may know more");
        assert_eq!(world.wake(400 + ANSWER_WITHIN_MS), told(&[("c", &[3])]));
    }

    #[test]
    fn quiet_conversations_are_forgotten_and_players_watched_while_any_of_theirs_is_not() {
        let mut world = World::default();
        world.write(0, 1);
        let other = ChannelName::Dm(player(2), player(3));
        world.step(|machine, out| machine.write(1_000, &other, line(1), out));
        world.wake(ANSWER_WITHIN_MS + 1_000);
        assert_eq!(world.watched, BTreeSet::from([player(1), player(2), player(3)]));
        world.wake(QUIET_MS);
        assert_eq!(world.watched, BTreeSet::from([player(2), player(3)]));
        world.wake(QUIET_MS + 1_000);
        assert_eq!(world.watched, BTreeSet::new());
        assert!(world.machine.open.is_empty() && world.machine.by_age.is_empty());
    }

    #[test]
    fn lines_that_wait_are_bounded_and_the_newest_stay() {
        let mut world = World::default();
        for message in 1..=UNROUTED_MAX as u64 + 5 {
            world.write(0, message);
        }
        let all = world.wake(ANSWER_WITHIN_MS);
        assert_eq!(all[0].1, (6..=UNROUTED_MAX as u64 + 5).collect::<Vec<_>>());
    }
}
