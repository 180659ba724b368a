//! The application's handle to a match. It stays valid across reconnects, take-overs and transfers.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use rookery_protocol::client::PayloadCodec;
use tokio::sync::{Notify, mpsc, oneshot};

use crate::command::{Command, ask, over};
use crate::error::Error;
use crate::machine::{Joined, MatchEvent, Over, PlayerInfo, PlayersChange, SeatId};
use crate::mailbox::Mailbox;
use crate::payload::Payload;
use crate::shared_copy::SharedCopy;

/// The most unread events that are queued for a match. On overflow they are dropped, and the client fetches the match's current state: the
/// application then gets a [`MatchEvent::Reset`].
const EVENTS_MAX: usize = 4096;

/// A match in which the player has a seat. Clones are one handle, and dropping the last of them leaves the match. Each join returns a
/// handle of its own, and the player keeps the seat until all of them have left. To keep the seat for later, call
/// [`Match::detach`] before the drop. A lasting seat (one in a match that can sleep) is given up only by [`Match::leave`].
#[derive(Debug, Clone)]
pub struct Match {
    table: Arc<Table>,
}

/// Resolves when the match has applied an input.
#[derive(Debug)]
#[must_use = "an input is sent all the same, but nobody hears when it is refused"]
pub struct Applied(oneshot::Receiver<Result<(), Error>>);

impl Future for Applied {
    type Output = Result<(), Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0)
            .poll(context)
            .map(|applied| applied.unwrap_or_else(|_| Err(over())))
    }
}

/// The state of a match handle that is shared between the client's task and the application.
#[derive(Debug)]
pub(crate) struct Table {
    seat: SeatId,
    rejoined: bool,
    pub(crate) keeping: Arc<Keeping>,
    commands: mpsc::Sender<Command>,
    events: Mailbox<MatchEvent>,
    view: Mutex<View>,
    /// The seat's synced state, if the session asks for any.
    copy: Option<Arc<SharedCopy>>,
    /// Notified after each event and each frame of synced state.
    news: Notify,
}

/// The current state of a match as its handle sees it: the seat, the players and the published values.
#[derive(Debug, Clone)]
struct View {
    joined: Joined,
    players: BTreeMap<u64, PlayerInfo>,
    /// The seat number and the players from before the latest rejoin. They are kept until the next event, to work out the missed joins and
    /// leaves if that is a reset.
    before: Option<(u64, BTreeMap<u64, PlayerInfo>)>,
    previous_seat: Option<u64>,
    values: BTreeMap<String, Payload>,
    is_over: bool,
}

impl Match {
    pub(crate) fn new(table: Arc<Table>) -> Self {
        Self { table }
    }

    /// Waits for the next event; returns `None` after [`MatchEvent::Over`]. With several callers, each event goes to
    /// one of them.
    pub async fn next(&self) -> Option<MatchEvent> {
        self.table.events.next().await
    }

    /// Sends an input and waits until the match has applied it. Inputs are applied once and in order, across
    /// reconnects.
    ///
    /// # Errors
    /// The match failed on the input or is over. With [`Code::ConnectionLost`](crate::Code::ConnectionLost) the seat was lost, and the
    /// input may have been applied or not.
    pub async fn send(&self, data: impl Into<Payload>) -> Result<(), Error> {
        self.submit(data).await?.await
    }

    /// Queues an input without waiting for the match. The returned future resolves when the input is applied, and may
    /// be dropped.
    ///
    /// # Errors
    /// The session is closed.
    pub async fn submit(&self, data: impl Into<Payload>) -> Result<Applied, Error> {
        let (reply, applied) = oneshot::channel();
        let (seat, data) = (self.seat_id(), data.into());
        let send = Command::Send { seat, data, reply };
        self.table.commands.send(send).await.map_err(|_| over())?;
        Ok(Applied(applied))
    }

    /// Sends an input that supersedes earlier ones of the same name, such as a steering direction. While disconnected,
    /// only the newest is kept. It may be applied twice.
    pub async fn latest(&self, name: impl Into<String>, data: impl Into<Payload>) {
        let (seat, name, data) = (self.seat_id(), name.into(), data.into());
        // Without a session there is no match that would take it.
        let _ = self.table.commands.send(Command::Latest { seat, name, data }).await;
    }

    /// Leaves the match.
    ///
    /// # Errors
    /// The server refuses; the player keeps the seat.
    pub async fn leave(&self) -> Result<(), Error> {
        let (seat, table, detaches) = (self.table.seat, Arc::downgrade(&self.table), false);
        ask(&self.table.commands, |reply| Command::Leave {
            seat,
            table,
            detaches,
            reply,
        })
        .await
    }

