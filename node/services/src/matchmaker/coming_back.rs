//! Finds a player's seats and tickets for `player.current`, and for a `queue.join` with `resume`.

use rookery_hosting::modules::unavailable;
use rookery_protocol::client::{CurrentSeat, PlayerMessage, QueueRequest, ReservedSeat, WaitingTicket};
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::peer::seats::{FoundSeat, Via};
use rookery_protocol::{MatchId, PlayerId, TicketId};
use rookery_session::Session;
use rookery_session::listener::Listener;
use rookery_store::{MatchStatus, NewTickets, QueueOutcome, StoreError, TicketRow, TicketStatus};

use super::Matchmaker;

impl Matchmaker {
    /// Answers `player.current` with the player's seats and tickets. Tickets are read first, as one can turn into a seat meanwhile.
    pub(crate) async fn places(&self, session: &Session) -> Result<PlayerMessage, Refusal> {
        let player = session.player();
        let rows = match self.is_serving() {
            false => Vec::new(),
            true => self
                .context
                .store()
                .tickets_of(&[player])
                .await
                .map_err(|error| unavailable(&error))?,
        };
        let (mut seats, mut lapsed, mut reserved, mut tickets) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for found in session.hub().seats_of(player, None).await? {
            let list = if found.hold.is_lapsed { &mut lapsed } else { &mut seats };
            list.push(CurrentSeat {
                target: found.target,
                module: found.module,
                role: found.hold.role,
            });
        }
        for row in rows.into_iter().filter(|row| self.spent_on(row).is_none()) {
            let (ticket, queue, waited_ms) = (row.id, row.queue, row.waited_ms);
            match row.standing {
                TicketStatus::Matched { match_id, .. }
                    if seats.iter().chain(&lapsed).any(|seat| seat.target == match_id) => {}
                TicketStatus::Matched {
                    match_id: target,
                    team,
                    status: Some(MatchStatus::Running),
                    ..
                } => reserved.push(ReservedSeat {
                    target,
                    ticket,
                    queue,
                    team,
                }),
                // The match will run, or its tickets will wait again.
                TicketStatus::Waiting | TicketStatus::Matched { .. } => tickets.push(WaitingTicket {
                    ticket,
                    queue,
                    waited_ms,
                }),
                TicketStatus::Expired => {}
            }
        }
        Ok(PlayerMessage::Places {
            seats,
            lapsed,
            reserved,
            tickets,
        })
    }

    /// Answers a `queue.join` with `resume` if the player has a ticket in that queue, or a match from it that is not in `held`. Returns
    /// whether it answered. Tickets are read first, because another client of the player may turn one into a seat at any moment.
    pub(crate) async fn lead_back(
        &self,
        session: &Session,
        id: Option<i64>,
        held: &[MatchId],
        request: &QueueRequest,
    ) -> Result<bool, Refusal> {
        let QueueRequest::Join {
            queue,
            party,
            resume: true,
            ..
        } = request
        else {
            return Ok(false);
        };
        // A match outlives the queue that formed it.
        let rules = self.queue(queue);
        let module = rules.as_ref().and_then(|rules| rules.module.split('@').next());
        let (player, via) = (session.player(), Some(Via::Queue(queue.as_str().into())));
        // A leader who has lost their seat stays with their party.
        let fits = |seat: &FoundSeat| seat.hold.via == via && !(seat.hold.is_lapsed && party.is_some());
        let mut ticket = match self.is_serving() {
            true => self.live_ticket(player, queue).await?,
            false => None,
        };
        // The second search is for a ticket that went during the first.
        for _ in 0..2 {
            let seats = session.hub().seats_of(player, module).await?;
            if let Some(back) = session.hub().way_back(&seats, held, &fits).await {
                self.context.metrics().seats_found_again.inc();
                let refusal = Refusal::new(ErrorCode::QueueAlreadyWaiting, "the player has a match from this queue");
                session.refuse(id, refusal.with("match", back.to_string()));
                return Ok(true);
            }
            let Some(before) = ticket else { break };
            ticket = self.live_ticket(player, queue).await?;
            if ticket == Some(before) {
                self.notifications().joining(player, session.id());
                self.resume_ticket(session, id, before);
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A player's ticket in a queue, if it waits or has a seat reserved.
    async fn live_ticket(&self, player: PlayerId, queue: &str) -> Result<Option<TicketId>, Refusal> {
        let rows = self.context.store().tickets_of(&[player]).await;
        Ok(rows.map_err(|error| unavailable(&error))?.into_iter().find_map(|row| {
            let is_live = !matches!(row.standing, TicketStatus::Expired) && self.spent_on(&row).is_none();
            (row.queue == queue && is_live).then_some(row.id)
        }))
    }

    /// Answers a session's pending `queue.join` with its player's existing ticket, and subscribes the session to the ticket's updates.
    pub(super) fn resume_ticket(&self, session: &Session, id: Option<i64>, ticket: TicketId) {
        session.refuse(id, has_ticket(ticket));
        self.notifications().resumed(session.player(), session.id(), ticket);
        self.changes.add([session.player()]);
    }

    /// Adds tickets to a queue. If a player's existing ticket blocks that but is used up, it is deleted first, since no further update
    /// would ever come for it.
    pub(super) async fn add_tickets(&self, new: NewTickets) -> Result<QueueOutcome, StoreError> {
        let store = self.context.store();
        let outcome = store.join_queue(new.clone()).await?;
        let QueueOutcome::AlreadyWaiting { player, ticket } = outcome else {
            return Ok(outcome);
        };
        if let Some(row) = store.read_ticket(ticket, player).await? {
            let Some(match_id) = self.spent_on(&row) else {
                return Ok(outcome);
            };
            store.use_tickets(&[(player, match_id)]).await?;
        }
        store.join_queue(new).await
    }

    /// Returns the match of a ticket that is used up and only awaits deletion, because its player took the seat or the match ended.
    fn spent_on(&self, row: &TicketRow) -> Option<MatchId> {
        let TicketStatus::Matched { match_id, status, .. } = row.standing else {
            return None;
        };
        (status == Some(MatchStatus::Ended) || self.notifications().has_used(row.player, row.id)).then_some(match_id)
    }
}

pub(super) fn has_ticket(ticket: TicketId) -> Refusal {
    Refusal::new(ErrorCode::QueueAlreadyWaiting, "the player has a ticket in this queue")
        .with("ticket", ticket.to_string())
}
