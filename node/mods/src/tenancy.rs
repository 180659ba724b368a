//! Tracks the matches of mods on this node, and divides the memory that they share.

use std::collections::HashMap;

use rookery_config::Quota;
use rookery_protocol::MatchId;
use rookery_protocol::mods::is_marked;

use crate::meters::may_take;
use crate::modder::{Reached, State};
use crate::registry::{Mod, Mods};

/// The memory that all mods get together on a node whose memory size is unknown.
const MEMORY_UNKNOWN: u64 = 2 << 30;

#[derive(Default)]
pub(crate) struct Tenants {
    by_match: HashMap<MatchId, Tenant>,
    memory: u64,
    node_memory: Option<u64>,
}

struct Tenant {
    of: Mod,
    /// The number of `Tenancy` guards for this match. There can be several, as a new epoch may start before the old one is dropped.
    tenancies: usize,
    players: u32,
}

/// The slot and memory reserved for one match of a mod on this node. Dropping it frees them.
pub struct Tenancy {
    of: Mod,
    match_id: MatchId,
    memory: u64,
    players: u32,
}

impl Mods {
    /// Sets the node's memory size, of which mods get a quarter by default.
    pub fn set_node_memory(&self, bytes: Option<u64>) {
        self.tenants.lock().node_memory = bytes;
    }

    /// The matches of mods on this node, and how many players are connected to each.
    pub fn running(&self) -> Vec<(MatchId, Mod, u32)> {
        let tenants = self.tenants.lock();
        tenants
            .by_match
            .iter()
            .map(|(id, it)| (*id, it.of.clone(), it.players))
            .collect()
    }

    pub fn running_len(&self) -> u64 {
        self.tenants.lock().by_match.len() as u64
    }

    /// The mod of a match on this node.
    pub fn of_match(&self, id: MatchId) -> Option<Mod> {
        is_marked(id).then(|| Some(self.tenants.lock().by_match.get(&id)?.of.clone()))?
    }
}

impl Mod {
    /// Whether this node has room for a new match of this mod now.
    pub fn has_room(&self) -> bool {
        let (tenants, state) = (self.mods.tenants.lock(), self.modder.state());
        self.lack(&tenants, &state).is_none()
    }

    /// The quota that prevents a new match of this mod on this node, if any.
    fn lack(&self, tenants: &Tenants, state: &State) -> Option<Quota> {
        let configured = self.mods.config().mods.memory.map(rookery_config::Size::bytes);
        let all = configured.unwrap_or(tenants.node_memory.map_or(MEMORY_UNKNOWN, |bytes| bytes / 4));
        if state.matches >= self.modder.limit_in(state, Quota::Matches) {
            Some(Quota::Matches)
        } else {
            let fits = may_take(all, tenants.memory, state.memory, self.memory(state));
            (!fits).then_some(Quota::MatchMemory)
        }
    }

    /// The memory reserved for one match of this mod: twice its memory limit, to hold a snapshot too.
    fn memory(&self, state: &State) -> u64 {
        2 * self.modder.limit_in(state, Quota::MatchMemory)
    }

    /// Reserves a slot and memory for a match of this mod. Only a new match can be refused, since one that comes from another node already
    /// has players.
    ///
    /// # Errors
    /// The quota that is reached.
    pub fn lodge(&self, match_id: MatchId, is_new: bool) -> Result<Tenancy, Reached> {
        let (mut tenants, mut state) = (self.mods.tenants.lock(), self.modder.state());
        match self
            .lack(&tenants, &state)
            .filter(|_| is_new && !tenants.by_match.contains_key(&match_id))
        {
            None => {}
            Some(quota @ Quota::MatchMemory) => {
                let (name, held) = (&self.modder.name, state.matches);
                let message = format!(
                    "the memory of mods on this node (mods.memory) has no room for more than {held} matches of {name}"
                );
                return Err(self.modder.tell(&mut state, Reached { quota, message }));
            }
            Some(quota) => return Err(self.modder.reach_in(&mut state, quota)),
        }
        let memory = self.memory(&state);
        (state.matches, state.memory) = (state.matches + 1, state.memory + memory);
        tenants.memory += memory;
        let (of, tenancies, players) = (self.clone(), 0, 0);
        tenants
            .by_match
            .entry(match_id)
            .or_insert(Tenant { of, tenancies, players })
            .tenancies += 1;
        Ok(Tenancy {
            of: self.clone(),
            match_id,
            memory,
            players,
        })
    }
}

impl Tenancy {
    pub fn of(&self) -> &Mod {
        &self.of
    }

    pub fn set_players(&mut self, players: u32) {
        if std::mem::replace(&mut self.players, players) != players {
            self.of
                .mods
                .tenants
                .lock()
                .by_match
                .entry(self.match_id)
                .and_modify(|it| it.players = players);
        }
    }
}

impl Drop for Tenancy {
    fn drop(&mut self) {
        let (mut tenants, mut state) = (self.of.mods.tenants.lock(), self.of.modder.state());
        (state.matches, state.memory) = (state.matches - 1, state.memory - self.memory);
        tenants.memory -= self.memory;
        if let Some(tenant) = tenants.by_match.get_mut(&self.match_id) {
            tenant.tenancies -= 1;
            if tenant.tenancies == 0 {
                tenants.by_match.remove(&self.match_id);
            }
        }
    }
}
