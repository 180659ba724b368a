//! The threads that run match logic. They are separate from the threads that serve sockets, so that a heavy tick never delays a socket.
//! A flood of messages never delays a tick either, since a thread runs due wake-ups before commands.
//!
//! Each match lives on one thread, chosen by its id. A thread takes all commands of its inbox at once, applies them to the rooms, and then
//! sends one frame for each stream that has something to send: the busier the node, the larger the batch.
//!
//! A call that has taken 10 ms gives way: another thread goes on with its neighbours (`worker/giving_way.rs`). If that happens often, its
//! match continues for a while on a slow thread, which has a low priority (`worker/away.rs`, `throttle.rs`). So it plays on at once, and
//! neither its neighbours nor sockets wait for it. A slow thread exists only while it has matches: a killed process ends with its last
//! thread, and on a busy host one of a low priority takes long for that.

mod callbacks;
mod command;
mod id_map;
mod new_match;
mod parking;
mod seats;
mod shard;
mod slow_places;
mod waiting;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rookery_protocol::client::LastCommits;
use rookery_protocol::client::ListedMatch;
use rookery_protocol::error::Refusal;
use rookery_protocol::peer::backfill::{Reservation, Vacancy};
use rookery_protocol::peer::insight::HeldState;
use rookery_protocol::peer::last_view::LastView;
use rookery_protocol::peer::{MailMessage, MatchView, MoveCause, Receipt, Standing, Up};
use rookery_protocol::{Digest, MatchId, NodeLife, NodeName, PlayerId};
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::TaskTracker;

pub use self::callbacks::{Callbacks, EffectOf, ImageToSave, RecordedPiece};
pub use self::command::Footing;
use self::command::{Command, ControlCommand, EachMatch, MailCommand, NodeEvent, RoomCommand, busy};
pub use self::command::{Frozen, FrozenSleeper, RecordingOrder, SuspendedMatch, SuspendedRoom, Switch};
pub use self::new_match::{NewMatch, Origin, Restored, WokenRoom};
pub use self::shard::Listing;
use rookery_cluster::directory::Tenure;
use rookery_runtime::matches::effect::EffectId;
use rookery_runtime::matches::event::{EndReason, Entry};
use rookery_runtime::matches::recording::MatchCapture;
use rookery_runtime::wasm::Module;
use rookery_runtime::wasm::profile::Samples;

use self::shard::{Shard, Threads};
use self::worker::worker_cell::WorkerCell;
use self::worker::{Place, Worker};
use super::fence::Fence;
use super::primary::OwnerInput;
use super::rollback::Rollback;
use super::room::Absence;
use super::throttle::REST_MAX;
use super::trial::Portable;

/// The handle to all executor threads. Cheap to clone.
#[derive(Clone)]
pub struct Executor {
    threads: Arc<Threads>,
    running: Arc<Mutex<Vec<JoinHandle<()>>>>,
    /// The zero of the threads' clocks.
    clock_start: Instant,
}

impl Executor {
    /// A handle to this many threads and the slow ones, which [`Executor::start`] starts. Commands that are sent before wait for them.
    pub fn new(threads: usize) -> Self {
        Self::with_mods(threads, 0)
    }

    /// The same with further threads for the matches of mods. Each needs a lane, too.
    pub fn with_mods(threads: usize, of_mods: usize) -> Self {
        Self {
            threads: Arc::new(Threads::new(threads, of_mods)),
            running: Arc::default(),
            clock_start: Instant::now(),
        }
    }

    /// Starts the threads, once, and the tasks that wake them. All end with [`Executor::stop`].
    ///
    /// # Errors
    /// The system could not start a thread.
    pub fn start(&self, callbacks: &Arc<dyn Callbacks>, fence: &Fence, tasks: &TaskTracker) -> std::io::Result<()> {
        let homes = (0..self.threads.homes().len()).map(Place::Home);
        for place in homes.chain((0..self.threads.slow.len()).map(Place::Slow)) {
            let worker = self.worker(place, Arc::clone(callbacks), fence.clone());
            WorkerCell::open(worker, Arc::clone(&self.running), tasks.clone())?;
        }
        Ok(())
    }

