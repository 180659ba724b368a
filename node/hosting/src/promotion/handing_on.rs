//! A match that this node has taken over and has no room to run. Its copy is kept until there is room here, or on another node.
//!
//! It goes there by an ordinary move, with the machine of an owner (`rookery_ownership::owner`) that executes nothing: the copy's image is
//! the snapshot, and its journal the events.

use std::sync::Arc;
use std::time::Duration;

use rand::seq::IteratorRandom;
use rookery_base::clock::boot_ms;
use rookery_cluster::facts::{self, Headroom};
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
use crate::replication::{CopyImage, Promotion};

/// How often a kept copy looks for room and reads its row, and how often its machine is woken while it is handed on.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const MOVING_EVERY: Duration = Duration::from_millis(100);

/// A copy and the machine of its owner.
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
    /// Returns true when this node has room for the match, with the row as it is then; false when the match is not this node's any more.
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
            facts::has_room_for_copies(member) && headroom.matches > 0 && headroom.memory_mib > needed_mib
        });
        let lives = fit.filter_map(|member| life_of(&member.peer));
        let others = lives.filter(|life| life.name != context.local().name && replicator.can_copy_to(&life.name));
        others.choose(&mut rand::rng()).filter(|_| !self.machine.is_swapping())
    }

    /// Reads the row, and gives the machine what comes within this time.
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
                Effect::Release { .. } | Effect::FindBackup { .. } => {}
            }
        }
    }
}
