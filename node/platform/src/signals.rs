//! Receives the signals that a terminal or a supervisor sends to this process.

use std::io;
use std::task::Poll;

use crate::system;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// SIGINT; on Windows, Ctrl-C.
    Interrupt,
    /// SIGTERM; on Windows, Ctrl-Break.
    Terminate,
    /// The terminal was closed: SIGHUP, or the console's window. Windows ends the process some seconds later.
    TerminalClosed,
    /// SIGHUP as a request to reload, which is how servers use it. It never occurs on Windows.
    Reload,
}

/// Listens for some signals. From then on they do not end the process, also after this is dropped.
pub struct Signals(Vec<(Signal, system::Listener)>);

impl Signals {
    /// Starts listening for these signals. Must be called within a tokio runtime.
    pub fn listen(signals: &[Signal]) -> io::Result<Self> {
        let listeners = signals.iter().map(|&signal| Ok((signal, system::listen(signal)?)));
        listeners.collect::<io::Result<_>>().map(Self)
    }

    /// Waits for the next of the signals that are listened for. It is safe to cancel.
    pub async fn next(&mut self) -> Signal {
        std::future::poll_fn(|cx| {
            for (signal, listener) in &mut self.0 {
                if listener.poll_recv(cx) == Poll::Ready(Some(())) {
                    return Poll::Ready(*signal);
                }
            }
            Poll::Pending
        })
        .await
    }
}
