//! A connection to SQLite or PostgreSQL behind one interface: opening, transactions, group commit, migrations, health and copying.
//!
//! It has no statement about the game: those are in `rookery-store`. No other layer runs statements through sqlx.
//! `rookery-config` uses sqlx only to parse the database's URL.

pub mod batch;
pub mod clock;
pub mod clock_watch;
pub mod connect;
pub mod copy;
mod distance;
mod error;
pub mod gate;
pub mod health;
pub mod job_bell;
pub mod migrate;
mod pool;
pub mod sql;
pub mod text;
mod timing;
pub mod turns;

pub use self::connect::StoreOptions;
pub use self::error::{Outage, StoreError};
pub use self::pool::ranking;
pub use self::timing::{Observe, deadline, queue_deadline, timed};