    fn worker(&self, place: Place, callbacks: Arc<dyn Callbacks>, fence: Fence) -> Worker {
        Worker::new(place, Arc::clone(&self.threads), callbacks, fence, self.clock_start)
    }

    /// Ends the threads and drops their matches, without notifying anyone. Blocks until the threads have ended.
    pub fn stop(&self) {
        self.threads.all().for_each(|shard| shard.end());
        let running = std::mem::take(&mut *self.running.lock());
        for thread in running {
            // If the thread panicked, its panic message was logged already.
            let _ = thread.join();
        }
        // A match may have been on its way from one thread to another.
        for shard in self.threads.all() {
            let left = std::mem::take(&mut *shard.inbox.lock());
            drop(left);
        }
    }

    fn shard(&self, match_id: MatchId) -> &Arc<Shard> {
        self.threads.home_of(match_id)
    }

    /// Queues a command for a match's room; false if too many wait.
    fn send(&self, match_id: MatchId, command: RoomCommand) -> bool {
        self.shard(match_id).push(Command::Room(match_id, command))
    }

    /// Queues a command for a match's room that must not be lost.
    fn send_always(&self, match_id: MatchId, command: RoomCommand) {
        self.shard(match_id).push_always(Command::Room(match_id, command));
    }

    /// Queues a command about a match that must not be lost.
    fn control(&self, match_id: MatchId, command: ControlCommand) {
        self.shard(match_id).push_always(Command::Control(match_id, command));
    }

    /// Asks a match's thread. None if too many commands wait, or the thread has ended.
    async fn ask<T>(&self, match_id: MatchId, command: impl FnOnce(oneshot::Sender<T>) -> ControlCommand) -> Option<T> {
        let (reply, answer) = oneshot::channel();
        self.shard(match_id).push(Command::Control(match_id, command(reply)));
        answer.await.ok()
    }

    /// Queues a command for every match that must not be lost.
    fn send_all(&self, command: EachMatch) {
        for shard in self.threads.homes() {
            shard.push_always(Command::Every(command.clone()));
        }
    }

    /// Creates a match and applies its `start`. Nothing is sent before [`Executor::open`]. While the matches of its module have to
    /// rest, a new match waits, five seconds at most.
    ///
    /// # Errors
    /// What the client is told if the module refused or failed. Nothing is left of the match then.
    pub async fn create(&self, new: NewMatch) -> Result<(), Refusal> {
        let (reply, answer) = oneshot::channel();
        let match_id = new.origin.start().match_id;
        if let Origin::Start(_) = new.origin {
            self.wait_for_throttle(new.module.digest()).await;
        }
        if !self.shard(match_id).push(Command::Create {
            new: Box::new(new),
            reply,
        }) {
            return Err(busy());
        }
        answer.await.map_err(|_| busy())?
    }

    /// Returns when matches of the module do not have to rest any more, or after [`REST_MAX`].
    async fn wait_for_throttle(&self, module: Digest) {
        let latest = self.clock_start.elapsed() + REST_MAX;
        loop {
            let now = self.clock_start.elapsed();
            let left = self.threads.throttle().rest(module, now);
            if left.is_zero() || now >= latest {
                return;
            }
            // Other matches that waited too may have extended the throttle meanwhile.
            tokio::time::sleep(left.min(latest - now)).await;
        }
    }

    /// The match's row says `running`: the match may send.
    pub fn open(&self, match_id: MatchId) {
        self.shard(match_id)
            .push_always(Command::Control(match_id, ControlCommand::Open));
    }

    /// Returns when a match that was released before is listed.
    pub async fn listed(&self, match_id: MatchId) {
        self.ask(match_id, |reply| ControlCommand::Flush { reply }).await;
    }

    /// Whether the match is on its thread, released or not, running or over. None if the thread cannot be asked.
    pub async fn holds(&self, match_id: MatchId) -> Option<bool> {
        self.ask(match_id, |reply| ControlCommand::Holds { reply }).await
    }

