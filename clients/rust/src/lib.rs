//! The Rookery client for Rust. It reconnects by itself and resumes its session, so matches continue without lost or
//! repeated messages.
//!
//! ```no_run
//! use rookery_client::{Event, Rookery};
//! use serde_json::json;
//!
//! # async fn play() -> Result<(), rookery_client::Error> {
//! let game = Rookery::connect("http://127.0.0.1:7700").guest("Ana").await?;
//! let duel = game.quick("duel", ()).await?;
//! duel.send(json!({"move": "strike"})).await?;
//! while let Some(event) = duel.next().await {
//!     match event {
//!         Event::Data { data, .. } => println!("{}", data.json()),
//!         Event::Over(why) => println!("{why:?}"),
//!         _ => {}
//!     }
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`Match::sync`] gives a typed copy of a match's synced state, with interpolation and prediction. [`Rookery::call`] calls a module's
//! functions.
//!
//! The session's logic is the pure state machine in [`machine`]. The rest of the crate drives it on tokio.

#![warn(missing_docs)]

mod account;
mod account_file;
mod backend;
mod clock;
mod command;
mod driver;
mod error;
mod linking;
pub mod machine;
mod mailbox;
mod match_list;
mod matches;
mod nearest;
mod passwords;
mod payload;
mod privacy;
mod probes;
mod rookery;
mod shared_copy;
mod socket;
mod tap;
mod world;

pub use account::{Account, TokenSource};
pub use backend::current::{CurrentPlaces, OwnMatchPage};
pub use backend::leaderboard::Leaderboard;
pub use backend::mods::ModPage;
pub use backend::names::FoundPlayers;
pub use backend::notifications::Inbox;
pub use command::Status;
pub use error::{Code, Error};
pub use linking::{Credential, Linked, Proof, ProviderSignIn};
pub use machine::{LinkState, MatchEvent as Event, Over, PlayerInfo, PlayersChange, RowEvent, StateError};
pub use match_list::MatchList;
pub use matches::{Applied, Match};
pub use passwords::PasswordReset;
pub use payload::Payload;
pub use rookery::{Connect, Rookery, Room, token_source};
pub use rookery_datagrams::Transport;
pub use rookery_protocol::client::{
    CurrentSeat, DatagramOffer, Encoding, FoundPlayer, Group, GroupPage, GroupRole, JsonText, LeaderboardEntry,
    LeaderboardPage, ListedMatch, ListedModule, Notification, NotificationPage, OwnMatch, PayloadCodec as Codec,
    Region, Relation, RelationKind, RelationPage, RelationState, ReservedSeat, Role, WaitingTicket,
};
pub use rookery_state::Key;
pub use tap::{Tap, Tapped};
pub use world::{Prediction, Rows, ShownRows, World, World as SyncedState};

/// Runs the examples of the manual as doctests.
#[cfg(doctest)]
#[doc = include_str!("../../../docs/reference/clients.md")]
struct Manual;

/// The `User-Agent` header's value. Firewalls block requests and handshakes that have none.
const USER_AGENT: &str = concat!("rookery-rust/", env!("CARGO_PKG_VERSION"));

/// How many pushes are buffered for [`Rookery::next_push`]. Beyond that the oldest are dropped.
pub const PUSHES_MAX: usize = 1024;
