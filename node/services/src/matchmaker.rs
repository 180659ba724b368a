//! The matchmaker: players join a queue with a ticket, and are matched with others.
//!
//! A ticket is a row in the store and belongs to its player. Any node takes tickets, and the node
//! that holds a queue's lease forms its matches. Everything that must survive is in the store:
//! when a node dies, another one takes the lease within seconds and continues from the rows.
//!
//! This file serves clients' requests. Parts marked * do no IO. `form`* finds matches in a pool of tickets, and `worker` runs it
//! for one queue and claims the tickets. `formers` keeps the queues' leases. `watch` reads the rows of the players here, and
//! `notifications`* decides what their sessions are sent. `absent` and `seat` handle players who leave.
//! `pool` adds ratings and blocks to tickets, and `regions`* says where they may play. `vacancies` and `backfill` are the two sides of
//! sending players to a running match. `coming_back` finds a player's existing seats and tickets. `queues` follows the game's settings, and
//! `closing` expires the tickets that a change of settings makes unmatchable.

mod absent;
mod backfill;
mod closing;
mod coming_back;
pub mod form;
mod formers;
pub mod notifications;
mod pool;
pub mod property;
mod queues;
pub mod regions;
mod seat;
pub mod vacancies;
pub mod view;
mod watch;
mod worker;

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use rookery_base::metrics::QueueMetrics;
use rookery_boxed::boxed;
use rookery_cluster::context::NodeContext;
use rookery_cluster::member::LocalMember;
use rookery_cluster::peers::Peers;
use rookery_config as config;
use rookery_config::Timing;
use rookery_hosting::matches::Matches;
use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{QueueMessage, QueueRequest, Region, RegionMessage, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{self, PlayersNews};
use rookery_protocol::{MatchId, PlayerId, TicketId};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_session::registry::Sessions;
use rookery_store::{NewTicket, NewTickets, PartyRow, QueueOutcome, TicketStatus};

use self::form::{Rules, Skill};
use self::formers::Formers;
use self::notifications::Notifications;
use self::property::{Properties, PropertyError, Query};
use self::queues::Queues;
use self::regions::{Position, RttRule};
use self::vacancies::Announced;
use self::view::{QueueView, QueuesView};
use crate::changes::Changes;

/// The name of the broadcast group of the nodes that serve queues. Ticket changes are announced to it.
pub const GROUP: &str = "tickets";

/// The most player ids in one announcement to other nodes. 500 of them are 14 KB.
const NEWS_MAX: usize = 500;

/// The dependencies with which the matchmaker is started.
pub struct MatchmakerParts {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub peers: Peers,
    pub matches: Arc<Matches>,
    pub sessions: Arc<Sessions>,
}

/// The matchmaker on this node.
pub struct Matchmaker {
    context: Arc<NodeContext>,
    member: Arc<LocalMember>,
    peers: Peers,
    matches: Arc<Matches>,
    sessions: Arc<Sessions>,
    queues: Mutex<Queues>,
    formers: Formers,
    notifications: Mutex<Notifications>,
    changes: Changes,
    /// Players who have taken their seat in a formed match, and whose tickets are still to be deleted from the database. There is at most
    /// one entry for each seat on this node.
    used_tickets: Mutex<Vec<(PlayerId, MatchId)>>,
    /// Players who have closed their last session on this node, and are still to be marked absent in the database.
    absent: Mutex<Vec<PlayerId>>,
    announced: Mutex<Announced>,
}

/// A configured queue.
struct Queue {
    name: String,
    module: String,
    rules: Rules,
    /// The leaderboard from which players' skill ratings are read, if any.
    board: Option<String>,
    is_open: bool,
    rtt: RttRule,
    waiting_max: u64,
    expires_ms: u64,
    reserve_ms: u64,
    metrics: QueueMetrics,
}

impl Queue {
    fn of(context: &NodeContext, name: &str, queue: &config::Queue) -> Self {
        let skill = &queue.skill;
        Self {
            name: name.to_owned(),
            module: queue.module.clone().unwrap_or_default(),
            rules: Rules {
                min_players: queue.min_players as usize,
                max_players: queue.max_players as usize,
                teams: queue.teams as usize,
                match_on: queue.match_on.clone(),
                skill: skill.holder().map(|property| Skill {
                    property: property.to_owned(),
                    window: skill.window.unwrap_or(0.0),
                    widen: skill.widen.unwrap_or(0.0),
                    every_ms: skill.every.map_or(0, |every| every.as_millis() as u64),
                }),
                fill_for_ms: queue.fill_for.as_millis() as u64,
            },
            board: skill.board.clone(),
            is_open: queue.open,
            rtt: RttRule {
                limit_ms: queue.rtt.limit.as_millis() as u64,
                widen_ms: queue.rtt.widen.as_millis() as u64,
                every_ms: queue.rtt.every.as_millis() as u64,
            },
            waiting_max: u64::from(queue.max_waiting),
            expires_ms: queue.expires.as_millis() as u64,
            reserve_ms: context.config().queues.reserve.as_millis() as u64,
            metrics: context.metrics().queue(name),
        }
    }

    /// The name of this queue's lease. The node that holds it forms the queue's matches.
    fn lease(&self) -> String {
        lease_of(&self.name)
    }
}

#[boxed]
impl Matchmaker {
    /// Starts to serve the queues of the game's settings, and to follow their changes.
    pub fn start(parts: MatchmakerParts) -> Arc<Self> {
        let MatchmakerParts {
            context,
            member,
            peers,
            matches,
            sessions,
        } = parts;
        let matchmaker = Arc::new(Self {
            context,
            member,
            peers,
            matches,
            sessions,
            queues: Mutex::default(),
            formers: Formers::default(),
            notifications: Mutex::default(),
            changes: Changes::default(),
            used_tickets: Mutex::default(),
            absent: Mutex::default(),
            announced: Mutex::default(),
        });
        matchmaker.apply_settings();
        matchmaker.context.spawn(Arc::clone(&matchmaker).follow_settings());
        matchmaker
    }

    fn timing(&self) -> Timing {
        self.context.config().timing()
    }

    fn notifications(&self) -> MutexGuard<'_, Notifications> {
        self.notifications.lock()
    }

    fn used_tickets(&self) -> MutexGuard<'_, Vec<(PlayerId, MatchId)>> {
        self.used_tickets.lock()
    }

    /// Registers a newly opened session, which is then sent the state of its player's tickets.
    pub(crate) fn session_opened(&self, session: &Session) {
        if self.is_serving() {
            self.notifications().opened(session.player(), session.id());
            self.changes.add([session.player()]);
        }
    }

    /// Unregisters a session whose socket has closed. Its player's tickets stay in their queues. If the client or an operator closed the
    /// session, they are not matched until the player is back.
    pub(crate) fn session_closed(self: &Arc<Self>, session: &Session) {
        if self.is_serving() {
            self.notifications().closed(session.player(), session.id());
            if session.outbox().is_closed_by_client() || session.outbox().is_closed_by_operator() {
                self.mark_absent(session.player());
            }
        }
    }

    /// A player took a seat in a match here. If the match was formed with their ticket, the ticket is deleted.
    pub(crate) fn seated(&self, player: PlayerId, match_id: MatchId) {
        if self.is_serving() && self.notifications().seated(player, match_id) {
            self.used_tickets().push((player, match_id));
            self.changes.add([player]);
        }
    }

    /// Handles another node's announcement that some players' tickets have changed.
    pub(crate) fn announced(&self, bytes: &bytes::Bytes) {
        match peer::decode::<PlayersNews>(bytes) {
            Ok(news) => self.reread(&news.players),
            Err(_) => self.context.metrics().peer_undecodable.inc(),
        }
    }

    /// Announces to all nodes, this one included, that the tickets of these players changed.
    pub(crate) fn announce(&self, players: &[PlayerId]) {
        if !self.is_serving() {
            return;
        }
        self.reread(players);
        for players in players.chunks(NEWS_MAX) {
            let news = PlayersNews {
                players: players.to_vec(),
            };
            // A node that does not get this reads the rows of its players again within seconds.
            let _ = self.context.cluster().broadcast(GROUP, &peer::encode(&news));
        }
    }

    fn reread(&self, players: &[PlayerId]) {
        if !players.is_empty() {
            self.formers.wake();
        }
        let here: Vec<PlayerId> = {
            let notifications = self.notifications();
            let is_here = |player: &PlayerId| notifications.has(*player);
            players.iter().copied().filter(is_here).collect()
        };
        self.changes.add(here);
    }

    /// Serves a request of a session. Returns the answer, or none if it was sent already.
    ///
    /// # Errors
    /// The refusal that the client gets.
    pub(crate) async fn request(
        self: Arc<Self>,
        session: Arc<Session>,
        id: Option<i64>,
        request: QueueRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        match request {
            QueueRequest::Join {
                queue,
                properties,
                query,
                party,
                rtt,
                resume,
            } => {
                let fields = JoinFields {
                    queue,
                    properties,
                    query,
                    party,
                    rtt,
                    resume,
                };
                self.join(&session, id, fields).await.map(|()| None)
            }
            QueueRequest::Leave { ticket } => self.leave(session.player(), &ticket).await.map(Some),
            QueueRequest::Status { ticket } => self.status(session.player(), &ticket).await.map(Some),
        }
    }

    /// Puts a session's player, or their party, into a queue. Pushes about the ticket come after the answer.
    async fn join(
        self: &Arc<Self>,
        session: &Arc<Session>,
        id: Option<i64>,
        fields: JoinFields,
    ) -> Result<(), Refusal> {
        self.notifications().joining(session.player(), session.id());
        let resume = fields.resume;
        let joined = self.enter(session, fields).await;
        if let (true, Err(refusal)) = (resume, &joined)
            && let Some(ticket) = refusal
                .details
                .get("ticket")
                .and_then(|ticket| ticket.as_str()?.parse().ok())
        {
            self.resume_ticket(session, id, ticket);
            return Ok(());
        }
        let ticket = joined.as_ref().ok().map(|entered| entered.ticket);
        if let Ok(Entered { ticket, absent, .. }) = &joined {
            let (ticket, absent) = (*ticket, absent.clone());
            session.send(id, &ServerMessage::Queue(QueueMessage::Joined { ticket, absent }));
        }
        self.notifications().answered(session.player(), session.id(), ticket);
        // Also after a refusal: no ticket was read for the session meanwhile, and a request that the store answered too late may have left one.
        self.changes.add([session.player()]);
        let players = joined?.players;
        if session.outbox().is_closed_by_client() {
            self.mark_absent(session.player());
        }
        if players.len() > 1 || self.formers.may_rest() {
            self.announce(&players);
        }
        Ok(())
    }

    async fn enter(&self, session: &Arc<Session>, fields: JoinFields) -> Result<Entered, Refusal> {
        let queue = &self
            .queue(&fields.queue)
            .ok_or_else(|| queues::unknown(&fields.queue))?;
        queue.check(&fields)?;
        // The version that came with the queue may not be compiled yet. The ticket then waits for it.
        let published = self.matches.modules().resolve_newest(&queue.module).await?;
        if (published.manifest.max_players as usize) < queue.rules.max_players {
            let message = format!("matches of {} take fewer players than the queue forms", queue.module);
            return Err(
                Refusal::new(ErrorCode::ModuleInvalid, message).with("max_players", published.manifest.max_players)
            );
        }
        self.matches
            .check_sleepers(session.player(), &published.manifest)
            .await?;
        let properties = self.own_properties(queue, session.player(), &fields.properties).await?;
        let ticket_of = |player, name: &str| NewTicket {
            id: TicketId::from_parts(self.context.unix_ms(), rand::random()),
            player,
            name: name.to_owned(),
        };
        let (party, players) = match fields.party {
            None => (None, vec![ticket_of(session.player(), &session.current_name())]),
            Some(party) => {
                let found = self.context.store().find_party(&party).await;
                let found = found.map_err(|error| unavailable(&error))?;
                let party = queue.admit(found, session.player())?;
                let players = party
                    .members
                    .iter()
                    .map(|member| ticket_of(member.player, &member.name));
                (Some(party.id), players.collect())
            }
        };
        let ids: Vec<(PlayerId, TicketId)> = players.iter().map(|ticket| (ticket.player, ticket.id)).collect();
        let position = Position::stated(self.member.region(), &fields.rtt, |region| {
            self.member.has_region(region)
        });
        let new = NewTickets {
            queue: queue.name.clone(),
            party,
            properties,
            query: fields.query,
            regions: position.stored(),
            players,
            waiting_max: queue.waiting_max,
            expires_ms: queue.expires_ms,
        };
        let outcome = self.add_tickets(new).await;
        match outcome.map_err(|error| unavailable(&error))? {
            QueueOutcome::Joined => {
                let own = ids.iter().find(|(player, _)| *player == session.player());
                let (_, ticket) = own.ok_or_else(|| Refusal::new(ErrorCode::Internal, "the player has no ticket"))?;
                let absent = match party {
                    // The party waits in any case. The list is only for information, so an error is ignored.
                    Some(party) => {
                        self.context
                            .store()
                            .absent_members(party, self.timing().seen_within_ms)
                            .await
                    }
                    None => Ok(Vec::new()),
                };
                Ok(Entered {
                    ticket: *ticket,
                    players: ids.iter().map(|(player, _)| *player).collect(),
                    absent: absent.unwrap_or_default(),
                })
            }
            QueueOutcome::AlreadyWaiting { player, ticket } if player == session.player() => {
                Err(coming_back::has_ticket(ticket))
            }
            QueueOutcome::AlreadyWaiting { player, .. } => Err(Refusal::new(
                ErrorCode::QueueAlreadyWaiting,
                "somebody of the party has a ticket in this queue",
            )
            .with("player", player.to_string())),
            QueueOutcome::Full => {
                let message = "as many wait in this queue as may";
                Err(Refusal::new(ErrorCode::QueueFull, message).with("max_waiting", queue.waiting_max))
            }
        }
    }

    /// Returns a player's ticket properties with their rating added, if the queue has a leaderboard. The node that forms the matches later
    /// re-reads each member's rating.
    async fn own_properties(&self, queue: &Queue, player: PlayerId, stated: &str) -> Result<String, Refusal> {
        let rated = self.with_ratings(queue, &[(player, stated)]).await;
        let rated = rated.map_err(|error| unavailable(&error))?;
        rated.and_then(|mut rated| rated.pop()).ok_or_else(|| {
            let board = queue.board.as_deref().unwrap_or_default();
            let message = format!(
                "the queue reads the leaderboard {board}, which {} does not declare",
                queue.module
            );
            Refusal::new(ErrorCode::ModuleInvalid, message)
        })
    }

    async fn leave(&self, player: PlayerId, ticket: &str) -> Result<ServerMessage, Refusal> {
        let ticket: TicketId = ticket.parse().map_err(|_| no_ticket())?;
        let left = self.context.store().leave_queue(ticket, player).await;
        let (players, matched) = left.map_err(|error| unavailable(&error))?.ok_or_else(no_ticket)?;
        self.notifications().left(player, ticket);
        self.announce(&players);
        if let Some(match_id) = matched {
            self.context.spawn(seat::free(
                Arc::clone(&self.context),
                self.peers.clone(),
                match_id,
                player,
            ));
        }
        Ok(ServerMessage::Queue(QueueMessage::Left { ticket }))
    }

    async fn status(self: &Arc<Self>, player: PlayerId, ticket: &str) -> Result<ServerMessage, Refusal> {
        let ticket: TicketId = ticket.parse().map_err(|_| no_ticket())?;
        let mut row = self.context.store().read_ticket(ticket, player).await;
        // All nodes may have stopped before they had closed a removed queue. Clients ask for their tickets when they reconnect.
        if let Ok(Some(found)) = &row
            && found.standing == TicketStatus::Waiting
            && self.queue(&found.queue).is_none()
        {
            let ended = self.end_tickets_of_removed(&found.queue).await;
            ended.map_err(|error| unavailable(&error))?;
            row = self.context.store().read_ticket(ticket, player).await;
        }
        let row = row.map_err(|error| unavailable(&error))?.ok_or_else(no_ticket)?;
        Ok(ServerMessage::Queue(notifications::state_of(&row)))
    }

    /// The answer to `region.list`.
    pub(crate) fn regions(&self) -> ServerMessage {
        let regions = self.member.regions().into_iter();
        let regions = regions.map(|(region, nodes)| Region { region, nodes }).collect();
        ServerMessage::Region(RegionMessage::Listed { regions })
    }

    /// The configured queues, for operators.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn view(&self) -> Result<QueuesView, Refusal> {
        self.context.catch_up_game_settings().await;
        let depths = self.context.store().queue_depths().await;
        let depths = depths.map_err(|error| unavailable(&error))?;
        let mut queues = Vec::new();
        for name in self.context.game_settings().queues.keys() {
            let lease = self.context.store().read_lease(&lease_of(name)).await;
            let holder = lease
                .map_err(|error| unavailable(&error))?
                .and_then(|lease| lease.holder);
            let depth = depths.iter().find(|depth| depth.queue == *name);
            queues.push(QueueView {
                queue: name.clone(),
                waiting: depth.map_or(0, |depth| depth.waiting),
                oldest_ms: depth.map_or(0, |depth| depth.oldest_ms),
                former: holder.map(|holder| holder.name.to_string()),
            });
        }
        Ok(QueuesView { queues })
    }
}

