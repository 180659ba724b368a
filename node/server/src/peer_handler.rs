//! Dispatches what other nodes send to this one: match streams in both directions, directory, mail and chat messages, and requests.
//!
//! Bytes from other nodes are untrusted input. A message that cannot be decoded is dropped, counted and logged at debug
//! level. No message is trusted to name its sender: the mesh knows which node sent it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use rookery_admin::balance::task::Balancer;
use rookery_auth::Accounts;
use rookery_base::metrics::Metrics;
use rookery_base::wire::Wire;
use rookery_cluster::channels::{CHAT, DIRECTORY, DOWN, MAIL, MODULES_GROUP, RELAY, REPLICATION, SNAPSHOTS, UP};
use rookery_cluster::context::NodeContext;
use rookery_cluster::directory::ClusterDirectory;
use rookery_cluster::failover::Failover;
use rookery_cluster::member::{LocalMember, life_of};
use rookery_cluster::peers::AnswerPeers;
use rookery_cluster::relay::Relay;
use rookery_executor::executor::Listing;
use rookery_gossip::{BoxFuture, Channel, Inbound, LinkEvent, Peer};
use rookery_hosting::logs::Logs;
use rookery_hosting::mail::MailRouter;
use rookery_hosting::matches::Matches;
use rookery_hosting::recordings::recorder::Recorder;
use rookery_hosting::recordings::{self, Recordings};
use rookery_hosting::{moving, upgrading};
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::insight::PROFILE_MAX;
use rookery_protocol::peer::{self, Down, NodeSummary, PeerAnswer, PeerRequest, Up, Whereabouts};
use rookery_releases::Deployer;
use rookery_runtime::matches::event::EndReason;
use rookery_services::dispatch::Services;
use rookery_session::hub::Hub;

use crate::one_database::Admission;

/// The most matches in one answer to an operator's list.
const VIEWS_MAX: u32 = 1_000;

/// How long an operator's signal waits for a paused match. The requesting node times out after 3 s.
const SIGNAL_WITHIN: Duration = Duration::from_secs(2);

/// The parts of the node that handle messages and requests of other nodes.
pub(super) struct Receivers {
    pub context: Arc<NodeContext>,
    pub member: Arc<LocalMember>,
    pub directory: Arc<ClusterDirectory>,
    pub matches: Arc<Matches>,
    pub failover: Arc<Failover>,
    pub relay: Arc<Relay>,
    pub mail: Arc<MailRouter>,
    pub recordings: Arc<Recordings>,
    pub recorder: Arc<Recorder>,
    pub logs: Arc<Logs>,
    pub hub: Arc<Hub>,
    pub services: Arc<Services>,
    pub balancer: Arc<Balancer>,
    pub deployer: Arc<Deployer>,
}

/// Receives everything from the mesh. The mesh starts before the parts that handle its messages. Until [`PeerHandler::open`], requests
/// are refused with `not_ready` and messages are dropped, as if they had been sent before this node started.
pub(super) struct PeerHandler {
    metrics: Arc<Metrics>,
    admission: Arc<Admission>,
    node: OnceLock<Arc<Receivers>>,
    accounts: OnceLock<Arc<Accounts>>,
}

impl PeerHandler {
    pub(super) fn new(metrics: Arc<Metrics>, admission: Arc<Admission>) -> Self {
        Self {
            metrics,
            admission,
            node: OnceLock::new(),
            accounts: OnceLock::new(),
        }
    }

    /// Connects the mesh to the node's parts. Only the first call has an effect.
    pub(super) fn open(&self, node: Receivers) {
        self.node.get_or_init(|| Arc::new(node));
    }

    /// Starts forwarding bans and erasures from other nodes to `accounts`, which reads earlier ones from the database.
    pub(super) fn tell_of_access(&self, accounts: Arc<Accounts>) {
        self.accounts.get_or_init(|| accounts);
    }

    fn undecodable(&self, from: &Peer, what: &str) {
        self.metrics.peer_undecodable.inc();
        tracing::debug!(peer = %from.node, what, "a peer message does not decode");
    }
}

