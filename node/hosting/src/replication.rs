//! Replicates matches to other nodes, both for backups and to move a match while it runs. The protocol and its proof are in the crate
//! `rookery_ownership`; this module does the IO.
//!
//! An owner's state machine lives with its room (`executor::primary`), and reaches other nodes through [`Replicator`]. The state machines
//! of this node's backup copies are in `copies`. `choice` decides where backups go, `rows` queries the database for owners and backups,
//! `transfer` carries large messages, and `hosting::promotion` turns a copy into a running match.
//!
//! A match is created without a backup, and gets its first one like every later one: snapshot, acknowledgement, compare-and-swap. A node
//! that gossips no replication formats gets no copies. Matches move to and from it by their saved state (`moving`).

mod ahead;
mod choice;
mod copies;
mod image;
mod probe;
mod rows;
mod transfer;

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rookery_base::beat;
use rookery_base::wire::Wire;
use tokio::runtime::Handle;

use rookery_gossip::{Member, MemberState};
use rookery_ownership::message::{Answer, Batch, Body, ToBackup, ToOwner};
use rookery_ownership::row::Swap;
use rookery_protocol::peer::MoveCause;
use rookery_protocol::peer::replication::{Changes, Piece, Replication, ReplicationBody};
use rookery_protocol::{Digest, MatchId, NodeLife, NodeName, peer};

pub use self::copies::Promotion;
pub use self::image::CopyImage;
use crate::capacity::Capacity;
use rookery_base::clock::boot_ms;
use rookery_cluster::channels::REPLICATION;
use rookery_cluster::context::NodeContext;
use rookery_cluster::facts::{self, Release, zone_fact};
use rookery_cluster::member::{LocalMember, life_of, node_id};
use rookery_config::Service;
use rookery_executor::Executor;
use rookery_executor::fence::Fence;
use rookery_executor::primary::{BackupChoice, KnownPages, OwnerInput, PrimaryIo, join_parts};
use rookery_executor::room::CapturedRoom;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

use self::copies::{Copies, CopyEffect};
use self::rows::{Asker, RowQueue, ownership_of};
use self::transfer::{Reassembly, Transfers};
use super::modules::{Modules, Purpose};

/// The fact in gossip by which a node offers itself as a backup. Its value is not read.
const TAKES_COPIES: &str = "copy";

/// A replication message above this size is sent in pieces on a separate channel, so it does not delay other matches' acknowledgements.
const SMALL_BYTES_MAX: usize = 2 << 20;

/// How often the state machines of backup copies are woken to run their timers.
const WAKE_EVERY: Duration = Duration::from_millis(100);

/// The input queue capacity of a copy being passed to another node. Its state machine repeats a request whose answer is dropped.
const ANSWERS_MAX: usize = 64;

/// How often backup copies are compared with their matches' database rows. A node is not told when it stops being a match's backup.
const COMPARE_EVERY: Duration = Duration::from_secs(1);

/// The dependencies of a [`Replicator`].
pub struct ReplicatorParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub executor: Executor,
    pub modules: Modules,
    pub fence: Fence,
    pub capacity: Capacity,
}

/// Holds this node's backup copies of other nodes' matches, and connects its own matches to their backups.
pub struct Replicator {
    parts: ReplicatorParts,
    this: Weak<Self>,
    /// The tokio runtime, for spawning tasks from match threads, which have none of their own.
    runtime: Handle,
    copies: Mutex<Copies>,
    /// Notified when the node goes from holding no backup copies to holding one.
    first_copy: Notify,
    rows: RowQueue,
    transfers: Transfers,
    arriving: Mutex<Reassembly>,
    zone: Option<String>,
    /// The matches that this node owns but has no room to run, each with the input channel of its owner's state machine.
    unstarted: Mutex<HashMap<MatchId, mpsc::Sender<OwnerInput>>>,
}

