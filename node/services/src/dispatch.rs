//! Holds all services of a node, and dispatches events to them: sessions and nodes that come and go, messages from other nodes' services,
//! and clients' requests.
//!
//! It contains no rules: each line below calls one service. A match's messages do not pass through services.

use std::sync::Arc;

use bytes::Bytes;
use rookery_backend::{Backend, Player};
use rookery_cluster::channels::CHAT;
use rookery_cluster::context::NodeContext;
use rookery_config::Service;
use rookery_gossip::Channel;
use rookery_protocol::client::{JoinRole, PlayerRequest, RelationRequest, Request, ServerMessage};
use rookery_protocol::peer::Down;
use rookery_protocol::peer::admission::GateVerdict;
use rookery_protocol::{MatchId, NodeLife, NodeName};
use rookery_session::Session;
use rookery_session::link::SeatRequest;
use rookery_session::listener::{GateQuestion, Listener};
use rookery_session::services::{Entering, GateAnswer, SessionServices};
use rookery_watching::Watching;

use super::chat::Chat;
use super::content::Content;
use super::matchmaker::Matchmaker;
use super::names::Names;
use super::party::Parties;
use super::presence::Presence;
use super::social::Social;
use super::storage::PlayerStorage;
use super::worlds::Worlds;

/// All services of a node.
pub struct Services {
    pub context: Arc<NodeContext>,
    pub presence: Arc<Presence>,
    pub chat: Arc<Chat>,
    pub worlds: Arc<Worlds>,
    pub matchmaker: Arc<Matchmaker>,
    pub parties: Arc<Parties>,
    pub names: Arc<Names>,
    pub social: Arc<Social>,
    pub content: Arc<Content>,
    pub storage: Arc<PlayerStorage>,
    pub backend: Arc<Backend>,
    pub watching: Arc<Watching>,
}

impl Services {
    /// Tells the services that there is a new connection to a node. Messages sent over the old one may be lost.
    pub fn link_connected(&self, node: &NodeName) {
        self.chat.link_broken(node);
    }

    /// Tells the services that the last messages sent to a node on this channel may be lost.
    pub fn link_lost(&self, node: &NodeName, channel: Channel) {
        if channel == CHAT {
            self.chat.link_broken(node);
        }
    }

    /// Tells the services that a channel to a node, which was full, accepts messages again.
    pub fn link_writable(&self, node: &NodeName, channel: Channel) {
        if channel == CHAT {
            self.chat.link_writable(node);
        }
    }

    /// Passes a message that another node broadcast to a group on to the service that uses that group.
    pub fn broadcast(&self, group: &str, bytes: &Bytes) {
        match group {
            super::content::GROUP => self.content.announced(bytes),
            super::matchmaker::GROUP => self.matchmaker.announced(bytes),
            super::matchmaker::vacancies::GROUP => self.matchmaker.vacancies_announced(bytes),
            super::party::GROUP => self.parties.announced(bytes),
            super::social::GROUP => self.social.announced(bytes),
            _ => {}
        }
        self.worlds.broadcast(group);
    }
}

impl SessionServices for Services {
    fn opening(&self, session: &Arc<Session>, channels: Vec<(String, u64)>) {
        if self.context.check_service(Service::Chat).is_ok() {
            self.chat.session_opening(session, channels);
        }
    }

    fn opened(&self, session: &Arc<Session>) {
        self.matchmaker.session_opened(session);
        self.parties.session_opened(session);
        self.chat.session_opened(session);
        self.presence.session_opened(session);
        self.social.session_opened(session);
    }

    fn closed(&self, session: &Session) {
        self.matchmaker.session_closed(session);
        self.parties.session_closed(session);
        self.chat.session_closed(session);
        self.presence.session_closed(session);
        self.social.session_closed(session);
        self.watching.session_closed(session);
    }

    fn enter_zone(&self, request: SeatRequest<Session>, match_id: MatchId, zone: String) -> Entering {
        let (worlds, backend) = (Arc::clone(&self.worlds), Arc::clone(&self.backend));
        Box::pin(async move { worlds.enter_zone(&backend, request, match_id, &zone).await })
    }

    fn gate_join(&self, session: Arc<Session>, question: GateQuestion) -> GateAnswer {
        let (backend, matchmaker) = (Arc::clone(&self.backend), Arc::clone(&self.matchmaker));
        let (match_id, role) = (question.join.match_id, question.role);
        Box::pin(async move {
            let verdict = backend.gate_join(&session, question).await?;
            if let (GateVerdict::Refused { .. }, JoinRole::Player) = (&verdict, role) {
                // The player loses their reservation, so their ticket is used up as by a seat.
                matchmaker.seated(session.player(), match_id);
            }
            Ok(verdict)
        })
    }

    fn seated(&self, session: &Session, match_id: MatchId) {
        self.matchmaker.seated(session.player(), match_id);
    }

    fn seated_in_public(&self, session: &Session, match_id: MatchId) {
        self.presence.seated(session, match_id);
    }

    fn match_left(&self, session: &Session, match_id: MatchId) {
        self.chat.match_left(session, match_id);
        self.presence.left(session, match_id);
    }

    fn down(&self, from: &NodeLife, message: Down) {
        self.watching.down(from, message);
    }

