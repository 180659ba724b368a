//! The flag `--no-compile` and the progress of compilation, for the commands that build a script into a component.

use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use rookery_tools::script::{Mode, read_module};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(super) struct CompileOption {
    /// Run the whole script in the interpreter instead of compiling it. The component is slower, and has a different digest.
    #[arg(long)]
    pub(super) no_compile: bool,
}

impl CompileOption {
    pub(super) fn mode(&self) -> Mode {
        if self.no_compile {
            Mode::Interpreted
        } else {
            Mode::Compiled
        }
    }

    /// Reads a component from a file, or builds one if the file is a script.
    pub(super) fn read(&self, file: &Path) -> anyhow::Result<Vec<u8>> {
        read_module(self.mode(), file)
    }
}

/// Runs `work`, which compiles `component`, and prints progress to stderr if it takes long.
pub(super) fn with_progress<T>(component: &[u8], work: impl FnOnce() -> T) -> T {
    let (kib, began) = (component.len().div_ceil(1024), Instant::now());
    let (working, ended) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            while ended.recv_timeout(PROGRESS_EVERY) == Err(RecvTimeoutError::Timeout) {
                eprintln!("compiling {kib} KiB to machine code: {} s", began.elapsed().as_secs());
            }
        });
        let _working = working;
        work()
    })
}