impl AnswerPeers for PeerHandler {
    fn answer(&self, request: PeerRequest) -> BoxFuture<'static, PeerAnswer> {
        match self.node.get() {
            Some(node) => Box::pin(answer(Arc::clone(node), self.accounts.get().cloned(), request)),
            None => {
                let refusal = Refusal::new(ErrorCode::NotReady, "the node is starting");
                Box::pin(std::future::ready(PeerAnswer::Refused(refusal)))
            }
        }
    }
}

impl Inbound for PeerHandler {
    fn admit(&self, peer: Peer) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(Arc::clone(&self.admission).admit(peer))
    }

    fn message(&self, from: &Peer, channel: Channel, bytes: Bytes) {
        let (Some(node), Some(life)) = (self.node.get(), life_of(from)) else {
            return;
        };
        let is_read = match channel {
            UP => match Up::from_wire(&bytes) {
                Ok(up) => {
                    // If the inbox is full the message is dropped; the gateway resends it.
                    node.matches.executor().up(life, up);
                    true
                }
                Err(_) => false,
            },
            DOWN => match Down::from_wire(&bytes) {
                Ok(down) => {
                    let announced = match down {
                        Down::Here { target, epoch, .. } => Some((target, epoch)),
                        Down::Frame(_) | Down::NotHere { .. } | Down::Arrived { .. } => None,
                    };
                    node.hub.down(&life, down);
                    if let Some((match_id, epoch)) = announced {
                        node.matches.owned_elsewhere(match_id, epoch);
                    }
                    true
                }
                Err(_) => false,
            },
            REPLICATION => node.matches.replicator().message(life, &bytes),
            SNAPSHOTS => node.matches.replicator().piece(life, &bytes),
            DIRECTORY => node.directory.message(&life, &bytes),
            MAIL => node.mail.message(&life, &bytes),
            RELAY => node.relay.message(&from.node, &bytes),
            CHAT => {
                // Chat counts undecodable messages itself.
                node.services.chat.message(&life, &bytes);
                true
            }
            _ => false,
        };
        if !is_read {
            self.undecodable(from, channel_name(channel));
        }
    }

    fn request(&self, from: Peer, bytes: Bytes) -> BoxFuture<'static, Bytes> {
        match peer::decode::<PeerRequest>(&bytes) {
            Ok(request) => {
                if let PeerRequest::Position { asker, .. } = &request
                    && let (Some(node), Some(life)) = (self.node.get(), life_of(&from))
                {
                    node.failover.hear(life, asker);
                }
                let answer = self.answer(request);
                Box::pin(async move { peer::encode(&answer.await) })
            }
            Err(_) => {
                self.undecodable(&from, "request");
                let refusal = Refusal::new(ErrorCode::UnknownType, "this version does not know the question");
                Box::pin(std::future::ready(peer::encode(&PeerAnswer::Refused(refusal))))
            }
        }
    }

    fn link(&self, peer: &Peer, event: LinkEvent) {
        let (Some(node), Some(life)) = (self.node.get(), life_of(peer)) else {
            return;
        };
        let name = &life.name;
        match event {
            LinkEvent::Connected => {
                node.services.link_connected(name);
                node.directory.resend(name);
                node.mail.again();
                node.hub.link_connected(name);
            }
            LinkEvent::Lost { channel } => {
                node.services.link_lost(name, channel);
                match channel {
                    UP => node.hub.uplink_lost(name),
                    DOWN => node.matches.executor().link_lost(name),
                    RELAY => node.relay.link_lost(&peer.node),
                    REPLICATION | SNAPSHOTS => node.matches.replicator().link_lost(life.clone()),
                    DIRECTORY => node.directory.resend(name),
                    MAIL => node.mail.again(),
                    _ => {}
                }
            }
            LinkEvent::Writable { channel } => {
                node.services.link_writable(name, channel);
                match channel {
                    UP => node.hub.uplink_lost(name),
                    DOWN => node.matches.executor().writable(name),
                    DIRECTORY => node.directory.writable(),
                    MAIL => node.mail.again(),
                    _ => {}
                }
            }
            LinkEvent::Gone => {
                node.relay.link_lost(&peer.node);
                node.hub.node_gone(life);
            }
        }
    }

    fn broadcast(&self, _from: &Peer, group: &str, bytes: Bytes) {
        let Some(node) = self.node.get() else { return };
        if group == MODULES_GROUP
            && let Ok(name) = std::str::from_utf8(&bytes)
        {
            node.matches.modules().forget(name);
        }
        node.services.broadcast(group, &bytes);
    }
}

