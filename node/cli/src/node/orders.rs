//! The signals that stop a node. One stop often arrives twice: a terminal or a supervisor signals the whole process group, and a parent such as
//! npm passes the signal on. So only a signal that comes a while after the first one ends the node at once.

use std::time::Duration;

use rookery_platform::signals::{Signal, Signals};
use tokio_util::sync::CancellationToken;
use tracing::info;

/// For how many timer steps (one second in all) further signals count as part of the same stop. A suspended process uses up only one step,
/// so a signal that was pending meanwhile does not count as a late one.
const SAME_STOP_STEPS: u32 = 10;
const STEP: Duration = Duration::from_millis(100);

/// The kind of stop that the first signal to a node orders.
pub(super) enum Order {
    /// SIGINT, or the parent process is gone: park the matches and stop, without a drain.
    StopAtOnce,
    /// SIGTERM: drain, then stop.
    Stop,
}

pub(super) struct Orders {
    signals: Signals,
    parent_gone: CancellationToken,
}

impl Orders {
    pub(super) fn listen(exit_with_stdin: bool) -> std::io::Result<Self> {
        let parent_gone = CancellationToken::new();
        if exit_with_stdin {
            let gone = parent_gone.clone();
            // A blocking read cannot be cancelled. It has its own thread, so that it does not keep the runtime from ending.
            let watch = move || {
                let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
                gone.cancel();
            };
            std::thread::Builder::new().name("parent".into()).spawn(watch)?;
        }
        Ok(Self {
            signals: Signals::listen(&[Signal::Interrupt, Signal::Terminate])?,
            parent_gone,
        })
    }

    /// Waits for the first signal, or for the parent process to exit, and returns which kind of stop that asks for.
    pub(super) async fn first(&mut self) -> Order {
        tokio::select! {
            signal = self.signals.next() => if signal == Signal::Terminate { Order::Stop } else { Order::StopAtOnce },
            () = self.parent_gone.cancelled() => Order::StopAtOnce,
        }
    }

    /// Waits for a deliberate second signal, one that is not a duplicate of the first. The parent's exit does not count: it only cuts a
    /// drain short, by cancelling `end`.
    pub(super) async fn second(&mut self, end: &CancellationToken) {
        let mut steps = 0;
        let mut step = std::pin::pin!(tokio::time::sleep(STEP));
        loop {
            tokio::select! {
                biased;
                _ = self.signals.next() => {
                    if steps == SAME_STOP_STEPS {
                        return;
                    }
                    info!("another signal within 1 s is part of the same stop; a later one ends the node at once");
                }
                () = self.parent_gone.cancelled(), if !end.is_cancelled() => end.cancel(),
                () = &mut step, if steps < SAME_STOP_STEPS => {
                    steps += 1;
                    step.set(tokio::time::sleep(STEP));
                }
            }
        }
    }
}
