//! Mods: modules that strangers publish. This layer knows who the modders are, what a mod may access ([`reach`]), and how much it may use
//! (`meters`). It runs nothing. The layers above ask it through a [`Mod`] wherever a module acts. docs/internals/mods.md lists those
//! places.
//!
//! Invariant: a mod that this node does not know counts as suspended.

mod admission;
mod joined;
mod log;
mod meters;
mod modder;
pub mod reach;
mod registry;
mod task;
mod tenancy;

pub use self::admission::Denied;
pub use self::modder::{Modder, Reached};
pub use self::registry::{Mod, Mods, TOKEN_PREFIX};
pub use self::tenancy::Tenancy;
