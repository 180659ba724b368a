//! Opens sessions for new sockets. It authenticates the player, assigns an attachment number (which decides between connections that claim
//! the same seat), restores the seats that the client had before, and tells it what became of its other matches.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::Request;
use axum::middleware::{self, Next};
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use rookery_auth::{Accounts, Admission, ResumeToken};
use rookery_base::beat;
use rookery_base::metrics::ResumedFrom;
use rookery_boxed::boxed;
use rookery_executor::player_search::PlayerLocation;
use rookery_gateway::outbox::Close;
use rookery_gateway::settings::Settings;
use rookery_gateway::{SessionHost, SocketInfo};
use rookery_protocol::client::{GoneMatch, ResumedMatch, ServerMessage, SessionOpen};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::output::Attachment;
use rookery_protocol::peer::Returning;
use rookery_protocol::{MatchId, PlayerId, SessionId};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::hub::Hub;
use super::hub::last_view::Missed;
use super::listener::Listener;
use super::shortcut::Shortcut;
use super::{Identity, Session};

/// The grace period that is announced to clients in `session.opened`. Each module's manifest has its own; this is the SDK's default.
const GRACE: Duration = Duration::from_secs(15);

/// How long `session.opened` may wait for the matches that the client was in. If a match's owner has not answered by then, the client is
/// told to join again.
const FOUND_WITHIN: Duration = Duration::from_secs(1);

/// How long a resuming session waits for the final state of a match that has ended.
const LAST_STATE_WITHIN: Duration = Duration::from_secs(2);

/// How many of the cluster's longest round trips are added to `FOUND_WITHIN` and `LAST_STATE_WITHIN`: one each to the directory, the owner,
/// its backup and the database.
const TRIPS: u32 = 4;

/// For which of its matches that have ended meanwhile a resuming client wants the final state. The others are listed under `gone`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LastState {
    Never,
    IfSynced,
    Always,
}

/// How often the sessions are searched for players who have signed out.
const SIGN_OUTS_EVERY: Duration = Duration::from_millis(500);

/// The longest interval between two searches for sessions whose sign-in has expired.
const EXPIRIES_EVERY: Duration = Duration::from_secs(10);

/// The most matches of one `session.open` that are looked up. It is the number of matches in which a session may be by default.
const LOOKED_FOR_MAX: usize = 64;

/// Opens the sessions of this node.
pub struct Host {
    hub: Arc<Hub>,
    accounts: Arc<Accounts>,
    heartbeat: Duration,
}

#[boxed]
impl Host {
    pub fn new(hub: Arc<Hub>, accounts: Arc<Accounts>, heartbeat: Duration) -> Self {
        Self {
            hub,
            accounts,
            heartbeat,
        }
    }

    /// Runs [`rookery_gateway::http::serve`] with this host. The socket code is generic, so calling it here compiles it with this crate's
    /// optimisation level. Each request to `routes` counts against its player's quota once its token is checked.
    pub async fn serve(
        self: Arc<Self>,
        listener: TcpListener,
        routes: Router,
        settings: Settings,
        shutdown: CancellationToken,
    ) -> std::io::Result<()> {
        let shares = Arc::clone(self.hub.context().shares());
        let on_behalf = move |request: Request, next: Next| shares.stranger().run(next.run(request));
        let routes = routes.layer(middleware::from_fn(on_behalf));
        rookery_gateway::http::serve(listener, self, routes, settings, shutdown).await
    }

    /// Closes the sessions of players who sign out, or are banned or erased, here or on another node. Runs until the node stops.
    pub async fn close_signed_out(self: Arc<Self>) {
        let mut revocations = self.accounts.revocations();
        while revocations.changed().await.is_ok() {
            for session in self.hub.sessions().all() {
                self.end_if_barred(&session);
            }
            let is_over = |family: &str| self.accounts.is_family_revoked(family);
            for session in self.hub.sessions().of_sign_ins(is_over) {
                session.sign_out();
            }
            // All sessions are looked at, so a crowd that signs out is dealt with in one go.
            tokio::time::sleep(SIGN_OUTS_EVERY).await;
        }
    }

    /// Closes the connections of players who have to show a valid access token again. Their seats are kept as after any lost connection.
    /// Runs until the node stops.
    pub async fn close_expired(self: Arc<Self>) {
        let context = self.hub.context();
        let every = EXPIRIES_EVERY.min(context.config().auth.reauthenticate_after / 10);
        loop {
            beat::within(every).await;
            let expired = self.hub.sessions().expired(context.unix_ms() / 1_000);
            for session in expired.iter().filter(|session| session.outbox().is_open()) {
                session.outbox().close(Close::SIGN_IN_EXPIRED);
                context.metrics().sign_ins_expired.inc();
            }
        }
    }

