//! Match logic for the Rookery game server.
//!
//! A match is a type that implements [`Match`]: it is called for joins, inputs, timers and ticks, and acts through its
//! [`Context`]. [`export!`] makes it a WebAssembly component; [`mock::Host`] plays it natively, in an ordinary test.
//!
//! ```
//! use rookery_sdk::prelude::*;
//! use serde::{Deserialize, Serialize};
//!
//! /// Players count together; whoever reaches the goal ends the match.
//! #[derive(Serialize, Deserialize)]
//! struct Count {
//!     total: u32,
//!     goal: u32,
//! }
//!
//! impl Match for Count {
//!     rookery_sdk::serde_state!();
//!
//!     fn manifest() -> Manifest {
//!         Manifest::json("count").players(1..=4).quick_play()
//!     }
//!
//!     fn start(_ctx: &mut Context, setup: &Setup) -> Result<Self, Refusal> {
//!         let goal: Option<u32> = setup.params.json()?;
//!         Ok(Count { total: 0, goal: goal.unwrap_or(100) })
//!     }
//!
//!     fn message(&mut self, ctx: &mut Context, from: Seat, input: Payload) {
//!         match input.json::<u32>() {
//!             Ok(step) => self.total = self.total.saturating_add(step),
//!             Err(error) => return ctx.send_json(from, &json!({ "error": error.to_string() })),
//!         }
//!         ctx.publish_json("total", &self.total);
//!         if self.total >= self.goal {
//!             ctx.finish_json(&json!({ "winner": from }));
//!         }
//!     }
//! }
//!
//! rookery_sdk::export!(Count);
//!
//! // A test plays it without a node:
//! let mut host = mock::Host::<Count>::start(json!(5)).unwrap();
//! let ana = host.join("ana").unwrap();
//! host.message(ana, json!("two"));
//! assert!(host.heard_json(ana)[0]["error"].is_string());
//! host.message(ana, json!(5));
//! assert_eq!(host.published_json("total"), Some(json!(5)));
//! assert_eq!(host.outcome_json(), Some(json!({ "winner": ana })));
//! ```
//!
//! `rookery new NAME` makes a crate with a match like this one, `rookery build` compiles it (its `crate-type` must contain `cdylib`)
//! and makes the component. [`synced`] gives clients a live copy of the state, [`inputs`] checks and packs what they send, and
//! [`backend`] has rewards, leaderboards and functions. Worked examples are in [`guide`]; what a match may rely on, its budgets and what each failure
//! looks like are in `docs/reference/matches.md` of Rookery.

#![warn(missing_docs)]

pub mod backend;
pub mod context;
pub mod elo;
#[cfg(target_arch = "wasm32")]
#[doc(hidden)]
pub mod guest;
pub mod guide;
#[cfg(target_arch = "wasm32")]
#[doc(hidden)]
pub mod heap;
pub mod inputs;
mod joining;
mod label;
pub mod manifest;
mod matches;
#[cfg(not(target_arch = "wasm32"))]
pub mod mock;
pub mod payload;
mod sleep;
pub mod state;
pub mod synced;
pub mod types;

pub use context::Context;
pub use inputs::Input;
pub use label::BadLabel;
pub use manifest::{Accepts, Codec, Durability, Manifest};
pub use matches::Match;
pub use payload::{BadPayload, Payload};
pub use serde_json::{Value, json};
pub use synced::Synced;
pub use types::{Entry, Failure, Invitee, LeaveReason, Notice, Player, Refusal, Role, Saved, Seat, Setup, Signal, To};

/// Re-exports the items that almost every match needs.
pub mod prelude {
    pub use crate::context::{Context, If, Level};
    pub use crate::manifest::{Accepts, Durability, Manifest};
    pub use crate::matches::Match;
    #[cfg(not(target_arch = "wasm32"))]
    pub use crate::mock;
    pub use crate::payload::Payload;
    pub use crate::synced::{Synced, Viewer, Viewers};
    pub use crate::types::{
        Entry, Failure, LeaveReason, Notice, Player, Refusal, Role, Saved, Seat, Setup, Signal, To,
    };
    // The derive without its trait, whose name many games use for a type of their own.
    pub use rookery_sdk_derive::Input;
    pub use serde_json::json;
}

