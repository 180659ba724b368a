//! Limits how many lives (runs of a node process) the gossip library knows. Does no I/O.
//!
//! Each of the library's messages has a digest of all lives that it knows, including those that died in the last half hour. The library
//! subtracts the digest's length from 64 KiB to find the remaining space. At about 1,100 lives the result is negative, and its task
//! crashes. Nodes in a crash loop can create that many, and so can a peer that invents lives.
#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::time::Duration;

use chitchat::{ChitchatId, Deserializable, Serializable};

use super::{InvalidGossip, SYN, SYN_ACK, read};
use crate::suspicion::Time;

/// The most bytes of a 64 KiB gossip message that the digest may use; a quarter is left for key updates. That fits about 900 node processes
/// with names like `rookery-12` and IPv4 addresses. So a cluster may have 400 nodes, all of which restart within half an hour.
const DIGEST_LEN_MAX: usize = 48 << 10;

/// The bytes of each digest entry besides the node's id: its heartbeat, garbage-collected version and highest version.
const NUMBERS_LEN: usize = 24;

/// A node process that no message names for this long no longer counts against the limit. Gossip forgets dead nodes in half this time.
const NAMED_FOR: Duration = Duration::from_secs(30 * 60);

/// Tracks the node processes that gossip messages have named, to keep the library's digest within its size limit.
#[derive(Debug, Default)]
pub(crate) struct LifeLimiter {
    /// When each node process was last named in a message.
    named: BTreeMap<ChitchatId, Time>,
    digest_len: usize,
}

impl LifeLimiter {
    /// Records the node processes named in a message that passed `check`. If they exceed the limit, refuses it and records nothing.
    pub(crate) fn admit(&mut self, now: Time, message: &[u8]) -> Result<(), InvalidGossip> {
        let named = named_in(message)?;
        let wanted = named
            .iter()
            .filter(|id| !self.named.contains_key(id))
            .map(digest_len)
            .sum::<usize>();
        if self.digest_len + wanted > DIGEST_LEN_MAX {
            self.named.retain(|_, at| now.saturating_sub(*at) < NAMED_FOR);
            self.digest_len = self.named.keys().map(digest_len).sum();
        }
        if self.digest_len + wanted > DIGEST_LEN_MAX {
            return Err(InvalidGossip::TooMuch { max: DIGEST_LEN_MAX });
        }
        for id in named {
            let len = digest_len(&id);
            if self.named.insert(id, now).is_none() {
                self.digest_len += len;
            }
        }
        Ok(())
    }
}

fn digest_len(id: &ChitchatId) -> usize {
    id.serialized_len() + NUMBERS_LEN
}

/// Returns the node processes named in a message's digest. Its delta is ignored, since a delta only changes nodes that a digest has named.
fn named_in(message: &[u8]) -> Result<Vec<ChitchatId>, InvalidGossip> {
    let (head, mut rest) = message.split_at_checked(4).ok_or(InvalidGossip::Malformed)?;
    if !matches!(head[3], SYN | SYN_ACK) {
        return Ok(Vec::new());
    }
    let count: u16 = read(&mut rest)?;
    let mut named = Vec::new();
    for _ in 0..count {
        named.push(ChitchatId::deserialize(&mut rest).map_err(|_| InvalidGossip::Malformed)?);
        rest = rest.get(NUMBERS_LEN..).ok_or(InvalidGossip::Malformed)?;
    }
    Ok(named)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::Written;

    fn syn(generations: std::ops::Range<u64>) -> Vec<u8> {
        let lives: Vec<_> = generations
            .map(|generation| ("crash-loop", generation, [1, 0, 1]))
            .collect();
        Written::head(SYN).digest(&lives).text("rookery").0
    }

    #[test]
    fn four_hundred_nodes_have_room_though_all_are_restarted_at_once() {
        let mut lives = LifeLimiter::default();
        for generation in [1_795_261_356_000, 1_795_261_956_000] {
            let names: Vec<_> = (0..400).map(|node| format!("rookery-{node}")).collect();
            let digest: Vec<_> = names
                .iter()
                .map(|name| (name.as_str(), generation, [9, 0, 40]))
                .collect();
            let message = Written::head(SYN).digest(&digest).text("rookery").0;
            assert_eq!(lives.admit(Duration::ZERO, &message), Ok(()));
        }
    }

    #[test]
    fn more_lives_than_gossip_can_carry_are_refused_until_others_are_forgotten() {
        let mut lives = LifeLimiter::default();
        let mut known = 0;
        while lives.admit(Duration::ZERO, &syn(known..known + 10)).is_ok() {
            known += 10;
            assert!(known < 5_000, "there is no end to it");
        }
        assert!(known > 500, "only {known}");
        // What is known is no news, and time makes room.
        assert_eq!(lives.admit(Duration::from_secs(1), &syn(0..10)), Ok(()));
        assert!(
            lives
                .admit(NAMED_FOR - Duration::from_secs(1), &syn(known..known + 10))
                .is_err()
        );
        assert_eq!(lives.admit(NAMED_FOR, &syn(known..known + 10)), Ok(()));
    }
}
