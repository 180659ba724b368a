//! Chooses the nodes that hold the backups of this node's matches. They are in its own region if a node there accepts copies, and otherwise
//! in the nearest region, because every output waits for the backup. Further preferences are in `cluster::placement`.

use rookery_cluster::distance::is_clearly_nearer;
use rookery_cluster::facts::{self, FULL, ZONE};
use rookery_cluster::member::life_of;
use rookery_cluster::placement::{self, Fitness};
use rookery_executor::primary::{BackupChoice, OwnerInput};
use rookery_gossip::{Member, MemberState};
use rookery_protocol::{Digest, NodeLife};

use super::{Replicator, can_back_up};

/// How many badly placed backups (in this node's own availability zone, or in another region) are replaced at a time.
const REPLACED_AT_ONCE: usize = 8;

impl Replicator {
    pub(super) fn choose_backup(&self, module: Option<Digest>, bytes: u64, except: Option<&NodeLife>) -> BackupChoice {
        let others = |state| {
            let mut others = self.candidates(state, module);
            others.retain(|(life, _)| Some(life) != except);
            self.nearest(others)
        };
        match placement::choose_backup(others(MemberState::Ready), rand::random()) {
            // The match plays on alone, and asks again in a second.
            Some(_) if !self.parts.capacity.admit_snapshot(bytes) => BackupChoice::Nobody,
            Some(node) => BackupChoice::Node(node),
            None if except.is_some()
                && (!self.parts.member.trusts_view() || !others(MemberState::Suspect).is_empty()) =>
            {
                BackupChoice::Unknown
            }
            None => BackupChoice::Nobody,
        }
    }

    /// Replaces a few badly placed backups: those in another region if a nearer node accepts copies, and those in this node's availability
    /// zone if a node in another zone does.
    pub(super) fn improve_backups(&self) {
        let mut others = self.nearest(self.candidates(MemberState::Ready, None));
        if others.iter().any(|(life, _)| self.is_in_own_region(life)) {
            self.replace_backups(|member| facts::region_of(member) != self.parts.member.region(), &others);
        } else if let Some((nearest, _)) = others.first() {
            let distance = |node: &str| self.parts.member.distance_to_region_of(node);
            let least = distance(nearest.name.as_str());
            self.replace_backups(
                |member| is_clearly_nearer(least, distance(member.peer.node.as_str())),
                &others,
            );
        }
        others.retain(|(_, fitness)| fitness.is_in_other_zone);
        self.replace_backups(|member| self.is_in_own_zone(member), &others);
    }

    fn replace_backups(&self, is_worse: impl Fn(&Member) -> bool, better: &[(NodeLife, Fitness)]) {
        let members = self.parts.context.cluster().members().borrow().clone();
        let worse = members.iter().filter(|member| is_worse(member));
        let mut worse: Vec<NodeLife> = worse.filter_map(|member| life_of(&member.peer)).collect();
        worse.retain(|life| life != self.parts.context.local());
        if worse.is_empty() || better.is_empty() {
            return;
        }
        let executor = &self.parts.executor;
        let misplaced = executor.ids(None, REPLACED_AT_ONCE, |listing| {
            listing.backup.as_ref().is_some_and(|backup| worse.contains(backup))
        });
        for match_id in misplaced {
            if let Some(node) = placement::choose_backup(better.to_vec(), rand::random()) {
                executor.ownership(match_id, OwnerInput::Replace(node));
            }
        }
    }

    /// How many matches of this node have their backup in another region.
    pub fn backups_overseas(&self) -> usize {
        let members = self.parts.context.cluster().members().borrow().clone();
        let own = self.parts.member.region();
        let overseas = members
            .iter()
            .filter(|member| own.is_some() && facts::region_of(member) != own);
        let overseas: Vec<NodeLife> = overseas.filter_map(|member| life_of(&member.peer)).collect();
        if overseas.is_empty() {
            return 0;
        }
        self.parts
            .executor
            .count(|listing| listing.backup.as_ref().is_some_and(|backup| overseas.contains(backup)))
    }

    /// The candidates in the nearest region that has any.
    fn nearest(&self, candidates: Vec<(NodeLife, Fitness)>) -> Vec<(NodeLife, Fitness)> {
        let distance = |(life, _): &(NodeLife, Fitness)| self.parts.member.distance_to_region_of(life.name.as_str());
        let distances: Vec<_> = candidates.iter().map(distance).collect();
        let least = distances.iter().min().copied();
        let nearest = candidates
            .into_iter()
            .zip(distances)
            .filter(|(_, its)| Some(*its) == least);
        nearest.map(|(candidate, _)| candidate).collect()
    }

    fn is_in_own_region(&self, node: &NodeLife) -> bool {
        let member = &self.parts.member;
        member.region().is_some() && member.region_of(&node.name).as_deref() == member.region()
    }

    /// The other nodes in the given membership state that accept backup copies and have room for them.
    fn candidates(&self, state: MemberState, module: Option<Digest>) -> Vec<(NodeLife, Fitness)> {
        let members = self.parts.context.cluster().members().borrow().clone();
        let able = members
            .iter()
            .filter(|member| member.state == state && can_back_up(member));
        let candidate = |member: &Member| {
            let fitness = Fitness {
                is_in_other_zone: !self.is_in_own_zone(member),
                has_module: module.is_some_and(|module| facts::has_module(member, &module)),
                has_room: !member.facts.contains_key(FULL),
            };
            let life = life_of(&member.peer).filter(|life| life.name != self.parts.context.local().name)?;
            Some((life, fitness))
        };
        able.filter_map(candidate).collect()
    }

    fn is_in_own_zone(&self, member: &Member) -> bool {
        self.zone.is_some()
            && member.facts.get(ZONE) == self.zone.as_ref()
            && facts::region_of(member) == self.parts.member.region()
    }
}
