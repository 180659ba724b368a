//! Asks the system's resolver (`getaddrinfo`) for addresses.
//!
//! That call blocks, cannot be cancelled, and takes a minute with a dead name server and a few search domains. So each runs on a detached
//! thread, where it blocks no worker, no other look-up and no shutdown. A name has one look-up at a time. If its caller stops waiting, the
//! look-up continues, and the next caller gets its answer, so a name resolves however long the system needs.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::watch;

/// The most look-ups that may be running or have an uncollected result. Each running one uses a thread.
const LOOK_UPS_MAX: usize = 256;

type Answer = Result<Vec<SocketAddr>, String>;
type LookUp = watch::Receiver<Option<Answer>>;

#[derive(Clone)]
pub(super) struct System {
    ask: fn(&str) -> io::Result<Vec<SocketAddr>>,
    look_ups: Arc<Mutex<BTreeMap<String, LookUp>>>,
}

impl Default for System {
    fn default() -> Self {
        Self {
            ask: |host| Ok((host, 0).to_socket_addrs()?.collect()),
            look_ups: Arc::default(),
        }
    }
}

impl System {
    /// Resolves a host's addresses, with port 0. The caller must apply a timeout.
    pub(super) async fn addresses(&self, host: &str) -> Answer {
        let mut look_up = self.join_or_begin(host)?;
        let answer = look_up.wait_for(Option::is_some).await.map(|answer| answer.clone());
        let mut look_ups = self.look_ups();
        if look_ups.get(host).is_some_and(|known| known.same_channel(&look_up)) {
            look_ups.remove(host);
        }
        answer
            .ok()
            .flatten()
            .unwrap_or_else(|| Err("the look-up failed".to_owned()))
    }

    fn look_ups(&self) -> MutexGuard<'_, BTreeMap<String, LookUp>> {
        self.look_ups.lock().expect("nothing panics under this lock")
    }

    fn join_or_begin(&self, host: &str) -> Result<LookUp, String> {
        let mut look_ups = self.look_ups();
        if let Some(look_up) = look_ups.get(host) {
            return Ok(look_up.clone());
        }
        if look_ups.len() >= LOOK_UPS_MAX {
            look_ups.retain(|_, look_up| look_up.borrow().is_none());
        }
        if look_ups.len() >= LOOK_UPS_MAX {
            return Err(format!("{LOOK_UPS_MAX} look-ups wait for a name server already"));
        }
        let ((answer, look_up), ask, name) = (watch::channel(None), self.ask, host.to_owned());
        let in_words = |error: io::Error| {
            let why = error.to_string();
            why.trim_start_matches("failed to lookup address information: ")
                .to_owned()
        };
        std::thread::Builder::new()
            .name("look-up".into())
            .spawn(move || answer.send_replace(Some(ask(&name).map_err(in_words))))
            .map_err(|error| format!("no thread for the look-up: {error}"))?;
        look_ups.insert(host.to_owned(), look_up.clone());
        Ok(look_up)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn a_look_up_that_hangs_holds_up_no_other_and_its_late_answer_counts() {
        static SERVER_ANSWERS: Barrier = Barrier::new(2);
        static SLOW_ASKED: AtomicUsize = AtomicUsize::new(0);
        let system = System {
            ask: |host| {
                if host == "slow" && SLOW_ASKED.fetch_add(1, Ordering::SeqCst) == 0 {
                    SERVER_ANSWERS.wait();
                }
                Ok(vec![([10, 0, 0, host.len() as u8], 0).into()])
            },
            ..System::default()
        };
        for _ in 0..3 {
            let waited = timeout(Duration::from_millis(20), system.addresses("slow")).await;
            assert!(waited.is_err());
        }
        assert_eq!(system.addresses("quick").await, Ok(vec![([10, 0, 0, 5], 0).into()]));
        SERVER_ANSWERS.wait();
        assert_eq!(system.addresses("slow").await, Ok(vec![([10, 0, 0, 4], 0).into()]));
        assert_eq!(SLOW_ASKED.load(Ordering::SeqCst), 1);
        // An answer is used once.
        system.addresses("slow").await.unwrap();
        assert_eq!(SLOW_ASKED.load(Ordering::SeqCst), 2);
    }
}
