//! Holds what this node publishes about itself in gossip: its state, facts and groups, and their keys. No IO.
//!
//! Everything that goes into gossip passes through here, so this is the one place that validates keys and values. The gossip library panics
//! on a key that does not start with ASCII, and a value longer than a packet blocks everything behind it for ever.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::config::Limits;
use crate::error::{FactError, GroupError};
use crate::group::{self, Groups, TOMBSTONE_FOR};
use crate::member::MemberState;
use crate::own_address::OwnAddress;
use crate::suspicion::Time;

pub(crate) const STATE_KEY: &str = "st";
pub(crate) const ADDR_KEY: &str = "addr";
/// Where to dial the node, the best address first, separated by spaces.
pub(crate) const WAYS_KEY: &str = "at";
/// The gossip key for the addresses at which any socket can reach the node (so no per-flow NAT mappings), separated by spaces.
pub(crate) const OPEN_KEY: &str = "open";
/// The gossip key for the highest version of the mesh's internal protocol that the node understands. A missing key means version 1.
pub(crate) const VERSION_KEY: &str = "mv";
/// The second version compares digests in the directory.
pub(crate) const MESH_VERSION: u32 = 2;
/// The prefix of a fact's gossip key. Facts and groups each have a prefix, so that a fact cannot collide with another kind of key.
pub(crate) const FACT_PREFIX: &str = "f/";
pub(crate) const GROUP_PREFIX: &str = "g/";

/// The maximum length of a gossip key in bytes, prefix included.
const KEY_LEN_MAX: usize = 128;
const VALUE_LEN_MAX: usize = 1_000;

/// The longest name of a group, percent-encoded.
const GROUP_NAME_LEN_MAX: usize = KEY_LEN_MAX - GROUP_PREFIX.len();

/// Whether a group may have this name.
fn is_group_name(name: &str) -> bool {
    !name.is_empty() && name.len() <= GROUP_NAME_LEN_MAX && group::encode(name).len() <= GROUP_NAME_LEN_MAX
}

#[derive(Debug)]
pub(crate) struct Own {
    state: MemberState,
    addr: String,
    ways: String,
    open: String,
    facts: Arc<BTreeMap<String, String>>,
    /// Removed facts and when they were removed. Gossip keeps their keys as tombstones for a while, so they count toward the key limit.
    taken_back: BTreeMap<String, Time>,
    groups: Groups,
    /// Whether there is a change that has not been published to gossip yet.
    changed: bool,
    groups_refused: u64,
    limits: Limits,
}

impl Own {
    pub(crate) fn new(addr: String, limits: Limits) -> Self {
        Self {
            state: MemberState::Joining,
            addr,
            ways: String::new(),
            open: String::new(),
            facts: Arc::default(),
            taken_back: BTreeMap::new(),
            groups: Groups::default(),
            changed: true,
            groups_refused: 0,
            limits,
        }
    }

    pub(crate) fn state(&self) -> MemberState {
        self.state
    }

    pub(crate) fn facts(&self) -> &Arc<BTreeMap<String, String>> {
        &self.facts
    }

    pub(crate) fn addr(&self) -> &str {
        &self.addr
    }

    /// Updates this node's published addresses: the one shown to operators, and the ones that peers dial.
    pub(crate) fn set_addresses(&mut self, own: &OwnAddress) {
        let list = |addresses: Vec<SocketAddr>| {
            addresses
                .iter()
                .map(SocketAddr::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        };
        let (addr, ways, open) = (own.shown(), list(own.stated()), list(own.open()));
        self.changed |= (&addr, &ways, &open) != (&self.addr, &self.ways, &self.open);
        (self.addr, self.ways, self.open) = (addr, ways, open);
    }

    pub(crate) fn set_state(&mut self, state: MemberState) {
        self.changed |= self.state != state;
        self.state = state;
    }

    pub(crate) fn set_fact(&mut self, now: Time, key: &str, value: &str) -> Result<(), FactError> {
        let max = KEY_LEN_MAX - FACT_PREFIX.len();
        if key.is_empty() || key.len() > max || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(FactError::Key { max });
        }
        if value.len() > VALUE_LEN_MAX {
            return Err(FactError::Value {
                len: value.len(),
                max: VALUE_LEN_MAX,
            });
        }
        let keys = self.fact_keys(now) + self.groups.key_count(now);
        let is_new = !self.facts.contains_key(key) && !self.taken_back.contains_key(key);
        if is_new && keys >= self.limits.keys_hard {
            return Err(FactError::Budget {
                max: self.limits.keys_hard,
            });
        }
        if self.facts.get(key).is_none_or(|before| before != value) {
            self.taken_back.remove(key);
            Arc::make_mut(&mut self.facts).insert(key.to_owned(), value.to_owned());
            self.changed = true;
        }
        Ok(())
    }