    fn end_if_barred(&self, session: &Arc<Session>) {
        if let Some(access) = self.accounts.barred(session.player()) {
            session.bar(&access);
        }
    }

    /// Resumes the matches that a reconnecting client names. Returns those in which the session continues, and the others. For the others,
    /// the client is told to join again, where its player is now, or how the match ended.
    async fn matches_of(
        &self,
        session: &Arc<Session>,
        before: Option<SessionId>,
        named: Vec<(String, u64)>,
        last: LastState,
    ) -> (Vec<ResumedMatch>, Vec<GoneMatch>) {
        let travel = TRIPS * self.hub.member().longest_trip();
        let by = Instant::now() + FOUND_WITHIN + travel;
        let mut finding = FuturesOrdered::new();
        for (index, (name, seq)) in named.into_iter().enumerate() {
            finding.push_back(async move {
                let known = name.parse::<MatchId>().ok().filter(|_| index < LOOKED_FOR_MAX);
                if let (Some(match_id), Some(_)) = (known, before) {
                    let returning = Returning {
                        seq,
                        session: before,
                        keeps_seat: true,
                    };
                    if let Some(resumed) = self.hub.resume(session, match_id, returning, by).await {
                        return Ok(resumed);
                    }
                }
                let found = match known {
                    Some(match_id) => self.hub.where_player_is(match_id, session.player(), by).await,
                    None => PlayerLocation::SameMatch,
                };
                let is_wanted = |is_synced| last == LastState::Always || is_synced;
                if let (Some(match_id), PlayerLocation::NoMatch) = (known.filter(|_| last != LastState::Never), &found)
                {
                    let (target, player, since) = (match_id, session.player(), seq);
                    let last = tokio::time::timeout(
                        LAST_STATE_WITHIN + travel,
                        self.hub
                            .resume_to_the_end(session, Missed { target, player, since }, is_wanted),
                    );
                    return match tokio::join!(last, self.gone(player, name, known, found, by)) {
                        (Ok(Ok(last)), gone) => last.ok_or(gone),
                        // The last state may still come, and a join waits longer for it.
                        (_, gone) => Err(self
                            .gone(player, gone.target, known, PlayerLocation::SameMatch, by)
                            .await),
                    };
                }
                Err(self.gone(session.player(), name, known, found, by).await)
            });
        }
        let (mut resumed, mut gone) = (Vec::new(), Vec::new());
        while let Some(found) = finding.next().await {
            match found {
                Ok(found) => resumed.push(found),
                Err(found) => gone.push(found),
            }
        }
        (resumed, gone)
    }

    /// What became of a match in which the session has no seat.
    async fn gone(
        &self,
        player: PlayerId,
        name: String,
        known: Option<MatchId>,
        found: PlayerLocation,
        by: Instant,
    ) -> GoneMatch {
        let ending = match (found, known) {
            // The store is asked only if the player has no seat in that match.
            (PlayerLocation::NoMatch, Some(known)) => {
                let ending = tokio::time::timeout_at(by.into(), self.hub.ending_of(known, player));
                ending.await.ok().and_then(Result::ok).flatten()
            }
            _ => None,
        };
        let (why, to) = match (&ending, found) {
            (Some(ending), _) => (ending.status.as_str(), None),
            (None, PlayerLocation::SameMatch | PlayerLocation::NoMatch) => ("join_again", None),
            (None, PlayerLocation::Moving) => ("moving", None),
            (None, PlayerLocation::Moved(to)) => ("moved", Some(to)),
        };
        GoneMatch {
            target: name,
            why: why.to_owned(),
            result: ending.and_then(|ending| ending.result),
            to,
        }
    }

    /// Records that a session was resumed on this node, and closes its previous connection if that is still open here.
    fn resumed(&self, before: &ResumeToken) {
        let context = self.hub.context();
        let from = match before.node == Some(context.local().name.clone()) {
            true => ResumedFrom::ThisNode,
            false => ResumedFrom::OtherNode,
        };
        context.metrics().session_resumed(from);
        if let Some(before) = self.hub.sessions().get(before.session) {
            before.replaced();
        }
    }

