//! Limits how many handshakes this node begins at once. A handshake costs both ends together some 2.5 ms of a processor, so a node that
//! dials a hundred peers at once spends a quarter of a second before the first of them is done; a hundred nodes on few machines that did so
//! together ran into each other's timeouts, tried again, and never finished. The limiter does not decide who is dialled, nor when again.
//!
//! Waiting dials get their permits in random order. A node that sends to all members does so in the order of their names, and so do all
//! other nodes at the same moment: first come, first served would have all of them dial the first member together, then the second.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

/// A timeout that takes this multiple of its set duration to fire shows that the process is starved of CPU.
const STARVED_AFTER: f64 = 1.5;

/// Limits concurrent dials. A slot is freed when its dial ends, or has gone unanswered for long enough.
#[derive(Debug)]
pub(crate) struct DialLimiter {
    state: Mutex<State>,
    /// How long a dial holds its slot. A slower dial is waiting for the peer and not for the CPU, so it continues while another starts. The
    /// exception is a CPU-starved process, where every dial is slow and more dials would only time out.
    patience: Duration,
}

#[derive(Debug)]
struct State {
    free: usize,
    /// The dials that wait for a permit. There is one per peer or address being dialled, and those are bounded elsewhere.
    waiting: Vec<oneshot::Sender<DialPermit>>,
}

/// A permit to dial. Dropping it passes it to another waiting dial, also if its recipient has stopped waiting.
#[derive(Debug)]
pub(crate) struct DialPermit {
    limiter: Arc<DialLimiter>,
}

impl DialLimiter {
    pub(crate) fn new(permits: usize, patience: Duration) -> Arc<Self> {
        let state = State {
            free: permits,
            waiting: Vec::new(),
        };
        Arc::new(Self {
            state: Mutex::new(state),
            patience,
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics under this lock")
    }

    /// Waits for a permit.
    pub(crate) async fn acquire(self: &Arc<Self>) -> DialPermit {
        let permit = {
            let mut state = self.state();
            if state.free > 0 {
                state.free -= 1;
                return DialPermit { limiter: self.clone() };
            }
            let (give, permit) = oneshot::channel();
            // Dials that were cancelled while they waited would pile up while no permit is returned.
            state.waiting.retain(|waiting| !waiting.is_closed());
            state.waiting.push(give);
            permit
        };
        permit.await.expect("every waiting dial gets a permit in the end")
    }
}

impl DialPermit {
    /// Runs the dial, and releases the permit as soon as another dial may begin.
    pub(crate) async fn run<T>(self, dial: impl Future<Output = T>) -> T {
        tokio::pin!(dial);
        let (began, patience) = (Instant::now(), self.limiter.patience);
        if let Ok(result) = timeout(patience, &mut dial).await {
            return result;
        }
        if began.elapsed() < patience.mul_f64(STARVED_AFTER) {
            drop(self);
        }
        dial.await
    }
}

impl Drop for DialPermit {
    fn drop(&mut self) {
        let next = {
            let mut state = self.limiter.state();
            state.waiting.retain(|waiting| !waiting.is_closed());
            if state.waiting.is_empty() {
                state.free += 1;
                return;
            }
            let index = rand::random_range(0..state.waiting.len());
            state.waiting.swap_remove(index)
        };
        let permit = DialPermit {
            limiter: self.limiter.clone(),
        };
        // A dial that has just stopped waiting drops it, which gives it to the next one.
        let _ = next.send(permit);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use tokio::time::sleep;

    use super::*;

    /// Runs ten dials of this length, with two permits and a `patience` of 100 ms. Returns the total time, and the most that ran at once.
    async fn ten(length: Duration) -> (Duration, usize) {
        let limiter = DialLimiter::new(2, Duration::from_millis(100));
        let (running, most) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let began = Instant::now();
        let mut dials = tokio::task::JoinSet::new();
        for _ in 0..10 {
            let (limiter, running, most) = (limiter.clone(), running.clone(), most.clone());
            dials.spawn(async move {
                let dial = async {
                    most.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
                    sleep(length).await;
                    running.fetch_sub(1, Ordering::SeqCst);
                };
                limiter.acquire().await.run(dial).await;
            });
        }
        dials.join_all().await;
        (began.elapsed(), most.load(Ordering::SeqCst))
    }

    fn waits(limiter: Arc<DialLimiter>) -> tokio::task::JoinHandle<()> {
        tokio::spawn(async move {
            let permit = limiter.acquire().await;
            permit.run(std::future::pending::<()>()).await;
        })
    }

    #[tokio::test(start_paused = true)]
    async fn so_many_dials_run_at_once() {
        let (took, most) = ten(Duration::from_millis(10)).await;
        assert_eq!((took.as_millis(), most), (50, 2));
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_stops_waiting_takes_no_turn_away() {
        let limiter = DialLimiter::new(1, Duration::from_millis(100));
        let first = limiter.acquire().await;
        let mut given_up = waits(limiter.clone());
        let mut patient = waits(limiter.clone());
        tokio::task::yield_now().await;
        // Cancelled while it waits, and cancelled when the permit is on its way already.
        given_up.abort();
        drop(first);
        patient.abort();
        let _ = (&mut given_up).await;
        let _ = (&mut patient).await;
        timeout(Duration::from_secs(1), limiter.acquire())
            .await
            .expect("the permit is free again");
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_does_not_answer_holds_the_others_up_for_a_moment_only() {
        let (took, most) = ten(Duration::from_secs(2)).await;
        // The fifth pair begins after four times 100 ms.
        assert_eq!((took.as_millis(), most), (2_400, 10));
    }
}
