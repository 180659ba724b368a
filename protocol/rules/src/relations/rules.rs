//! The rules of friendships, blocks and groups. Each change is applied atomically to a [`Graph`].
//!
//! Invariants: the two sides of a friendship or an invitation agree. No friendship or invitation exists between players with a block. A
//! group has one owner and stays within its member limit. No player exceeds a limit. One player can send another at most [`TRIES_MAX`]
//! unaccepted invitations a day.

use std::cmp::Reverse;

use rookery_protocol::client::RelationState::{self, Active, Asked, Invited};
use rookery_protocol::client::{GroupRole, RelationKind};
use rookery_protocol::{GroupId, PlayerId};

use super::change::{GroupRow, Limit, Relate, RelateRefusal, SocialLimits, Target};
use super::graph::{Graph, Link};
use super::tries::Tries;

/// The most pending invitations of one kind for a player. It also limits a group's pending invitations, and separately its join requests.
pub const INVITATIONS_MAX: u32 = 100;

/// The daily limit on unaccepted invitations of any kind from one player to another, and on a player's requests to join one group.
pub const TRIES_MAX: u32 = 5;

/// How long an invitation still counts towards `TRIES_MAX` after it has ended.
pub const TRIES_COUNT_MS: u64 = 86_400_000;

/// How long an invitation or a request to join waits for its answer.
pub const INVITATION_MS: u64 = 30 * 86_400_000;

type Verdict = Result<(), RelateRefusal>;

/// Applies a change. A refusal leaves the graph as it was.
pub fn apply(graph: &mut Graph, change: &Relate, limits: SocialLimits) -> Verdict {
    let mut rules = Rules { graph, limits };
    match *change {
        Relate::Invite { player, other } => rules.invite(player, other),
        Relate::Befriend { player, other } => rules.befriend(player, other),
        Relate::Unfriend { player, other } => {
            rules.unfriend(player, other);
            Ok(())
        }
        Relate::Block { player, other } => rules.block(player, other),
        Relate::Unblock { player, other } => {
            rules.end(player, Target::Block(other));
            Ok(())
        }
        Relate::Found { player, ref group } => rules.found(player, group),
        Relate::Join { player, group } => rules.join(player, group),
        Relate::Add { by, player, group } => rules.add(by, player, group),
        Relate::Place { player, group, role } => rules.place(player, group, role),
        Relate::Remove { by, player, group } => rules.remove(by, player, group),
        Relate::SetRole {
            by,
            player,
            group,
            role,
        } => rules.set_role(by, player, group, role),
        Relate::Dissolve { group } => rules.dissolve(group),
        Relate::Expire { player, target } => {
            rules.expire(player, target);
            Ok(())
        }
    }
}

struct Rules<'a> {
    graph: &'a mut Graph,
    limits: SocialLimits,
}

