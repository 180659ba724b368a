//! The owner's side of matches: rooms (a match and its subscribers), the streams from a room to the gateways, the
//! threads that run the rooms, and the fence that stops them when the lease lapses. It calls the match runtime for the match
//! logic itself. On which node a match runs is decided elsewhere: by `create`, `moving` and `takeover`.

pub mod executor;
pub mod fence;
pub mod lanes;
pub mod last_views;
pub mod log_limit;
pub mod player_search;
pub mod primary;
pub mod rollback;
pub mod room;
pub mod saver;
mod seat_index;
pub mod stream;
pub mod throttle;
pub mod trial;

pub use executor::Executor;