    /// How a match stands after all commands that were queued before. None if it is not here, or its thread cannot be asked.
    pub async fn footing(&self, match_id: MatchId) -> Option<Footing> {
        self.ask(match_id, |reply| ControlCommand::Footing { reply }).await?
    }

    /// Returns when a new match has its first backup, or begins without one.
    pub async fn await_backup(&self, match_id: MatchId) {
        self.ask(match_id, |reply| ControlCommand::AwaitBackup { reply }).await;
    }

    /// Gives the owner of a replicated match an answer of its backup, or its row. Lost if too many commands wait: the owner asks again.
    pub fn ownership(&self, match_id: MatchId, input: OwnerInput) {
        let command = ControlCommand::Ownership(Box::new(input));
        self.shard(match_id).push(Command::Control(match_id, command));
    }

    /// Tells the owners of all replicated matches what has become of a node.
    pub fn ownership_of_all(&self, input: OwnerInput) {
        self.send_all(EachMatch::Ownership(Box::new(input)));
    }

    /// Copies a match to another node while it plays, and lets that node take over. Returns for how long the match stood still, once it is
    /// not here any more; none if it stays.
    pub async fn move_by_copy(&self, match_id: MatchId, to: NodeLife, cause: MoveCause) -> Option<Duration> {
        self.ask(match_id, |reply| ControlCommand::Move { to, cause, reply })
            .await
    }

    /// Delivers a mail message; false if too many commands wait: the sender resends it.
    pub fn mail(&self, from: NodeLife, message: MailMessage) -> bool {
        let (match_id, message) = (message.to, Box::new(message));
        self.send(match_id, RoomCommand::Mail(MailCommand::Message { from, message }))
    }

    /// Delivers a receipt for mail; false if too many commands wait: the message is resent.
    pub fn receipt(&self, from: NodeLife, receipt: Receipt) -> bool {
        self.send(receipt.to, RoomCommand::Mail(MailCommand::Receipt { from, receipt }))
    }

