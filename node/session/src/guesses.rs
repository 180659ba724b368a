//! Rate limits on wrong passwords for rooms: one per player, and one per IP address and room.
//!
//! It does no IO. Correct passwords do not count, so a school class behind one address can enter together.

#![deny(clippy::disallowed_methods)]

use std::net::IpAddr;

use rookery_auth::guesses::GuessLimit;
use rookery_protocol::{MatchId, PlayerId};

const MINUTE_MS: u64 = 60_000;

/// How many wrong room passwords a player may try in a burst, and then per minute. One player cannot use up the higher address limit.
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
pub(crate) enum Key {
    Player(PlayerId),
    Address(IpAddr, MatchId),
}

/// The rate limiter for wrong room passwords. Each entry stems from a password hash of the last two minutes, which bounds their number.
pub(crate) type Guesses = rookery_auth::guesses::Guesses<Key>;

impl Guesser {
    pub(crate) fn limits(self) -> [GuessLimit<Key>; 2] {
        let limit = |key, burst| GuessLimit {
            key,
            burst,
            every_ms: MINUTE_MS / burst,
        };
        [
            limit(Key::Player(self.player), OF_PLAYER),
            limit(Key::Address(self.address, self.room), OF_ADDRESS),
        ]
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
                    match guesses.count(now_ms, &attempt.limits(), false) {
                        Ok(()) => *told += 1,
                        Err(wait_ms) => {
                            assert_eq!(
                                guesses.count(now_ms, &attempt.limits(), true),
                                Err(wait_ms),
                                "seed {seed}"
                            );
                            assert_eq!(
                                guesses.allow(now_ms + wait_ms, &attempt.limits()),
                                Ok(()),
                                "seed {seed}"
                            );
                        }
                    }
                    assert!(*told <= limit + limit * now_ms / MINUTE_MS, "seed {seed}");
                }
                for neighbour in [guesser(2, 1, 1), guesser(3, 9, 2)] {
                    assert_eq!(guesses.count(now_ms, &neighbour.limits(), true), Ok(()), "seed {seed}");
                }
            }
            assert_eq!(
                guesses.count(now_ms + MINUTE_MS, &guesser(1, 1, 1).limits(), true),
                Ok(())
            );
            assert!(guesses.is_empty());
        }
    }
}