impl Rules<'_> {
    // Friends and blocks

    fn invite(&mut self, player: PlayerId, other: PlayerId) -> Verdict {
        if player == other {
            return Err(RelateRefusal::Oneself);
        }
        let own = self.graph.link(player, Target::Friend(other));
        match own.state {
            Active | Asked => Ok(()),
            Invited => self.befriend(player, other),
            RelationState::None => {
                self.check_room(player, Target::Friend(other))?;
                self.send_invitation(player, other, Target::Friend(player))?;
                // The invitations that `player` had from `other` still count against `other`.
                self.graph
                    .set(player, Target::Friend(other), Link { state: Asked, ..own });
                Ok(())
            }
        }
    }

    fn befriend(&mut self, player: PlayerId, other: PlayerId) -> Verdict {
        if player == other {
            return Err(RelateRefusal::Oneself);
        }
        if self.are_apart(player, other) {
            return Err(RelateRefusal::Blocked);
        }
        self.check_room(player, Target::Friend(other))?;
        self.check_room(other, Target::Friend(player))?;
        self.graph.set(player, Target::Friend(other), active(None));
        self.graph.set(other, Target::Friend(player), active(None));
        Ok(())
    }

    fn unfriend(&mut self, player: PlayerId, other: PlayerId) {
        self.end(player, Target::Friend(other));
        self.end(other, Target::Friend(player));
    }

    /// Makes `player` block `other`, which ends their friendship and invitations. To the blocked player it looks like a plain removal.
    fn block(&mut self, player: PlayerId, other: PlayerId) -> Verdict {
        if player == other {
            return Err(RelateRefusal::Oneself);
        }
        self.check_room(player, Target::Block(other))?;
        self.graph.set(player, Target::Block(other), active(None));
        self.unfriend(player, other);
        let pairs = [(player, Some(other)), (other, Some(player))];
        let links = self.graph.links();
        let crossing =
            links.filter(|(invited, _, link)| link.state == Invited && pairs.contains(&(*invited, link.inviter)));
        for (invited, target, _) in crossing.collect::<Vec<_>>() {
            self.end(invited, target);
        }
        Ok(())
    }

    fn are_apart(&self, player: PlayerId, other: PlayerId) -> bool {
        let blocks = |player, other| self.graph.link(player, Target::Block(other)).state == Active;
        blocks(player, other) || blocks(other, player)
    }

    // Groups

    fn found(&mut self, player: PlayerId, group: &GroupRow) -> Verdict {
        let folded = crate::names::fold(&group.name_key);
        if self
            .graph
            .groups()
            .any(|other| crate::names::fold(&other.name_key) == folded || other.id == group.id)
        {
            return Err(RelateRefusal::NameTaken);
        }
        self.check_room(player, Target::Group(group.id))?;
        self.graph.set_group(group.id, Some(group.clone()));
        self.graph
            .set(player, Target::Group(group.id), active(Some(GroupRole::Owner)));
        Ok(())
    }

    fn join(&mut self, player: PlayerId, group: GroupId) -> Verdict {
        let own = self.membership(player, group)?;
        if own.state == Invited || self.graph.group(group).is_some_and(|group| group.open) {
            return self.place(player, group, None);
        }
        if own.state != RelationState::None {
            return Ok(());
        }
        self.check_room(player, Target::Group(group))?;
        self.check_places(group)?;
        self.check_waiting(group, Asked)?;
        self.check_tries([own].into_iter().filter(|own| own.inviter == Some(player)))?;
        let asked = self.tried(own, Asked, player);
        self.graph.set(player, Target::Group(group), asked);
        Ok(())
    }

    fn add(&mut self, by: PlayerId, player: PlayerId, group: GroupId) -> Verdict {
        if !self.membership(by, group)?.leads() {
            return Err(RelateRefusal::NotAllowed);
        }
        match self.membership(player, group)?.state {
            Active | Invited => Ok(()),
            Asked => self.place(player, group, None),
            RelationState::None => {
                self.check_places(group)?;
                self.check_waiting(group, Invited)?;
                self.send_invitation(by, player, Target::Group(group))
            }
        }
    }

    /// Adds `player` to the group, or changes their role. If they become the owner, the old owner becomes an admin. A demoted owner is
    /// replaced by a successor, or stays the owner if there is none.
    fn place(&mut self, player: PlayerId, group: GroupId, role: Option<GroupRole>) -> Verdict {
        let (before, target) = (self.membership(player, group)?, Target::Group(group));
        if before.state != Active {
            self.check_room(player, target)?;
            self.check_places(group)?;
        }
        let role = role.or(before.role).unwrap_or(GroupRole::Member);
        match (self.graph.owner_of(group), role) {
            (Some(owner), GroupRole::Owner) if owner != player => {
                self.graph.set(owner, target, active(Some(GroupRole::Admin)));
            }
            (Some(owner), GroupRole::Admin | GroupRole::Member) if owner == player => {
                let Some(successor) = self.successor(group) else {
                    return Ok(());
                };
                self.graph.set(successor, target, active(Some(GroupRole::Owner)));
            }
            _ => {}
        }
        self.graph.set(player, target, active(Some(role)));
        Ok(())
    }

    fn remove(&mut self, by: Option<PlayerId>, player: PlayerId, group: GroupId) -> Verdict {
        let removed = self.membership(player, group)?;
        if let Some(by) = by.filter(|by| *by != player) {
            let remover = self.membership(by, group)?;
            if !remover.leads() || remover.rank() <= removed.rank() {
                return Err(RelateRefusal::NotAllowed);
            }
        }
        if removed.role == Some(GroupRole::Owner) {
            let Some(successor) = self.successor(group) else {
                return self.dissolve(group);
            };
            self.graph
                .set(successor, Target::Group(group), active(Some(GroupRole::Owner)));
        }
        self.end(player, Target::Group(group));
        Ok(())
    }

    fn set_role(&mut self, by: PlayerId, player: PlayerId, group: GroupId, role: GroupRole) -> Verdict {
        if self.membership(by, group)?.role != Some(GroupRole::Owner) {
            return Err(RelateRefusal::NotAllowed);
        }
        if self.membership(player, group)?.state != Active {
            return Err(RelateRefusal::NoMember);
        }
        self.place(player, group, Some(role))
    }

    /// Deletes a group and ends all its memberships. The group goes first, so each player is notified only of their own membership.
    fn dissolve(&mut self, group: GroupId) -> Verdict {
        self.graph.group(group).ok_or(RelateRefusal::NoGroup)?;
        self.graph.set_group(group, None);
        for (player, _) in self.graph.players_of(group).collect::<Vec<_>>() {
            self.end(player, Target::Group(group));
        }
        Ok(())
    }

    /// Picks the group's next owner: of the other members with the highest role, the one who has had it longest.
    fn successor(&self, group: GroupId) -> Option<PlayerId> {
        let players = self.graph.players_of(group);
        let members = players.filter(|(_, link)| link.state == Active && link.role != Some(GroupRole::Owner));
        let first = members.min_by_key(|(player, link)| (Reverse(link.rank()), link.at_ms, *player));
        first.map(|(player, _)| player)
    }

    fn membership(&self, player: PlayerId, group: GroupId) -> Result<Link, RelateRefusal> {
        self.graph.group(group).ok_or(RelateRefusal::NoGroup)?;
        Ok(self.graph.link(player, Target::Group(group)))
    }

    // Invitations

    /// Invites `player` to `target`. The checks that depend on the sender run first, so that the order of refusals does not reveal a block.
    fn send_invitation(&mut self, by: PlayerId, player: PlayerId, target: Target) -> Verdict {
        // The admins of a group share their tries.
        let counts =
            |to: Target, link: &Link| link.inviter == Some(by) || (to == target && link.inviter != Some(player));
        let earlier = self
            .graph
            .links()
            .filter(|(invited, to, link)| *invited == player && counts(*to, link));
        self.check_tries(earlier.map(|(_, _, link)| link))?;
        if self.are_apart(by, player) || self.graph.count(player, target.kind(), Invited) >= INVITATIONS_MAX {
            return Err(RelateRefusal::Unwelcome);
        }
        let invited = self.tried(self.graph.link(player, target), Invited, by);
        self.graph.set(player, target, invited);
        Ok(())
    }

    fn tried(&self, before: Link, state: RelationState, by: PlayerId) -> Link {
        Link {
            state,
            inviter: Some(by),
            tries: before.tries.begin(self.graph.now_ms),
            ..before
        }
    }

    fn expire(&mut self, player: PlayerId, target: Target) {
        let link = self.graph.link(player, target);
        if link.is_pending() && link.at_ms + INVITATION_MS <= self.graph.now_ms {
            match target.other() {
                Some(other) => self.unfriend(player, other),
                None => self.end(player, target),
            }
        }
    }

    /// Ends one side of a relation, but keeps its record of invitation attempts for the rate limit.
    fn end(&mut self, player: PlayerId, target: Target) {
        let (state, role) = (RelationState::None, None);
        let before = self.graph.link(player, target);
        let tries = before.tries.end(self.graph.now_ms);
        self.graph.set(
            player,
            target,
            Link {
                state,
                role,
                tries,
                ..before
            },
        );
    }

    // Limits

    /// Checks that this relation fits within the player's limit. A pending request by the player is already counted, so it passes.
    fn check_room(&self, player: PlayerId, target: Target) -> Result<(), Limit> {
        if matches!(self.graph.link(player, target).state, Active | Asked) {
            return Ok(());
        }
        let limit = match target.kind() {
            RelationKind::Friend => Limit::Friends(self.limits.friends),
            RelationKind::Block => Limit::Blocks(self.limits.blocks),
            RelationKind::Member => Limit::Groups(self.limits.groups),
        };
        let count = |state| self.graph.count(player, target.kind(), state);
        below(count(Active) + count(Asked), limit)
    }

    fn check_places(&self, group: GroupId) -> Result<(), Limit> {
        let max = self.graph.group(group).map_or(0, |group| group.max_members);
        below(self.count_in(group, Active), Limit::Members(max))
    }

    fn check_waiting(&self, group: GroupId, state: RelationState) -> Result<(), Limit> {
        below(self.count_in(group, state), Limit::Waiting(INVITATIONS_MAX))
    }

    fn count_in(&self, group: GroupId, state: RelationState) -> u32 {
        self.graph
            .players_of(group)
            .filter(|(_, link)| link.state == state)
            .count() as u32
    }

    fn check_tries(&self, earlier: impl Iterator<Item = Link>) -> Verdict {
        let tries: Tries = earlier.flat_map(|link| link.tries.until_ms()).collect();
        match tries.retry_ms(self.graph.now_ms) {
            Some(retry_ms) => Err(RelateRefusal::TooOften { retry_ms }),
            None => Ok(()),
        }
    }
}

fn active(role: Option<GroupRole>) -> Link {
    Link {
        state: Active,
        role,
        ..Link::NONE
    }
}

fn below(count: u32, limit: Limit) -> Result<(), Limit> {
    if count < limit.max() { Ok(()) } else { Err(limit) }
}
