//! On which nodes this node's matches have their backups. The order of preference is in `cluster::placement`.

use rookery_cluster::facts::{self, FULL, ZONE};
use rookery_cluster::member::life_of;
use rookery_cluster::placement::{self, Fitness};
use rookery_gossip::{Member, MemberState};
use rookery_owner::primary::{BackupChoice, OwnerInput};
use rookery_protocol::{Digest, NodeLife};

use super::{Replicator, takes_copies};

/// Backups in this node's own zone that are replaced at a time.
const REPLACED_AT_ONCE: usize = 8;

impl Replicator {
    pub(super) fn choose_backup(&self, module: Option<Digest>, bytes: u64, except: Option<&NodeLife>) -> BackupChoice {
        let others = |state| {
            let mut others = self.candidates(state, module);
            others.retain(|(life, _)| Some(life) != except);
            others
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

    /// Replaces a few backups that are in this node's zone, if a node of another one takes copies.
    pub(super) fn leave_own_zone(&self) {
        let members = self.parts.context.cluster().members().borrow().clone();
        let neighbours = members.iter().filter(|member| self.is_in_own_zone(member));
        let neighbours: Vec<NodeLife> = neighbours.filter_map(|member| life_of(&member.peer)).collect();
        let mut others = self.candidates(MemberState::Ready, None);
        others.retain(|(_, fitness)| fitness.is_in_other_zone);
        if neighbours.len() < 2 || others.is_empty() {
            return;
        }
        let executor = &self.parts.executor;
        let near = executor.ids(None, REPLACED_AT_ONCE, |listing| {
            listing
                .backup
                .as_ref()
                .is_some_and(|backup| neighbours.contains(backup))
        });
        for match_id in near {
            if let Some(node) = placement::choose_backup(others.clone(), rand::random()) {
                executor.ownership(match_id, OwnerInput::Replace(node));
            }
        }
    }

    /// The other nodes in this state that take copies.
    fn candidates(&self, state: MemberState, module: Option<Digest>) -> Vec<(NodeLife, Fitness)> {
        let members = self.parts.context.cluster().members().borrow().clone();
        let able = members
            .iter()
            .filter(|member| member.state == state && takes_copies(member) && facts::has_room_for_copies(member));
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
        self.zone.is_some() && member.facts.get(ZONE) == self.zone.as_ref()
    }
}
