//! Manages this node's links (its connections to matches): passes owners' frames to them, sends their messages to owners, and runs their
//! timers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rookery_base::beat;
use rookery_base::wire::Wire;
use rookery_cluster::channels::UP;
use rookery_cluster::member::node_id;
use rookery_gossip::MemberState;
use rookery_hosting::locate::Owner;
use rookery_protocol::peer::{Down, DownFrame, Up, UpBody, audience};
use rookery_protocol::{MatchId, NodeLife, NodeName};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Hub;
use crate::link::{MatchLink, Route, Uplink};
use crate::{IncomingTransfer, SharedLink};

/// How often the timers of the links to matches are checked.
const WAKE_EVERY: Duration = Duration::from_millis(50);

/// If the clock jumps by this much, the process was paused and other nodes may have declared it dead. No failure-detection profile does so
/// sooner.
const MISSED_AFTER: Duration = Duration::from_secs(1);

impl Hub {
    pub(super) fn links(&self) -> MutexGuard<'_, HashMap<MatchId, SharedLink>> {
        self.links.lock()
    }

    pub(super) fn link(&self, match_id: MatchId) -> Option<SharedLink> {
        self.links().get(&match_id).cloned()
    }

    pub(super) fn link_or_insert(&self, match_id: MatchId, route: Route) -> SharedLink {
        let mut links = self.links();
        let fresh = || {
            self.link_opened.notify_one();
            let stream = self.next_stream.fetch_add(1, Ordering::Relaxed);
            Arc::new(Mutex::new(MatchLink::new(match_id, stream, route.clone())))
        };
        let link = links.entry(match_id).or_insert_with(fresh);
        let over = {
            let mut held = link.lock();
            if held.is_over() {
                held.retire();
            }
            held.is_over()
        };
        if over {
            *link = fresh();
        }
        Arc::clone(link)
    }

    pub(super) fn all_links(&self) -> Vec<SharedLink> {
        self.links().values().cloned().collect()
    }

    /// The number of requests that are held for owners which do not answer now, because they are suspected, dead, or
    /// being looked up.
    pub fn held_requests(&self) -> usize {
        let members = self.context().cluster().members().borrow().clone();
        let answers = |owner: &NodeLife| {
            let member = node_id(&owner.name).and_then(|node| members.get(&node));
            member.is_some_and(|member| match member.state {
                MemberState::Joining | MemberState::Ready | MemberState::Draining | MemberState::Leaving => true,
                MemberState::Suspect | MemberState::Dead => false,
            })
        };
        let held = |link: &SharedLink| {
            let link = link.lock();
            match link.route() {
                Route::Known { owner, .. } if answers(owner) => 0,
                Route::Known { .. } | Route::Locating { .. } => link.unanswered(),
            }
        };
        self.all_links().iter().map(held).sum()
    }

    /// Handles a message from an owner.
    pub fn down(self: &Arc<Self>, from: &NodeLife, message: Down) {
        match message {
            Down::Frame(DownFrame { stream, .. }) | Down::NotHere { stream, .. } if stream == audience::STREAM => {
                self.services().down(from, message);
            }
            Down::Frame(frame) => self.frame(from, frame),
            Down::Here {
                target: match_id,
                epoch,
                incarnation,
            } => {
                let owner = Owner {
                    node: from.clone(),
                    epoch,
                    incarnation,
                };
                self.parts.mail.is_here(match_id, owner);
                self.services().down(from, message);
                if let Some(link) = self.link(match_id) {
                    link.lock()
                        .located(self.context().now_ms(), from.clone(), epoch, incarnation, &**self);
                }
            }
            Down::Arrived {
                target: match_id,
                epoch,
                from: left,
                session,
            } => {
                let owner = from.clone();
                if let Some(session) = self.sessions().get(session) {
                    session.player_arrived(IncomingTransfer {
                        from: left,
                        to: match_id,
                        owner,
                        epoch,
                    });
                }
            }
            Down::NotHere {
                target: match_id,
                stream,
                epoch,
            } => {
                if let Some(link) = self.link(match_id) {
                    link.lock().not_here(from, stream, epoch, &**self);
                }
            }
        }
    }

    fn frame(self: &Arc<Self>, from: &NodeLife, frame: DownFrame) {
        if let Some(link) = self.link(frame.target) {
            link.lock().receive_frame(self.context().now_ms(), from, frame, &**self);
        }
    }

    /// Wakes links that have something to do, and drops those that no session needs. Runs until the node stops.
    pub(super) async fn wake_links(self: Arc<Self>) {
        let mut woken_ms = self.context().now_ms();
        loop {
            let executor = self.matches().executor();
            if self.links().is_empty() && executor.owned() == 0 {
                let beat = beat::next();
                let due_ms = woken_ms + beat.deadline().duration_since(Instant::now()).as_millis() as u64;
                tokio::select! {
                    () = beat => {}
                    () = self.link_opened.notified() => {}
                    () = executor.until_owning() => {}
                }
                // Only the time beyond the beat was a standstill.
                woken_ms = due_ms.min(self.context().now_ms());
            } else {
                beat::within(WAKE_EVERY).await;
            }
            let now_ms = self.context().now_ms();
            let paused_ms = now_ms - std::mem::replace(&mut woken_ms, now_ms);
            if Duration::from_millis(paused_ms) >= MISSED_AFTER {
                tracing::warn!(
                    stood_still_ms = paused_ms,
                    "this node stood still: others may have taken its matches for lost"
                );
                self.context().spawn(Arc::clone(self.matches()).drop_lost());
            }
            let mut idle = Vec::new();
            for link in self.all_links() {
                let mut link = link.lock();
                if link.needs_wake() {
                    link.wake(now_ms, &*self);
                }
                if link.is_over() || link.is_idle() {
                    idle.push(link.match_id());
                }
            }
            if !idle.is_empty() {
                let mut links = self.links();
                for match_id in idle {
                    if let Some(link) = links.get(&match_id) {
                        let mut held = link.lock();
                        if held.is_over() || held.is_idle() {
                            held.retire();
                            drop(held);
                            links.remove(&match_id);
                        }
                    }
                }
            }
        }
    }

    /// Looks up matches of this node that another node owns now, so that players who are in them through this node are
    /// told what became of them.
    pub(super) async fn locate_lost(self: Arc<Self>, mut lost: mpsc::Receiver<MatchId>) {
        while let Some(match_id) = lost.recv().await {
            if self.link(match_id).is_some() {
                self.locate(match_id);
            }
        }
    }

    /// Tells players that their matches are paused because this node is stopping and parks them. If no other node remains, the players of
    /// all matches are told. The owners' own notices might arrive only after the sockets are closed.
    pub fn notify_parking(&self) {
        let (local, is_last) = (self.context().local(), self.member().other_urls().is_empty());
        for link in self.all_links() {
            let mut link = link.lock();
            if is_last || link.is_owned_by(&local.name, local.generation) {
                link.notify_paused("parked");
            }
        }
    }

    /// Resends the unanswered requests of all matches that `node` owns. The connection to it was lost, so they may not have arrived.
    pub fn uplink_lost(self: &Arc<Self>, node: &NodeName) {
        let now_ms = self.context().now_ms();
        for link in self.all_links() {
            let mut link = link.lock();
            if link.is_owned_by(node, u64::MAX) {
                link.resend(now_ms, &**self);
            }
        }
    }

    /// Tells the links of all matches that `node` owns that it has a new connection, and that nothing more arrives over the old one.
    pub fn link_connected(self: &Arc<Self>, node: &NodeName) {
        let now_ms = self.context().now_ms();
        for link in self.all_links() {
            let mut link = link.lock();
            if link.is_owned_by(node, u64::MAX) {
                link.connected(now_ms, &**self);
            }
        }
    }
}

impl Uplink for Hub {
    fn send(&self, owner: &NodeLife, match_id: MatchId, stream: u64, body: UpBody) {
        let up = Up {
            target: match_id,
            stream,
            body,
        };
        if owner == self.context().local() {
            // If the inbox is full the message is dropped, and the link resends it.
            self.matches().executor().up(self.context().local().clone(), up);
        } else if let Some(node) = node_id(&owner.name) {
            // If the queue is full or there is no connection the message is dropped, and the link resends it.
            if let Err(error) = self.context().cluster().send(&node, UP, up.to_wire()) {
                tracing::trace!(target = %match_id, %error, "not sent; it will be said again");
            }
        }
    }

    fn locate(&self, match_id: MatchId) {
        if self.lookups.try_send(match_id).is_err() {
            tracing::error!(target = %match_id, "too many matches are being looked for");
        }
    }
}
