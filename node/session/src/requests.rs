//! The requests of a client: each goes to a link, to the hub or to the services.
//!
//! Requests are handled in order. Those that have to wait for the store or another node run in tasks of their own, so
//! that inputs behind them are not delayed.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use rookery_base::metrics::RateClass;
use rookery_base::share::{self, RequestClass};
use rookery_base::traces::TARGET;
use rookery_gateway::limits::Class;
use rookery_gateway::outbox::Close;
use rookery_gateway::{SessionHandle, StateFrame};
use rookery_hosting::create::CreateRequest;
use rookery_hosting::list::query_of;
use rookery_protocol::client::{ChannelRequest, Payload, Request, ServerMessage};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::{ListQuery, Returning};
use rookery_state::Damaged;
use tracing::Instrument;

use super::hub::Hub;
use super::hub::quick::QuickPlayRequest;
use super::link::{ClientInput, JoinOptions, SeatRequest};
use super::listener::Listener;
use super::{JoinedMatch, Session, is_over};

/// The most requests of one session that run in the background at once.
const BACKGROUND_MAX: usize = 64;

impl SessionHandle for Session {
    fn request(self: &Arc<Self>, id: Option<i64>, request: Request) {
        if let Request::MatchSend {
            target: match_id,
            data,
            n,
        } = request
        {
            return self.match_send(id, &match_id, n, data);
        }
        let span = tracing::info_span!(target: TARGET, "request", kind = request.kind());
        let _traced = span.entered();
        self.forget_abort(id);
        if let Request::Channel(ChannelRequest::Leave { channel }) = &request {
            self.take_deferred_channel(channel);
        }
        match request {
            Request::MatchSend {
                target: match_id,
                data,
                n,
            } => self.match_send(id, &match_id, n, data),
            Request::SessionPing { t } => {
                self.send(
                    id,
                    &ServerMessage::SessionPong {
                        t,
                        now: self.hub.context().unix_ms(),
                    },
                );
            }
            Request::SessionOpen(_) => {
                self.refuse(
                    id,
                    Refusal::new(ErrorCode::BadMessage, "the session of this connection is open already"),
                );
            }
            Request::SessionClose => {
                self.leave_all(false);
                self.send(id, &ServerMessage::SessionClosed);
                self.outbox.close(Close::NORMAL);
            }
            Request::MatchLeave { target: match_id } => self.match_leave(id, &match_id),
            Request::MatchDetach { target: match_id } => self.match_detach(id, &match_id),
            Request::MatchMine { module, limit, cursor } => {
                self.run_in_background(id, move |hub, session| async move {
                    let query = query_of(module, Vec::new(), limit, cursor)?;
                    let (matches, cursor) = hub.own_matches(session.player(), query).await?;
                    Ok(Some(ServerMessage::MatchMineListed { matches, cursor }))
                });
            }
            Request::MatchJoin {
                target: match_id,
                ctx,
                role,
                since,
                password,
            } => {
                let options = JoinOptions {
                    place: None,
                    role,
                    ctx: ctx.into(),
                    moved_from: None,
                    password,
                    via: None,
                    returning: since.map(|seq| Returning {
                        seq,
                        session: None,
                        keeps_seat: false,
                    }),
                };
                self.match_join(id, match_id, options);
            }
            Request::MatchAbort { request } => {
                self.abort_join(request);
                self.send(id, &ServerMessage::MatchAborting);
            }
            Request::MatchCreate {
                module,
                params,
                private,
                name,
                code,
                password,
            } => {
                self.run_in_background(id, move |hub, session| async move {
                    let new_match = CreateRequest {
                        module,
                        params,
                        private,
                        name,
                        quick_key: None,
                        password: session.hash_password(password).await?,
                    };
                    let (target, code) = if code {
                        let (match_id, code) = hub.create_with_code(session.player(), new_match).await?;
                        (match_id, Some(code))
                    } else {
                        (hub.matches().create(session.player(), new_match).await?, None)
                    };
                    Ok(Some(ServerMessage::MatchCreated { target, code }))
                });
            }
            Request::MatchQuick {
                module,
                label,
                params,
                ctx,
                resume,
            } => {
                let resume_except = resume.then(|| self.held_matches());
                self.run_in_background(id, |hub, session| async move {
                    hub.quick(
                        &session,
                        id,
                        QuickPlayRequest {
                            module,
                            label,
                            params,
                            ctx: ctx.into(),
                            resume_except,
                        },
                    )
                    .await?;
                    Ok(None)
                });
            }
            Request::MatchList {
                module,
                label,
                limit,
                cursor,
                shared,
                joinable,
            } => {
                self.run_in_background(id, move |hub, _| async move {
                    let query = ListQuery {
                        joinable,
                        ..query_of(module, label, limit, cursor)?
                    };
                    let (matches, cursor) = match shared {
                        true => hub.matches().shared_page(query).await,
                        false => hub.matches().page(&query).await,
                    };
                    Ok(Some(ServerMessage::MatchListed { matches, cursor }))
                });
            }
            Request::Queue(_)
            | Request::Party(_)
            | Request::Channel(_)
            | Request::Presence(_)
            | Request::Storage(_)
            | Request::World(_)
            | Request::Function(_)
            | Request::Counter(_)
            | Request::Leaderboard(_)
            | Request::Relation(_)
            | Request::Notification(_)
            | Request::Player(_)
            | Request::Watch(_)
            | Request::Replay(_)
            | Request::Module(_)
            | Request::Region(_) => self.hub.services().request(self, id, request),
        }
    }

