//! The requests `watch.*`.

use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_protocol::client::{ServerMessage, WatchMessage, WatchRequest};
use rookery_protocol::error::Refusal;
use rookery_session::Session;

use crate::audience::show::Entrant;
use crate::{Watching, gate, link};

const GATE: &str = "watch";

#[boxed]
impl Watching {
    /// Serves a request, and returns its answer unless that is sent already.
    ///
    /// # Errors
    /// The refusals that [`WatchRequest`] names.
    pub async fn watch(
        self: Arc<Self>,
        session: Arc<Session>,
        id: Option<i64>,
        request: WatchRequest,
    ) -> Result<Option<ServerMessage>, Refusal> {
        let hub = Arc::clone(session.hub());
        match request {
            WatchRequest::Link { target } => {
                let link = link::link_of(link::find(&hub, &target).await?.id);
                return Ok(Some(ServerMessage::Watch(WatchMessage::Linked { link })));
            }
            WatchRequest::Leave { target } => self.audiences.leave(link::parse(&target)?, &session, id).await?,
            WatchRequest::Join {
                target,
                seat: view,
                password,
                data,
            } => {
                let row = link::find(&hub, &target).await?;
                let delay_ms = gate::newest_delay_ms(&hub, &row, GATE).await?;
                hub.unlock(&session, &row, password).await?;
                let roster = self.audiences.open(&session, &row, delay_ms).await?;
                let granted = gate::ask(&self.backend, GATE, (&session, data), (&row, &roster)).await?;
                self.audiences
                    .admit(
                        &hub,
                        row.id,
                        Entrant {
                            session,
                            id,
                            view,
                            granted,
                        },
                    )
                    .await?;
            }
        }
        Ok(None)
    }
}
