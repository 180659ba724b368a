//! Parking: a node that stops writes the matches that it still has into the store, and any node resumes them. It is a move whose copy waits
//! in the database, so a match keeps its incarnation, its sequence numbers and its seats. Its clock stands still meanwhile.
//!
//! `stop` parks, `resume` resumes, `queue` decides who resumes what first, and `image` is what is stored. Invariant: parking and resuming
//! are one compare-and-swap each. Between them no node runs the match, and after the second its image is void.

mod image;
mod queue;
mod resume;
mod shortfall;
mod stop;

pub use self::resume::resume_parked;
pub use self::stop::Stop;
