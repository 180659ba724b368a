//! Shows on stderr how far a long step is: as one line that a terminal redraws, or as a line every few seconds in a log.

use std::io::{self, IsTerminal};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use bytesize::ByteSize;

const REDRAW_EVERY: Duration = Duration::from_millis(250);
const LOG_EVERY: Duration = Duration::from_secs(2);
/// The width to which the progress line is padded on a terminal. No line is longer.
const WIDTH: usize = 60;

/// A counter of the bytes processed so far, for the progress line.
#[derive(Default)]
pub(super) struct Progress(AtomicU64);

impl Progress {
    pub(super) fn add(&self, bytes: u64) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Runs `work` while showing its progress towards `total` bytes on stderr. If `total` is 0, only the elapsed time is shown.
pub(super) fn with_progress<T>(title: &str, total: u64, work: impl FnOnce(&Progress) -> T) -> T {
    let (progress, began) = (&Progress::default(), Instant::now());
    let line = move || {
        let (done, seconds) = (progress.0.load(Ordering::Relaxed), began.elapsed().as_secs());
        match total {
            0 => format!("{title}: {seconds} s"),
            _ => format!("{title}: {} of {}, {seconds} s", ByteSize(done), ByteSize(total)),
        }
    };
    let (working, ended) = mpsc::channel::<()>();
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let goes_on = |pause| ended.recv_timeout(pause) == Err(RecvTimeoutError::Timeout);
            if io::stderr().is_terminal() {
                while goes_on(REDRAW_EVERY) {
                    eprint!("{:WIDTH$}\r", line());
                }
                eprint!("{:WIDTH$}\r", "");
            }
            while goes_on(LOG_EVERY) {
                eprintln!("{}", line());
            }
        });
        let _working = working;
        work(progress)
    })
}
