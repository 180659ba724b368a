//! Runs the threads that compute replays, in the order that `turns` decides. They share one `Projector`. A new thread starts when there are
//! more requests than threads.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use rookery_base::clock::boot_ms;
use rookery_platform::clock::thread_cpu;
use tokio::sync::oneshot;

use super::projector::Projector;
use super::reels::KEPT_FOR;
use super::turns::{Turns, Viewer};
use crate::background::spawn_low;

pub(super) struct Threads(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    entered: Condvar,
    projector: Projector,
    threads_max: usize,
}

#[derive(Default)]
struct State {
    turns: Turns<Job>,
    threads: usize,
    /// The number of replay requests that are queued or being computed.
    requests: usize,
    is_closed: bool,
}

/// A replay request to compute. It returns a closure that sends the answer, and that takes the time the computation took.
type Job = Box<dyn FnOnce(&Projector) -> Box<dyn FnOnce(Duration)> + Send>;

/// A request's place in the queue, which is given up when this is dropped.
struct Ticket<'a>(&'a Shared, u64);

impl Threads {
    pub(super) fn new(threads_max: usize) -> Self {
        Self(Arc::new(Shared {
            state: Mutex::default(),
            entered: Condvar::new(),
            projector: Projector::default(),
            threads_max,
        }))
    }

    /// Runs `work` on a replay thread when it is the viewer's turn, and returns its result and its CPU time. `None` if the turn did not
    /// come `within` the given time.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        viewer: Viewer,
        within: Duration,
        work: impl FnOnce(&Projector) -> T + Send + 'static,
    ) -> Option<(T, Duration)> {
        let (reply, mut answer) = oneshot::channel();
        let ticket = self.enter(
            viewer,
            Box::new(move |projector| {
                let result = work(projector);
                Box::new(move |took| drop(reply.send((result, took))))
            }),
        );
        if let Ok(answered) = tokio::time::timeout(within, &mut answer).await {
            return answered.ok();
        }
        drop(ticket);
        answer.await.ok()
    }

    fn enter(&self, viewer: Viewer, job: Job) -> Ticket<'_> {
        let mut state = self.0.state.lock();
        let number = state.turns.enter(boot_ms(), viewer, job);
        state.requests += 1;
        if state.threads < state.requests.min(self.0.threads_max) {
            let shared = Arc::clone(&self.0);
            state.threads += usize::from(spawn_low("replays", move || serve(&shared)));
        }
        self.0.entered.notify_one();
        Ticket(&self.0, number)
    }
}

impl Drop for Threads {
    fn drop(&mut self) {
        self.0.state.lock().is_closed = true;
        self.0.entered.notify_all();
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        let withdrawn = state.turns.withdraw(boot_ms(), self.1);
        state.requests -= usize::from(withdrawn.is_some());
        // It may hold the last reference to a recording.
        drop(state);
    }
}

fn serve(shared: &Shared) {
    loop {
        let mut state = shared.state.lock();
        if state.is_closed {
            return;
        }
        let next = state.turns.next();
        if next.is_none() {
            shared.entered.wait_for(&mut state, KEPT_FOR / 4);
        }
        drop(state);
        if let Some((debt, job)) = next {
            let began = thread_cpu();
            // A panic costs one request its answer.
            let answer = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| job(&shared.projector)));
            let took = thread_cpu().saturating_sub(began);
            // Before the answer, so that the viewer's next request finds the debt.
            let mut state = shared.state.lock();
            state.turns.served(boot_ms(), debt, took.as_secs_f32() * 1_000.0);
            state.requests -= 1;
            drop(state);
            if let Ok(answer) = answer {
                answer(took);
            }
        }
        shared.projector.make_room();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use rookery_protocol::PlayerId;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(60);

    fn viewer(no: u128) -> Viewer {
        Some(PlayerId::from_u128(no))
    }

    #[tokio::test]
    async fn two_threads_compute_at_once_and_a_third_request_is_given_up_in_time() {
        let (threads, (begun, mut have_begun)) = (Threads::new(2), tokio::sync::mpsc::unbounded_channel());
        let [(free_one, one), (free_two, two)] = [channel::<()>(), channel()];
        let hold = |no, freed: std::sync::mpsc::Receiver<()>| {
            let begun = begun.clone();
            threads.run(viewer(no), PATIENCE, move |_| {
                begun.send(()).unwrap();
                freed.recv_timeout(PATIENCE).is_ok()
            })
        };
        let third = async {
            have_begun.recv().await;
            have_begun.recv().await;
            let answer = threads.run(viewer(3), Duration::from_millis(10), |_| ()).await;
            [free_one, free_two].iter().for_each(|free| free.send(()).unwrap());
            answer
        };
        let (one, two, third) = tokio::join!(hold(1, one), hold(2, two), third);
        assert!(one.unwrap().0 && two.unwrap().0 && third.is_none());
        assert!(threads.run(viewer(3), PATIENCE, |_| ()).await.is_some());
        let state = threads.0.state.lock();
        assert_eq!((state.threads, state.requests), (2, 0));
    }
}