impl Replicator {
    pub fn new(parts: ReplicatorParts) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            runtime: Handle::current(),
            copies: Mutex::new(Copies::new(parts.context.local().clone())),
            first_copy: Notify::new(),
            rows: RowQueue::default(),
            transfers: Transfers::new(Arc::clone(&parts.context)),
            arriving: Mutex::default(),
            zone: zone_fact(parts.context.config().node.zone.as_deref()),
            unstarted: Mutex::default(),
            parts,
        })
    }

    /// Starts the replication tasks, and offers this node as a backup. `promote` gets the matches that it comes to own, busiest first.
    pub fn start(self: &Arc<Self>, promote: impl Fn(Vec<Promotion>) + Send + Sync + 'static) {
        if !self.is_on() {
            return;
        }
        let context = &self.parts.context;
        context.spawn(Arc::clone(self).ask_rows(promote));
        context.spawn(Arc::clone(self).watch_members());
        context.spawn(Arc::clone(self).compare_copies());
        if let Err(error) = context.cluster().set_fact(TAKES_COPIES, "1") {
            tracing::error!(%error, "this node cannot offer itself as a backup");
        }
    }

    /// Whether this node takes part in replication.
    pub(crate) fn is_on(&self) -> bool {
        self.parts.context.check_service(Service::Backups).is_ok()
    }

    /// Whether matches of this node can be replicated to `node`.
    pub(crate) fn can_copy_to(&self, node: &NodeName) -> bool {
        self.is_on() && self.parts.member.find(node).is_some_and(|member| takes_copies(&member))
    }

    /// How many matches rely on this node as their backup, as of a second ago.
    pub fn backed_up(&self) -> usize {
        self.copies.lock().named()
    }

    /// How many matches this node has taken over and has no room to run.
    pub fn awaiting_room(&self) -> usize {
        self.unstarted.lock().len()
    }

    /// The matches that this node is taking over from its backup copies: those being claimed in the database, and those waiting for room.
    pub(crate) fn claiming(&self) -> Vec<MatchId> {
        let mut ids = self.rows.claims();
        ids.extend(self.unstarted.lock().keys());
        ids
    }

    /// Counts the backup copies whose claim to take over their match is still unanswered by the database. No new claim starts after the
    /// fence is sealed, when the node stops.
    pub(crate) fn check_claims(&self) -> usize {
        let _no_step_runs = self.copies.lock();
        self.rows.check_claims()
    }

    fn note_newest_seats(&self, match_id: MatchId, changes: &Changes) {
        if let Some(room) = &changes.room {
            self.parts.executor.note_newest_seats(match_id, &room.newest);
        }
    }

    pub(crate) fn has_copies(&self) -> bool {
        !self.copies.lock().is_empty()
    }

    pub(crate) fn has_copy(&self, match_id: MatchId) -> bool {
        self.copies.lock().contains(match_id)
    }

    /// Tells the backup of a match to take it over, because this node is named as its owner but does not have it.
    pub(crate) fn yield_missing(&self, backup: &NodeLife, match_id: MatchId, epoch: u64) {
        let body = ReplicationBody::Yield {
            last: 0,
            cause: MoveCause::Rebalance,
            keeps_copy: false,
        };
        self.send(backup, Replication { match_id, epoch, body });
    }

    /// Returns a channel that receives the backups' answers and the database rows meant for this match's owner, until
    /// [`Replicator::end_awaiting_room`]. Used while the node has no room to run the match.
    pub(crate) fn await_room(&self, match_id: MatchId) -> mpsc::Receiver<OwnerInput> {
        let (sender, inputs) = mpsc::channel(ANSWERS_MAX);
        self.unstarted.lock().insert(match_id, sender);
        inputs
    }

    /// Unregisters a match after the receiver from [`Replicator::await_room`] has been dropped.
    pub(crate) fn end_awaiting_room(&self, match_id: MatchId) {
        let mut unstarted = self.unstarted.lock();
        if unstarted.get(&match_id).is_some_and(mpsc::Sender::is_closed) {
            unstarted.remove(&match_id);
        }
    }

    fn tell_owner(&self, match_id: MatchId, input: OwnerInput) {
        if let Some(inputs) = self.unstarted.lock().get(&match_id) {
            let _ = inputs.try_send(input.clone());
        }
        self.parts.executor.ownership(match_id, input);
    }

    /// Handles a replication message from an owner or a backup. Returns whether it could be decoded.
    pub fn message(self: &Arc<Self>, from: NodeLife, bytes: &[u8]) -> bool {
        let Ok(Replication { match_id, epoch, body }) = Replication::from_wire(bytes) else {
            return false;
        };
        let answered = |answer| {
            let (from, answer) = (from.clone(), ToOwner { epoch, answer });
            self.tell_owner(match_id, OwnerInput::Answer { from, answer });
        };
        let told = |body, cause| {
            if self.is_on() {
                let message = ToBackup { epoch, body };
                self.with_copies(|copies| copies.receive(match_id, from.clone(), message, cause));
            }
        };
        match body {
            ReplicationBody::Snapshot { at, snapshot } => {
                self.note_newest_seats(match_id, &snapshot.since);
                let image = CopyImage::Received(snapshot);
                if self.has_copy(match_id) || self.parts.capacity.admit_copy(image.bytes()) {
                    told(Body::Image { at, image }, None);
                } else {
                    let body = ReplicationBody::Refused;
                    self.send_small(&from, Replication { match_id, epoch, body }.to_wire());
                }
            }
            ReplicationBody::NextSnapshot {
                at,
                mut snapshot,
                image,
            } => {
                let earlier = self.copies.lock().encoded_image(match_id);
                // Otherwise the owner gets no answer about it, and sends its next snapshot whole.
                if let Some(image) = earlier.and_then(|earlier| join_parts(&image, &earlier)) {
                    snapshot.image = image;
                    let image = CopyImage::Received(snapshot);
                    told(Body::Image { at, image }, None);
                }
            }
            ReplicationBody::Append {
                after,
                up_to,
                changes: records,
            } => {
                self.note_newest_seats(match_id, &records);
                told(Body::Append(Batch { after, up_to, records }), None);
            }
            ReplicationBody::Yield {
                last,
                cause,
                keeps_copy,
            } => match keeps_copy
                && self
                    .parts
                    .member
                    .find(&from.name)
                    .is_some_and(|member| is_current(&member))
            {
                true => told(Body::Exchange { last }, Some(cause)),
                false => told(Body::Yield { last }, Some(cause)),
            },
            ReplicationBody::Has { up_to, snapshot: image } => answered(Answer::Has { up_to, image }),
            ReplicationBody::Lacks { after } => answered(Answer::Lacks { after }),
            ReplicationBody::Refused => answered(Answer::Refused),
        }
        true
    }

    /// Whether the node has the memory to encode a snapshot of this size now.
    pub(crate) fn admit_snapshot(&self, bytes: u64) -> bool {
        self.parts.capacity.admit_snapshot(bytes)
    }

    /// Handles a piece of a large message. Returns whether it could be decoded.
    pub fn piece(self: &Arc<Self>, from: NodeLife, bytes: &[u8]) -> bool {
        let Ok(piece) = peer::decode::<Piece>(bytes) else {
            return false;
        };
        let whole = self.arriving.lock().take(&from, &piece);
        whole.is_none_or(|whole| self.message(from, &whole))
    }

    /// Tells all matches that the connection to `node` was lost, so that messages sent to it may not have arrived.
    pub fn link_lost(&self, node: NodeLife) {
        self.parts.executor.ownership_of_all(OwnerInput::Reconnected(node));
    }

    /// Handles the end of another node's process: its matches are taken over, and it is replaced as a backup.
    pub fn node_gone(self: &Arc<Self>, life: NodeLife) {
        self.arriving.lock().forget(&life);
        let replicator = Arc::clone(self);
        self.parts.context.spawn(async move {
            if replicator.parts.member.stays_gone(&life).await {
                replicator.with_copies(|copies| copies.wake(|owner| *owner == life));
                replicator.parts.executor.ownership_of_all(OwnerInput::Gone(life));
            }
        });
    }

    /// Runs `step` on this node's backup copies, and performs the resulting effects.
    fn with_copies<T>(&self, step: impl FnOnce(&mut Copies) -> T) -> T {
        let mut copies = self.copies.lock();
        copies.set_time(boot_ms(), self.parts.fence.holds(), self.parts.fence.is_sealed());
        let (was_empty, result) = (copies.is_empty(), step(&mut copies));
        if was_empty && !copies.is_empty() {
            self.first_copy.notify_one();
        }
        for (match_id, effect) in copies.effects() {
            match effect {
                CopyEffect::Answer(to, ToOwner { epoch, answer }) => {
                    let body = match answer {
                        Answer::Has { up_to, image: snapshot } => ReplicationBody::Has { up_to, snapshot },
                        Answer::Lacks { after } => ReplicationBody::Lacks { after },
                        Answer::Refused => ReplicationBody::Refused,
                    };
                    self.send_small(&to, Replication { match_id, epoch, body }.to_wire());
                }
                CopyEffect::AskRow(swap) => self.rows.ask(match_id, Asker::Backup, swap),
                CopyEffect::Count { module, by } => self.parts.context.metrics().module(&module).backed_up.add(by),
                CopyEffect::Compile(digest) => self.compile(match_id, digest),
            }
        }
        result
    }

    fn compile(&self, match_id: MatchId, digest: Digest) {
        let Some(replicator) = self.this.upgrade() else { return };
        let _entered = self.runtime.enter();
        self.parts.context.spawn(async move {
            let loaded = replicator.parts.modules.load(digest, Purpose::RunningMatch).await;
            if let Err(refusal) = &loaded {
                tracing::warn!(target = %match_id, %refusal, "this node cannot be the backup of a match");
            }
            replicator.with_copies(|copies| copies.compiled(match_id, loaded.ok()));
        });
    }

    fn send_small(&self, to: &NodeLife, bytes: bytes::Bytes) {
        if let Some(node) = node_id(&to.name)
            && let Err(error) = self.parts.context.cluster().send(&node, REPLICATION, bytes)
        {
            tracing::trace!(node = %to.name, %error, "not sent; the owner sends again");
        }
    }

    /// Runs the compare-and-swaps and reads of match rows that owners and backups request, until the node stops.
    async fn ask_rows(self: Arc<Self>, promote: impl Fn(Vec<Promotion>)) {
        loop {
            let (asked_ms, answers) = self.rows.next(self.parts.context.store()).await;
            let (mut promotions, mut answered) = (Vec::new(), Vec::new());
            for (match_id, asker, row) in answers {
                match asker {
                    Asker::Owner => self.tell_owner(match_id, OwnerInput::Row(row.as_ref().map(ownership_of))),
                    Asker::Backup => {
                        promotions.extend(self.with_copies(|copies| copies.row(match_id, asked_ms, row)));
                        answered.push(match_id);
                    }
                }
            }
            if !promotions.is_empty() {
                promotions.sort_by_key(|promotion| std::cmp::Reverse(promotion.activity));
                promote(promotions);
            }
            self.rows.close_claims(&answered);
        }
    }

    /// Runs the timers of backup copies, probes owners that have gone quiet, and replaces backups on draining nodes, until the node stops.
    async fn watch_members(self: Arc<Self>) {
        let ReplicatorParts { context, executor, .. } = &self.parts;
        let (mut draining, mut schedule, mut probes) = (BTreeSet::new(), probe::Schedule::default(), JoinSet::new());
        let mut changes = self.parts.member.changes();
        loop {
            if !self.has_copies() && probes.is_empty() {
                tokio::select! {
                    () = self.first_copy.notified() => {}
                    () = changes.next() => {}
                }
            }
            beat::within(WAKE_EVERY).await;
            let members = context.cluster().members().borrow().clone();
            let lives = |wanted: fn(&Member) -> bool| -> BTreeSet<NodeLife> {
                members
                    .iter()
                    .filter(|member| wanted(member))
                    .filter_map(|member| life_of(&member.peer))
                    .collect()
            };
            let (gone, is_trusted) = (lives(|member| member.departed), self.parts.member.trusts_view());
            self.with_copies(|copies| copies.wake(|owner| is_trusted && gone.contains(owner)));
            while let Some(Ok(owner)) = probes.try_join_next() {
                schedule.ended(boot_ms(), owner);
            }
            let due = schedule.due(boot_ms(), &self.copies.lock().last_heard());
            for owner in due {
                probes.spawn(Arc::clone(&self).check_owner(owner));
            }
            let before = std::mem::replace(&mut draining, lives(|member| member.state == MemberState::Draining));
            for life in draining.difference(&before) {
                // It goes on acknowledging until the row names the next backup, so nobody waits.
                executor.ownership_of_all(OwnerInput::Gone(life.clone()));
            }
        }
    }

    async fn check_owner(self: Arc<Self>, owner: NodeLife) -> NodeLife {
        let member = self.parts.member.find(&owner.name);
        let member = member.filter(|member| member.peer.generation == owner.generation && !member.departed);
        if let Some(member) = member
            && probe::check(&self.parts.context, &member.peer).await
        {
            let replays = self.with_copies(|copies| copies.expect_take_over(&owner));
            let context = Arc::clone(&self.parts.context);
            let (capacity, owned) = (&self.parts.capacity, self.parts.executor.owned());
            ahead::replay(replays, capacity, owned, move |module, id| {
                crate::recordings::wanted::is_recorded(context.config(), module, id)
            })
            .await;
        }
        owner
    }

    async fn compare_copies(self: Arc<Self>) {
        let context = &self.parts.context;
        loop {
            beat::within(COMPARE_EVERY).await;
            self.parts.capacity.set_reserve(self.copies.lock().reserve());
            if self.parts.executor.owned() > 0 {
                self.improve_backups();
            }
            if self.has_copies()
                && let Ok(named) = context.store().backed_up_by(context.local()).await
            {
                self.with_copies(|copies| copies.compare(&named));
                // If the owner dies with the database's primary, only this node can write the row again.
                for match_id in context.store().held_before(&named) {
                    self.rows.ask(match_id, Asker::Backup, None);
                }
            }
        }
    }
}