/// Exports a [`Match`] as the component's match logic. Use it once in a crate:
///
/// ```text
/// rookery_sdk::export!(Duel);
/// ```
///
/// A match with [synced state](synced) names the field that holds it, or `self` if the match itself derives [`Synced`](trait@Synced):
///
/// ```text
/// rookery_sdk::export!(Race, state = state);
/// ```
///
/// A module with functions, leaderboards or schedules names, last, the function that returns its [`Backend`](backend::Backend). A
/// module without a match gives its manifest in place of the type:
///
/// ```text
/// rookery_sdk::export!(Race, state = state, backend = backend);
/// rookery_sdk::export!(manifest = Manifest::json("shop"), backend = backend);
/// ```
///
/// A type that does not implement [`Match`] is a compile error, also in native builds:
///
/// ```compile_fail,E0277
/// struct Score(u32);
///
/// rookery_sdk::export!(Score);
/// ```
///
/// ```text
/// error[E0277]: `Score` is not the rules of a match
///   |
///   | rookery_sdk::export!(Score);
///   |                      ^^^^^ `rookery_sdk::Match` is not implemented for this type
///   = note: write `impl rookery_sdk::Match for Score { .. }` with at least `manifest` and `start`
/// ```
#[macro_export]
macro_rules! export {
    (manifest = $manifest:expr, backend = $backend:expr $(,)?) => {
        const _: () = {
            enum WithoutMatch {}

            impl $crate::Match for WithoutMatch {
                fn manifest() -> $crate::Manifest {
                    $manifest
                }

                fn start(_: &mut $crate::Context, _: &$crate::Setup) -> ::std::result::Result<Self, $crate::Refusal> {
                    ::std::result::Result::Err($crate::Refusal::new("this module has functions and no match"))
                }
            }

            $crate::export!(@ WithoutMatch {} $backend, false);
        };
    };
    ($game:ty $(, backend = $backend:expr)? $(,)?) => {
        $crate::export!(@ $game {} $($backend, true)?);
    };
    ($game:ty, state = self $(, backend = $backend:expr)? $(,)?) => {
        $crate::export!(@ $game, |game| game $(, $backend)?);
    };
    ($game:ty, state = $($field:tt).+ $(, backend = $backend:expr)? $(,)?) => {
        $crate::export!(@ $game, |game| &game.$($field).+ $(, $backend)?);
    };
    (@ $game:ty, |$name:ident| $state:expr $(, $backend:expr)?) => {
        const _: () = {
            const ROOT: $crate::synced::Root<$game> = $crate::synced::Root {
                shape: $crate::synced::shape_of(|$name: &$game| $state),
                pack: |$name, out| $crate::synced::pack_root($state, out),
            };

            $crate::export!(@ $game {
                fn manifest() -> $crate::Manifest {
                    ROOT.manifest()
                }

                fn prepare() {
                    ROOT.prepare();
                }

                fn end_call(game: &$game, is_due: bool) {
                    ROOT.end_call(game, is_due);
                }
            } $($backend, true)?);

            #[cfg(not(target_arch = "wasm32"))]
            $crate::mock::submit!($crate::mock::SyncedMatch(&ROOT));
        };
    };
    (@ $game:ty { $($synced:tt)* } $backend:expr, $has_match:literal) => {
        const _: () = {
            #[allow(dead_code, reason = "natively only the type is checked")]
            const DECLARED_BACKEND: fn() -> $crate::backend::Backend = $backend;

            $crate::export!(@ $game {
                $($synced)*

                fn declare(manifest: $crate::Manifest) -> $crate::Manifest {
                    $crate::guest::functions::declare(manifest, &DECLARED_BACKEND(), $has_match)
                }

                fn call(topic: &str, data: &str) -> bool {
                    let is_call = topic == "rookery.call";
                    if is_call {
                        $crate::guest::functions::call(&DECLARED_BACKEND(), data);
                    }
                    is_call
                }

                fn called() -> ::std::option::Option<$crate::guest::Answer> {
                    $crate::guest::functions::is_called().then_some($crate::guest::functions::answer)
                }
            });
        };
    };
    (@ $game:ty { $($synced:tt)* }) => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            struct Exported;

            ::std::thread_local! {
                static GAME: ::std::cell::RefCell<::std::option::Option<$game>> =
                    const { ::std::cell::RefCell::new(::std::option::Option::None) };
            }

            impl $crate::guest::Slot for Exported {
                type Game = $game;

                fn with<R>(f: impl FnOnce(&::std::cell::RefCell<::std::option::Option<$game>>) -> R) -> R {
                    GAME.with(f)
                }

                $($synced)*
            }

    $crate::guest::bindings::export_guest!(Exported with_types_in $crate::guest::bindings);
        };

        // Natively there is nothing to export, but a type that is not a match is told at once and not when it is built.
        #[cfg(not(target_arch = "wasm32"))]
        const _: () = {
            const fn is_a_match<M: $crate::Match>() {}
            is_a_match::<$game>();
        };
    };
}

/// Sets a global allocator with which a small match takes less of a node's memory, and is cheaper to create: it fills the instance's
/// initial memory before growing it, and a node reuses only instances whose memory never grew.
///
/// Leave it out if the crate uses any other allocator, [`std::alloc::System`] included. Natively it does nothing.
///
/// ```
/// rookery_sdk::compact_heap!();
/// ```
#[macro_export]
macro_rules! compact_heap {
    () => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            #[global_allocator]
            static HEAP: $crate::heap::Heap = $crate::heap::Heap;
        };
    };
}
