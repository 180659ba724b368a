//! Runs the writers of all of a connection's channels in one task, so that everything pending for a peer leaves in one packet.
//!
//! No timer is involved. A writer with work only yields to the ready tasks of its thread, which may queue more for the same peer. With one
//! task per channel, QUIC would send a packet after each.

use std::task::Poll;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

/// Runs the writers until all have ended.
pub(super) async fn write_together(writers: impl Iterator<Item = impl Future<Output = ()>>) {
    let mut writers: FuturesUnordered<_> = writers.collect();
    loop {
        let mut is_woken = false;
        let turn = std::future::poll_fn(|cx| {
            if std::mem::replace(&mut is_woken, true) {
                return Poll::Ready(Turn::Due);
            }
            while let Poll::Ready(ended) = writers.poll_next_unpin(cx) {
                if ended.is_none() {
                    return Poll::Ready(Turn::AllEnded);
                }
            }
            Poll::Pending
        });
        match turn.await {
            // Until the writers are polled again, no further one wakes this task and cuts the wait short.
            Turn::Due => tokio::task::yield_now().await,
            Turn::AllEnded => return,
        }
    }
}

enum Turn {
    Due,
    AllEnded,
}
