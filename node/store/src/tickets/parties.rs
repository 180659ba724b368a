//! Keeps a party's tickets consistent: every member has one, and the party gets only one match, however many queues it waits in.

use std::collections::BTreeSet;

use rookery_protocol::{PartyId, PlayerId, TicketId};

use super::NewTickets;
use crate::StoreError;
use crate::sql::{Arg, Sql, Transaction, args};

/// Takes shared locks on parties, on PostgreSQL only. The caller passes their ids sorted.
const LOCK_PARTIES: Sql = Sql {
    sqlite: "select 1",
    postgres: "select p.id from jsonb_array_elements_text($1::jsonb) as a (v), lateral (
                   select id from parties where id = a.v for share) as p",
};

const MEMBERS: Sql = Sql {
    sqlite: "select m.party, m.player from json_each($1) as a cross join party_members m on m.party = a.value",
    postgres: "select m.* from jsonb_array_elements_text($1::jsonb) as a (v), lateral (
                   select party, player from party_members where party = a.v offset 0) as m",
};

/// For the tickets in the list $1, selects the tickets that their parties have waiting in queues other than $2.
const WITH_OTHER_QUEUES: Sql = Sql {
    sqlite: "select distinct o.id, t.id as beside from json_each($1) as a cross join tickets t on t.id = a.value
             cross join tickets o on o.party = t.party where o.party is not null and +o.state = 'waiting' and o.queue <> $2",
    postgres: "select o.id, t.id as beside from jsonb_array_elements_text($1::jsonb) as a (v),
                   lateral (select id, party from tickets where id = a.v offset 0) as t,
                   lateral (select id, state, queue from tickets where party = t.party offset 0) as o
               where o.state = 'waiting' and o.queue <> $2",
};

/// Locks tickets, on PostgreSQL only. The caller passes their ids sorted.
const LOCK_TICKETS: Sql = Sql {
    sqlite: "select 1",
    postgres: "select t.id from jsonb_array_elements_text($1::jsonb) as a (v), lateral (
                   select id from tickets where id = a.v for update) as t",
};

const EXPIRE_WAITING: Sql = Sql {
    sqlite: "update tickets set state = 'expired' where id in (select value from json_each($1)) and +state = 'waiting'",
    postgres: "update tickets set state = 'expired'
               where id = any (array(select jsonb_array_elements_text($1::jsonb))) and state || '' = 'waiting'",
};

/// Locks the parties that are entering queues. Returns the new tickets of each party whose membership has changed since the caller read it.
pub(super) async fn lock_changed(
    transaction: &mut Transaction,
    new: &[Box<NewTickets>],
) -> Result<Vec<TicketId>, StoreError> {
    let parties: BTreeSet<PartyId> = new.iter().filter_map(|new| new.party).collect();
    if parties.is_empty() {
        return Ok(Vec::new());
    }
    transaction.rows(&LOCK_PARTIES, vec![Arg::list(&parties)]).await?;
    let mut members: Vec<(PartyId, PlayerId)> = Vec::new();
    for row in transaction.rows(&MEMBERS, vec![Arg::list(&parties)]).await? {
        members.push((row.parse("party")?, row.parse("player")?));
    }
    let changed = new.iter().filter(|new| {
        let own = members.iter().filter(|(party, _)| Some(*party) == new.party);
        let own: BTreeSet<PlayerId> = own.map(|(_, player)| *player).collect();
        !own.is_empty() && own != new.players.iter().map(|ticket| ticket.player).collect()
    });
    Ok(changed.flat_map(|new| &new.players).map(|ticket| ticket.id).collect())
}

/// The tickets that parties have waiting in other queues, each with the same party's ticket that this transaction is about to claim.
pub(super) struct Elsewhere(Vec<(TicketId, TicketId)>);

impl Elsewhere {
    /// Finds the tickets that the `wanted` tickets' parties have in other queues, and locks both sets in one order. So if two queues claim
    /// a party at once, one of them finds it gone.
    pub(super) async fn lock(
        transaction: &mut Transaction,
        queue: &str,
        wanted: &[TicketId],
    ) -> Result<Self, StoreError> {
        let mut others = Vec::new();
        for row in transaction
            .rows(&WITH_OTHER_QUEUES, args![Arg::list(wanted), queue])
            .await?
        {
            others.push((row.parse("id")?, row.parse("beside")?));
        }
        if !others.is_empty() {
            let all: BTreeSet<&TicketId> = others.iter().map(|(other, _)| other).chain(wanted).collect();
            transaction.rows(&LOCK_TICKETS, vec![Arg::list(all)]).await?;
        }
        Ok(Self(others))
    }

    /// Expires the tickets in other queues of each party whose ticket was claimed.
    pub(super) async fn expire(
        self,
        transaction: &mut Transaction,
        is_claimed: impl Fn(TicketId) -> bool,
    ) -> Result<(), StoreError> {
        let over: BTreeSet<_> = self
            .0
            .iter()
            .filter(|(_, beside)| is_claimed(*beside))
            .map(|(other, _)| other)
            .collect();
        if !over.is_empty() {
            transaction.change(&EXPIRE_WAITING, vec![Arg::list(over)]).await?;
        }
        Ok(())
    }
}