    fn input_refused(self: &Arc<Self>, match_id: String, n: Option<u64>, retry_ms: u64) {
        if n.is_none() {
            return;
        }
        if let Some((_, joined)) = self.joined_match(&match_id) {
            let mut link = joined.link.lock();
            link.input_refused(self.hub.context().now_ms(), self, retry_ms);
        }
    }

    fn draw(&self, class: Class) -> Result<u32, u64> {
        self.share.draw(match class {
            Class::Inputs => RequestClass::Inputs,
            Class::Control => RequestClass::Control,
            Class::Chat => RequestClass::Chat,
        })
    }

    fn frame_refused(&self) -> Option<Duration> {
        self.share.count_refused_frame()
    }

    fn has_state(&self) -> bool {
        self.next_channel.is_some()
    }

    fn unpack(&self, channel: u64, frame: &[u8]) -> Result<Option<StateFrame>, Damaged> {
        let matches = self.matches();
        let Some(joined) = matches.values().find(|joined| joined.channel == Some(channel)) else {
            return Ok(None);
        };
        let mut unpacker = (joined.unpacker.as_ref())
            .ok_or(Damaged("a packed input follows no offer"))?
            .lock();
        Ok(Some(StateFrame::new(unpacker.unpack(frame)?, Bytes::copy_from_slice)))
    }

    fn state_frame(self: &Arc<Self>, frame: StateFrame) {
        let of_channel = |joined: &&JoinedMatch| joined.channel == Some(frame.channel);
        let joined = (self.matches().values().find(of_channel)).map(|joined| (Arc::clone(&joined.link), joined.seat));
        let Some((link, Some(seat))) = joined else {
            return;
        };
        let (mut link, now_ms) = (link.lock(), self.hub.context().now_ms());
        self.is_paced.store(link.is_paced(now_ms), Ordering::Relaxed);
        link.confirm_frames(now_ms, self, seat, frame.received);
        if let Some(input) = frame.input {
            link.send_from_frame(now_ms, self, seat, input, &*self.hub);
        }
        if let Some(retry_ms) = frame.retry_ms {
            link.input_refused(now_ms, self, retry_ms);
        }
    }

    fn is_paced(&self) -> bool {
        self.is_paced.load(Ordering::Relaxed)
    }

    fn socket_closed(&self) {
        if self.closed.swap(true, Ordering::AcqRel) {
            return;
        }
        self.place.lock().take();
        let joined = std::mem::take(&mut *self.matches());
        for (_, joined) in joined {
            let mut link = joined.link.lock();
            link.detach(self.hub.context().now_ms(), self, &*self.hub);
        }
        self.hub.session_closed(self);
    }
}

impl Session {
    fn match_send(self: &Arc<Self>, id: Option<i64>, match_id: &str, n: Option<u64>, data: Payload) {
        match self.joined_match(match_id) {
            Some((
                _,
                JoinedMatch {
                    link, seat: Some(seat), ..
                },
            )) => {
                let mut link = link.lock();
                link.send(
                    self.hub.context().now_ms(),
                    self,
                    seat,
                    ClientInput { id, n, data },
                    &*self.hub,
                );
            }
            Some((_, JoinedMatch { seat: None, .. })) | None => {
                // The client cannot know yet that its player was transferred, and does not wait for an answer.
                if id.is_some() || !self.has_departed(match_id) {
                    self.refuse(id, not_joined());
                }
            }
        }
    }

