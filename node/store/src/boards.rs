//! Leaderboards in the database; `rookery_rules::boards` says what a board is. Commits write the scores (`commits/scores.rs`).
//!
//! Nodes keep nothing of a board. Its definition, the time that decides the period, and the counts behind a rank are all read from the
//! database, so every node gives the same answer.

pub(crate) mod bans;
mod counts;
mod definitions;
mod pages;
mod removal;

pub use rookery_rules::boards::{
    Board, Definition, Keep, NoPeriod, Order, Period, Ranking, SeenScore, check_bucket, check_name, check_owner,
    not_found,
};

pub use self::bans::BoardWork;
pub(super) use self::counts::write_moves;
pub use self::counts::{Folded, RANK_EXACT_MAX};
pub use self::definitions::{BOARDS_MAX, BoardRefusal, Definitions};
pub(super) use self::definitions::{board_of, define};
pub use self::pages::BoardScores;
pub(crate) use self::pages::listed;
pub use self::removal::Removal;
