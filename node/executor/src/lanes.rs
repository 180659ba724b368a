//! The queues from the executor threads to this node's own gateway: one lane for each thread, so that a match's frames
//! arrive in order.
//!
//! The frames are encoded and fanned out on the threads of the sockets. Waking a socket's task from its own runtime
//! costs a fraction of waking it from outside, and that is most of the cost of a delivery.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rookery_cluster::context::NodeContext;
use rookery_protocol::peer::Down;
use tokio::sync::Notify;

use super::executor::Executor;

/// The most frames in one thread's queue to the local gateway. Further frames are dropped. The gateway gets them later from the match's
/// output ring buffer, as any other gateway would.
const LANE_MAX: usize = 65_536;

/// Frames delivered before the task yields to others.
const LANE_TURN: usize = 256;

#[derive(Default)]
struct Lane {
    frames: Mutex<Vec<Down>>,
    ready: Notify,
    /// Set when a frame was refused because the queue was full. The matches must be notified once it has space again.
    refused: AtomicBool,
}

/// The queues (lanes) that carry frames from the executor threads to this node's own gateway, one per thread.
pub struct Lanes {
    lanes: Box<[Lane]>,
}

impl Lanes {
    /// Creates one queue for each of `threads` executor threads.
    pub fn new(threads: usize) -> Arc<Self> {
        Arc::new(Self {
            lanes: (0..threads.max(1)).map(|_| Lane::default()).collect(),
        })
    }

    /// Queues a frame, to be delivered after [`Lanes::flush`]; false if the lane is full.
    pub fn push(&self, lane: usize, frame: Down) -> bool {
        let lane = &self.lanes[lane];
        let mut frames = lane.frames.lock();
        if frames.len() >= LANE_MAX {
            lane.refused.store(true, Ordering::Release);
            return false;
        }
        frames.push(frame);
        true
    }

    /// Starts the delivery of what was queued.
    pub fn flush(&self, lane: usize) {
        let lane = &self.lanes[lane];
        if !lane.frames.lock().is_empty() {
            lane.ready.notify_one();
        }
    }

    /// Delivers a message that does not come from an executor thread. It is never refused, since there is only one for each match that
    /// arrives on this node.
    pub fn announce(&self, message: Down) {
        let lane = &self.lanes[0];
        lane.frames.lock().push(message);
        lane.ready.notify_one();
    }

    /// Starts the tasks that deliver all frames to the gateway. They end with the node.
    pub fn deliver<F>(self: &Arc<Self>, context: &Arc<NodeContext>, executor: &Executor, gateway: F)
    where
        F: Fn(Down) + Clone + Send + 'static,
    {
        for lane in 0..self.lanes.len() {
            let (lanes, context_of_lane) = (Arc::clone(self), Arc::clone(context));
            let (executor, gateway) = (executor.clone(), gateway.clone());
            context.spawn(async move { lanes.deliver_lane(lane, &context_of_lane, &executor, gateway).await });
        }
    }

    async fn deliver_lane(&self, lane: usize, context: &NodeContext, executor: &Executor, gateway: impl Fn(Down)) {
        let lane = &self.lanes[lane];
        let mut frames = Vec::new();
        loop {
            lane.ready.notified().await;
            std::mem::swap(&mut frames, &mut *lane.frames.lock());
            for (index, frame) in frames.drain(..).enumerate() {
                if index % LANE_TURN == LANE_TURN - 1 {
                    tokio::task::yield_now().await;
                }
                gateway(frame);
            }
            if lane.refused.swap(false, Ordering::AcqRel) {
                executor.writable(&context.local().name);
            }
        }
    }
}
