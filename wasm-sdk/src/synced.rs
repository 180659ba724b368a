//! State that syncs itself: the match changes plain structs, and each client has a copy of what it may see.
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use rookery_sdk::prelude::*;
//!
//! #[derive(Synced, Default)]
//! struct Car {
//!     name: String,
//!     #[sync(fixed = 16, smooth)]
//!     x: f32,
//!     #[sync(fixed = 16, smooth)]
//!     y: f32,
//!     #[sync(owner)]
//!     hand: Vec<u8>,
//! }
//!
//! #[derive(Synced, Default)]
//! struct State {
//!     #[sync(near(x, y, radius = 750), history = 500)]
//!     cars: BTreeMap<Seat, Car>,
//! }
//!
//! struct Race {
//!     state: State,
//! }
//!
//! impl Match for Race {
//!     fn manifest() -> Manifest {
//!         Manifest::json("race").tick_hz(20)
//!     }
//!
//!     fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
//!         Ok(Race { state: State::default() })
//!     }
//!
//!     fn join(&mut self, _ctx: &mut Context, player: &Player, _data: Payload) -> Result<(), Refusal> {
//!         let car = Car { name: player.name.clone(), hand: vec![7], ..Car::default() };
//!         self.state.cars.insert(player.seat, car);
//!         Ok(())
//!     }
//! }
//!
//! rookery_sdk::export!(Race, state = state);
//!
//! let mut host = mock::Host::<Race>::start(json!(null)).unwrap();
//! let (ana, ben) = (host.join("ana").unwrap(), host.join("ben").unwrap());
//! host.tick();
//! let cars = &host.view(ana)["cars"];
//! assert_eq!(cars[ana.to_string()]["hand"], json!([7]));
//! assert_eq!(cars[ben.to_string()]["hand"], json!([]));
//! ```
//!
//! # Types
//!
//! | Rust | clients get |
//! | --- | --- |
//! | `bool`, `String`, `char`, `f32`, `f64` | the same |
//! | [`Seat`](crate::Seat), `usize`, integers of up to 32 bits | a signed integer of 32 bits |
//! | wider integers | a number that is exact up to 53 bits |
//! | an enum without data, with `#[derive(Synced)]` | the variant's name |
//! | a struct with `#[derive(Synced)]`, a tuple | an object; a struct around one unnamed field is that field |
//! | `Option` | the value, or none |
//! | `Vec`, `VecDeque`, `BTreeSet`, an array | a list |
//! | `BTreeMap` with a [`Key`] | a map; with [`Member`] as its values, a set |
//!
//! No value fails a call. NaN and infinities become 0, other numbers are clamped, and the match's log names the field once. If
//! such a field decides who sees a row, nobody gets that row; in a [`Viewer`], no row is near its seat.
//!
//! # Attributes
//!
//! | `#[sync(..)]` | |
//! | --- | --- |
//! | `skip` | keeps the field on the server |
//! | `rename = "hp"` | the name for clients; serde's `rename` and `rename_all` count too |
//! | `flatten` | shows the fields of a nested struct as if they were in this one |
//! | `fixed = 16` | sends a float in steps of 1/16, which takes far fewer bytes |
//! | `angle = 8` | sends radians in 8 bits (2 to 16) |
//! | `bytes` | sends a `Vec<u8>` as bytes and not as a list |
//! | `smooth` | clients interpolate the number; with `jump = 100`, except over a change of more than 100 |
//! | `owner` | only the seat sees it that is the key of the nearest map by seat; with `owner = holder`, the seat in that field |
//! | `group` | only [`Viewers`] see it who are in the group that is the key of the nearest map; with `group = team`, that in the field |
//! | `near(x, y, radius = 750, max = 150)` | a seat sees the rows around it, with `max` only the nearest. For a map at the top |
//! | `history = 500` | keeps 500 ms (up to 2,000) for [`as_seen`](crate::Context::as_seen). For a map at the top |
//! | `manual` | is synced only after [`touch`](crate::Context::touch): for large things that seldom change |
//!
//! Numbers may be constants. On a collection, `fixed`, `angle` and `smooth` apply to the numbers in it. An attribute that does not fit
//! its field is a compile error:
//!
//! ```compile_fail,E0080
//! # use rookery_sdk::prelude::*;
//! #[derive(Synced)]
//! struct Car {
//!     #[sync(fixed = 16)] // `fixed` and `angle` are for `f32` and `f64`
//!     name: String,
//! }
//! ```
//!
//! # New rows under old keys
//!
//! A sync sees only what a map holds. A row that was removed and inserted again between two syncs is the same row to it, unless the match
//! calls [`renew`](crate::Context::renew).
//!
//! # When a match syncs
//!
//! A match with ticks syncs after `start`, `load` and `tick`, at its end, and after a call with [`sync`](crate::Context::sync). Any
//! other match syncs after every call but `save`. Syncing does not save: for upgrades, derive serde's traits too and use
//! [`serde_state!`](crate::serde_state).

mod hiding;
pub(crate) mod layout;
mod losses;
mod member;
#[allow(missing_docs, reason = "public only for generated code")]
mod packer;
mod parts;
#[allow(missing_docs, reason = "public only for generated code")]
mod shape;
mod stepping;
#[allow(missing_docs, reason = "public only for generated code")]
pub(crate) mod syncer;
mod viewer;

pub use member::Member;
pub use parts::{Key, Part};
pub use rookery_sdk_derive::Synced;
pub use syncer::Seen;
pub use viewer::{Viewer, Viewers};
// For the code that the derive and `export!` write.
#[doc(hidden)]
pub use {
    packer::{At, Packer, RowKey},
    parts::pack_field,
    shape::{Field, Form, How, KeyKind, Plan, Shape},
    stepping::{Rounder, Spot},
    syncer::{Root, pack_root, shape_of},
};

/// A struct that clients get a copy of. Derive it, as the [module](self) shows.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be the synced state",
    note = "the state is a struct with `#[derive(Synced)]`"
)]
pub trait Synced: Part {
    /// Runs `drive`, which applies one input, on the row rounded to the values that clients have. The fields that it changes are rounded
    /// again; the others keep their exact values. A client that predicts this row rounds likewise after each input, so both arrive at the
    /// same numbers. Use `f64` fields if the client is written in JavaScript. The match's log names a field whose changes are rounded away
    /// again and again.
    ///
    /// ```
    /// # use rookery_sdk::prelude::*;
    /// #[derive(Synced)]
    /// struct Car {
    ///     #[sync(fixed = 4)]
    ///     x: f64,
    /// }
    ///
    /// let mut car = Car { x: 0.0 };
    /// car.step(|car| car.x += 1.3);
    /// assert_eq!(car.x, 1.25);
    /// ```
    fn step<R>(&mut self, drive: impl FnOnce(&mut Self) -> R) -> R {
        stepping::step(self, drive)
    }
}
