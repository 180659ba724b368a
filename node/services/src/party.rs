//! Implements parties: groups of players, on any nodes, who queue together.
//!
//! A party is stored as a database row with its members (`store::parties`). This file serves clients' requests, and notifies sessions when
//! their party changes. A node that changes a party announces it to all nodes, and each re-reads the parties of its players. Each also
//! reads them every few seconds, in case an announcement was lost. A session is sent each version of its party at most once, and never one
//! older than the last.
//!
//! Rules: a player is in at most one party. When the leader leaves, the member who joined next becomes leader. A player who has had no
//! session for five minutes is removed. When a player joins or leaves, the party's waiting tickets leave their queues. Two players of whom
//! one blocks the other are not kept in one party: see `must_leave`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rookery_base::beat;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::retry;
use rookery_gossip::Membership;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{PartyRequest, PartyState, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, PlayersNews};
use rookery_protocol::{PartyId, PlayerId, SessionId};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;
use rookery_store::{LeftParty, PartyOutcome, PartyRow, StoreError};
use tokio::time::Instant;

use crate::changes::Changes;
use crate::matchmaker::Matchmaker;

/// The name of the broadcast group, joined by all nodes, to which party changes are announced.
pub const GROUP: &str = "parties";

/// The most players in a party. A queue may accept fewer, as a party must fit into a team.
pub(crate) const MEMBERS_MAX: usize = 16;

/// A player without a session for this long is removed from the party.
const UNSEEN_FOR_MS: u64 = 300_000;

/// How often this node reports its party members as present, and re-reads their parties.
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// How often absent players are removed from parties. The store must have been reachable
/// for as long without an interruption, so that the other nodes could report their players.
const SWEEP_EVERY: Duration = Duration::from_secs(30);

/// The most players whose parties one statement covers.
const PLAYERS_MAX: usize = 1_000;

/// How long further changes are collected before the rows are read, so that many players need one read.
const GATHER_FOR: Duration = Duration::from_millis(20);

/// Letters and digits that are hard to confuse when a code is read aloud.
const CODE_ALPHABET: &[u8; 32] = b"ABCDEFGHJKLMNPQRSTUVWXYZ23456789";
const CODE_LEN: usize = 6;

/// How many random join codes are tried for a new party. There are 2^30 codes, so a second try is rarely needed.
const CODES_TRIED: usize = 8;

/// The parties of the players on this node.
pub struct Parties {
    context: Arc<NodeContext>,
    sessions: Arc<Sessions>,
    matchmaker: Arc<Matchmaker>,
    players: Mutex<BTreeMap<PlayerId, Known>>,
    changes: Changes,
    /// This node's membership in the party change broadcast group. `None` if the mesh refused it: periodic reads then find changes.
    _group: Option<Membership>,
}

/// A player with a session here.
#[derive(Debug, Default)]
struct Known {
    /// The player's party as last read from the database.
    party: Option<PartyRow>,
    /// The version of a party that each session was sent last.
    sessions: BTreeMap<SessionId, Option<(PartyId, u64)>>,
}

#[boxed]
impl Parties {
    pub fn start(context: &Arc<NodeContext>, sessions: &Arc<Sessions>, matchmaker: &Arc<Matchmaker>) -> Arc<Self> {
        let group = context.cluster().join(GROUP).map_err(|error| {
            tracing::warn!(%error, "changes of parties will be noticed late");
        });
        let parties = Arc::new(Self {
            context: Arc::clone(context),
            sessions: Arc::clone(sessions),
            matchmaker: Arc::clone(matchmaker),
            players: Mutex::default(),
            changes: Changes::default(),
            _group: group.ok(),
        });
        context.spawn(Arc::clone(&parties).watch());
        parties
    }