    /// Marks the handle as delivered to the application, so that dropping it does not give up a lasting seat.
    pub(crate) fn hand_out(self) -> Self {
        self.table.keeping.is_wanted.store(true, Ordering::Release);
        self
    }

    /// Stops following the match and keeps the seat, which counts as away until a join takes it again. The handle is then over, as after
    /// [`Match::leave`]. Whatever the outcome, dropping a handle that the seat has now does not give it up any more.
    ///
    /// # Errors
    /// The server refuses; the match goes on.
    pub async fn detach(&self) -> Result<(), Error> {
        self.table.keeping.has_detached.store(true, Ordering::Release);
        let (seat, table, detaches) = (self.table.seat, Arc::downgrade(&self.table), true);
        ask(&self.table.commands, |reply| Command::Leave {
            seat,
            table,
            detaches,
            reply,
        })
        .await
    }

    /// Returns the seat id for inputs, or 0, which no seat has, once this handle is over. Another handle may still hold the real seat.
    pub(crate) fn seat_id(&self) -> SeatId {
        if self.is_over() { SeatId(0) } else { self.table.seat }
    }

    pub(crate) fn commands(&self) -> &mpsc::Sender<Command> {
        &self.table.commands
    }

    pub(crate) fn copy(&self) -> Option<&Arc<SharedCopy>> {
        self.table.copy.as_ref()
    }

    /// Calls `find` now and after each event and frame, until it returns a value. Returns `None` if the match ends first.
    pub(crate) async fn wait_for<T>(&self, mut find: impl FnMut() -> Option<T>) -> Option<T> {
        loop {
            let (news, is_over) = (self.table.news.notified(), self.is_over());
            match find() {
                None if !is_over => {}
                found => return found,
            }
            news.await;
        }
    }

    /// Returns whether the player had the seat before the call that returned this handle. The match logic's `join` then did not run, and
    /// the call's `ctx` and `role` were not used.
    pub fn rejoined(&self) -> bool {
        self.table.rejoined
    }

    /// Returns the match's id. It changes when the player is transferred.
    pub fn id(&self) -> String {
        self.table.view().joined.target.clone()
    }

    /// Returns the name of the match's module.
    pub fn module(&self) -> String {
        self.table.view().joined.module.clone()
    }

    /// Returns this player's seat.
    pub fn seat(&self) -> u64 {
        self.table.view().joined.seat
    }

    /// Returns the seat that this handle had in this match before the current one. A player who was away for longer than the grace period
    /// gets a new seat, which [`MatchEvent::Seated`] announces.
    pub fn previous_seat(&self) -> Option<u64> {
        self.table.view().previous_seat
    }

    /// Returns the codec of the match's payloads: JSON, or bytes.
    pub fn codec(&self) -> PayloadCodec {
        self.table.view().joined.codec
    }

    /// Returns the match's tick rate, in calls a second.
    pub fn tick_hz(&self) -> u64 {
        self.table.view().joined.tick_hz
    }

    /// Returns the current players, by seat.
    pub fn players(&self) -> BTreeMap<u64, PlayerInfo> {
        self.table.view().players.clone()
    }

    /// Returns the current published value of a key. It may be newer than the events read so far.
    pub fn value(&self, key: &str) -> Option<Payload> {
        self.table.view().values.get(key).cloned()
    }

    /// Returns all current published values.
    pub fn values(&self) -> BTreeMap<String, Payload> {
        self.table.view().values.clone()
    }

    /// Returns whether the match is over for this client.
    pub fn is_over(&self) -> bool {
        self.table.view().is_over
    }
}

/// Whether dropping a handle detaches instead of leaving. The client's task reads it after the drop.
#[derive(Debug)]
pub(crate) struct Keeping {
    pub(crate) has_detached: AtomicBool,
    /// Whether the player had the seat before the join, or the application got the handle. If so, dropping it keeps a lasting seat.
    pub(crate) is_wanted: AtomicBool,
}

impl Keeping {
    pub(crate) fn detaches(&self, is_lasting: bool) -> bool {
        self.has_detached.load(Ordering::Acquire) || is_lasting && self.is_wanted.load(Ordering::Acquire)
    }
}