impl PrimaryIo for Replicator {
    fn send(&self, to: &NodeLife, message: Replication) {
        let bytes = message.to_wire();
        if bytes.len() > SMALL_BYTES_MAX {
            return self.transfers.send(to, bytes.len(), move || bytes);
        }
        self.parts
            .context
            .metrics()
            .replication_bytes
            .inc_by(bytes.len() as u64);
        self.send_small(to, bytes);
    }

    fn send_snapshot(&self, to: &NodeLife, place: (MatchId, u64, u64), room: CapturedRoom, known: KnownPages) {
        let (match_id, epoch, at) = place;
        self.transfers.send(to, room.bytes(), move || {
            let mut pages = Vec::new();
            let mut snapshot = Box::new(room.encode_noting(|page| pages.push(page)));
            let body = match known.cut(&snapshot.image, &pages) {
                Some(image) => {
                    snapshot.image.clear();
                    ReplicationBody::NextSnapshot { at, snapshot, image }
                }
                None => ReplicationBody::Snapshot { at, snapshot },
            };
            Replication { match_id, epoch, body }.to_wire()
        });
    }

    fn ask_row(&self, match_id: MatchId, swap: Option<Swap<NodeLife>>) {
        // A node that stops leaves its matches to the backups that they have.
        if !self.parts.fence.is_sealed() {
            self.rows.ask(match_id, Asker::Owner, swap);
        }
    }

    fn find_backup(&self, module: Digest, bytes: u64, except: Option<&NodeLife>) -> BackupChoice {
        self.choose_backup(Some(module), bytes, except)
    }

    fn keep_copy(&self, next: &NodeLife, match_id: MatchId, epoch: u64, room: CapturedRoom) -> bool {
        self.with_copies(|copies| copies.keep(match_id, next.clone(), epoch, room));
        true
    }

    fn is_store_up(&self) -> bool {
        *self.parts.context.store().up().borrow()
    }
}

/// Whether a member accepts backup copies. `false` if it takes no part in replication, or its gossip facts have not arrived yet.
fn takes_copies(member: &Member) -> bool {
    member.facts.contains_key(TAKES_COPIES)
}

/// Whether a member can keep the copy of a saved match.
pub(crate) fn can_back_up(member: &Member) -> bool {
    takes_copies(member) && facts::has_room_for_copies(member) && is_current(member)
}

/// A node of the previous release would not continue a match's write log.
fn is_current(member: &Member) -> bool {
    Release::of(member) >= Release::CURRENT
}
