//! Numbered releases of a game: its modules, its page and its settings. They are stored as chunks, and one transaction activates each.
//!
//! This crate has no HTTP: `rookery-admin` has the routes and serves the page.

mod activation;
pub mod batch;
mod catalog;
mod changes;
mod chunks;
mod deployer;
mod following;
pub mod manifest;
mod nodes;
mod retained;
mod retention;
mod sweep;
mod verdict;
pub mod wire;

#[cfg(test)]
mod tests;

pub use self::deployer::Deployer;
pub use self::following::Releases;
pub use self::retained::{Release, Retained};