    /// Which match has the name that the sender's mail is addressed to.
    pub fn found(&self, sender: MatchId, name: String, found: Result<MatchId, Absence>) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::Found { name, found }));
    }

    /// The match that the sender's mail is addressed to does not exist.
    pub fn target_gone(&self, sender: MatchId, to: MatchId, absence: Absence) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::TargetGone { to, absence }));
    }

    /// The target was not on the node to which this message of the sender was sent.
    pub fn mail_not_received(&self, sender: MatchId, number: u64) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::NotReceived { number }));
    }

    /// The sender's target was found: the match resends the mail that has no receipt.
    pub fn resend_mail(&self, sender: MatchId) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::Resend));
    }

    /// Every match resends the mail that has no receipt: a connection broke, or a full queue has room again.
    pub fn resend_all_mail(&self) {
        self.send_all(EachMatch::ResendMail);
    }

    /// A save of the match under this epoch has ended.
    pub fn saved(&self, match_id: MatchId, epoch: u64, written: bool) {
        self.control(match_id, ControlCommand::Saved { epoch, written });
    }

    /// The store has answered a write of a zone, see [`Room::written`](crate::room::Room::written).
    pub(crate) fn zone_written(&self, match_id: MatchId, epoch: u64, lost: Option<Vec<PlayerId>>) {
        self.control(match_id, ControlCommand::LogWritten { epoch, lost });
    }

    /// Has all zones follow the settings of their worlds. One that is being moved or upgraded misses this.
    pub fn follow_worlds(&self, rules: crate::room::WorldRules) {
        self.send_all(EachMatch::Worlds(Arc::new(rules)));
    }

    /// Has every saved match saved again, because the database has lost writes.
    pub fn doubt_saves(&self) {
        self.send_all(EachMatch::DoubtSaves);
    }

    /// Starts a save of every match that changed since its last save. Returns how many those are.
    pub async fn save_all(&self) -> usize {
        let (begun, mut saves) = mpsc::unbounded_channel();
        self.send_all(EachMatch::Save { begun });
        let mut count = 0;
        while saves.recv().await.is_some() {
            count += 1;
        }
        count
    }

    /// Queues an image of every saved match whose last save was a state. Dropping the future skips the remaining matches.
    pub async fn save_all_images(&self) {
        let (wanted, mut done) = mpsc::unbounded_channel();
        self.send_all(EachMatch::SaveImage { wanted });
        done.recv().await;
    }

    /// Stops a match at an event boundary, to be handed over. It neither sends nor receives until [`Executor::thaw`] or
    /// [`Executor::drop_match`]. None if the match is not here, is over, or is frozen already.
    pub async fn freeze(&self, match_id: MatchId) -> Option<Frozen> {
        let (reply, answer) = oneshot::channel();
        self.control(match_id, ControlCommand::Freeze { reply });
        answer.await.ok().flatten()
    }

    /// A frozen match stays on this node, under this epoch, and continues.
    pub fn thaw(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Thaw { epoch });
    }

    /// Puts another version of its module under a match, at an event boundary. From then on the match is frozen until [`Executor::thaw`]
    /// or [`Executor::drop_match`]. Returns its epoch.
    ///
    /// # Errors
    /// Why the match keeps its version: `match.refused` (with the `reason`), `unavailable`.
    pub async fn upgrade(&self, match_id: MatchId, module: Module) -> Result<u64, Refusal> {
        let (epoch, _) = self.switch(match_id, module, Switch::Watched).await?;
        Ok(epoch)
    }

    /// Like [`Executor::upgrade`], in any of the ways. Also returns the version that the match had.
    ///
    /// # Errors
    /// As there.
    pub async fn switch(&self, match_id: MatchId, module: Module, how: Switch) -> Result<(u64, Digest), Refusal> {
        let (reply, answer) = oneshot::channel();
        self.control(match_id, ControlCommand::Upgrade { module, how, reply });
        answer.await.map_err(|_| busy())?
    }

    /// Saves a match for a trial of another version. It plays on.
    ///
    /// # Errors
    /// As [`Executor::upgrade`].
    pub async fn save_for(&self, match_id: MatchId, module: Module) -> Result<Portable, Refusal> {
        let saved = self.ask(match_id, |reply| ControlCommand::SaveFor { module, reply });
        saved.await.ok_or_else(busy)?
    }

    /// Asks a match for the data to plan its rollback from. `None` if no rollback is due, or the match cannot be asked now.
    pub async fn rollback(&self, match_id: MatchId) -> Option<Box<Rollback>> {
        let rollback = self.ask(match_id, |reply| ControlCommand::Rollback { reply });
        rollback.await.flatten()
    }

    /// A match that waits for its rollback plays on under the version that fails.
    pub fn stay(&self, match_id: MatchId, why: String) {
        self.control(match_id, ControlCommand::Stay { why });
    }

    /// Gives a match the signal `operator` with this JSON text, and returns after the call; none if the match is not here.
    pub async fn signal(&self, match_id: MatchId, data: String) -> Option<Result<(), Refusal>> {
        let (reply, answer) = oneshot::channel();
        self.send(match_id, RoomCommand::Signal { data, reply });
        answer.await.ok()
    }

    /// Tells the players of the matches under the lapsed lease why these are paused. They are told again when the lease is restored.
    pub fn notify_paused(&self, why: &'static str) {
        self.send_all(EachMatch::NotifyPaused { why });
    }

    /// The lease holds again: the matches under it continue.
    pub fn lease_restored(&self) {
        self.send_all(EachMatch::LeaseRestored);
    }

    /// Delivers a gateway's message; false if too many commands wait.
    pub fn up(&self, from: NodeLife, up: Up) -> bool {
        self.shard(up.target).push_up(from, up, self.clock_start)
    }

    /// This life of a node is over.
    pub fn gateway_gone(&self, node: &NodeName, generation: u64) {
        let node = node.clone();
        self.send_all(EachMatch::Node(NodeEvent::Gone { node, generation }));
    }

    /// The same for one match, which has come to this node since.
    pub fn gateway_gone_for(&self, match_id: MatchId, gateway: NodeLife) {
        let NodeLife { name: node, generation } = gateway;
        self.send_always(match_id, RoomCommand::Node(NodeEvent::Gone { node, generation }));
    }

    /// The connection to this node broke: what was sent to it may be lost.
    pub fn link_lost(&self, node: &NodeName) {
        self.send_all(EachMatch::Node(NodeEvent::LinkLost { node: node.clone() }));
    }

    /// The transport towards this node has room again.
    pub fn writable(&self, node: &NodeName) {
        self.send_all(EachMatch::Node(NodeEvent::Writable { node: node.clone() }));
    }

    /// A value of shared content was changed or removed: matches that have read its collection are signalled. A thread whose inbox is
    /// full misses it, just as a node that was away would.
    pub fn content_changed(&self, collection: &str, key: &str) {
        let changed = EachMatch::ContentChanged {
            collection: collection.into(),
            key: key.into(),
        };
        for shard in self.threads.homes() {
            shard.push(Command::Every(changed.clone()));
        }
    }

    /// Gives a match the answer to an effect that was performed under this epoch; none for effects that have no answer.
    pub fn answer(
        &self,
        match_id: MatchId,
        epoch: u64,
        id: EffectId,
        answer: Option<(u32, Result<Vec<Entry>, String>)>,
    ) {
        self.send_always(match_id, RoomCommand::Answer { epoch, id, answer });
    }

    /// The store has refused a match's effects under this epoch: none of those that wait is answered. The match is dropped, unless it
    /// has a later epoch here.
    pub fn fenced(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Fenced { epoch });
    }

    /// Tells a match that the store has written its end under this epoch. `commits` says why players cannot count on its last commits.
    pub fn end_written(&self, match_id: MatchId, epoch: u64, commits: Option<LastCommits>) {
        self.control(match_id, ControlCommand::EndWritten { epoch, commits });
    }

    /// The matches that are over here and their epochs, while their rows are still live: their backups have to confirm the end, or their
    /// last effects or their ends are being written. They have no listings any more.
    pub fn ending(&self) -> BTreeMap<MatchId, u64> {
        let homes = self.threads.homes().iter();
        homes.flat_map(|shard| shard.ending().clone()).collect()
    }

    /// The epoch of a match that is released or [ending](Self::ending). Another node may take over either.
    pub fn held_epoch_of(&self, match_id: MatchId) -> Option<u64> {
        self.epoch_of(match_id)
            .or_else(|| self.shard(match_id).ending().get(&match_id).copied())
    }

    /// The match as operators see it; none if it is not here.
    pub async fn view(&self, match_id: MatchId) -> Option<MatchView> {
        let view = self.ask(match_id, |reply| ControlCommand::View { reply }).await;
        view.flatten()
    }

    /// The synced state of a match, if it has any; none if the match is not here.
    pub async fn state(&self, match_id: MatchId) -> Option<Option<HeldState>> {
        self.ask(match_id, |reply| ControlCommand::State { reply }).await
    }

    /// A recording of a match, to be replayed elsewhere, or why there can be none; none if the match is not here.
    pub async fn capture(&self, match_id: MatchId) -> Option<Result<MatchCapture, Arc<str>>> {
        let capture = self.ask(match_id, |reply| ControlCommand::Capture { reply }).await;
        capture.flatten()
    }

    /// Samples the calls of a match for this long. None if it is not here, or not for all of that time.
    ///
    /// # Errors
    /// `unavailable`: the match is being sampled already, or the node has too much to do.
    pub async fn profile(&self, match_id: MatchId, time: Duration) -> Result<Option<Samples>, Refusal> {
        /// Ends the sampling also if nobody waits for it any more.
        struct Ending<'a>(&'a Executor, MatchId, Option<oneshot::Sender<Option<Samples>>>);
        impl Drop for Ending<'_> {
            fn drop(&mut self) {
                if let Some(reply) = self.2.take() {
                    self.0.control(self.1, ControlCommand::EndProfile { reply });
                }
            }
        }
        let (reply, samples) = oneshot::channel();
        let mut ending = Ending(self, match_id, Some(reply));
        let begun = self.ask(match_id, |reply| ControlCommand::BeginProfile { reply }).await;
        let Some(Ok(())) = begun else {
            ending.2 = None;
            return begun.transpose().map(|_| None);
        };
        tokio::time::sleep(time).await;
        drop(ending);
        samples.await.map_err(|_| busy())
    }

    /// Gives an order about the tape of a match, and returns when it is carried out. It is lost if too many commands wait.
    pub async fn order_recording(&self, match_id: MatchId, order: RecordingOrder) {
        self.ask(match_id, |reply| ControlCommand::RecordingBuffer { order, reply })
            .await;
    }

    /// Has the recording of a match kept that others have marked as lost.
    pub fn keep_recording(&self, match_id: MatchId) {
        self.control(match_id, ControlCommand::KeepRecording);
    }

    /// How many players are in a match; none if the match is not here, or not released yet.
    pub async fn player_count(&self, match_id: MatchId) -> Option<u32> {
        self.ask(match_id, |reply| ControlCommand::PlayerCount { reply })
            .await
            .flatten()
    }

    /// What a player is to a match; none if the match is not here, not released yet, or paused here because it may continue elsewhere.
    pub async fn standing(&self, match_id: MatchId, player: PlayerId) -> Option<Standing> {
        let standing = self.ask(match_id, |reply| ControlCommand::Standing { player, reply });
        standing.await.flatten()
    }

    /// What a player has missed of a match that has lately ended here, after the output `since`.
    pub fn last_view(&self, match_id: MatchId, player: PlayerId, since: u64) -> Option<LastView> {
        let now_ms = self.clock_start.elapsed().as_millis() as u64;
        let ended = self.threads.last_views.lock().get(now_ms, match_id)?;
        ended.view_of(player, since)
    }

    /// For how much longer players are likely to come for the last state of a match that has ended here.
    pub fn last_views_awaited_for_ms(&self) -> u64 {
        let now_ms = self.clock_start.elapsed().as_millis() as u64;
        self.threads.last_views.lock().awaited_for_ms(now_ms)
    }

    /// A match as the matchmaker sees it; none if it is not here, is paused, or asks for no players.
    pub async fn vacancy(&self, match_id: MatchId) -> Option<Vacancy> {
        let vacancy = self.ask(match_id, |reply| ControlCommand::Vacancy { reply });
        vacancy.await.flatten()
    }

    /// Reserves seats in a match, and returns when its backup knows of them. None if the match is not here, or not any more.
    pub async fn reserve(&self, reservation: Reservation) -> Option<Result<(), Refusal>> {
        let (reply, answer) = oneshot::channel();
        let (match_id, reservation) = (reservation.target, Box::new(reservation));
        self.send(match_id, RoomCommand::Reserve { reservation, reply });
        answer.await.ok()
    }

    /// For each module with matches here that ask for players or await them, how many seats may be reserved.
    pub fn backfill_seats(&self) -> BTreeMap<String, u64> {
        let mut by_module = BTreeMap::new();
        for shard in self.threads.homes() {
            for listing in shard.listings().values() {
                if let Some(seats) = listing.backfill_seats {
                    *by_module.entry(listing.module.clone()).or_default() += u64::from(seats);
                }
            }
        }
        by_module
    }

    /// Ends a match; false if it is not here.
    pub async fn end(&self, match_id: MatchId, reason: EndReason) -> bool {
        let (reply, answer) = oneshot::channel();
        self.send(match_id, RoomCommand::End { reason, reply });
        answer.await.unwrap_or(false)
    }

    /// Takes a player's seat away; false if the player had none.
    pub async fn kick(&self, match_id: MatchId, player: PlayerId, reason: String) -> bool {
        let (reply, answer) = oneshot::channel();
        self.send(match_id, RoomCommand::Kick { player, reason, reply });
        answer.await.unwrap_or(false)
    }

    /// Drops a match that another node owns now, as it was here under this epoch or an earlier one. Under a later epoch it is ours again,
    /// and stays.
    pub fn drop_match(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Drop { epoch });
    }

    /// How many matches this node owns.
    pub fn owned(&self) -> u64 {
        let homes = self.threads.homes().iter();
        homes.map(|shard| shard.owned.load(Ordering::Relaxed)).sum()
    }

    /// Returns as soon as this node owns a match.
    pub async fn until_owning(&self) {
        loop {
            let arrived = self.threads.first_match.notified();
            if self.owned() > 0 {
                return;
            }
            arrived.await;
        }
    }

    /// The epoch under which this node owns a match that is released.
    pub fn epoch_of(&self, match_id: MatchId) -> Option<u64> {
        self.shard(match_id)
            .listings()
            .get(&match_id)
            .map(|listing| listing.tenure.epoch)
    }

    /// The epoch and incarnation under which this node owns a match that is released.
    pub fn tenure_of(&self, match_id: MatchId) -> Option<Tenure> {
        self.shard(match_id)
            .listings()
            .get(&match_id)
            .map(|listing| listing.tenure)
    }

    /// What is known of a match that is released.
    pub fn listing_of(&self, match_id: MatchId) -> Option<Listing> {
        self.shard(match_id).listings().get(&match_id).cloned()
    }

    /// How many released matches `wanted` accepts.
    pub fn count(&self, wanted: impl Fn(&Listing) -> bool) -> usize {
        let homes = self.threads.homes().iter();
        homes
            .map(|shard| shard.listings().values().filter(|listing| wanted(listing)).count())
            .sum()
    }

    /// The matches that this node owns under its lease, and their epochs.
    pub fn leased(&self) -> BTreeMap<MatchId, u64> {
        self.epochs(|listing| listing.leased)
    }

    /// The released matches that `wanted` accepts, and their epochs.
    pub fn epochs(&self, wanted: impl Fn(&Listing) -> bool) -> BTreeMap<MatchId, u64> {
        let mut epochs = BTreeMap::new();
        for shard in self.threads.homes() {
            let listings = shard.listings();
            let here = listings.iter().filter(|(_, listing)| wanted(listing));
            epochs.extend(here.map(|(match_id, listing)| (*match_id, listing.tenure.epoch)));
        }
        epochs
    }

    /// How many matches have their backup on each node.
    pub fn backups(&self) -> BTreeMap<NodeName, u64> {
        let mut counts = BTreeMap::new();
        for shard in self.threads.homes() {
            for backup in shard.listings().values().filter_map(|listing| listing.backup.as_ref()) {
                *counts.entry(backup.name.clone()).or_default() += 1;
            }
        }
        counts
    }

    /// Ids of the released matches here that `wanted` accepts, after this id, in order.
    pub fn ids(&self, after: Option<MatchId>, limit: usize, wanted: impl Fn(&Listing) -> bool) -> Vec<MatchId> {
        let mut ids: Vec<MatchId> = Vec::new();
        for shard in self.threads.homes() {
            let listings = shard.listings();
            let later = listings.range(range_after(after));
            let wanted = later.filter(|(_, listing)| wanted(listing));
            ids.extend(wanted.take(limit).map(|(id, _)| *id));
        }
        ids.sort_unstable();
        ids.truncate(limit);
        ids
    }

    /// Live matches here that `wanted` accepts, after this id, in order of their ids.
    pub fn list(&self, after: Option<MatchId>, limit: usize, wanted: impl Fn(&Listing) -> bool) -> Vec<ListedMatch> {
        let mut found: Vec<ListedMatch> = Vec::new();
        for shard in self.threads.homes() {
            let listings = shard.listings();
            found.extend(
                listings
                    .range(range_after(after))
                    .filter(|(_, listing)| wanted(listing))
                    .filter_map(|(_, listing)| listing.listed.clone())
                    .take(limit),
            );
        }
        found.sort_unstable_by_key(|listed| listed.target);
        found.truncate(limit);
        found
    }
}

fn range_after(after: Option<MatchId>) -> (std::ops::Bound<MatchId>, std::ops::Bound<MatchId>) {
    (
        after.map_or(std::ops::Bound::Unbounded, std::ops::Bound::Excluded),
        std::ops::Bound::Unbounded,
    )
}

#[cfg(test)]
mod tests;