    pub(crate) fn remove_fact(&mut self, now: Time, key: &str) {
        if self.facts.contains_key(key) {
            Arc::make_mut(&mut self.facts).remove(key);
            self.taken_back.insert(key.to_owned(), now);
            self.changed = true;
        }
    }

    /// Counts this node's fact keys in gossip, including the tombstones of deleted facts.
    fn fact_keys(&mut self, now: Time) -> usize {
        self.taken_back.retain(|_, since| now < *since + TOMBSTONE_FOR);
        self.facts.len() + self.taken_back.len()
    }

    pub(crate) fn join(&mut self, now: Time, name: &str) -> Result<(), GroupError> {
        if !is_group_name(name) {
            return Err(GroupError::Name {
                max: GROUP_NAME_LEN_MAX,
            });
        }
        let left_by_facts = self.limits.keys_hard.saturating_sub(self.fact_keys(now));
        let joined = self.groups.join(now, name, self.limits.groups_max.min(left_by_facts));
        self.groups_refused += u64::from(joined.is_err());
        joined
    }

    pub(crate) fn leave(&mut self, now: Time, name: &str) {
        self.groups.leave(now, name);
    }

    /// Drops the groups that have been empty for long enough, so that gossip deletes their keys.
    pub(crate) fn sweep(&mut self, now: Time) {
        self.groups.sweep(now);
    }

    /// Whether there is a change that has not been published to gossip yet.
    pub(crate) fn is_changed(&self) -> bool {
        self.changed || self.groups.is_changed()
    }

    /// Returns whether there is an unpublished change, and clears the flag. The caller must then publish the change to gossip.
    pub(crate) fn take_changed(&mut self) -> bool {
        let groups = self.groups.take_changed();
        std::mem::take(&mut self.changed) | groups
    }

    /// Returns how many groups this node publishes in gossip, and how many group joins were refused.
    pub(crate) fn group_counts(&self) -> (u64, u64) {
        (self.groups.len() as u64, self.groups_refused)
    }

    pub(crate) fn members_of(&self, group: &str) -> u32 {
        self.groups.members(group)
    }

    /// How many facts and groups we state in gossip.
    pub(crate) fn key_count(&self) -> usize {
        self.facts.len() + self.groups.len()
    }

    /// Returns all keys and values that this node should publish in gossip.
    pub(crate) fn keys(&self) -> BTreeMap<String, String> {
        let mut keys = BTreeMap::from([
            (STATE_KEY.to_owned(), self.state.as_str().to_owned()),
            (ADDR_KEY.to_owned(), self.addr.clone()),
            (WAYS_KEY.to_owned(), self.ways.clone()),
            (OPEN_KEY.to_owned(), self.open.clone()),
            (VERSION_KEY.to_owned(), MESH_VERSION.to_string()),
        ]);
        keys.extend(
            self.facts
                .iter()
                .map(|(key, value)| (format!("{FACT_PREFIX}{key}"), value.clone())),
        );
        keys.extend(
            self.groups
                .stated()
                .map(|(name, count)| (format!("{GROUP_PREFIX}{}", group::encode(name)), count.to_string())),
        );
        keys
    }
}

#[cfg(test)]
mod tests;
