//! Elo ratings for players and teams, with ranks and draws. The SDK for scripts computes the same numbers.
//!
//! The changes are whole numbers for a board that [sums](crate::backend::Leaderboard::sum) from an
//! [initial](crate::backend::Leaderboard::initial) rating. Submit changes and not new ratings, so that two matches of one player that end
//! together both count.
//!
//! The crate `skillratings` has Glicko-2, Weng-Lin and others, and runs in a module as it is.
//!
//! ```
//! use rookery_sdk::elo::{self, Side};
//!
//! // The weaker player wins.
//! assert_eq!(elo::changes(&[Side::player(1200, 2), Side::player(1000, 1)], elo::K), [-24, 24]);
//! // Two teams draw. Each member gets the change of their team.
//! assert_eq!(elo::changes(&[Side::team([1100, 1300], 1), Side::team([950, 1050], 1)], elo::K), [-8, 8]);
//! ```

use std::cmp::Ordering;

/// The usual Elo K-factor: the most that one match can change a rating.
pub const K: f64 = 32.0;

/// A player or a team in a result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Side {
    ratings: Vec<i64>,
    rank: u32,
}

impl Side {
    /// Returns the side of one player. A lower rank is better, and equal ranks are a draw.
    pub fn player(rating: i64, rank: u32) -> Self {
        Self::team([rating], rank)
    }

    /// Returns the side of a team, which plays with the mean of its ratings.
    pub fn team(ratings: impl IntoIterator<Item = i64>, rank: u32) -> Self {
        let ratings = ratings.into_iter().collect();
        Self { ratings, rank }
    }

    fn mean(&self) -> Option<f64> {
        let sum: f64 = self.ratings.iter().map(|rating| *rating as f64).sum();
        (!self.ratings.is_empty()).then(|| sum / self.ratings.len() as f64)
    }
}

/// Returns each side's rating change: `k` times its actual minus its expected result, averaged over all opponents and rounded. With two
/// sides the changes sum to 0; with more, rounding may leave a remainder. A side without members gets 0 and does not count as an opponent.
pub fn changes(sides: &[Side], k: f64) -> Vec<i64> {
    let means: Vec<Option<f64>> = sides.iter().map(Side::mean).collect();
    let opponents = means.iter().flatten().count().saturating_sub(1).max(1);
    let change = |side: &Side, own: f64| {
        // A side draws with itself as expected, which adds nothing.
        let surprises = sides.iter().zip(&means).filter_map(|(other, mean)| {
            let result = match side.rank.cmp(&other.rank) {
                Ordering::Less => 1.0,
                Ordering::Equal => 0.5,
                Ordering::Greater => 0.0,
            };
            Some(result - 1.0 / (1.0 + 10f64.powf(((*mean)? - own) / 400.0)))
        });
        (k * surprises.sum::<f64>() / opponents as f64).round() as i64
    };
    let sides = sides.iter().zip(&means);
    sides
        .map(|(side, mean)| mean.map_or(0, |own| change(side, own)))
        .collect()
}
