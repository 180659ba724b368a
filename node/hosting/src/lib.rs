//! Hosts this node's matches: creates them, runs them on threads of their own, saves and replicates them, moves them between nodes, and
//! takes over those of dead nodes. `rookery_executor` runs a match and decides who receives its output. This crate decides on which node
//! that happens.
//!
//! It knows no sessions: they call it.

mod audit;
pub mod capacity;
pub mod commits;
pub mod create;
pub mod declared;
pub mod executor_host;
mod forgetting;
pub mod list;
pub mod locate;
pub mod logs;
pub mod losses;
mod lost;
pub mod mail;
pub mod matches;
pub mod mods;
pub mod modules;
pub mod moving;
pub mod overdue_ends;
pub mod parking;
mod promotion;
pub mod recordings;
pub mod records;
pub mod replication;
pub mod rolling_back;
mod save_health;
pub mod searches;
pub mod shedding;
mod spreading;
mod start;
pub mod start_record;
mod stuck;
pub mod takeover;
mod under_way;
pub mod upgrading;
pub mod zones;