    fn players(&self) -> MutexGuard<'_, BTreeMap<PlayerId, Known>> {
        self.players.lock()
    }

    /// Registers a newly opened session, which is then sent its player's party.
    pub(crate) fn session_opened(&self, session: &Session) {
        let mut players = self.players();
        let known = players.entry(session.player()).or_default();
        known.sessions.insert(session.id(), None);
        drop(players);
        self.changes.add([session.player()]);
    }

    /// Unregisters a session whose socket has closed.
    pub(crate) fn session_closed(&self, session: &Session) {
        let mut players = self.players();
        if let Some(known) = players.get_mut(&session.player()) {
            known.sessions.remove(&session.id());
            if known.sessions.is_empty() {
                players.remove(&session.player());
            }
        }
    }

    /// Handles another node's announcement that some players' party has changed.
    pub(crate) fn announced(&self, bytes: &bytes::Bytes) {
        match peer::decode::<PlayersNews>(bytes) {
            Ok(news) => self.reread(&news.players),
            Err(_) => self.context.metrics().peer_undecodable.inc(),
        }
    }

    /// Schedules a re-read of these players' parties, for those who have a session on this node.
    pub(crate) fn reread(&self, players: &[PlayerId]) {
        let here: Vec<PlayerId> = {
            let known = self.players();
            players
                .iter()
                .copied()
                .filter(|player| known.contains_key(player))
                .collect()
        };
        self.changes.add(here);
    }

    /// Announces to all nodes, this one included, that the party of these players changed.
    fn announce(&self, players: Vec<PlayerId>) {
        self.reread(&players);
        let news = PlayersNews { players };
        // A node that does not get this reads the parties of its players again within seconds.
        let _ = self.context.cluster().broadcast(GROUP, &peer::encode(&news));
    }

    /// Serves a request of a session. Returns the answer, or none if it was sent already.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) async fn request(
        self: Arc<Self>,
        session: Arc<Session>,
        id: Option<i64>,
        request: PartyRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        let party = match request {
            PartyRequest::Create => self.create(&session).await?,
            PartyRequest::Join { code } => self.join(&session, &code).await?,
            PartyRequest::Leave => {
                let left = self.context.store().leave_party(session.player()).await;
                let left = left.map_err(|error| unavailable(&error))?.ok_or_else(not_in_one)?;
                self.left(&left);
                left.party
            }
            PartyRequest::Kick { player } => self.kick(&session, &player).await?,
        };
        // The version in the answer is not pushed as well.
        self.set_sent(&session, &party);
        session.send(id, &ServerMessage::Party(state_of(&party)));
        self.announce(party.members.iter().map(|member| member.player).collect());
        Ok(None)
    }

    async fn create(&self, session: &Session) -> Result<PartyRow, Refusal> {
        for _ in 0..CODES_TRIED {
            let id = PartyId::from_parts(self.context.unix_ms(), rand::random());
            let (store, player) = (self.context.store(), session.player());
            let created = store
                .create_party(id, &new_code(rand::random()), player, &session.current_name())
                .await;
            if let Some(party) = created.map_err(|error| unavailable(&error))? {
                return Ok(party);
            }
        }
        Err(Refusal::new(ErrorCode::Unavailable, "no code is free"))
    }

    async fn join(&self, session: &Session, code: &str) -> Result<PartyRow, Refusal> {
        let (store, player) = (self.context.store(), session.player());
        let joined = store
            .join_party(code, player, &session.current_name(), MEMBERS_MAX)
            .await;
        match joined.map_err(|error| unavailable(&error))? {
            PartyOutcome::Joined { party, left } => {
                if let Some(left) = left {
                    self.left(&left);
                }
                self.matchmaker
                    .announce(&Vec::from_iter(party.members.iter().map(|member| member.player)));
                Ok(party)
            }
            PartyOutcome::NotFound => Err(Refusal::new(ErrorCode::PartyNotFound, "no party has that code")),
            PartyOutcome::Full => {
                Err(Refusal::new(ErrorCode::PartyFull, "the party is full").with("members_max", MEMBERS_MAX))
            }
        }
    }

    async fn kick(&self, session: &Session, player: &str) -> Result<PartyRow, Refusal> {
        let own = self.context.store().parties_of(&[session.player()]).await;
        let own = own.map_err(|error| unavailable(&error))?.into_iter().next();
        let own = own.ok_or_else(not_in_one)?;
        if own.leader != session.player() {
            return Err(Refusal::new(
                ErrorCode::Forbidden,
                "only the party's leader takes players out of it",
            ));
        }
        let nobody = || Refusal::new(ErrorCode::PartyNotFound, "that player is not in the party");
        let player: PlayerId = player.parse().map_err(|_| nobody())?;
        let left = self.context.store().kick_from_party(own.id, player).await;
        let left = left.map_err(|error| unavailable(&error))?.ok_or_else(nobody)?;
        self.left(&left);
        Ok(left.party)
    }

    /// Announces that a player has left a party, and that the party's tickets are gone.
    fn left(&self, left: &LeftParty) {
        self.announce(left.players.clone());
        self.matchmaker.announce(&left.players);
    }

    fn set_sent(&self, session: &Session, party: &PartyRow) {
        let mut players = self.players();
        if let Some(known) = players.get_mut(&session.player())
            && let Some(sent) = known.sessions.get_mut(&session.id())
        {
            *sent = Some((party.id, party.version));
            // A player who is taken out again before the next reading must still be sent that.
            if party.has(session.player()) {
                known.party = Some(party.clone());
            }
        }
    }

    /// Reads the parties of the players here when they have changed, and reports these players as present. Runs until the node stops.
    async fn watch(self: Arc<Self>) {
        let mut report_at = beat::within(REPORT_EVERY).deadline();
        let mut sweep_at = Instant::now() + SWEEP_EVERY;
        let mut losses = self.context.store().losses();
        loop {
            tokio::select! {
                () = self.changes.changed() => tokio::time::sleep(GATHER_FOR).await,
                () = tokio::time::sleep_until(report_at) => {}
                Ok(()) = losses.changed() => self.forget_versions(),
            }
            let players = self.changes.take(PLAYERS_MAX);
            let mut store_failed = |error: &StoreError| {
                tracing::debug!(
                    error = error as &dyn std::error::Error,
                    "the store is away: parties were not read"
                );
                // Other nodes could not report their players either: they get the time for it before anybody counts as gone.
                sweep_at = Instant::now() + SWEEP_EVERY;
            };
            if Instant::now() >= report_at {
                report_at = beat::within(REPORT_EVERY).deadline();
                if let Err(error) = self.report_members().await {
                    store_failed(&error);
                }
            }
            let read = retry::while_needed(
                || Instant::now() < report_at,
                || self.read_parties(&players),
                &mut store_failed,
            );
            match read.await {
                Ok(Some(())) => {}
                // The next report is due, and comes first.
                Ok(None) => self.changes.add(players),
                Err(_) => self.read_singly(&players).await,
            }
            if Instant::now() >= sweep_at && self.matchmaker.paused_ms_ago().is_none() {
                sweep_at = Instant::now() + SWEEP_EVERY;
                self.sweep().await;
            }
        }
    }

    /// Makes every session receive its party again, whatever version it was sent. Called after the database has lost writes.
    fn forget_versions(&self) {
        let mut players = self.players();
        for (_, version) in players
            .values_mut()
            .flat_map(|known| known.sessions.values_mut())
            .flatten()
        {
            *version = 0;
        }
        self.changes.add(players.keys().copied());
    }

    /// Reports the members with a session here as present, and has their parties read.
    async fn report_members(&self) -> Result<(), StoreError> {
        let members: Vec<PlayerId> = {
            let players = self.players();
            let members = players.iter().filter(|(_, known)| known.party.is_some());
            members.map(|(player, _)| *player).collect()
        };
        for members in members.chunks(PLAYERS_MAX) {
            self.context.store().see_party_members(members).await?;
        }
        self.changes.add(members);
        Ok(())
    }

    /// Removes players from their parties who have had no session for too long.
    async fn sweep(&self) {
        match self.context.store().sweep_parties(UNSEEN_FOR_MS).await {
            Ok(swept) => swept.iter().for_each(|left| self.left(left)),
            Err(error) => tracing::debug!(
                error = &error as &dyn std::error::Error,
                "the store is away: parties were not read"
            ),
        }
    }

    /// Reads each player's party separately, after a batch failed because one player's row cannot be read.
    async fn read_singly(&self, players: &[PlayerId]) {
        for player in players {
            if let Err(error) = self.read_parties(&[*player]).await {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(%player, error, "the party of a player cannot be read");
            }
        }
    }

    /// Reads the parties of these players, and sends their sessions what is new.
    async fn read_parties(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        if players.is_empty() {
            return Ok(());
        }
        let parties = self.context.store().parties_of(players).await?;
        for player in players {
            let party = match parties.iter().find(|party| party.has(*player)) {
                Some(party) => Some(party.clone()),
                None => self.left_behind(*player).await?,
            };
            self.update(*player, party);
        }
        self.part_blocked(&parties).await
    }

    /// Removes one player from each of these parties in which a member blocks another. The party is then read again.
    async fn part_blocked(&self, parties: &[PartyRow]) -> Result<(), StoreError> {
        let members = parties
            .iter()
            .filter(|party| party.members.len() > 1)
            .flat_map(|party| &party.members);
        let members: Vec<PlayerId> = members.map(|member| member.player).collect();
        let blocks = self.context.store().blocks_among(&members).await?;
        for party in parties {
            if let Some(player) = must_leave(party, &blocks)
                && let Some(left) = self.context.store().kick_from_party(party.id, player).await?
            {
                self.context.metrics().blocks_enforced.inc();
                self.left(&left);
            }
        }
        Ok(())
    }

    /// The present state of the party that a player was in and has left; none if they were in none.
    async fn left_behind(&self, player: PlayerId) -> Result<Option<PartyRow>, StoreError> {
        let was = self.players().get(&player).and_then(|known| known.party.clone());
        let Some(was) = was else { return Ok(None) };
        let now = self.context.store().find_party(&was.id.to_string()).await?;
        Ok(Some(now.unwrap_or(PartyRow {
            members: Vec::new(),
            version: was.version + 1,
            ..was
        })))
    }

    /// Stores a player's party as it was just read, and sends it to the sessions that do not have this version.
    fn update(&self, player: PlayerId, party: Option<PartyRow>) {
        let mut news = Vec::new();
        {
            let mut players = self.players();
            let Some(known) = players.get_mut(&player) else { return };
            if let Some(party) = &party {
                for (session, sent) in &mut known.sessions {
                    let is_news = match sent {
                        // A session that was sent no party yet gets only one that its player is in.
                        None => party.has(player),
                        Some((id, version)) if *id == party.id => *version < party.version,
                        Some(_) => party.has(player),
                    };
                    if is_news {
                        *sent = Some((party.id, party.version));
                        news.push(*session);
                    }
                }
            }
            known.party = party.clone().filter(|party| party.has(player));
        }
        if let Some(party) = party.filter(|_| !news.is_empty()) {
            let message = ServerMessage::Party(state_of(&party));
            let sessions = self.sessions.of_player(player);
            for session in sessions.iter().filter(|session| news.contains(&session.id())) {
                session.send(None, &message);
            }
        }
    }
}

