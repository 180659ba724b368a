//! The backend of a game: rewards that are granted exactly once, counters, leaderboards, relations, functions, jobs and HTTP. A module that
//! does not use the backend contains none of its code, and also runs on nodes without one.
//!
//! - A match changes things by a [`Commit`], and reads by numbered requests whose answers [`decode`] reads. The calls are those of
//!   [`Context`](crate::Context::commit).
//! - Functions, jobs, hooks and gates are `async fn`s over a [`Call`]. They run outside of matches, each call in a fresh instance.
//! - A [`Backend`] declares them, with leaderboards and schedules, and [`export!`](crate::export) takes it.
//! - [`mock::Cluster`](crate::mock::Cluster) has all of it in memory, for tests.
//!
//! The [`guide`](crate::guide#rewards-and-a-shop) has a match that pays a reward. This is a module of functions alone, with its test:
//!
//! ```
//! use rookery_sdk::backend::{Backend, Call, Commit, Error};
//! use rookery_sdk::prelude::*;
//!
//! async fn buy(ctx: &mut Call, item: String) -> Result<i64, Error> {
//!     let player = ctx.player()?;
//!     let gold = ctx.counter(&player.id, "gold").await?;
//!     if gold < 10 {
//!         return Err("not enough gold".into());
//!     }
//!     // It is committed when the function returns, if the gold is still what was read.
//!     ctx.commit.add(&player.id, "gold", -10).add(&player.id, &format!("item/{item}"), 1);
//!     Ok(gold - 10)
//! }
//!
//! fn backend() -> Backend {
//!     Backend::new().function("buy", buy)
//! }
//!
//! rookery_sdk::export!(manifest = Manifest::json("shop"), backend = backend);
//!
//! let cluster = mock::Cluster::new(backend());
//! cluster.commit(Commit::new().add("ana", "gold", 25)).unwrap();
//!
//! // A call that is repeated, as after a reconnect, counts once.
//! assert_eq!(cluster.call_with_key("ana", "buy", json!("sword"), "k1"), Ok(json!(15)));
//! assert_eq!(cluster.call_with_key("ana", "buy", json!("sword"), "k1"), Ok(json!(15)));
//! assert_eq!(cluster.counter("ana", "item/sword"), 1);
//!
//! // The gold is spent between the function's read and its commit, so it runs again.
//! cluster.before_commit(|cluster| drop(cluster.commit(Commit::new().add("ana", "gold", -10))));
//! let refused = mock::CallError::Refused("not enough gold".into());
//! assert_eq!(cluster.call("ana", "buy", json!("shield")), Err(refused));
//! ```

mod answers;
pub(crate) mod audience;
pub(crate) mod base64;
mod call;
mod commit;
pub(crate) mod declared;
pub(crate) mod executor;
pub(crate) mod json;
mod numbered;
mod requests;
mod watching;

pub use answers::{
    Applied, BoardPage, Committed, Created, Failed, GroupRole, Listed, Ranked, Relation, RelationPage, RelationState,
    ResetCode, Response, Stored, ValuePage, decode,
};
pub use call::{Account, Call, Caller, Error, Values};
pub use commit::{AddOptions, Commit, GroupOptions, JobOptions, SubmitOptions, Tie, WebhookOptions, WriteOptions};
pub use declared::{
    Backend, ChatLine, Entering, Entrance, Handler, Joining, Leaderboard, Missed, NewName, Period, Schedule, SignIn,
    Ticket,
};
pub use executor::{Awaited, Pending};
pub use json::Owner;
pub use numbered::Numbered;
pub use requests::{BoardQuery, Http, NewMatch, RelationQuery, Way};
pub use watching::{ViewedPlayer, Viewing, Views};
