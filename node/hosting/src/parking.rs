//! Stores matches in the database so that any node can continue them, either because their node stops (parking) or because they are idle
//! (sleep).
//!
//! Parking is a move whose snapshot waits in the database, so a match keeps its incarnation, its sequence numbers and its seats. Its clock
//! is paused meanwhile. `stop` parks, `resume` resumes, `queue` decides which node resumes what first, and `image` is the stored form.
//! Invariant: parking and resuming are one compare-and-swap each. Between them no node runs the match, and after the second its stored
//! image is invalid.
//!
//! An idle match is given up and claimed in the same way, but its clock keeps running. `sleep` puts it to sleep, `wake` wakes it, `alarms`
//! wakes it for its timers, `pending_upgrade` retries its upgrade, `packed` is the stored form, and `seats` reads seats from that. See
//! docs/internals/sleep.md.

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
pub(crate) use self::wake::{UPGRADED_WITHIN, upgrade_first};
pub(crate) use self::waking::Waking;