impl Table {
    pub(crate) fn new(
        seat: SeatId,
        joined: Joined,
        commands: mpsc::Sender<Command>,
        copy: Option<Arc<SharedCopy>>,
    ) -> Self {
        let rejoined = joined.rejoined;
        let view = View {
            players: by_seat(&joined.players),
            joined,
            before: None,
            previous_seat: None,
            values: BTreeMap::new(),
            is_over: false,
        };
        Self {
            seat,
            rejoined,
            keeping: Arc::new(Keeping {
                has_detached: false.into(),
                is_wanted: rejoined.into(),
            }),
            commands,
            events: Mailbox::new(EVENTS_MAX),
            view: Mutex::new(view),
            copy,
            news: Notify::new(),
        }
    }

    /// Wakes those who wait for synced state.
    pub(crate) fn wake(&self) {
        self.news.notify_waiters();
    }

    /// Applies an event to the handle's state, and queues it for the application. On overflow, drops the unread events and returns false.
    pub(crate) fn hear(&self, event: MatchEvent) -> bool {
        let missed = self.view().note(&event);
        self.wake();
        let had_room = missed.is_none_or(|change| self.tell(MatchEvent::Players(change)));
        self.tell(event) && had_room
    }

    fn tell(&self, event: MatchEvent) -> bool {
        let is_over = matches!(event, MatchEvent::Over(_));
        let overflow = self.events.push(event).err();
        let is_full = overflow.is_some();
        if let Some(event) = overflow {
            self.events.clear();
            if is_over {
                // Nobody can be asked any more how things stand. There is room now.
                let _ = self.events.push(MatchEvent::Reset { players: None });
                let _ = self.events.push(event);
            }
        }
        if is_over {
            self.events.close();
        }
        is_over || !is_full
    }

    fn view(&self) -> MutexGuard<'_, View> {
        // Nothing here panics half-way through a change.
        self.view.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the handle's events with `Over::Left`. Called when the handle has left or the session is gone.
    pub(crate) fn close(&self) {
        self.hear(MatchEvent::Over(Over::Left));
    }
}

impl Drop for Table {
    fn drop(&mut self) {
        if !self.view().is_over {
            // If there is no room the client notices by itself at the next event of the match.
            let _ = self.commands.try_send(Command::Dropped(self.seat));
        }
    }
}

impl View {
    /// Applies an event to this state. For a reset, returns the joins and leaves that were missed.
    fn note(&mut self, event: &MatchEvent) -> Option<PlayersChange> {
        let before = self.before.take();
        match event {
            MatchEvent::Seated(joined) => {
                if joined.seat != self.joined.seat {
                    self.previous_seat = Some(self.joined.seat);
                }
                self.before = Some((self.joined.seat, std::mem::take(&mut self.players)));
                self.sit(joined);
            }
            MatchEvent::Moved(joined) => {
                self.previous_seat = None;
                self.values.clear();
                self.sit(joined);
            }
            MatchEvent::Value { key, value, .. } => match value {
                Some(value) => drop(self.values.insert(key.clone(), value.clone())),
                None => drop(self.values.remove(key)),
            },
            MatchEvent::Players(change) => {
                self.players.extend(by_seat(&change.joined));
                for (seat, _) in &change.left {
                    self.players.remove(seat);
                }
            }
            MatchEvent::Reset { players } => {
                self.values.clear();
                let (own, before) = before.unwrap_or_else(|| (self.joined.seat, self.players.clone()));
                if let Some(players) = players {
                    self.players = by_seat(players);
                }
                return self.change_since(&before, own);
            }
            MatchEvent::Over(_) => self.is_over = true,
            MatchEvent::Data { .. } | MatchEvent::Waiting(_) => {}
        }
        None
    }

    /// Returns the difference between the current players and `before`, at which time this player had the seat `own`. The reason why the
    /// other players left is unknown.
    fn change_since(&self, before: &BTreeMap<u64, PlayerInfo>, own: u64) -> Option<PlayersChange> {
        let lacks = |players: &BTreeMap<u64, PlayerInfo>, one: &PlayerInfo| {
            players.get(&one.seat).is_none_or(|other| other.player != one.player)
        };
        let reason = |seat| if seat == own { "timed_out" } else { "left" };
        let joined = self.players.values().filter(|one| lacks(before, one));
        let left = before.values().filter(|one| lacks(&self.players, one));
        let change = PlayersChange {
            joined: joined.cloned().collect(),
            left: left.map(|one| (one.seat, reason(one.seat).to_owned())).collect(),
            ..PlayersChange::default()
        };
        (change != PlayersChange::default()).then_some(change)
    }

    fn sit(&mut self, joined: &Joined) {
        self.players = by_seat(&joined.players);
        self.joined = joined.clone();
    }
}

fn by_seat(players: &[PlayerInfo]) -> BTreeMap<u64, PlayerInfo> {
    players.iter().map(|player| (player.seat, player.clone())).collect()
}
