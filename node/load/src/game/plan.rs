//! The orders of a run, as the command gives them.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use super::trouble::TroubleReading;
use super::verdict::Bounds;

/// What to play, where, and for how long.
pub struct Plan {
    pub module: String,
    pub goal: Goal,
    /// The length of a steady run, and of each confirmation.
    pub measure: Duration,
    pub warmup: Duration,
    pub bounds: Bounds,
    /// The program Node.js, the file that it starts, and the number of its processes.
    pub nodejs: PathBuf,
    pub main: PathBuf,
    pub processes: u32,
    /// The addresses for players.
    pub urls: Vec<String>,
    /// The nodes whose metrics are read, and the number of all nodes.
    pub watched: Vec<Watched>,
    pub nodes: usize,
    /// Reads the trouble of the cluster's matches.
    pub trouble: Box<dyn Fn() -> TroubleReading>,
    /// PostgreSQL's first process, if it runs on this machine.
    pub database_pid: Option<u32>,
    pub is_json: bool,
    /// Ends the run when it is set.
    pub interrupted: Arc<AtomicBool>,
}

#[derive(Debug, Clone, Copy)]
pub enum Goal {
    /// Finds the capacity, beginning with `first` players and trying no more than `most`.
    Search {
        first: u32,
        most: u32,
    },
    Steady {
        players: u32,
    },
}

/// A node whose metrics are read.
pub struct Watched {
    pub name: String,
    /// Returns the text of `/metrics`.
    pub scrape: Box<dyn Fn() -> anyhow::Result<String>>,
}
