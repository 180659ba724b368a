//! Joins a match by its id, its name or its room code.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_hosting::locate::{Located, Owner};
use rookery_hosting::modules::unavailable;
use rookery_protocol::MatchId;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::WirePayload;
use rookery_store::{MatchRow, StoreError};
use tokio::sync::oneshot;

use super::{Hub, room_code};
use crate::Session;
use crate::link::refusals::over;
use crate::link::{JoinOptions, Route, SeatRequest};
use crate::listener::Moved;

#[boxed]
impl Hub {
    /// Requests a seat without a lookup, in a match that runs on this node or to which this node already has a link.
    ///
    /// # Errors
    /// Returns the request if the match has to be looked for.
    #[allow(clippy::result_large_err, reason = "the request itself comes back")]
    pub(crate) fn join_known(
        self: &Arc<Self>,
        match_id: MatchId,
        mut request: SeatRequest<Session>,
    ) -> Result<(), SeatRequest<Session>> {
        if let Some(link) = self.link(match_id).filter(|link| !link.lock().is_over()) {
            match Arc::clone(&request.session).request_seat(&link, request) {
                Ok(()) => return Ok(()),
                Err(retired) => request = retired,
            }
        }
        let Some(owner) = self.matches().owner_here(match_id, None) else {
            return Err(request);
        };
        self.join_at(match_id, route_to(owner), request);
        Ok(())
    }

    /// Asks for a seat in a match, by its id, its name or its room code. The answer comes in the frames of the match.
    ///
    /// # Errors
    /// What is known without asking the owner: `match.not_found`, `match.closed`, `unavailable`.
    pub async fn join(self: &Arc<Self>, match_id: &str, request: SeatRequest<Session>) -> Result<(), Refusal> {
        if let Ok(match_id) = match_id.parse::<MatchId>() {
            let Err(request) = self.join_known(match_id, request) else {
                return Ok(());
            };
            let row = match self.matches().look_up(match_id, None).await {
                Ok(Located::Known(owner)) => {
                    self.join_at(match_id, route_to(owner), request);
                    return Ok(());
                }
                Ok(Located::Stored(row)) => Some(*row),
                Ok(Located::Nowhere) => None,
                Err(error) => return Err(unavailable(&error)),
            };
            return self.join_row(row, request).await;
        }
        if request.reply.is_none()
            && let Some(found) = self.parts.directory.whois(match_id).await
        {
            // The directory may be stale: another match may have the name by now. Then the owner's refusal is not
            // final, and the store is asked.
            let (reply, joined) = oneshot::channel();
            let again = SeatRequest {
                session: Arc::clone(&request.session),
                id: request.id,
                options: request.options.clone(),
                reply: Some(reply),
            };
            request.session.remember_name(match_id, found.target);
            let route = Route::Known {
                owner: found.owner,
                epoch: found.epoch,
            };
            self.join_at(found.target, route, again);
            match joined.await {
                Err(_) | Ok(Ok(_)) => return Ok(()),
                Ok(Err(refusal)) => match refusal.code {
                    ErrorCode::MatchNotFound | ErrorCode::MatchClosed => {}
                    _ => return Err(refusal),
                },
            }
        }
        let row = self.row_named(match_id).await.map_err(|error| unavailable(&error))?;
        if let Some(row) = row.as_ref().filter(|row| row.status.is_live()) {
            request.session.remember_name(match_id, row.id);
        }
        self.join_row(row, request).await
    }

    /// Reads the match of this name. If no live match has the name, the text may be a room code as a person typed it.
    pub async fn row_named(&self, name: &str) -> Result<Option<MatchRow>, StoreError> {
        let store = self.context().store();
        let named = store.get_match(name).await?;
        match room_code::read(name).filter(|code| named.is_none() && code != name) {
            Some(code) => store.get_match(&code).await,
            None => Ok(named),
        }
    }

    async fn join_row(self: &Arc<Self>, row: Option<MatchRow>, request: SeatRequest<Session>) -> Result<(), Refusal> {
        let Some(row) = row else {
            return Err(Refusal::new(ErrorCode::MatchNotFound, "there is no such match"));
        };
        let row = self.matches().wake(row).await?;
        if !row.status.is_live() {
            return Err(over(row.status, &row.outcome.unwrap_or_default()));
        }
        self.join_at(row.id, route_to(Owner::of(&row)), request);
        Ok(())
    }

    /// A session joins the match to which its player was transferred.
    pub(crate) fn follow(self: &Arc<Self>, session: Arc<Session>, moved: Moved) {
        let Moved {
            from,
            to,
            owner,
            epoch,
            role,
        } = moved;
        let request = SeatRequest {
            session,
            id: None,
            options: JoinOptions {
                place: None,
                role,
                ctx: WirePayload::Absent,
                moved_from: Some(from),
                returning: None,
                password: None,
                via: None,
            },
            reply: None,
        };
        self.join_at(to, Route::Known { owner, epoch }, request);
    }

    fn join_at(self: &Arc<Self>, match_id: MatchId, route: Route, mut request: SeatRequest<Session>) {
        let session = Arc::clone(&request.session);
        let link = loop {
            let link = self.link_or_insert(match_id, route.clone());
            match session.request_seat(&link, request) {
                Ok(()) => break link,
                // The link was retired in the meantime. The next one replaces it.
                Err(retired) => request = retired,
            }
        };
        if let Route::Known { owner, .. } = &route
            && !self.member().is_member(owner)
        {
            link.lock().invalidate_route(owner, &**self);
        }
    }
}

fn route_to(owner: Owner) -> Route {
    Route::Known {
        owner: owner.node,
        epoch: owner.epoch,
    }
}