    fn node_gone(&self, node: &NodeLife) {
        self.chat.node_gone(node);
    }

    fn request(&self, session: &Arc<Session>, id: Option<i64>, request: Request) {
        if let Some(Err(refusal)) = service_of(&request).map(|service| self.context.check_service(service)) {
            return session.refuse(id, refusal);
        }
        match request {
            Request::Queue(mut request) => {
                let (service, backend) = (Arc::clone(&self.matchmaker), Arc::clone(&self.backend));
                let held = session.held_matches();
                session.run_in_background(id, |_, session| async move {
                    let exists = service.check_queue(&request).await;
                    if service.lead_back(&session, id, &held, &request).await? {
                        return Ok(None);
                    }
                    exists?;
                    backend.gate_ticket(&session, &mut request).await?;
                    service.request(session, id, request).await
                });
            }
            Request::Party(request) => {
                let service = Arc::clone(&self.parties);
                session.run_in_background(id, |_, session| service.request(session, id, request));
            }
            Request::Channel(request) => self.chat.request(session, id, request),
            Request::Presence(request) => {
                let service = Arc::clone(&self.presence);
                session.run_in_background(id, |_, session| service.request(session, id, request));
            }
            Request::Storage(request) => {
                let service = Arc::clone(&self.storage);
                session.run_in_background(id, |_, session| service.request(session, id, request));
            }
            Request::World(request) => {
                let (service, backend) = (Arc::clone(&self.worlds), Arc::clone(&self.backend));
                session.run_in_background(id, |_, session| service.request(backend, session, id, request));
            }
            Request::Function(request) => {
                session.run_in_background(id, |_, session| self.backend.serve_function(&session, request));
            }
            Request::Module(request) => {
                let matches = Arc::clone(self.backend.matches());
                session.run_in_background(id, |_, _| async move { matches.list_mods(request).await.map(Some) });
            }
            Request::Counter(request) => {
                let service = Arc::clone(&self.backend);
                session.run_in_background(id, |_, session| service.serve_counters(session, request));
            }
            Request::Leaderboard(request) => {
                let (backend, player) = (Arc::clone(&self.backend), session.player());
                session.run_in_background(id, |_, _| async move {
                    backend.leaderboards.serve(player, request).await.map(Some)
                });
            }

            Request::Player(PlayerRequest::Current) => {
                let service = Arc::clone(&self.matchmaker);
                session.run_in_background(id, |_, session| async move {
                    Ok(Some(ServerMessage::Player(service.places(&session).await?)))
                });
            }
            Request::Player(request) => {
                let service = Arc::clone(&self.names);
                session.run_in_background(id, |_, session| service.request(session, request));
            }
            Request::Relation(request) => {
                let (service, backend) = (Arc::clone(&self.social), Arc::clone(&self.backend));
                session.run_in_background(id, |_, session| async move {
                    if let RelationRequest::GroupCreate { name, .. } = &request {
                        backend.gate_name(Some(Player::of(&session)), "group", name).await?;
                    }
                    service.relation_request(session, request).await
                });
            }
            Request::Notification(request) => {
                let service = Arc::clone(&self.social);
                session.run_in_background(id, |_, session| service.notification_request(session, request));
            }
            Request::Watch(request) => {
                let service = Arc::clone(&self.watching);
                session.run_in_background(id, |_, session| service.watch(session, id, request));
            }
            Request::Replay(request) => {
                let service = Arc::clone(&self.watching);
                session.run_in_background(id, |_, session| service.replay(session, id, request));
            }
            Request::Region(_) => session.send(id, &self.matchmaker.regions()),
            Request::SessionOpen(_)
            | Request::SessionPing { .. }
            | Request::SessionClose
            | Request::MatchCreate { .. }
            | Request::MatchQuick { .. }
            | Request::MatchList { .. }
            | Request::MatchJoin { .. }
            | Request::MatchAbort { .. }
            | Request::MatchLeave { .. }
            | Request::MatchMine { .. }
            | Request::MatchDetach { .. }
            | Request::MatchSend { .. } => unreachable!("the session serves these itself"),
        }
    }
}

/// The service that serves a client's request; none for requests about matches and the session.
fn service_of(request: &Request) -> Option<Service> {
    match request {
        Request::Queue(_) => Some(Service::Matchmaker),
        Request::Party(_) => Some(Service::Parties),
        Request::Channel(_) => Some(Service::Chat),
        Request::Presence(_) => Some(Service::Presence),
        Request::Storage(_) => Some(Service::Storage),
        Request::World(_) => Some(Service::Worlds),
        Request::Function(_)
        | Request::Counter(_)
        | Request::Leaderboard(_)
        | Request::Player(_)
        | Request::Relation(_)
        | Request::Notification(_)
        | Request::Region(_)
        | Request::Module(_)
        | Request::Watch(_)
        | Request::Replay(_)
        | Request::SessionOpen(_)
        | Request::SessionPing { .. }
        | Request::SessionClose
        | Request::MatchCreate { .. }
        | Request::MatchQuick { .. }
        | Request::MatchList { .. }
        | Request::MatchJoin { .. }
        | Request::MatchAbort { .. }
        | Request::MatchLeave { .. }
        | Request::MatchMine { .. }
        | Request::MatchDetach { .. }
        | Request::MatchSend { .. } => None,
    }
}