/// Players who have just joined a queue.
struct Entered {
    /// The ticket of the player who asked.
    ticket: TicketId,
    players: Vec<PlayerId>,
    /// Players among them who are not connected.
    absent: Vec<PlayerId>,
}

/// The fields of `queue.join`.
struct JoinFields {
    queue: String,
    properties: String,
    query: String,
    party: Option<String>,
    rtt: Vec<(String, u32)>,
    resume: bool,
}

impl Queue {
    /// Checks the properties and the query of a ticket.
    fn check(&self, fields: &JoinFields) -> Result<(), Refusal> {
        let bad = |field: &str, error: PropertyError| {
            let message = format!("{field}: {error}");
            Refusal::new(ErrorCode::BadMessage, message)
        };
        let properties = Properties::read(&fields.properties).map_err(|error| bad("properties", error))?;
        Query::read(&fields.query).map_err(|error| bad("query", error))?;
        if let Some(skill) = &self.rules.skill
            && self.board.is_none()
            && properties.has(&skill.property)
            && properties.number(&skill.property).is_none()
        {
            let message = format!("properties: `{}` is not a number", skill.property);
            return Err(Refusal::new(ErrorCode::BadMessage, message));
        }
        Ok(())
    }

    /// Checks that this player may queue this party.
    fn admit(&self, party: Option<PartyRow>, player: PlayerId) -> Result<PartyRow, Refusal> {
        let Some(party) = party else {
            return Err(Refusal::new(ErrorCode::PartyNotFound, "there is no such party"));
        };
        if party.leader != player {
            return Err(Refusal::new(ErrorCode::Forbidden, "only the party's leader queues it"));
        }
        let members_max = self.rules.party_max();
        if party.members.len() > members_max {
            let message = "the party is larger than a team of this queue";
            return Err(Refusal::new(ErrorCode::PartyFull, message).with("members_max", members_max));
        }
        Ok(party)
    }
}

fn lease_of(queue: &str) -> String {
    format!("queue/{queue}")
}

fn no_ticket() -> Refusal {
    Refusal::new(ErrorCode::QueueUnknown, "the player has no such ticket")
}
