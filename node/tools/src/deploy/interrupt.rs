//! Handles Ctrl-C during a deploy: prints what state the game is left in, removes the temporary build folder, and exits.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use parking_lot::Mutex;
use rookery_platform::signals::{Signal, Signals};
use tempfile::TempDir;

pub(super) const UNCHANGED: &str = "the game is unchanged";

/// Handles the signals that stop this process.
pub struct Interrupt {
    outcome: Arc<Mutex<String>>,
    scratch: TempDir,
}

impl Interrupt {
    pub fn listen() -> anyhow::Result<Self> {
        let scratch = TempDir::with_prefix("rookery-deploy-").context("cannot make a temporary folder")?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let mut stop = runtime.block_on(async { Signals::listen(&[Signal::Interrupt, Signal::Terminate]) })?;
        let outcome = Arc::new(Mutex::new(UNCHANGED.to_owned()));
        let (shared, dir) = (Arc::clone(&outcome), scratch.path().to_owned());
        std::thread::spawn(move || {
            runtime.block_on(stop.next());
            // The lock keeps the deploy from its next step.
            let outcome = shared.lock();
            let _ = std::fs::remove_dir_all(dir);
            let _ = writeln!(std::io::stderr(), "\nrookery: interrupted; {outcome}");
            std::process::exit(1);
        });
        Ok(Self { outcome, scratch })
    }

    /// An empty folder that is removed when the command ends.
    pub fn scratch(&self) -> &Path {
        self.scratch.path()
    }

    /// Sets the message that describes the game's state if the command is interrupted from now on.
    pub(super) fn would_mean(&self, outcome: impl Into<String>) {
        *self.outcome.lock() = outcome.into();
    }
}
