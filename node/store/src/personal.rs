//! Exports and erases everything that the database holds about one player. `tables` is the single list of where that data is. `listing`
//! reads it page by page for operators and exports, `erasure` removes it, and `expiry` finds the guests who have not returned.

mod erasure;
mod expiry;
mod listing;
pub(crate) mod marks;
pub(crate) mod tables;
pub(crate) mod webhooks;

pub use self::erasure::{ErasureCause, ErasureProgress, PLAYER_ERASED};
pub use self::listing::Listing;
pub use self::tables::{CHAT, COUNTERS, CREDENTIALS, PASSWORD_EVENTS, SCORES, SIGN_INS, STORAGE, listings};