    fn match_join(self: &Arc<Self>, id: Option<i64>, match_id: String, options: JoinOptions) {
        let since = options.returning.map(|returning| returning.seq);
        let mut request = SeatRequest {
            session: Arc::clone(self),
            id,
            options,
            reply: None,
        };
        if let Ok(match_id) = match_id.parse() {
            match self.hub.join_known(match_id, request) {
                Ok(()) => return,
                Err(unknown) => request = unknown,
            }
        }
        self.run_in_background(id, |hub, session| async move {
            match (hub.join(&match_id, request).await, match_id.parse()) {
                (Ok(()), _) => Ok(None),
                (Err(refusal), Ok(match_id)) if is_over(&refusal) => {
                    hub.join_to_the_end((&session, id), match_id, since, refusal).await?;
                    Ok(None)
                }
                (Err(refusal), _) => Err(refusal),
            }
        });
    }

    fn match_leave(self: &Arc<Self>, id: Option<i64>, match_id: &str) {
        let left = self.joined_match(match_id).is_some_and(|(_, joined)| {
            let mut link = joined.link.lock();
            link.leave(self.hub.context().now_ms(), self, id, &*self.hub)
        });
        if !left {
            self.refuse(id, not_joined());
        }
    }

    fn match_detach(self: &Arc<Self>, id: Option<i64>, match_id: &str) {
        let Some((target, joined)) = self.joined_match(match_id).filter(|(_, joined)| joined.seat.is_some()) else {
            return self.refuse(id, not_joined());
        };
        let mut link = joined.link.lock();
        link.detach(self.hub.context().now_ms(), self, &*self.hub);
        self.forget_match(target);
        self.send(id, &ServerMessage::MatchDetached { target });
    }

    /// Gives up the session's seats. Seats that outlive a session are given up only if the player `is_barred` (banned or erased).
    pub(super) fn leave_all(self: &Arc<Self>, is_barred: bool) {
        let joined: Vec<JoinedMatch> = self.matches().values().cloned().collect();
        for joined in joined {
            let mut link = joined.link.lock();
            if is_barred || !link.keeps_seats() {
                link.leave(self.hub.context().now_ms(), self, None, &*self.hub);
            }
        }
    }

    /// Runs a request that waits for the database or another node in a task, under its player's quota, and sends its answer. Refuses it if
    /// the session or the player has too many running.
    pub fn run_in_background<F>(self: &Arc<Self>, id: Option<i64>, work: impl FnOnce(Arc<Hub>, Arc<Session>) -> F)
    where
        F: Future<Output = Result<Option<ServerMessage>, Refusal>> + Send + 'static,
    {
        if self.in_background.fetch_add(1, Ordering::AcqRel) >= BACKGROUND_MAX {
            self.in_background.fetch_sub(1, Ordering::AcqRel);
            self.hub.context().metrics().rate_limited(RateClass::Control).inc();
            let refusal = Refusal::new(
                ErrorCode::RateLimited,
                "too many requests of this session are under way",
            )
            .with("retry_ms", 100);
            return self.refuse(id, refusal);
        }
        let payer = match self.share.request() {
            Ok(payer) => payer,
            Err(refusal) => {
                self.in_background.fetch_sub(1, Ordering::AcqRel);
                return self.refuse(id, refusal);
            }
        };
        let session = Arc::clone(self);
        // Boxed where it is made: the state of some requests takes 60 KB, which would be copied with each step from here to the task.
        let work = Box::pin(work(Arc::clone(&self.hub), Arc::clone(self)));
        let answering = async move {
            match work.await {
                Ok(Some(answer)) => session.send(id, &answer),
                Ok(None) => {}
                Err(refusal) => session.refuse(id, share::explain(refusal)),
            }
            session.in_background.fetch_sub(1, Ordering::AcqRel);
        };
        self.hub.context().spawn(payer.run(answering).in_current_span());
    }
}

fn not_joined() -> Refusal {
    Refusal::new(ErrorCode::MatchNotJoined, "this session has no seat in that match")
}
