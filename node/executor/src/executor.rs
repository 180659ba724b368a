//! The threads that run match logic. They are separate from the threads that serve sockets, so that a heavy tick never delays a socket.
//! A flood of messages never delays a tick either, since a thread runs due wake-ups before commands.
//!
//! Each match lives on one thread, chosen by its id. A thread takes all commands of its inbox at once, applies them to the rooms, and then
//! sends one frame for each stream that has something to send: the busier the node, the larger the batch.
//!
//! A call that has taken 10 ms yields: another thread takes over the other matches of its thread (`worker/giving_way.rs`). If that happens
//! often, its match continues for a while on a slow thread, which has a low priority (`worker/away.rs`, `throttle.rs`). So it resumes at
//! once, and neither other matches nor sockets wait for it. A slow thread exists only while it has matches: a killed process exits only
//! with its last thread, and on a busy host a low-priority thread takes long to exit.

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

pub use self::callbacks::{Callbacks, EffectOf, RecordedPiece};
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
    /// The instant from which the executor threads' clocks count.
    clock_start: Instant,
}

impl Executor {
    /// Creates an executor with `threads` match threads, the slow threads for heavy matches, and `of_mods` threads for the matches of mods.
    /// Each needs a lane (a queue to this node's gateway). Commands that are sent before [`Executor::start`] are queued.
    pub fn new(threads: usize, of_mods: usize) -> Self {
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

    /// Queues a command for a match's room. Returns false if the thread's inbox is full.
    fn send(&self, match_id: MatchId, command: RoomCommand) -> bool {
        self.shard(match_id).push(Command::Room(match_id, command))
    }

    /// Queues a command for a match's room even if the inbox is full, for commands that must not be lost.
    fn send_always(&self, match_id: MatchId, command: RoomCommand) {
        self.shard(match_id).push_always(Command::Room(match_id, command));
    }

    /// Queues a control command about a match even if the inbox is full, so that it cannot be lost.
    fn control(&self, match_id: MatchId, command: ControlCommand) {
        self.shard(match_id).push_always(Command::Control(match_id, command));
    }

    /// Sends a command to a match's thread and awaits the reply. `None` if the inbox is full or the thread has ended.
    async fn ask<T>(&self, match_id: MatchId, command: impl FnOnce(oneshot::Sender<T>) -> ControlCommand) -> Option<T> {
        let (reply, answer) = oneshot::channel();
        self.shard(match_id).push(Command::Control(match_id, command(reply)));
        answer.await.ok()
    }

    /// Broadcasts a command to all matches. It is queued even if an inbox is full, so that it cannot be lost.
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

    /// Waits until the module is no longer throttled for CPU use, or at most [`REST_MAX`].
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

    /// Opens a match, so that it may send. Call this once its database row says `running`.
    pub fn open(&self, match_id: MatchId) {
        self.shard(match_id)
            .push_always(Command::Control(match_id, ControlCommand::Open));
    }

    /// Waits until a match that was just opened with `release` appears in the listings.
    pub async fn listed(&self, match_id: MatchId) {
        self.ask(match_id, |reply| ControlCommand::Flush { reply }).await;
    }

    /// Whether the match is on its thread, open or not, running or over. `None` if the thread cannot be asked.
    pub async fn holds(&self, match_id: MatchId) -> Option<bool> {
        self.ask(match_id, |reply| ControlCommand::Holds { reply }).await
    }

    /// Returns a match's epoch and status after all commands queued so far. `None` if it is not here, or its thread cannot be asked.
    pub async fn footing(&self, match_id: MatchId) -> Option<Footing> {
        self.ask(match_id, |reply| ControlCommand::Footing { reply }).await?
    }

    /// Returns when a new match has its first backup, or begins without one.
    pub async fn await_backup(&self, match_id: MatchId) {
        self.ask(match_id, |reply| ControlCommand::AwaitBackup { reply }).await;
    }

    /// Passes a reply from the backup, or the match's database row, to a replicated match's ownership state machine. It is dropped if the
    /// inbox is full, and the owner then asks again.
    pub fn ownership(&self, match_id: MatchId, input: OwnerInput) {
        let command = ControlCommand::Ownership(Box::new(input));
        self.shard(match_id).push(Command::Control(match_id, command));
    }

    /// Tells the ownership state machines of all replicated matches about a change in another node's status.
    pub fn ownership_of_all(&self, input: OwnerInput) {
        self.send_all(EachMatch::Ownership(Box::new(input)));
    }

    /// Moves a running match by replicating it to the node `to`, which then takes over. Once it has left this node, returns how long it was
    /// paused. `None` if it stays here.
    pub async fn move_by_copy(&self, match_id: MatchId, to: NodeLife, cause: MoveCause) -> Option<Duration> {
        self.ask(match_id, |reply| ControlCommand::Move { to, cause, reply })
            .await
    }

    /// Delivers a mail message to its target match. Returns false if the inbox is full; the sender will resend it.
    pub fn mail(&self, from: NodeLife, message: MailMessage) -> bool {
        let (match_id, message) = (message.to, Box::new(message));
        self.send(match_id, RoomCommand::Mail(MailCommand::Message { from, message }))
    }

    /// Delivers a mail receipt to the match that sent the mail. Returns false if the inbox is full; the message will be resent.
    pub fn receipt(&self, from: NodeLife, receipt: Receipt) -> bool {
        self.send(receipt.to, RoomCommand::Mail(MailCommand::Receipt { from, receipt }))
    }

    /// Gives the match `sender` the result of looking up `name`, to which it has addressed mail.
    pub fn found(&self, sender: MatchId, name: String, found: Result<MatchId, Absence>) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::Found { name, found }));
    }

    /// Tells the match `sender` that the match `to`, to which it has addressed mail, does not exist.
    pub fn target_gone(&self, sender: MatchId, to: MatchId, absence: Absence) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::TargetGone { to, absence }));
    }

    /// Tells the match `sender` that its mail message `number` went to a node that does not have the target match.
    pub fn mail_not_received(&self, sender: MatchId, number: u64) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::NotReceived { number }));
    }

    /// Makes the match `sender` resend its unacknowledged mail, because the target has been located.
    pub fn resend_mail(&self, sender: MatchId) {
        self.send_always(sender, RoomCommand::Mail(MailCommand::Resend));
    }

    /// Makes every match resend its unacknowledged mail, because a connection broke or a full queue has room again.
    pub fn resend_all_mail(&self) {
        self.send_all(EachMatch::ResendMail);
    }

    /// Gives a match the database's answer to a write of its write log. See [`Room::written`](crate::room::Room::written).
    pub(crate) fn log_written(&self, match_id: MatchId, epoch: u64, lost: Option<Vec<PlayerId>>) {
        self.control(match_id, ControlCommand::LogWritten { epoch, lost });
    }

    /// Applies the current settings of their worlds to all zones. A zone that is being moved or upgraded misses this.
    pub fn follow_worlds(&self, rules: crate::room::WorldRules) {
        self.send_all(EachMatch::Worlds(Arc::new(rules)));
    }

    /// Makes the matches that this player has been in replace their journals, once the player has left.
    pub fn erase(&self, player: PlayerId) {
        self.send_all(EachMatch::Erase(player));
    }

    /// Makes every match that is being saved save again, because the database has lost writes.
    pub fn doubt_saves(&self) {
        self.send_all(EachMatch::DoubtSaves);
    }

    /// Starts a save of every match that changed since its last save. Returns how many have events that the database has not confirmed.
    pub async fn save_all(&self) -> usize {
        let (begun, mut saves) = mpsc::unbounded_channel();
        self.send_all(EachMatch::Save { begun });
        let mut count = 0;
        while saves.recv().await.is_some() {
            count += 1;
        }
        count
    }

    /// Queues an image for every saved match whose journal has events to replay. Dropping the future skips the remaining matches.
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

    /// Resumes a frozen match on this node, under this epoch.
    pub fn thaw(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Thaw { epoch });
    }

    /// Switches a match to another version of its module at an event boundary, in the mode `how`. The match then stays frozen until
    /// [`Executor::thaw`] or [`Executor::drop_match`]. Returns the epoch and
    /// the match's previous version.
    ///
    /// # Errors
    /// Why the match keeps its version: `match.refused` (with the `reason`), `unavailable`.
    pub async fn switch(&self, match_id: MatchId, module: Module, how: Switch) -> Result<(u64, Digest), Refusal> {
        let (reply, answer) = oneshot::channel();
        self.control(match_id, ControlCommand::Upgrade { module, how, reply });
        answer.await.map_err(|_| busy())?
    }

    /// Saves a match's state so that another version of its module can be tried on it. The match keeps running.
    ///
    /// # Errors
    /// As for [`Executor::switch`].
    pub async fn save_for(&self, match_id: MatchId, module: Module) -> Result<Portable, Refusal> {
        let saved = self.ask(match_id, |reply| ControlCommand::SaveFor { module, reply });
        saved.await.ok_or_else(busy)?
    }

    /// Asks a match for the data to plan its rollback from. `None` if no rollback is due, or the match cannot be asked now.
    pub async fn rollback(&self, match_id: MatchId) -> Option<Box<Rollback>> {
        let rollback = self.ask(match_id, |reply| ControlCommand::Rollback { reply });
        rollback.await.flatten()
    }

    /// Tells a match that is waiting for a rollback that there will be none. It continues under the failing version.
    pub fn stay(&self, match_id: MatchId, why: String) {
        self.control(match_id, ControlCommand::Stay { why });
    }

    /// Sends a match the signal `operator` with this JSON text, and waits until its logic has handled it. `None` if it is not on this node.
    pub async fn signal(&self, match_id: MatchId, data: String) -> Option<Result<(), Refusal>> {
        let (reply, answer) = oneshot::channel();
        self.send(match_id, RoomCommand::Signal { data, reply });
        answer.await.ok()
    }

    /// Tells players why their matches, which depend on this node's lapsed lease, are paused. They are told again when it is restored.
    pub fn notify_paused(&self, why: &'static str) {
        self.send_all(EachMatch::NotifyPaused { why });
    }

    /// Resumes the matches that were paused because this node's lease had lapsed.
    pub fn lease_restored(&self) {
        self.send_all(EachMatch::LeaseRestored);
    }

    /// Delivers a gateway's message to its match. Returns false if the inbox is full.
    pub fn up(&self, from: NodeLife, up: Up) -> bool {
        self.shard(up.target).push_up(from, up, self.clock_start)
    }

    /// Tells all matches that this generation of a gateway node has ended.
    pub fn gateway_gone(&self, node: &NodeName, generation: u64) {
        let node = node.clone();
        self.send_all(EachMatch::Node(NodeEvent::Gone { node, generation }));
    }

    /// Tells a match that this generation of a gateway node has ended. It is for a match that arrived after `gateway_gone` was broadcast.
    pub fn gateway_gone_for(&self, match_id: MatchId, gateway: NodeLife) {
        let NodeLife { name: node, generation } = gateway;
        self.send_always(match_id, RoomCommand::Node(NodeEvent::Gone { node, generation }));
    }

    /// Tells all matches that the connection to `node` broke, so that messages sent to it may be lost.
    pub fn link_lost(&self, node: &NodeName) {
        self.send_all(EachMatch::Node(NodeEvent::LinkLost { node: node.clone() }));
    }

    /// Tells all matches that the send queue to `node` has room again.
    pub fn writable(&self, node: &NodeName) {
        self.send_all(EachMatch::Node(NodeEvent::Writable { node: node.clone() }));
    }

    /// Signals the matches that have read this collection of shared content that one of its values was changed or removed. A thread whose
    /// inbox is full misses the signal, just as a disconnected node would.
    pub fn content_changed(&self, collection: &str, key: &str) {
        let changed = EachMatch::ContentChanged {
            collection: collection.into(),
            key: key.into(),
        };
        for shard in self.threads.homes() {
            shard.push(Command::Every(changed.clone()));
        }
    }

    /// Gives a match the result of an effect (such as a database write) performed under this epoch. `answer` is `None` if it has no result.
    pub fn answer(
        &self,
        match_id: MatchId,
        epoch: u64,
        id: EffectId,
        answer: Option<(u32, Result<Vec<Entry>, String>)>,
    ) {
        self.send_always(match_id, RoomCommand::Answer { epoch, id, answer });
    }

    /// Tells a match that the database has refused its effects under this epoch, so none of the pending ones will be answered. The match is
    /// dropped, unless it has a later epoch on this node.
    pub fn fenced(&self, match_id: MatchId, epoch: u64) {
        self.control(match_id, ControlCommand::Fenced { epoch });
    }

    /// Tells a match that the store has written its end under this epoch. `commits` says why players cannot count on its last commits.
    pub fn end_written(&self, match_id: MatchId, epoch: u64, commits: Option<LastCommits>) {
        self.control(match_id, ControlCommand::EndWritten { epoch, commits });
    }

    /// Returns the matches that have ended on this node but are still live in the database, with their epochs. Their backups have yet to
    /// confirm the end, or their last effects or their ends are being written. They are no longer in the listings.
    pub fn ending(&self) -> BTreeMap<MatchId, u64> {
        let homes = self.threads.homes().iter();
        homes.flat_map(|shard| shard.ending().clone()).collect()
    }

    /// The epoch of a match that is open or [ending](Self::ending) on this node. Another node may take it over in either state.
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

    /// Profiles the guest calls of a match for this long. `None` if the match is not on this node for all of that time.
    ///
    /// # Errors
    /// `unavailable`: the match is being profiled already, or the node is overloaded.
    pub async fn profile(&self, match_id: MatchId, time: Duration) -> Result<Option<Samples>, Refusal> {
        /// A guard that stops the profiling even if the caller's future is dropped.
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

    /// Sends a command for a match's recording buffer, and returns when it has been carried out. It is dropped if the inbox is full.
    pub async fn order_recording(&self, match_id: MatchId, order: RecordingOrder) {
        self.ask(match_id, |reply| ControlCommand::RecordingBuffer { order, reply })
            .await;
    }

    /// Keeps the recording of a match that other nodes have marked as lost.
    pub fn keep_recording(&self, match_id: MatchId) {
        self.control(match_id, ControlCommand::KeepRecording);
    }

    /// How many players are in a match; none if the match is not here, or its start is not cleared for sending yet.
    pub async fn player_count(&self, match_id: MatchId) -> Option<u32> {
        self.ask(match_id, |reply| ControlCommand::PlayerCount { reply })
            .await
            .flatten()
    }

    /// Returns whether a player is seated in a match, or is being or has been transferred from it. `None` if the match is not on this node,
    /// not open yet, or paused here because it may continue elsewhere.
    pub async fn standing(&self, match_id: MatchId, player: PlayerId) -> Option<Standing> {
        let standing = self.ask(match_id, |reply| ControlCommand::Standing { player, reply });
        standing.await.flatten()
    }

    /// Returns what a player has missed, after the output `since`, of a match that recently ended on this node.
    pub fn last_view(&self, match_id: MatchId, player: PlayerId, since: u64) -> Option<LastView> {
        let now_ms = self.clock_start.elapsed().as_millis() as u64;
        let ended = self.threads.last_views.lock().get(now_ms, match_id)?;
        ended.view_of(player, since)
    }

    /// For how much longer players are likely to ask for the final state of matches that have ended on this node.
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

    /// For each module, how many seats can be reserved in those of its matches on this node that ask for players or await them.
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

    /// Drops a match that another node now owns, if it is here under `epoch` or an earlier one. Under a later epoch this node owns it
    /// again, and it stays.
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

    /// The epoch under which this node owns an open match.
    pub fn epoch_of(&self, match_id: MatchId) -> Option<u64> {
        self.shard(match_id)
            .listings()
            .get(&match_id)
            .map(|listing| listing.tenure.epoch)
    }

    /// The epoch and incarnation under which this node owns an open match.
    pub fn tenure_of(&self, match_id: MatchId) -> Option<Tenure> {
        self.shard(match_id)
            .listings()
            .get(&match_id)
            .map(|listing| listing.tenure)
    }

    /// Returns the listing (a summary that other layers read) of an open match on this node.
    pub fn listing_of(&self, match_id: MatchId) -> Option<Listing> {
        self.shard(match_id).listings().get(&match_id).cloned()
    }

    /// Counts the open matches on this node that `wanted` accepts.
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

    /// The open matches on this node that `wanted` accepts, and their epochs.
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

    /// Returns, in order, up to `limit` ids after `after` of the open matches on this node that `wanted` accepts.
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