/// Chooses who must leave a party in which one member blocks another: a player whom the leader blocks, or else the blocker. So only the
/// leader can remove somebody by blocking them.
fn must_leave(party: &PartyRow, blocks: &[(PlayerId, PlayerId)]) -> Option<PlayerId> {
    let mut within = blocks
        .iter()
        .filter(|(blocker, blocked)| party.has(*blocker) && party.has(*blocked));
    let by_leader = within.clone().find(|(blocker, _)| *blocker == party.leader);
    by_leader
        .map(|(_, blocked)| *blocked)
        .or_else(|| within.next().map(|(blocker, _)| *blocker))
}

fn state_of(party: &PartyRow) -> PartyState {
    PartyState {
        party: party.id,
        code: party.code.clone(),
        leader: party.leader,
        members: party.members.iter().map(|member| member.player).collect(),
    }
}

fn not_in_one() -> Refusal {
    Refusal::new(ErrorCode::PartyNotFound, "the player is in no party")
}

fn new_code(random: u64) -> String {
    let letter = |place: usize| char::from(CODE_ALPHABET[(random >> (place * 5)) as usize % CODE_ALPHABET.len()]);
    (0..CODE_LEN).map(letter).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leader_puts_a_player_out_by_a_block() {
        let [leader, ben, cid, outsider] = [3, 1, 2, 4].map(PlayerId::from_u128);
        let member = |player| rookery_store::PartyMember {
            player,
            name: String::new(),
        };
        let party = PartyRow {
            id: PartyId::from_u128(1),
            code: new_code(0),
            leader,
            version: 1,
            members: [leader, ben, cid].map(member).to_vec(),
        };
        assert_eq!(must_leave(&party, &[(ben, outsider), (outsider, cid)]), None);
        assert_eq!(must_leave(&party, &[(ben, cid)]), Some(ben));
        assert_eq!(must_leave(&party, &[(ben, leader)]), Some(ben));
        assert_eq!(must_leave(&party, &[(ben, cid), (leader, cid)]), Some(cid));
    }

    #[test]
    fn codes_are_short_and_use_what_can_be_read_aloud() {
        assert_eq!(new_code(0), "AAAAAA");
        assert_eq!(new_code(u64::MAX), "999999");
        let code = new_code(0x1234_5678_9abc_def0);
        assert!(code.len() == CODE_LEN && code.bytes().all(|letter| CODE_ALPHABET.contains(&letter)));
    }
}
