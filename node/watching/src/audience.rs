//! Runs the thread that serves all live watchers on this node. It owns the state of every watched match (`Show`), so players' tasks never
//! wait for a lock on that state.

mod crowd;
mod feed;
pub(crate) mod show;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Receiver, TryRecvError};
use std::time::{Duration, Instant};

use rookery_protocol::client::{ServerMessage, WatchMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::audience::Roster;
use rookery_protocol::peer::{Down, DownFrame};
use rookery_protocol::{MatchId, NodeLife};
use rookery_session::Session;
use rookery_session::hub::Hub;
use rookery_session::listener::Listener;
use rookery_store::MatchRow;
use tokio::sync::oneshot;

use self::crowd::EVERY_MS_MIN;
use self::show::{Entrant, Reply, Show, closed};
use crate::background::{Background, busy, try_again};
use crate::stage::end_of;

/// How long a watcher waits for the owner's first answer. A take-over is done within this time.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);

/// The maximum number of match subscriptions without watchers that one player may have started. A subscription starts before the game's
/// `watch` gate admits the player, because the gate needs the match's roster.
const UNWATCHED_MAX: usize = 8;

const PASS: Duration = Duration::from_millis(EVERY_MS_MIN);

#[derive(Default)]
pub(crate) struct Audiences(Background<Command>);

enum Command {
    /// Subscribes a session to a match, and replies with its roster. The `u64` is the newest module version's watching delay in ms.
    Open(Arc<Session>, Box<MatchRow>, u64, Reply<Arc<Roster>>),
    Admit(MatchId, Entrant, Reply<()>),
    /// Stops a session's watching. Holds the match's watch link (its public alias), the session and the id of the client's request.
    Leave(MatchId, Arc<Session>, Option<i64>, Reply<()>),
    Down(Instant, NodeLife, Down),
}

impl Audiences {
    /// Subscribes this node to a match's audience stream, unless it is already subscribed, and returns the match's roster.
    pub(crate) async fn open(
        &self,
        session: &Arc<Session>,
        row: &MatchRow,
        delay_ms: u64,
    ) -> Result<Arc<Roster>, Refusal> {
        let row = session.hub().matches().wake(row.clone()).await?;
        let open = |reply| Command::Open(Arc::clone(session), Box::new(row), delay_ms, reply);
        let answer = tokio::time::timeout(ANSWERED_WITHIN, self.ask(session.hub(), open)).await;
        answer.map_err(|_| try_again("the match's node does not answer"))?
    }

    /// Adds a watcher to a match, or changes their view. The audience thread sends the response itself, so that it arrives after the old
    /// view's updates and before the new view's.
    pub(crate) async fn admit(&self, hub: &Hub, match_id: MatchId, entrant: Entrant) -> Result<(), Refusal> {
        self.ask(hub, |reply| Command::Admit(match_id, entrant, reply)).await
    }

    pub(crate) async fn leave(&self, link: MatchId, session: &Arc<Session>, id: Option<i64>) -> Result<(), Refusal> {
        let leave = |reply| Command::Leave(link, Arc::clone(session), id, reply);
        self.ask(session.hub(), leave).await
    }

    /// Passes a message from a match's owner to the audience thread. If it is dropped, the match's feed notices the gap and asks again.
    pub(crate) fn down(&self, from: &NodeLife, message: Down) {
        self.0.send(Command::Down(Instant::now(), from.clone(), message));
    }

    async fn ask<T>(&self, hub: &Hub, command: impl FnOnce(Reply<T>) -> Command) -> Result<T, Refusal> {
        let metrics = hub.context().shared_metrics();
        (self.0).start("audience", move |inbox| {
            run(&inbox, |count| metrics.watchers.set(count))
        });
        let (reply, answer) = oneshot::channel();
        self.0.send(command(reply));
        answer.await.map_err(|_| busy())?
    }
}

fn run(inbox: &Receiver<Box<Command>>, count: impl Fn(i64)) {
    let mut shows = Shows {
        began: Instant::now(),
        by_match: HashMap::new(),
    };
    loop {
        if shows.by_match.is_empty() {
            let Ok(command) = inbox.recv() else { return };
            shows.obey(*command);
        }
        let pass = Instant::now();
        // Commands wait for the next pass, so that an owner's frame does not cost the wake-up of a thread.
        while pass.elapsed() < PASS {
            match inbox.try_recv() {
                Ok(command) => shows.obey(*command),
                Err(TryRecvError::Empty) => break,
                Err(TryRecvError::Disconnected) => return,
            }
        }
        let now_ms = shows.ms_at(Instant::now());
        let held_bytes_max = feed::share_of(shows.by_match.values().map(|show| show.feed.held_bytes));
        shows.by_match.retain(|_, show| {
            show.feed.held_bytes_max = held_bytes_max;
            show.wake(now_ms)
        });
        count(shows.by_match.values().map(|show| i64::from(show.watchers())).sum());
        std::thread::sleep(PASS.saturating_sub(pass.elapsed()));
    }
}

struct Shows {
    began: Instant,
    by_match: HashMap<MatchId, Show>,
}

impl Shows {
    fn ms_at(&self, instant: Instant) -> u64 {
        instant.duration_since(self.began).as_millis() as u64
    }

    fn obey(&mut self, command: Command) {
        let now_ms = self.ms_at(Instant::now());
        match command {
            Command::Open(session, row, delay_ms, reply) => match self.open(now_ms, &session, &row) {
                Ok(show) => {
                    show.newest_delay_ms.fetch_max(delay_ms, Ordering::Relaxed);
                    show.ask_roster(now_ms, reply);
                }
                Err(refusal) => drop(reply.send(Err(refusal))),
            },
            Command::Admit(match_id, entrant, reply) => drop(reply.send(self.admit(match_id, entrant))),
            Command::Leave(link, session, id, reply) => {
                let crowds = self.by_match.values_mut().filter_map(|show| show.crowd.as_mut());
                (crowds.filter(|crowd| crowd.stage.link == link)).for_each(|crowd| crowd.remove(session.id()));
                session.send(id, &ServerMessage::Watch(WatchMessage::Left { link }));
                let _ = reply.send(Ok(()));
            }
            Command::Down(arrived, from, message) => self.down(self.ms_at(arrived), from, message),
        }
    }

    /// Returns the state of a watched match, and creates it if needed. An existing one is returned even if the match has ended, because its
    /// delayed stream may still be playing.
    fn open(&mut self, now_ms: u64, session: &Session, row: &MatchRow) -> Result<&mut Show, Refusal> {
        if !self.by_match.contains_key(&row.id) {
            if let Some(end) = end_of(row) {
                return Err(closed(&end));
            }
            let is_unwatched = |show: &&Show| show.opener == session.player() && show.watchers() == 0;
            if self.by_match.values().filter(is_unwatched).count() >= UNWATCHED_MAX {
                let refusal = Refusal::new(ErrorCode::RateLimited, "the player has asked to watch too many matches");
                return Err(refusal.with("retry_ms", 2_000));
            }
        }
        Ok(self
            .by_match
            .entry(row.id)
            .or_insert_with(|| Show::new(now_ms, session, row)))
    }

    fn admit(&mut self, match_id: MatchId, entrant: Entrant) -> Result<(), Refusal> {
        let others = self.by_match.iter().filter(|(other, _)| **other != match_id);
        let crowds = others.filter_map(|(_, show)| show.crowd.as_ref());
        let watched = crowds.filter(|crowd| crowd.has(entrant.session.id())).count();
        if watched >= entrant.session.hub().context().config().limits.matches_per_session as usize {
            let message = "the session watches as many matches as it may (limits.matches_per_session)";
            return Err(Refusal::new(ErrorCode::MatchTooMany, message));
        }
        self.by_match.get_mut(&match_id).ok_or_else(busy)?.admit(entrant)
    }

    fn down(&mut self, arrived_ms: u64, from: NodeLife, message: Down) {
        let (Down::Frame(DownFrame { target, .. })
        | Down::NotHere { target, .. }
        | Down::Here { target, .. }
        | Down::Arrived { target, .. }) = message;
        let Some(show) = self.by_match.get_mut(&target) else {
            return;
        };
        match message {
            Down::Frame(frame) => show.receive(arrived_ms, &from, frame),
            Down::NotHere { .. } => show.feed.not_here(),
            Down::Here { epoch, .. } => show.feed.located(from, epoch),
            Down::Arrived { .. } => {}
        }
    }
}
