//! Sends and reassembles large replication messages, such as snapshots. They are encoded off the match threads, and sent to each node one
//! at a time, in pieces, on a dedicated channel. If one piece is lost, the whole message is lost.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use rookery_cluster::channels::SNAPSHOTS;
use rookery_cluster::context::NodeContext;
use rookery_cluster::member::node_id;
use rookery_gossip::{NodeId, SendError};
use rookery_protocol::peer::replication::Piece;
use rookery_protocol::{NodeLife, NodeName, peer};
use tokio::runtime::Handle;

const PIECE_BYTES: usize = 256 << 10;

/// A snapshot below this size is encoded in the sending task, which takes less than a millisecond. On a busy node, the hand-off to another
/// thread and back takes longer, and hundreds of queued snapshots would become seconds old.
const ENCODED_IN_PLACE_BYTES: usize = 512 << 10;

/// The largest message: a guest has 4 GiB at most, and `limits.match_memory` is far below this.
const MESSAGE_BYTES_MAX: usize = 1 << 30;

/// The maximum number of messages queued for one node, which is more than a process can have matches. Further ones are dropped.
const WAITING_MAX: usize = 1 << 15;

/// The timeout for sending one large message. An owner does not wait longer than this for a new backup copy.
const SENT_WITHIN: Duration = Duration::from_secs(20);

/// The pause before retrying when the channel is full. Its 8 MiB take longer than this to drain on any network.
const FULL_PAUSE: Duration = Duration::from_millis(4);

/// Sends large replication messages to other nodes, in pieces.
pub(super) struct Transfers {
    context: Arc<NodeContext>,
    /// The tokio runtime, for spawning tasks from match threads, which have none of their own.
    runtime: Handle,
    /// One lock for each destination node, so that messages to it are sent one at a time.
    turns: Mutex<HashMap<NodeName, Weak<tokio::sync::Mutex<()>>>>,
    last: AtomicU64,
}

impl Transfers {
    pub(super) fn new(context: Arc<NodeContext>) -> Self {
        Self {
            context,
            runtime: Handle::current(),
            turns: Mutex::default(),
            last: AtomicU64::new(0),
        }
    }

    /// Queues a message of about `bytes` bytes for a node. `encode` produces it, and is called only when the message is about to be sent.
    pub(super) fn send(&self, to: &NodeLife, bytes: usize, encode: impl FnOnce() -> Bytes + Send + 'static) {
        let turn = self.turn(&to.name);
        let Some(node) = node_id(&to.name).filter(|_| Arc::strong_count(&turn) <= WAITING_MAX) else {
            return;
        };
        let (context, transfer) = (Arc::clone(&self.context), self.last.fetch_add(1, Ordering::Relaxed));
        let _entered = self.runtime.enter();
        self.context.spawn(async move {
            let sending = async {
                let _turn = turn.lock().await;
                let whole = match bytes {
                    0..ENCODED_IN_PLACE_BYTES => encode(),
                    _ => tokio::task::spawn_blocking(encode).await.ok()?,
                };
                send_pieces(&context, &node, transfer, whole).await.ok()
            };
            if !matches!(tokio::time::timeout(SENT_WITHIN, sending).await, Ok(Some(()))) {
                tracing::debug!(%node, "a snapshot was not sent");
            }
        });
    }

    fn turn(&self, node: &NodeName) -> Arc<tokio::sync::Mutex<()>> {
        let mut turns = self.turns.lock();
        turns.get(node).and_then(Weak::upgrade).unwrap_or_else(|| {
            turns.retain(|_, turn| turn.strong_count() > 0);
            let turn = Arc::default();
            turns.insert(node.clone(), Arc::downgrade(&turn));
            turn
        })
    }
}

async fn send_pieces(context: &NodeContext, node: &NodeId, transfer: u64, whole: Bytes) -> Result<(), SendError> {
    for piece in pieces(transfer, &whole) {
        let bytes = peer::encode(&piece);
        loop {
            match context.cluster().send(node, SNAPSHOTS, bytes.clone()) {
                Err(SendError::Full) => tokio::time::sleep(FULL_PAUSE).await,
                sent => break sent?,
            }
        }
        context.metrics().replication_bytes.inc_by(bytes.len() as u64);
    }
    Ok(())
}

fn pieces(transfer: u64, whole: &Bytes) -> impl Iterator<Item = Piece> {
    (0..whole.len()).step_by(PIECE_BYTES).map(move |offset| {
        let end = whole.len().min(offset + PIECE_BYTES);
        Piece {
            transfer,
            offset: offset as u64,
            is_last: end == whole.len(),
            bytes: whole.slice(offset..end),
        }
    })
}

/// Reassembles large messages from their pieces. It holds at most one partial message for each sending node.
#[derive(Default)]
pub(super) struct Reassembly(HashMap<NodeLife, (u64, Vec<u8>)>);

impl Reassembly {
    /// Appends a piece. Returns the whole message once its last piece has arrived.
    pub(super) fn take(&mut self, from: &NodeLife, piece: &Piece) -> Option<Vec<u8>> {
        let begun = self.0.remove(from).filter(|(transfer, _)| *transfer == piece.transfer);
        let mut bytes = begun.map(|(_, bytes)| bytes).unwrap_or_default();
        if piece.offset != bytes.len() as u64 || bytes.len() + piece.bytes.len() > MESSAGE_BYTES_MAX {
            return None;
        }
        bytes.extend_from_slice(&piece.bytes);
        if piece.is_last {
            return Some(bytes);
        }
        self.0.insert(from.clone(), (piece.transfer, bytes));
        None
    }

    pub(super) fn forget(&mut self, node: &NodeLife) {
        self.0.remove(node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_arrives_whole_or_not_at_all_whichever_pieces_are_lost() {
        let from = NodeLife {
            name: "a".parse().unwrap(),
            generation: 1,
        };
        let sent = [1, 2].map(|byte| Bytes::from(vec![byte; 2 * PIECE_BYTES + 1]));
        for lost in 0..1 << 6 {
            let mut reassembly = Reassembly::default();
            let all = pieces(0, &sent[0]).chain(pieces(1, &sent[1])).enumerate();
            let left = all.filter(|(index, _)| lost >> index & 1 == 0);
            let arrived: Vec<_> = left.filter_map(|(_, piece)| reassembly.take(&from, &piece)).collect();
            let whole = (0..2).filter(|message| lost >> (3 * message) & 7 == 0);
            assert!(
                arrived == whole.map(|message| sent[message].to_vec()).collect::<Vec<_>>(),
                "{lost:06b}"
            );
        }
    }
}
