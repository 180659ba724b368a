//! How long an HTTP connection may be idle. Proxies keep connections open for their next request, some for ten minutes.
//! If the node closed first, that request would be answered with a reset. A connection without any request is not a
//! proxy's, and is closed after seconds.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use futures_util::StreamExt;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep_until};

/// The time limit for the head of the first request. Also the limit for idle connections while the node is nearly full.
const FIRST_WITHIN: Duration = Duration::from_secs(10);
/// How long an idle HTTP connection is kept open. It is longer than load balancers keep one: nginx and AWS 60 s, Google 600 s.
const NEXT_WITHIN: Duration = Duration::from_secs(620);

/// Whether a connection is idle, and since when. The connection's service sets it, and its task waits for the timeout.
#[derive(Debug)]
pub(super) struct IdleTimer(Mutex<State>);

#[derive(Debug, Clone, Copy)]
enum State {
    Unused,
    Busy,
    Since(Instant),
}

impl Default for IdleTimer {
    fn default() -> Self {
        Self(Mutex::new(State::Unused))
    }
}

/// A request in progress, until dropped.
pub(super) struct Busy(Arc<IdleTimer>);

impl Busy {
    /// Ends the request. Each piece of a streamed body still counts as activity, so a long download goes on and a stalled one ends.
    pub(super) fn answer_with(self, body: Body) -> Body {
        if body.size_hint().exact().is_some() {
            return body;
        }
        let timer = Arc::clone(&self.0);
        Body::from_stream(body.into_data_stream().inspect(move |_| drop(timer.busy())))
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        *self.0.state() = State::Since(Instant::now());
    }
}

impl IdleTimer {
    /// Notes that a request has arrived.
    pub(super) fn busy(self: &Arc<Self>) -> Busy {
        *self.state() = State::Busy;
        Busy(Arc::clone(self))
    }

    /// Whether no request has arrived yet.
    pub(super) fn is_unused(&self) -> bool {
        matches!(*self.state(), State::Unused)
    }

    /// Returns when the connection has been idle for too long.
    pub(super) async fn expired(&self, is_crowded: impl Fn() -> bool) {
        let opened_at = Instant::now();
        // Checked from time to time. A timer that moves with each request would cost more.
        let mut check_at = opened_at + FIRST_WITHIN;
        loop {
            sleep_until(check_at).await;
            let state = *self.state();
            let expires_at = match state {
                State::Unused => return,
                State::Busy => None,
                State::Since(at) if is_crowded() => Some(at + FIRST_WITHIN),
                State::Since(at) => Some(at + NEXT_WITHIN),
            };
            let now = Instant::now();
            if expires_at.is_some_and(|expires_at| expires_at <= now) {
                return;
            }
            check_at = now + FIRST_WITHIN;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_download_keeps_its_connection_until_it_stalls() {
        let (idle, began) = (Arc::new(IdleTimer::default()), Instant::now());
        let endless = futures_util::stream::repeat_with(|| std::io::Result::Ok("piece"));
        let mut body = idle.busy().answer_with(Body::from_stream(endless)).into_data_stream();
        let reading = async {
            for _ in 0..11 {
                tokio::time::sleep(Duration::from_secs(3)).await;
                body.next().await.unwrap().unwrap();
            }
        };
        tokio::join!(reading, idle.expired(|| true));
        assert_eq!(began.elapsed().as_secs(), 50);
    }

    /// How many seconds a connection stays open if its requests take the given numbers of seconds.
    async fn lives(requests: &[u64], is_crowded: bool) -> u64 {
        let idle = Arc::new(IdleTimer::default());
        let began = Instant::now();
        let asking = async {
            for seconds in requests {
                let _busy = idle.busy();
                tokio::time::sleep(Duration::from_secs(*seconds)).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = asking => {}
            () = idle.expired(|| is_crowded) => {}
        }
        began.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn who_asks_for_nothing_gets_seconds_and_who_has_asked_gets_longer_than_balancers_keep_connections() {
        assert_eq!(lives(&[], false).await, 10);
        assert!((620..=630).contains(&lives(&[1], false).await));
        // A long answer is not cut off.
        assert!((720..=730).contains(&lives(&[100], false).await));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_nearly_full_keeps_no_idle_connections() {
        assert!((11..=30).contains(&lives(&[1], true).await));
    }
}