fn channel_name(channel: Channel) -> &'static str {
    match channel {
        UP => "up",
        DOWN => "down",
        _ => "channel",
    }
}

fn summary(node: &Receivers) -> NodeSummary {
    let mut summary = NodeSummary {
        sessions: node.hub.sessions().count() as u64,
        matches: node.matches.executor().owned(),
        players: node.services.presence.players() as u64,
        players_counted: node.directory.players_counted(),
        version: env!("CARGO_PKG_VERSION").into(),
        why: node.member.why_not_ready().or_else(|| node.member.store_problem()),
        unix_ms: Some(node.context.unix_ms()),
        others_lack: node.matches.others_lack().map(str::to_owned),
        awaiting_room: Some(node.matches.replicator().awaiting_room() as u64),
        without_backup: Some(0),
        backups_overseas: Some(node.matches.replicator().backups_overseas() as u64).filter(|count| *count > 0),
        ends_overdue: Some(node.context.metrics().ends_overdue.get() as u64).filter(|count| *count > 0),
        unsaved: Vec::new(),
        waiting: Vec::new(),
    };
    // Consoles ask every two seconds, and one pass over the matches usually shows that there is nothing to report.
    let is_troubled = |listing: &Listing| listing.lacks_backup || listing.saves != Default::default();
    if node.matches.executor().count(is_troubled) > 0 {
        summary.without_backup = Some(node.matches.without_backup() as u64);
        summary.unsaved = node.matches.unsaved();
        summary.waiting = node.matches.waiting();
    }
    summary.waiting.extend(node.matches.unrestored());
    summary
}

