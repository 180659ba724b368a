//! Limits what each peer may have in progress on this node: requests, bytes of requests and answers, and gossip. Anything beyond a peer's
//! quota is refused and counted, and delays no other peer. Quotas are per node and not per connection, so reconnecting frees nothing until
//! the work is done.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quinn::{ReadError, RecvStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::bucket::Bucket;
use crate::identity::NodeId;

/// The most requests of one peer handled at once. A single connection cannot reach this, so it only limits a peer that opens several.
const REQUESTS_MAX: usize = 256;

/// The most memory that one peer's received requests and unread answers may use, in multiples of the maximum message size. Without this
/// bound, a peer that writes slowly and reads nothing could pin 192 streams of 4 MiB.
const MESSAGES_MAX: usize = 8;

/// The most gossip messages of one peer that may be queued for the gossip library. The whole queue holds 256.
const WAITING_MAX: usize = 64;

/// The bytes per token of a peer's gossip rate limit, which is 8 MiB a second with bursts of 16 MiB. Each message costs 2 KiB extra, since
/// it has to be answered. A node in a busy cluster of 100 sends a peer about 20 messages and 100 kB a second.
const GOSSIP_UNIT: usize = 1 << 10;
const GOSSIP_UNIT_INTERVAL: Duration = Duration::from_micros(122);
const GOSSIP_UNITS_BURST: u32 = 16 << 10;
const GOSSIP_MESSAGE_COST: usize = 2 << 10;

/// How much of a request is read at once.
const READ_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Budget {
    requests: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    waiting: Arc<Semaphore>,
    gossip: Mutex<(Bucket, Instant)>,
}

/// Why a request was not read to its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotRead {
    TooLong,
    /// The sending node has used up its quota of buffered bytes.
    NoRoom,
    /// The stream or its connection broke.
    Broken,
}

impl Budget {
    fn new(message_bytes_max: usize) -> Self {
        let bytes_max = message_bytes_max
            .saturating_mul(MESSAGES_MAX)
            .min(Semaphore::MAX_PERMITS);
        Self {
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            bytes: Arc::new(Semaphore::new(bytes_max)),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
            gossip: Mutex::new((Bucket::new(GOSSIP_UNIT_INTERVAL, GOSSIP_UNITS_BURST), Instant::now())),
        }
    }

    /// Reserves a slot for handling one of this peer's requests. `None` if its quota is used up.
    pub(crate) fn request(&self) -> Option<OwnedSemaphorePermit> {
        self.requests.clone().try_acquire_owned().ok()
    }

    /// Reserves `len` bytes of this peer's quota. `None` if that much is not free, as is always the case above the whole quota.
    pub(crate) fn bytes(&self, len: usize) -> Option<OwnedSemaphorePermit> {
        let len = u32::try_from(len).ok()?;
        self.bytes.clone().try_acquire_many_owned(len).ok()
    }

    /// Charges a gossip message of this length to the peer's rate limit, and reserves a queue slot for it. `None` if either is exhausted.
    pub(crate) fn gossip(&self, len: usize) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from((len + GOSSIP_MESSAGE_COST) / GOSSIP_UNIT).ok()?;
        {
            let mut gossip = self.gossip.lock().expect("nothing panics under this lock");
            let now = gossip.1.elapsed();
            if !gossip.0.take(now, units) {
                return None;
            }
        }
        self.waiting.clone().try_acquire_owned().ok()
    }

    /// Reads a stream to its end, reserving the peer's byte quota as data arrives. The caller must apply a timeout.
    pub(crate) async fn read(
        &self,
        stream: &mut RecvStream,
        len_max: usize,
    ) -> Result<(Bytes, OwnedSemaphorePermit), NotRead> {
        let mut room = self.bytes(0).ok_or(NotRead::NoRoom)?;
        let mut whole = BytesMut::new();
        while let Some(chunk) = stream
            .read_chunk(READ_BYTES, true)
            .await
            .map_err(|_: ReadError| NotRead::Broken)?
        {
            if whole.len() + chunk.bytes.len() > len_max {
                return Err(NotRead::TooLong);
            }
            room.merge(self.bytes(chunk.bytes.len()).ok_or(NotRead::NoRoom)?);
            whole.extend_from_slice(&chunk.bytes);
        }
        Ok((whole.freeze(), room))
    }
}

/// The quotas of all peers that have a connection or work in progress.
#[derive(Debug)]
pub(crate) struct Budgets {
    by_node: Mutex<BTreeMap<NodeId, Weak<Budget>>>,
    message_bytes_max: usize,
}

impl Budgets {
    pub(crate) fn new(message_bytes_max: usize) -> Self {
        Self {
            by_node: Mutex::default(),
            message_bytes_max,
        }
    }

    pub(crate) fn of(&self, node: &NodeId) -> Arc<Budget> {
        let mut budgets = self.by_node.lock().expect("nothing panics under this lock");
        if let Some(budget) = budgets.get(node).and_then(Weak::upgrade) {
            return budget;
        }
        // Once a connection, so that it never grows beyond who is or was just connected.
        budgets.retain(|_, budget| budget.strong_count() > 0);
        let budget = Arc::new(Budget::new(self.message_bytes_max));
        budgets.insert(node.clone(), Arc::downgrade(&budget));
        budget
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flood_of_gossip_is_cut_to_its_rate_and_its_places() {
        let budget = Budget::new(1_000);
        let held: Vec<_> = std::iter::from_fn(|| budget.gossip(100)).collect();
        assert_eq!(held.len(), WAITING_MAX, "the places are what is short");
        drop(held);
        let admitted = (0..100_000).filter(|_| budget.gossip(100).is_some()).count();
        let burst = (GOSSIP_UNITS_BURST as usize) / 2;
        assert!(admitted < burst, "{admitted}");
        assert!(budget.gossip(1 << 20).is_none());
        tokio::time::sleep(Duration::from_secs(1)).await;
        let again = (0..100_000).filter(|_| budget.gossip(100).is_some()).count();
        assert!((4_000..4_200).contains(&again), "{again}");
    }

    #[test]
    fn a_share_is_the_nodes_and_outlives_its_connection_while_work_is_under_way() {
        let budgets = Budgets::new(1_000);
        let all = 8_000;
        let (one, other) = ("n1".parse().unwrap(), "n2".parse().unwrap());
        let budget = budgets.of(&one);
        let place = budget.request().unwrap();
        let full = budget.bytes(all).unwrap();
        assert!(budget.bytes(1).is_none());
        assert!(budgets.of(&other).bytes(all).is_some(), "another node has its own");
        let again = budgets.of(&one);
        assert!(again.bytes(1).is_none());
        drop((budget, again, place, full));
        assert!(budgets.of(&one).bytes(all).is_some());
        assert_eq!(budgets.by_node.lock().unwrap().len(), 1);
    }
}
