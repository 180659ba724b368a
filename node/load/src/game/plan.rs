//! The settings of a `rookery load game` run, as given on the command line.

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
    /// How long a steady run, or each trial that confirms a search's result, is measured.
    pub measure: Duration,
    pub warmup: Duration,
    pub bounds: Bounds,
    /// The path of the Node.js executable. It runs the file `main` in `processes` processes.
    pub nodejs: PathBuf,
    pub main: PathBuf,
    pub processes: u32,
    /// The nodes' client URLs, to which the bots connect.
    pub urls: Vec<String>,
    /// The nodes whose metrics are read. `nodes` is the number of all nodes in the cluster.
    pub watched: Vec<Watched>,
    pub nodes: usize,
    /// Fetches the errors and warnings of the cluster's matches.
    pub trouble: Box<dyn Fn() -> TroubleReading>,
    /// The process id of PostgreSQL's main process, if it runs on this machine.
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
