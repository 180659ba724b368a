//! Serializes a match's state with serde, for saves and upgrades. Snapshots of a running match's memory are taken by
//! the host, not here.
//!
//! The default is JSON: an author can read a saved match, and a JSON module already contains the code for it
//! (MessagePack would add about 100 KB). A MessagePack module uses `serde_state!(msgpack)` for the same reason. Both
//! formats write field names, so a newer version may add fields.
//!
//! Whatever is written reads back unchanged. If a value would not, writing panics with its path, which is how `save` refuses. The match
//! then keeps running, and is stored as a snapshot of its memory.

pub(crate) mod check;

use serde::Serialize;
use serde::de::DeserializeOwned;

use self::check::Check;
use crate::types::Refusal;

/// Returns the state as JSON.
///
/// # Panics
/// When the type's own `Serialize` fails, or the state holds a value that would not survive a round trip through JSON: NaN, an infinity, a
/// map with keys that are neither strings nor numbers, `Some(None)`, or more than 127 levels.
pub fn write<T: Serialize>(state: &T) -> Vec<u8> {
    check::<true>(state);
    serde_json::to_vec(state).expect("the state cannot be written as JSON")
}

/// Decodes a state that [`write()`] wrote, or refuses with the decoding error.
pub fn read<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    serde_json::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}

/// Returns the state as MessagePack, with field names.
///
/// # Panics
/// When the type's own `Serialize` fails, or the state holds `Some(None)` or more than 1,023 levels.
pub fn write_msgpack<T: Serialize>(state: &T) -> Vec<u8> {
    check::<false>(state);
    rmp_serde::to_vec_named(state).expect("the state cannot be written as MessagePack")
}

/// Decodes a state that [`write_msgpack`] wrote, or refuses with the decoding error.
pub fn read_msgpack<T: DeserializeOwned>(saved: &[u8]) -> Result<T, Refusal> {
    rmp_serde::from_slice(saved).map_err(|error| Refusal::new(format!("the saved state does not fit: {error}")))
}

/// Checks that `read` can load `saved`, and returns `saved`. A type's attributes, such as `skip_serializing_if` without `default`, can
/// make it write what it does not read.
///
/// # Panics
/// When `read` refuses.
pub fn readable<T>(saved: Vec<u8>, read: fn(&[u8]) -> Result<T, Refusal>) -> Vec<u8> {
    if let Err(refusal) = read(&saved) {
        panic!("cannot save a state that would not load: {refusal}");
    }
    saved
}

fn check<const JSON: bool>(state: &impl Serialize) {
    if let Err(unfit) = state.serialize(Check::<JSON>::default()) {
        panic!("cannot save self{unfit}");
    }
}

/// Implements [`Match::save`](crate::Match::save) and [`Match::load`](crate::Match::load) for a state that is `serde::Serialize` and
/// `serde::Deserialize`. Place it inside the `impl Match` block. The state is saved as JSON, so a newer version may add fields (with
/// `#[serde(default)]`), drop some, and reorder them. Map keys must be strings or integers, and numbers must be finite; otherwise use
/// `serde_state!(msgpack)` or write the two methods yourself. That form also makes a MessagePack module smaller. A state that would not
/// load as it is makes `save` panic with the path.
///
/// This is not a derive macro, because both methods belong in the one `impl Match` block.
///
/// Give a new field a default, so that old states still load:
///
/// ```
/// use rookery_sdk::prelude::*;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Shop {
///     gold: u32,
///     #[serde(default)]
///     customers: u32,
/// }
///
/// impl Match for Shop {
///     rookery_sdk::serde_state!();
///
///     fn manifest() -> Manifest {
///         Manifest::json("shop")
///     }
///
///     fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
///         Ok(Shop { gold: 10, customers: 0 })
///     }
/// }
///
/// let mut host = mock::Host::<Shop>::start(json!(null)).unwrap();
/// host.load("0.1.0", r#"{"gold": 3}"#).unwrap();
/// assert_eq!((host.game().gold, host.game().customers), (3, 0));
/// assert!(host.load("0.1.0", "{}").is_err(), "a state without gold is no shop's");
/// ```
///
/// A state that serde cannot serialize is a compile error:
///
/// ```compile_fail,E0277
/// # use rookery_sdk::prelude::*;
/// struct Shop {
///     gold: u32,
/// }
///
/// impl Match for Shop {
///     rookery_sdk::serde_state!();
/// #   fn manifest() -> Manifest {
/// #       Manifest::json("shop")
/// #   }
/// #   fn start(_ctx: &mut Context, _setup: &Setup) -> Result<Self, Refusal> {
/// #       Ok(Shop { gold: 10 })
/// #   }
/// }
/// ```
#[macro_export]
macro_rules! serde_state {
    () => {
        $crate::serde_state!(@ write read);
    };
    (json) => {
        $crate::serde_state!(@ write read);
    };
    (msgpack) => {
        $crate::serde_state!(@ write_msgpack read_msgpack);
    };
    (@ $write:ident $read:ident) => {
        fn save(&self) -> ::std::vec::Vec<u8> {
            $crate::state::readable($crate::state::$write(self), $crate::state::$read::<Self>)
        }

        fn load(
            _ctx: &mut $crate::Context,
            _setup: &$crate::Setup,
            saved: $crate::Saved,
        ) -> ::core::result::Result<Self, $crate::Refusal> {
            $crate::state::$read(&saved.state)
        }
    };
    ($($other:tt)*) => {
        ::core::compile_error!("`serde_state!` is written `serde_state!()`, `serde_state!(json)` or `serde_state!(msgpack)`");
    };
}

#[cfg(test)]
mod tests;