/// Answers a request from another node, or from an operator through this one.
async fn answer(node: Arc<Receivers>, accounts: Option<Arc<Accounts>>, request: PeerRequest) -> PeerAnswer {
    match request {
        PeerRequest::Start { target: match_id } => start(&node.matches, match_id).await,
        PeerRequest::Sleep { target, skip_ms } => {
            (node.matches.sleep_now(target, skip_ms).await).map_or_else(PeerAnswer::Refused, found)
        }
        PeerRequest::Wake { target } => {
            (node.matches.wake_here(target).await).map_or_else(PeerAnswer::Refused, |()| PeerAnswer::Done)
        }
        PeerRequest::List(query) => PeerAnswer::Listed(node.matches.list_for_peer(&query)),
        PeerRequest::Seats { players } => PeerAnswer::Seats(node.hub.seats_here(&players)),
        PeerRequest::Summary => PeerAnswer::Summary(summary(&node)),
        PeerRequest::View { target: match_id } => match node.matches.executor().view(match_id).await {
            Some(view) => PeerAnswer::View(Box::new(peer::MatchView {
                trouble: node.logs.trouble_of(match_id),
                awake: (view.awake.clone()).map(|why| node.matches.why_none_sleeps().unwrap_or(why)),
                ..view
            })),
            None => PeerAnswer::NotHere,
        },
        PeerRequest::Views { after, limit, module } => {
            let mut views = Vec::new();
            let wanted = |listing: &Listing| module.as_ref().is_none_or(|module| *module == listing.module);
            let limit = limit.min(VIEWS_MAX) as usize;
            for match_id in node.matches.executor().ids(after, limit, wanted) {
                views.extend(node.matches.executor().view(match_id).await);
            }
            PeerAnswer::Views(views)
        }
        PeerRequest::Move {
            target: match_id,
            to,
            cause,
        } => moving::hand_over(Arc::clone(&node.matches), match_id, to, cause).await,
        PeerRequest::Prepare { digest } => moving::prepare(&node.matches, digest).await,
        PeerRequest::PrepareRelease {
            digest,
            chunks,
            signature,
        } => {
            let prepared = node.deployer.prepare(digest, chunks, signature).await;
            prepared.map_or_else(PeerAnswer::Refused, |_| PeerAnswer::Done)
        }
        PeerRequest::LoadReleases => {
            let loaded = node.deployer.releases().load().await;
            node.services.worlds.published();
            loaded.map_or_else(PeerAnswer::Refused, PeerAnswer::ReleasesLoaded)
        }
        PeerRequest::Upgrade {
            target: match_id,
            digest,
            force,
        } => upgrading::upgrade(Arc::clone(&node.matches), match_id, digest, upgrading::Care::of(force)).await,
        PeerRequest::Signal { target: match_id, data } => {
            match tokio::time::timeout(SIGNAL_WITHIN, node.matches.executor().signal(match_id, data)).await {
                Ok(Some(Ok(()))) => PeerAnswer::Done,
                Ok(Some(Err(refusal))) => PeerAnswer::Refused(refusal),
                Ok(None) => PeerAnswer::NotHere,
                Err(_) => PeerAnswer::Refused(Refusal::new(ErrorCode::Unavailable, "the match is paused; try again")),
            }
        }
        PeerRequest::Take {
            target: match_id,
            epoch,
            piece,
            pieces,
            bytes,
        } => moving::take(&node.matches, match_id, epoch, (piece, pieces), &bytes).await,
        PeerRequest::Record { target: match_id } => recordings::offer(&node.matches, &node.recordings, match_id).await,
        PeerRequest::RecordPiece { ticket, piece } => match node.recordings.piece(ticket, piece) {
            Some(bytes) => PeerAnswer::Piece(bytes),
            None => PeerAnswer::NotHere,
        },
        PeerRequest::WriteRecording { target } => {
            node.recorder.write_of(target).await;
            PeerAnswer::Done
        }
        PeerRequest::Log { target, after_us } => PeerAnswer::Log(node.logs.waiting(target, after_us)),
        PeerRequest::Trouble => PeerAnswer::Trouble(node.logs.trouble_of_modules()),
        PeerRequest::Profile { target, for_ms } => profile(&node.matches, target, Duration::from_millis(for_ms)).await,
        PeerRequest::State { target } => {
            let held = node.matches.executor().state(target).await;
            held.map_or(PeerAnswer::NotHere, PeerAnswer::State)
        }
        PeerRequest::End { target: match_id } => {
            let is_ended = node.matches.executor().end(match_id, EndReason::Operator).await;
            found(is_ended || node.matches.end_unrestorable(match_id).await)
        }
        PeerRequest::Sessions { player } => {
            let sessions = node.hub.sessions().of_player(player);
            PeerAnswer::Sessions(sessions.iter().map(|session| session.describe()).collect())
        }
        PeerRequest::Disconnect { player, reason } => {
            let mut ended = Vec::new();
            for session in node.hub.sessions().of_player(player) {
                ended.push(session.describe());
                session.disconnect(&reason);
            }
            PeerAnswer::Sessions(ended)
        }
        PeerRequest::Access(change) => {
            let (matches, barred) = (Arc::clone(&node.matches), change.clone());
            node.context.spawn(async move { matches.unseat_barred(&barred).await });
            found(accounts.inspect(|accounts| accounts.learn([change])).is_some())
        }
        PeerRequest::SignedOut { families } => found(
            accounts
                .inspect(|accounts| accounts.learn_sign_outs(families))
                .is_some(),
        ),
        PeerRequest::PasswordsChanged { changes } => {
            found(accounts.inspect(|accounts| accounts.learn_passwords(changes)).is_some())
        }
        PeerRequest::Drain { deadline_ms } => {
            node.member.draining().order(Duration::from_millis(deadline_ms));
            PeerAnswer::Done
        }
        PeerRequest::Lines { channel, lines } => {
            node.services.chat.lines(&channel, lines);
            PeerAnswer::Done
        }
        PeerRequest::OutOfGroups { removed } => {
            node.services.chat.remove_from_groups(&removed);
            PeerAnswer::Done
        }
        PeerRequest::WhereIs { target: match_id } => whereabouts(node.directory.whereis_here(match_id)),
        PeerRequest::WhoIs { name } => whereabouts(node.directory.whois_here(&name)),
        PeerRequest::Kick {
            target: match_id,
            player,
            reason,
        } => {
            if node.matches.executor().epoch_of(match_id).is_none() {
                return PeerAnswer::NotHere;
            }
            if node.matches.executor().kick(match_id, player, reason).await {
                return PeerAnswer::Done;
            }
            // It may have fallen asleep meanwhile.
            if node.matches.executor().epoch_of(match_id).is_none() {
                return PeerAnswer::NotHere;
            }
            PeerAnswer::Refused(Refusal::new(
                ErrorCode::MatchNotJoined,
                "the player has no seat in that match",
            ))
        }
        PeerRequest::Standing {
            target: match_id,
            player,
        } => match node.matches.executor().standing(match_id, player).await {
            Some(standing) => PeerAnswer::Standing(standing),
            None => PeerAnswer::NotHere,
        },
        PeerRequest::LastView { target, player, since } => {
            let view = node.matches.executor().last_view(target, player, since);
            view.map_or(PeerAnswer::NotHere, |view| PeerAnswer::LastView(Box::new(view)))
        }
        PeerRequest::Vouch { life, renewal } => found(node.member.vouch(&life, renewal)),
        PeerRequest::Vacancies { module, after } => {
            PeerAnswer::Vacancies(node.services.matchmaker.vacancies_here(&module, after).await)
        }
        PeerRequest::Reserve(reservation) => node.services.matchmaker.reserve_here(reservation).await,
        PeerRequest::Position { of, .. } if of != *node.context.local() => PeerAnswer::NotHere,
        PeerRequest::Position {
            asker, with_primary, ..
        } => node.failover.answer(&asker, with_primary).await,
        PeerRequest::Relayed(question) => node.relay.request(&question).await,
        PeerRequest::Holdings => PeerAnswer::Holdings(node.balancer.holdings()),
        PeerRequest::Shed { orders } => node.balancer.shed(orders).await,
        PeerRequest::Compiled => PeerAnswer::Compiled(node.matches.modules().compiled_digests()),
        PeerRequest::Modder { name, after_us } => {
            PeerAnswer::Modder(Box::new(node.matches.modder_report(&name, after_us)))
        }
        PeerRequest::ModPlayers => PeerAnswer::ModPlayers(node.matches.mod_players()),
        PeerRequest::Zones { targets } => {
            let here = node.services.worlds.here(targets).await;
            PeerAnswer::Zones(Box::new(here))
        }
    }
}

async fn profile(matches: &Matches, match_id: MatchId, time: Duration) -> PeerAnswer {
    match matches.executor().profile(match_id, time.min(PROFILE_MAX)).await {
        Ok(Some(samples)) => {
            let profile = tokio::task::spawn_blocking(move || samples.profile()).await;
            profile.map_or(PeerAnswer::NotHere, PeerAnswer::Profile)
        }
        Ok(None) => PeerAnswer::NotHere,
        Err(refusal) => PeerAnswer::Refused(refusal),
    }
}

fn whereabouts(known: Option<Whereabouts>) -> PeerAnswer {
    known.map_or(PeerAnswer::NotHere, PeerAnswer::Whereabouts)
}

fn found(found: bool) -> PeerAnswer {
    if found { PeerAnswer::Done } else { PeerAnswer::NotHere }
}

/// Starts a match on this node, if its database row still names this node as the owner.
async fn start(matches: &Arc<Matches>, match_id: MatchId) -> PeerAnswer {
    match matches.start_ordered(match_id).await {
        Ok(true) => PeerAnswer::Done,
        Ok(false) => PeerAnswer::NotHere,
        Err(refusal) => PeerAnswer::Refused(refusal),
    }
}
