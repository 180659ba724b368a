//! The limits on wrong passwords of rooms: for each player, and for each address in each room.
//!
//! Pure. Right passwords do not count, so a class behind one address enters together. Invariant: beyond a limit a guess learns nothing,
//! also if it was right, and however many were being checked at once.

#![deny(clippy::disallowed_methods)]

use std::collections::BTreeMap;
use std::net::IpAddr;

use rookery_protocol::{MatchId, PlayerId};

const MINUTE_MS: u64 = 60_000;

/// Wrong passwords at once, and then in each minute. One player cannot use up those of their address.
const OF_PLAYER: u64 = 10;
const OF_ADDRESS: u64 = 30;

/// Who gives a password, and for which room.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Guesser {
    pub(crate) player: PlayerId,
    pub(crate) address: IpAddr,
    pub(crate) room: MatchId,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Player(PlayerId),
    Address(IpAddr, MatchId),
}

/// Each entry has cost a hash within the last two minutes, which bounds their number.
#[derive(Debug, Default)]
pub(crate) struct Guesses {
    /// When all wrong guesses of a key are forgotten.
    clear_at_ms: BTreeMap<Key, u64>,
    swept_ms: u64,
}

impl Guesser {
    /// Its keys, each with the time for which one guess counts.
    fn keys(self) -> [(Key, u64); 2] {
        [
            (Key::Player(self.player), MINUTE_MS / OF_PLAYER),
            (Key::Address(self.address, self.room), MINUTE_MS / OF_ADDRESS),
        ]
    }
}

impl Guesses {
    /// # Errors
    /// How many milliseconds the guesser has to wait.
    pub(crate) fn allow(&self, now_ms: u64, guesser: Guesser) -> Result<(), u64> {
        let waits = guesser.keys().map(|(key, cost_ms)| {
            (self.clear_at_ms.get(&key).unwrap_or(&0) + cost_ms).saturating_sub(now_ms + MINUTE_MS)
        });
        waits
            .into_iter()
            .max()
            .filter(|wait_ms| *wait_ms > 0)
            .map_or(Ok(()), Err)
    }

    /// Counts a guess that was checked.
    ///
    /// # Errors
    /// As [`Guesses::allow`]. The guesser must not be told the result then.
    pub(crate) fn count(&mut self, now_ms: u64, guesser: Guesser, is_right: bool) -> Result<(), u64> {
        self.allow(now_ms, guesser)?;
        if now_ms >= self.swept_ms + MINUTE_MS {
            self.swept_ms = now_ms;
            self.clear_at_ms.retain(|_, at_ms| *at_ms > now_ms);
        }
        for (key, cost_ms) in guesser.keys().into_iter().filter(|_| !is_right) {
            let at_ms = self.clear_at_ms.entry(key).or_default();
            *at_ms = now_ms.max(*at_ms) + cost_ms;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    fn guesser(player: u128, address: u8, room: u128) -> Guesser {
        Guesser {
            player: PlayerId::from_u128(player),
            address: [10, 0, 0, address].into(),
            room: MatchId::from_u128(room),
        }
    }

    #[test]
    fn neither_new_accounts_nor_new_addresses_give_more_guesses_and_others_still_enter() {
        for seed in 0..20 {
            let mut rng = StdRng::seed_from_u64(seed);
            let (mut guesses, mut now_ms, mut told) = (Guesses::default(), 0, [0, 0]);
            for _ in 0..2_000 {
                now_ms += rng.random_range(0..300);
                let attempts = [guesser(1, rng.random_range(1..3), 1), guesser(rng.random(), 9, 1)];
                for ((attempt, told), limit) in attempts.into_iter().zip(&mut told).zip([OF_PLAYER, OF_ADDRESS]) {
                    match guesses.count(now_ms, attempt, false) {
                        Ok(()) => *told += 1,
                        Err(wait_ms) => {
                            assert_eq!(guesses.count(now_ms, attempt, true), Err(wait_ms), "seed {seed}");
                            assert_eq!(guesses.allow(now_ms + wait_ms, attempt), Ok(()), "seed {seed}");
                        }
                    }
                    assert!(*told <= limit + limit * now_ms / MINUTE_MS, "seed {seed}");
                }
                for neighbour in [guesser(2, 1, 1), guesser(3, 9, 2)] {
                    assert_eq!(guesses.count(now_ms, neighbour, true), Ok(()), "seed {seed}");
                }
            }
            assert_eq!(guesses.count(now_ms + MINUTE_MS, guesser(1, 1, 1), true), Ok(()));
            assert!(guesses.clear_at_ms.is_empty());
        }
    }
}
