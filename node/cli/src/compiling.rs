//! The flag `--no-compile` and the progress of compilation, for the commands that build a script into a component.

use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use rookery_tools::script::{Mode, read_module_in};

const PROGRESS_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(super) struct CompileOption {
    /// Leave all of a script to the interpreter. It is slower, and has another digest.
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

    /// The component in a file, or the one that a script makes.
    pub(super) fn read(&self, file: &Path) -> anyhow::Result<Vec<u8>> {
        read_module_in(self.mode(), file)
    }
}

/// Does work that compiles this component. While that takes long, it says so on stderr.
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
