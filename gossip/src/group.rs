//! Tracks the groups in which this node has members, for publishing in gossip, and encodes their names. Does no I/O.
//!
//! Every node stores the keys of all groups, and keeps a deleted key for [`TOMBSTONE_FOR`]. A group that was left counts against the limit
//! for that long, so gossip never carries more group keys than the limit, however much they churn.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::error::GroupError;
use crate::suspicion::Time;

/// How long an empty group stays published in gossip, so that repeated leaving and joining does not pile up deleted keys.
const EMPTY_FOR: Duration = Duration::from_secs(10);

/// How long gossip keeps a deleted key.
pub(crate) const TOMBSTONE_FOR: Duration = Duration::from_secs(15 * 60);

#[derive(Debug, Default)]
pub(crate) struct Groups {
    stated: BTreeMap<String, LocalMembers>,
    /// The groups whose key was deleted, and when.
    deleted: BTreeMap<String, Time>,
    changed: bool,
}

#[derive(Debug)]
struct LocalMembers {
    count: u32,
    /// When the group's last local member left. `None` while it has members.
    empty_since: Option<Time>,
}

impl Groups {
    /// Adds a local member to a group. A new group is refused if there are already `groups_max`, counting those with a deleted key.
    pub(crate) fn join(&mut self, now: Time, name: &str, groups_max: usize) -> Result<(), GroupError> {
        if let Some(members) = self.stated.get_mut(name) {
            let before = coarse(members.count);
            members.count += 1;
            members.empty_since = None;
            self.changed |= coarse(members.count) != before;
            return Ok(());
        }
        if self.key_count(now) >= groups_max && !self.deleted.contains_key(name) {
            return Err(GroupError::TooMany { max: groups_max });
        }
        self.deleted.remove(name);
        let members = LocalMembers {
            count: 1,
            empty_since: None,
        };
        self.stated.insert(name.to_owned(), members);
        self.changed = true;
        Ok(())
    }

    pub(crate) fn leave(&mut self, now: Time, name: &str) {
        let Some(members) = self.stated.get_mut(name).filter(|members| members.count > 0) else {
            return;
        };
        let before = coarse(members.count);
        members.count -= 1;
        if members.count == 0 {
            members.empty_since = Some(now);
        }
        self.changed |= coarse(members.count) != before;
    }

    /// Stops publishing the groups that have been empty for `EMPTY_FOR`.
    pub(crate) fn sweep(&mut self, now: Time) {
        let is_over = |members: &LocalMembers| members.empty_since.is_some_and(|since| now >= since + EMPTY_FOR);
        let over = self.stated.extract_if(.., |_, members| is_over(members));
        let deleted_before = self.deleted.len();
        self.deleted.extend(over.map(|(name, _)| (name, now)));
        self.changed |= self.deleted.len() > deleted_before;
    }

    /// Whether the groups to publish in gossip have changed.
    pub(crate) fn is_changed(&self) -> bool {
        self.changed
    }

    /// Returns whether the groups to publish in gossip have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// How many members this node has in a group.
    pub(crate) fn members(&self, name: &str) -> u32 {
        self.stated.get(name).map_or(0, |members| members.count)
    }

    /// Returns how many groups this node publishes in gossip.
    pub(crate) fn len(&self) -> usize {
        self.stated.len()
    }

    /// How many keys of this node's groups gossip carries, deleted ones included.
    pub(crate) fn key_count(&mut self, now: Time) -> usize {
        self.deleted.retain(|_, since| now < *since + TOMBSTONE_FOR);
        self.stated.len() + self.deleted.len()
    }

    /// Returns every group that this node publishes in gossip, with a coarse count of its members.
    pub(crate) fn stated(&self) -> impl Iterator<Item = (&str, u32)> {
        self.stated
            .iter()
            .map(|(name, members)| (name.as_str(), coarse(members.count)))
    }
}

/// Rounds a member count down to a power of ten, so that not every join causes a gossip update.
fn coarse(members: u32) -> u32 {
    members.checked_ilog10().map_or(0, |digits| 10u32.pow(digits))
}

/// Percent-encodes everything but a-z, A-Z, 0-9, '-', '_', '.': user text must never begin a gossip key as it is.
pub(crate) fn encode(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
    utf8_percent_encode(name, ESCAPED).to_string()
}

/// Decodes a percent-encoded group name. `None` if it is not an output of `encode`.
pub(crate) fn decode(encoded: &str) -> Option<String> {
    let name = percent_decode_str(encoded).decode_utf8().ok()?.into_owned();
    // One name has one spelling: a node that states two would be reached twice.
    (encode(&name) == encoded).then_some(name)
}

#[cfg(test)]
mod tests;