    /// Authenticates the player. A resume token stands in for an expired access token, for a bounded time.
    async fn identify(&self, open: &SessionOpen) -> Result<Admission, Refusal> {
        let resume_token = open.resume.as_ref().map(|resume| resume.token.as_str());
        let external_for = self.hub.context().config().auth.reauthenticate_after;
        let admitted = self
            .accounts
            .identify_session(open.token.as_deref(), resume_token, external_for);
        admitted.await.map_err(|error| error.refusal())
    }
}

impl SessionHost for Host {
    type Session = Session;

    async fn open(&self, open: SessionOpen, socket: SocketInfo) -> Result<(Arc<Session>, ServerMessage), Refusal> {
        let mut admission = self.identify(&open).await?;
        let hub = &self.hub;
        if admission.resumed.is_none() && hub.member().takes_only_resumes() {
            return Err(Refusal::new(
                ErrorCode::NotReady,
                hub.member().why_not_ready().unwrap_or_default(),
            ));
        }
        let share = hub.context().shares().of(admission.identity.player);
        let place = share.open_session(admission.resumed.is_some())?;
        hub.update_name(&mut admission).await;
        let Admission { identity, resumed, .. } = &admission;
        let payer = share.request()?;
        let gated = payer.clone().run(self.accounts.gate_session(&admission)).await;
        gated.map_err(|error| error.refusal())?;
        let number = resumed
            .as_ref()
            .map_or(0, |resumed| resumed.attachment + 1)
            .max(hub.context().unix_ms());
        let attachment = Attachment {
            number,
            session: SessionId::from_parts(hub.context().unix_ms(), rand::random()),
            node: hub.context().local().name.clone(),
            generation: hub.context().local().generation,
        };
        let resume_token = self.accounts.next_resume_token(
            &admission,
            &ResumeToken {
                session: attachment.session,
                identity: identity.clone(),
                attachment: number,
                node: Some(attachment.node.clone()),
            },
        );
        let session = Session::new(
            Identity {
                player: identity.player,
                name: identity.name.clone(),
                family: identity.family.clone(),
                attachment,
            },
            socket.encoding,
            socket.outbox,
            Arc::clone(hub),
        );
        let shortcut = open.via.filter(|via| hub.allows_shortcuts(via)).map(|_| match resumed {
            Some(_) => Shortcut::resumed(hub.context().now_ms()),
            None => Shortcut::default(),
        });
        let mut session = session.signed_in_until(admission.until_s).with_state(open.state);
        session.origin = Some((Arc::clone(&self.accounts), socket.peer.ip()));
        let session = Arc::new(session.with_shortcut(shortcut));
        *session.place.lock() = Some(place);
        let mut resume = open.resume.unwrap_or_default();
        session.defer_match_channels(&mut resume);
        hub.session_opened(&session, resume.channels);
        // The player may have signed out after the token was checked, and before the session could be found.
        self.end_if_barred(&session);
        if self.accounts.is_revoked(identity) {
            session.sign_out();
        }
        let before = resumed.as_ref().map(|resumed| resumed.session);
        let last = match (resume.last, open.state) {
            (1.., _) => LastState::Always,
            (0, 1..) => LastState::IfSynced,
            (0, 0) => LastState::Never,
        };
        let (matches, gone) = payer.run(self.matches_of(&session, before, resume.matches, last)).await;
        if let Some(resumed) = resumed {
            self.resumed(resumed);
        }
        hub.resume_settlements(&session, &resume.unconfirmed);
        let opened = ServerMessage::SessionOpened {
            session: session.id(),
            player: session.player(),
            node: hub.context().local().name.to_string(),
            nodes: hub.member().urls(),
            resume_token,
            resumed: resumed.is_some(),
            matches,
            gone,
            grace_ms: GRACE.as_millis() as u64,
            heartbeat_ms: self.heartbeat.as_millis() as u64,
            frame_max: Some(hub.context().config().limits.frame.bytes()),
            now: Some(hub.context().unix_ms()),
            revision: Some(rookery_protocol::version::CLIENT_REVISION),
            // The gateway adds its offer.
            datagrams: None,
        };
        Ok((session, opened))
    }

    fn accepting(&self) -> Result<(), Refusal> {
        if self.hub.member().draining().is_ordered() {
            let refusal = Refusal::new(ErrorCode::Draining, "the node is leaving the cluster");
            return Err(refusal.with("nodes", self.hub.member().other_urls()));
        }
        // The matches of a region that is cut off, or of a node that cannot write, play on, so their players must be able to resume.
        let member = self.hub.member();
        match member.why_not_ready().filter(|_| !member.takes_only_resumes()) {
            Some(why) => Err(Refusal::new(ErrorCode::NotReady, why)),
            None => Ok(()),
        }
    }
}
