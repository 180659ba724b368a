//! Holds the backup copy of a match that this node has taken over but has no room to run, until this or another node has room.
//!
//! The match goes to another node by an ordinary move. That uses an owner's state machine (`rookery_ownership::owner`) which executes
//! nothing: it sends the copy's image as the snapshot, and the copy's journal as the events.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::IteratorRandom;
use rookery_base::clock::boot_ms;
use rookery_cluster::facts::Headroom;
use rookery_cluster::member::life_of;
use rookery_executor::primary::{OwnerInput, PrimaryIo};
use rookery_ownership::lease::Moment;
use rookery_ownership::message::Batch;
use rookery_ownership::owner::{Effect, Input, Keeps, Owner};
use rookery_protocol::NodeLife;
use rookery_protocol::peer::MoveCause;
use rookery_protocol::peer::replication::{Changes, Replication, ReplicationBody};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::matches::Matches;
use crate::replication::{CopyImage, Promotion, can_back_up};

/// How often the node checks for room to run a held copy, and rereads the match's row. `MOVING_EVERY` is the shorter interval while the
/// copy is moving to another node.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const MOVING_EVERY: Duration = Duration::from_millis(100);

/// A match that was taken over but is not running yet: its backup copy, and the owner's state machine that can move it.
struct Unstarted<'a> {
    matches: &'a Matches,
    promotion: &'a Promotion,
    image: CopyImage,
    machine: Owner<NodeLife, Changes>,
    inputs: mpsc::Receiver<OwnerInput>,
    is_moving: bool,
    is_gone: bool,
}

impl Matches {
    /// Holds a match's backup copy until this node has room to run it, or passes it to another node. Returns `true` when there is room,
    /// with `promotion.row` updated, and `false` when this node no longer owns the match.
    pub(super) async fn keep_or_hand_on(self: &Arc<Self>, promotion: &mut Promotion) -> bool {
        let (match_id, Some(image)) = (promotion.row.id, promotion.copy.image.clone()) else {
            return false;
        };
        tracing::debug!(target = %match_id, "this node has no room for a match that it took over: the copy is kept");
        let mut unstarted = Unstarted {
            matches: self,
            machine: Owner::new(promotion.row.configuration.clone(), 0, Keeps::Nothing),
            inputs: self.replicator.await_room(match_id),
            promotion,
            image,
            is_moving: false,
            is_gone: false,
        };
        if self.replicator.awaiting_room() == 1 {
            tracing::warn!(
                "this node has no room to run all matches that it took over: their copies are kept, or handed to nodes that have"
            );
        }
        unstarted.wait_for_room().await;
        let Unstarted {
            machine,
            inputs,
            is_gone,
            ..
        } = unstarted;
        drop(inputs);
        self.replicator.end_awaiting_room(match_id);
        (promotion.row.configuration, promotion.asked_ms) = (machine.configuration().clone(), 0);
        !is_gone
    }
}

impl Unstarted<'_> {
    async fn wait_for_room(&mut self) {
        let matches = self.matches;
        // A previous owner that kept a copy has run the match a moment ago.
        let mut next = self.machine.configuration().backup.clone();
        loop {
            let turn = matches.turns.hand_on.try_acquire();
            if let Some(next) = next.take().or_else(|| self.node_with_room().filter(|_| turn.is_ok())) {
                self.is_moving = true;
                self.step(Input::Move(next));
            }
            while !self.is_gone && (self.is_moving || self.machine.is_swapping()) {
                self.run_for(MOVING_EVERY).await;
            }
            drop(turn);
            if self.is_gone {
                return;
            }
            self.run_for(LOOK_EVERY.mul_f64(rand::random_range(0.5..1.5))).await;
            let has_room = || {
                matches
                    .capacity()
                    .reserve_start(matches.executor.owned(), self.image.rebuild_bytes())
                    .is_some()
            };
            if self.is_gone || !self.machine.is_swapping() && has_room() {
                return;
            }
        }
    }

    fn node_with_room(&self) -> Option<NodeLife> {
        let (context, replicator) = (&self.matches.context, &self.matches.replicator);
        let needed_mib = (self.image.bytes() + self.image.rebuild_bytes()) >> 20;
        let members = context.cluster().members().borrow().clone();
        let fit = members.ready().filter(|member| {
            let headroom = Headroom::of(member);
            can_back_up(member) && headroom.matches > 0 && headroom.memory_mib > needed_mib
        });
        let lives = fit.filter_map(|member| life_of(&member.peer));
        let others = lives.filter(|life| life.name != context.local().name && replicator.can_copy_to(&life.name));
        others.choose(&mut rand::rng()).filter(|_| !self.machine.is_swapping())
    }

    /// Requests the match's row, and feeds the owner's state machine the inputs that arrive within `time`.
    async fn run_for(&mut self, time: Duration) {
        let until = Instant::now() + time;
        self.matches.replicator.ask_row(self.promotion.row.id, None);
        while !self.is_gone
            && let Ok(input) = tokio::time::timeout_at(until, self.inputs.recv()).await
        {
            match input {
                Some(input) => self.step(input),
                // The match has come here again, under a later epoch.
                None => self.is_gone = true,
            }
        }
        self.step(Input::Wake);
    }

    fn step(&mut self, input: OwnerInput) {
        let (io, match_id, mut effects) = (&*self.matches.replicator, self.promotion.row.id, Vec::new());
        self.machine.step(Moment::without_lease(boot_ms()), input, &mut effects);
        for effect in effects {
            let send = |to: &NodeLife, epoch, body| io.send(to, Replication { match_id, epoch, body });
            match effect {
                // The backup that the row names has this very copy.
                Effect::SendImage { to, .. } if self.machine.configuration().backup.as_ref() == Some(&to) => {}
                Effect::SendImage { to, epoch, at } => {
                    // The match's clock has run on meanwhile.
                    let now_ms = boot_ms().saturating_sub_signed(self.promotion.origin_ms);
                    let mut snapshot = self.image.clone().into_snapshot();
                    snapshot.since.now_ms = now_ms;
                    send(&to, epoch, ReplicationBody::Snapshot { at, snapshot });
                    for batch in &self.promotion.copy.journal {
                        let records = Changes {
                            now_ms,
                            ..batch.records.clone()
                        };
                        self.step(Input::Executed {
                            events: 1,
                            bytes: 0,
                            records,
                        });
                    }
                }
                Effect::Append {
                    to,
                    epoch,
                    batch:
                        Batch {
                            after,
                            up_to,
                            records: changes,
                        },
                } => send(&to, epoch, ReplicationBody::Append { after, up_to, changes }),
                Effect::Yield { to, epoch, last } | Effect::Exchange { to, epoch, last } => {
                    send(
                        &to,
                        epoch,
                        ReplicationBody::Yield {
                            last,
                            cause: MoveCause::Rebalance,
                            keeps_copy: false,
                        },
                    );
                }
                Effect::Swap(swap) => io.ask_row(match_id, Some(swap)),
                Effect::ReadRow => io.ask_row(match_id, None),
                Effect::Stayed => self.is_moving = false,
                Effect::Stop => self.is_gone = true,
                Effect::Clear { .. } | Effect::FindBackup { .. } => {}
            }
        }
    }
}
