//! Drives presence: applies the tracker's decisions to the directory and sessions, and serves clients' requests. It has no rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::{ClusterDirectory, PlayerListener, player_key};
use rookery_gossip::Key;
use rookery_protocol::client::{PlayerPresence, PresenceMessage, PresenceRequest, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::{MatchId, PlayerId};
use rookery_session::Session;
use rookery_session::encoded::EncodedOnce;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;
use tokio::sync::Notify;

use super::{Effect, PlayerStatus, PresenceTracker, STATUS_LEN_MAX};

/// How long a watch request waits for all directory replicas of the players' entries. After that, one answer per player is enough.
const ALL_ANSWERS_WITHIN: Duration = Duration::from_millis(500);

/// How long a watch request waits for at least one directory replica to answer for each player, after `ALL_ANSWERS_WITHIN` has passed.
const ANY_ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// How long a watch request waits for its player's blocks to be read. If the database is down it proceeds, and blocks apply later.
const BLOCKS_WITHIN: Duration = Duration::from_secs(2);

/// Presence on this node.
pub struct Presence {
    context: Arc<NodeContext>,
    directory: Arc<ClusterDirectory>,
    sessions: Arc<Sessions>,
    state: Mutex<State>,
    /// Notified when a socket closes, so that the timer which takes players offline is updated.
    leaving: Notify,
    /// Notified when some players' blocks have been read from the database.
    blocks_read: Notify,
}

#[derive(Default)]
struct State {
    tracker: PresenceTracker,
    /// Maps directory keys to players, for the players who have an entry from this node or are watched.
    players: BTreeMap<Key, PlayerId>,
    held: BTreeSet<PlayerId>,
    watched: BTreeSet<PlayerId>,
}

impl State {
    /// Adds or removes a player's directory key in `players`, by whether they still have an entry from this node or are watched.
    fn update_key(&mut self, player: PlayerId) {
        if self.held.contains(&player) || self.watched.contains(&player) {
            self.players.insert(player_key(player), player);
        } else {
            self.players.remove(&player_key(player));
        }
    }
}

impl Presence {
    pub fn start(context: &Arc<NodeContext>, directory: &Arc<ClusterDirectory>, sessions: &Arc<Sessions>) -> Arc<Self> {
        let presence = Arc::new(Self {
            context: Arc::clone(context),
            directory: Arc::clone(directory),
            sessions: Arc::clone(sessions),
            state: Mutex::default(),
            leaving: Notify::new(),
            blocks_read: Notify::new(),
        });
        context.spawn(Arc::clone(&presence).run());
        directory.listen(&presence);
        presence
    }

    /// Removes players' directory entries once they have been without a socket for `LINGER_MS`. Runs until the node stops.
    async fn run(self: Arc<Self>) {
        loop {
            let due = self.state().tracker.next_wake_ms();
            match due {
                None => self.leaving.notified().await,
                Some(due_ms) => {
                    let wait_ms = due_ms.saturating_sub(self.context.now_ms());
                    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                }
            }
            let now_ms = self.context.now_ms();
            self.step(|tracker, out| tracker.wake(now_ms, out));
        }
    }

    pub(crate) fn session_opened(&self, session: &Session) {
        let (player, number) = (session.player(), session.attachment().number);
        self.step(|tracker, out| tracker.opened(player, session.id(), number, out));
    }

    pub(crate) fn session_closed(&self, session: &Session) {
        let now_ms = self.context.now_ms();
        self.step(|tracker, out| tracker.closed(now_ms, session.player(), session.id(), out));
        self.leaving.notify_one();
    }

    /// Records that a session has taken a seat in a public match.
    pub(crate) fn seated(&self, session: &Session, match_id: MatchId) {
        let unix_ms = self.context.unix_ms();
        self.step(|tracker, out| tracker.seated(unix_ms, session.player(), session.id(), match_id, out));
    }

    /// Records that a session has left a match.
    pub(crate) fn left(&self, session: &Session, match_id: MatchId) {
        self.step(|tracker, out| tracker.left(session.player(), session.id(), match_id, out));
    }

    /// Replaces, for each given local player, the set of players whom they block or are blocked by, as read from the database.
    pub(crate) fn set_apart(&self, read: Vec<(PlayerId, BTreeSet<PlayerId>)>) {
        if !read.is_empty() {
            self.step(|tracker, out| {
                read.into_iter()
                    .for_each(|(player, apart)| tracker.set_apart(player, apart, out))
            });
            self.blocks_read.notify_waiters();
        }
    }

    /// Records a new block between a local player and `other`, which hides `other`'s presence from that player.
    pub(crate) fn keep_apart(&self, player: PlayerId, other: PlayerId) {
        self.step(|tracker, out| tracker.keep_apart(player, other, out));
    }

    /// Waits until a player's blocks have been read, the database is unavailable, or `BLOCKS_WITHIN` has passed.
    async fn until_blocks_read(&self, player: PlayerId) {
        let read = async {
            loop {
                // Made before the check, so that a notification in between is not missed.
                let notified = self.blocks_read.notified();
                if self.state().tracker.knows_apart(player) {
                    return;
                }
                notified.await;
            }
        };
        let mut up = self.context.store().up();
        tokio::select! {
            () = read => {}
            () = async { drop(up.wait_for(|is_up| !is_up).await) } => {}
            () = tokio::time::sleep(BLOCKS_WITHIN) => {}
        }
    }

    /// Updates presence after the directory's entries for these players have changed.
    fn entries_changed(&self, keys: &[Key]) {
        let mut state = self.state();
        for key in keys {
            let Some(player) = state.players.get(key).copied() else {
                continue;
            };
            let sightings = self.directory.sightings(player);
            let mut out = Vec::new();
            state
                .tracker
                .update_watched(player, PlayerStatus::of(&sightings), &mut out);
            state.tracker.adopt(player, &sightings, &mut out);
            self.perform(&mut state, out);
        }
    }

    /// The number of players with an open socket on this node.
    pub fn players(&self) -> usize {
        self.state().tracker.players()
    }

    /// The number of watches on this node, counting each pair of a session and a player that it watches.
    pub fn watches(&self) -> usize {
        self.state().tracker.watches()
    }

    /// Serves a request of a session. Returns the answer, or none if it was sent already. Everything that depends on the order of a
    /// session's requests happens when this is called, not when the future is polled.
    pub(crate) fn request(
        self: Arc<Self>,
        session: Arc<Session>,
        id: Option<i64>,
        request: PresenceRequest,
    ) -> impl Future<Output = Result<Option<ServerMessage>, Refusal>> + Send + 'static {
        let begun = match request {
            PresenceRequest::Set { status } => self.set(&session, status).map(Next::Answer),
            PresenceRequest::Watch { players } => self.watch(&session, &players),
            PresenceRequest::Unwatch { players } => self.unwatch(&session, id, &players).map(|()| Next::Answered),
        };
        async move {
            match begun? {
                Next::Answered => Ok(None),
                Next::Answer(message) => Ok(Some(message)),
                Next::Wait { players, added } => {
                    self.answer_watch(&session, id, players, added).await?;
                    Ok(None)
                }
            }
        }
    }

    fn set(&self, session: &Session, status: Option<String>) -> Result<ServerMessage, Refusal> {
        if let Some(status) = &status
            && status.chars().count() > STATUS_LEN_MAX
        {
            let message = format!("a status has at most {STATUS_LEN_MAX} characters");
            return Err(Refusal::new(ErrorCode::TooLarge, message).with("max", STATUS_LEN_MAX));
        }
        let (player, unix_ms) = (session.player(), self.context.unix_ms());
        let player_status = self.step(|tracker, out| tracker.set_status(unix_ms, player, status, out));
        Ok(state_of([(player, player_status)]))
    }

    fn watch(&self, session: &Session, players: &[String]) -> Result<Next, Refusal> {
        let players = read_players(players)?;
        let max = self.context.config().limits.presence_watches as usize;
        let added = self
            .step(|tracker, out| tracker.watch(session.id(), &players, max, out))
            .map_err(|error| Refusal::new(ErrorCode::TooLarge, error.to_string()).with("max", error.max))?;
        if session.is_closed() {
            // It was closed during this request, and its watches were removed before these were added.
            self.step(|tracker, out| tracker.unwatch(session.id(), None, out));
        }
        Ok(Next::Wait { players, added })
    }

    fn unwatch(&self, session: &Session, id: Option<i64>, players: &[String]) -> Result<(), Refusal> {
        let players = read_players(players)?;
        let named = (!players.is_empty()).then_some(&players);
        let mut state = self.state();
        let mut out = Vec::new();
        let rest = state.tracker.unwatch(session.id(), named, &mut out);
        self.perform(&mut state, out);
        // A watch whose blocks are not read yet has had no answer, and shows nothing here either.
        let is_known = state.tracker.knows_apart(session.player());
        let shown = |player| match is_known || state.tracker.is_answered(session.id(), player) {
            true => state.tracker.shown_to(session.id(), player, self.player_status(player)),
            false => PlayerStatus::default(),
        };
        let statuses = rest.into_iter().map(|player| (player, shown(player)));
        session.send(id, &state_of(statuses));
        Ok(())
    }

    /// Waits until the directory has answered, and sends the session the players' status. From then on it is sent each change.
    async fn answer_watch(
        &self,
        session: &Session,
        id: Option<i64>,
        players: BTreeSet<PlayerId>,
        added: BTreeSet<PlayerId>,
    ) -> Result<(), Refusal> {
        let directory = &self.directory;
        let mut changes = directory.heard();
        let all = async {
            while !players.iter().all(|player| directory.is_answered(*player)) {
                if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        let answered = tokio::time::timeout(ALL_ANSWERS_WITHIN, all).await.is_ok();
        if !answered {
            let any = async {
                while !players.iter().all(|player| directory.is_known(*player)) {
                    if changes.changed().await.is_err() {
                        return;
                    }
                }
            };
            if tokio::time::timeout(ANY_ANSWER_WITHIN, any).await.is_err() {
                self.step(|tracker, out| tracker.unwatch(session.id(), Some(&added), out));
                let message = "the nodes that know these players do not answer";
                return Err(Refusal::new(ErrorCode::Unavailable, message));
            }
        }
        self.until_blocks_read(session.player()).await;
        // The answer is sent under the lock, so that no push about these players overtakes it.
        let mut state = self.state();
        let known = players
            .into_iter()
            .map(|player| (player, self.player_status(player)))
            .collect();
        let mut out = Vec::new();
        let answer = state.tracker.answer(session.id(), known, &mut out);
        self.perform(&mut state, out);
        session.send(id, &state_of(answer));
        Ok(())
    }

    fn player_status(&self, player: PlayerId) -> PlayerStatus {
        PlayerStatus::of(&self.directory.sightings(player))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn step<T>(&self, step: impl FnOnce(&mut PresenceTracker, &mut Vec<Effect>) -> T) -> T {
        let mut state = self.state();
        let mut out = Vec::new();
        let result = step(&mut state.tracker, &mut out);
        self.perform(&mut state, out);
        result
    }

    /// Performs the presence tracker's effects. This happens under the lock, so that the directory and each session get changes in order.
    /// No call here blocks, and none re-enters presence.
    fn perform(&self, state: &mut State, effects: Vec<Effect>) {
        let directory = &self.directory;
        for effect in effects {
            match effect {
                Effect::Hold {
                    player,
                    attachment,
                    fact,
                } => {
                    state.held.insert(player);
                    state.update_key(player);
                    directory.hold_player(player, attachment, &fact);
                }
                Effect::Release { player } => {
                    state.held.remove(&player);
                    state.update_key(player);
                    directory.release_player(player);
                }
                Effect::Watch { player } => {
                    state.watched.insert(player);
                    state.update_key(player);
                    directory.watch_player(player);
                }
                Effect::Unwatch { player } => {
                    state.watched.remove(&player);
                    state.update_key(player);
                    directory.unwatch_player(player);
                }
                Effect::Push {
                    player,
                    sessions,
                    player_status,
                } => {
                    let message = ServerMessage::Presence(PresenceMessage::Changed {
                        player,
                        online: player_status.online,
                        status: player_status.status,
                    });
                    let mut frames = EncodedOnce::default();
                    for session in sessions {
                        let Some(session) = self.sessions.get(session) else {
                            continue;
                        };
                        session.push(frames.frame(session.encoding(), |encoding| message.encode(None, encoding)));
                    }
                }
            }
        }
    }
}

impl PlayerListener for Presence {
    fn players_changed(self: Arc<Self>, keys: &[Key]) {
        self.entries_changed(keys);
    }
}

/// What is left to do for a request, after the part that must happen in order.
enum Next {
    Answered,
    Answer(ServerMessage),
    /// Wait for the directory. `added`: the players that the session did not watch before.
    Wait {
        players: BTreeSet<PlayerId>,
        added: BTreeSet<PlayerId>,
    },
}

fn read_players(players: &[String]) -> Result<BTreeSet<PlayerId>, Refusal> {
    let read = |player: &String| player.parse::<PlayerId>();
    players.iter().map(read).collect::<Result<_, _>>().map_err(|_| {
        let message = "players: each is a player's id";
        Refusal::new(ErrorCode::BadMessage, message)
    })
}

fn state_of(statuses: impl IntoIterator<Item = (PlayerId, PlayerStatus)>) -> ServerMessage {
    let shown = |(player, player_status): (PlayerId, PlayerStatus)| PlayerPresence {
        player,
        online: player_status.online,
        status: player_status.status,
        target: player_status.match_id,
    };
    ServerMessage::Presence(PresenceMessage::State {
        players: statuses.into_iter().map(shown).collect(),
    })
}
