//! Parking: a node that stops writes the matches that it still has into the store, and any node resumes them. It is a move whose copy waits
//! in the database, so a match keeps its incarnation, its sequence numbers and its seats. Its clock stands still meanwhile.
//!
//! `stop` parks, `resume` resumes, `queue` decides who resumes what first, and `image` is what is stored. Invariant: parking and resuming
//! are one compare-and-swap each. Between them no node runs the match, and after the second its image is void.
//!
//! A match that nobody needs is given up and claimed in the same way, while its clock goes on: `sleep` puts it to sleep, `wake` wakes it,
//! `alarms` does so for its timers, `pending_upgrade` sees to its upgrade, `packed` is what is stored, and `seats` reads it.
//! docs/internals/sleep.md has that design.

mod alarms;
mod image;
mod packed;
mod pending_upgrade;
mod queue;
mod resume;
mod seats;
mod sleep;
mod stop;
mod stranded;
mod wake;
mod waking;

pub use self::alarms::{count_sleepers, ring_alarms};
pub use self::resume::resume_parked;
pub use self::sleep::put_to_sleep;
pub use self::stop::Stop;
pub(crate) use self::waking::Waking;
