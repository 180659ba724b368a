//! Tickets whose time is over: expiring them, requeueing those whose match was lost, and deleting what is no longer needed.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::{PartyId, PlayerId, TicketId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{DELETE, EXPIRE};
use crate::by_clock::EXPIRY_PAUSE;
use crate::matches::MatchStatus;
use crate::sql::{Row, Sql, Transaction, args};
use crate::{Store, StoreError};

/// The outcome of sweeping a ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SweepOutcome {
    /// No match was found in time, or the player did not join the match in time.
    Expired,
    /// The ticket is back in its queue, and keeps its earlier waiting time. Its match could not be started or was lost, or the running
    /// match that it was sent to no longer has a seat for it.
    Requeued,
}

/// Expired tickets are deleted after this time even if their players were not notified.
const NOTIFY_WITHIN_MS: u64 = 3_600_000;

/// Expands to the query for tickets that have expired or whose match has ended, in one queue or, if that is null, in all. A seat in a
/// running match is reserved from when the ticket was sent there, and is lost if that match ends or goes back to an older state. Tickets
/// that may be exempt from expiry after a cluster pause are sorted last, because they could otherwise fill the page.
macro_rules! due {
    () => {
        "select t.id, t.player, t.party, t.state, m.status,
             (select count(*) from match_players p where p.match_id = t.match_id and p.player = t.player)
                 - case when t.backfill_match = t.match_id then t.backfill_played else 0 end as came,
             cast(case when t.backfill_match = t.match_id
                           and (m.id is null or m.ended_at is not null or m.incarnation <> t.backfill_incarnation)
                       then 1 else 0 end as bigint) as unseated,
             c.now_ms - case when t.state = 'waiting' then nullif(t.seen_at, 0)
                             when m.status = 'running' then t.matched_at end as since_ms
         from clock as c, tickets t left join matches m on m.id = t.match_id
         where t.queue = coalesce($1, t.queue)
             and ((t.state = 'waiting' and t.expires_at + $3 <= c.now_ms)
                  or (t.state = 'matched' and (m.id is null or m.ended_at is not null
                      or (t.backfill_match = t.match_id and m.incarnation <> t.backfill_incarnation)
                      or (m.status = 'running'
                          and case when t.backfill_match = t.match_id then t.matched_at else m.started_at end
                              + $2 + $3 <= c.now_ms))))
         order by unseated desc, case when m.status in ('failed', 'lost') then 0 else 1 end, since_ms nulls first, t.id
         limit 1000"
    };
}

const IS_DUE: Sql = Sql::both(due!());

const DUE: Sql = Sql {
    sqlite: due!(),
    postgres: concat!(due!(), " for update of t skip locked"),
};

/// Requeues matched tickets. Each input row is `[ticket, party size]`. The time spent matched does not count towards their expiry.
const RETURN: Sql = Sql {
    sqlite: "update tickets set state = 'waiting', match_id = null, team = null, party_size = r.value ->> 1,
                 expires_at = expires_at + (select now_ms from clock) - matched_at, matched_at = null
             from json_each($1) as r where tickets.id = r.value ->> 0 and tickets.state = 'matched' returning id",
    postgres: "update tickets set state = 'waiting', match_id = null, team = null, party_size = (r.v ->> 1)::bigint,
                   expires_at = expires_at + (select now_ms from clock) - matched_at, matched_at = null
               from jsonb_array_elements($1::jsonb) as r (v) where tickets.id = r.v ->> 0 and tickets.state = 'matched'
               returning id",
};

/// Marks the given tickets as expired if they are still waiting. `|| ''` keeps the database from reading all waiting tickets.
const EXPIRE_WAITING: Sql = Sql {
    sqlite: "update tickets set state = 'expired'
             where id in (select value from json_each($1)) and state || '' = 'waiting' returning player",
    postgres: "update tickets set state = 'expired' where id in (
                   select id from tickets where state || '' = 'waiting'
                       and id in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   order by id for update)
               returning player",
};

const SWEEP_UNNOTIFIED: Sql = Sql {
    sqlite: "delete from tickets where state = 'expired' and expires_at < (select now_ms from clock) - $1 returning id",
    postgres: "delete from tickets where id in (
                   select id from tickets where state = 'expired' and expires_at < (select now_ms from clock) - $1
                   for update skip locked)
               returning id",
};

const SWEEP_FORMED: Sql = Sql::both(
    "delete from formed_matches where formed_at < (select now_ms from clock) - 60000
         and not exists (select 1 from tickets t where t.match_id = formed_matches.match_id)
     returning match_id",
);

#[boxed]
impl Store {
    /// Expires tickets that waited for too long or whose players did not join their match within `reserve_ms`, and requeues tickets whose
    /// match failed or was lost, in each case `late_ms` after it is due. Tickets whose players joined are deleted. `queue` limits this to
    /// one queue. Returns the players whose tickets expired or were requeued. The cluster may have served nobody until `paused_ms_ago`, so
    /// no ticket expires whose player was last seen or was matched before that: the player may still be on the way back.
    #[near]
    pub async fn sweep_tickets_after_pause(
        &self,
        queue: Option<&str>,
        reserve_ms: u64,
        late_ms: u64,
        paused_ms_ago: Option<u64>,
    ) -> Result<Vec<(PlayerId, SweepOutcome)>, StoreError> {
        // Usually nothing is due, and reading is cheaper than a transaction.
        let due = self
            .read("read_pool", &IS_DUE, args![queue, reserve_ms, late_ms])
            .await?;
        if due.is_empty() {
            return Ok(Vec::new());
        }
        self.write_by_clock("sweep_tickets", EXPIRY_PAUSE, async |transaction| {
            let due = transaction.rows(&DUE, args![queue, reserve_ms, late_ms]).await?;
            sweep(transaction, &due, paused_ms_ago).await
        })
        .await
    }

    /// Expires these tickets before their time, except those that no longer wait. Returns the players of the expired ones.
    pub async fn expire_waiting(&self, tickets: &[TicketId]) -> Result<Vec<PlayerId>, StoreError> {
        let args = args![json!(tickets).to_string()];
        self.write("sweep_tickets", async |transaction| {
            let rows = transaction.rows(&EXPIRE_WAITING, args).await?;
            rows.iter().map(|row| row.parse("player")).collect()
        })
        .await
    }

    /// Deletes old expired tickets whose players were never notified, and the player lists of formed matches that have no tickets left.
    #[near]
    pub async fn sweep_old_tickets(&self) -> Result<(), StoreError> {
        self.write_by_age("sweep_tickets", async |transaction| {
            transaction.rows(&SWEEP_UNNOTIFIED, args![NOTIFY_WITHIN_MS]).await?;
            transaction.rows(&SWEEP_FORMED, args![]).await?;
            Ok(())
        })
        .await
    }
}

async fn sweep(
    transaction: &mut Transaction,
    due: &[Row],
    paused_ms_ago: Option<u64>,
) -> Result<Vec<(PlayerId, SweepOutcome)>, StoreError> {
    let (mut expired, mut requeued, mut used) = (Vec::new(), Vec::new(), Vec::new());
    let mut parties: BTreeMap<PartyId, usize> = BTreeMap::new();
    let mut swept = Vec::new();
    for row in due {
        let (id, player): (TicketId, PlayerId) = (row.parse("id")?, row.parse("player")?);
        if row.get::<i64>("came")? > 0 {
            // The node that had to report that the player joined is gone.
            used.push(id);
            continue;
        }
        let status: Option<MatchStatus> = row.parse_opt("status")?;
        let what = match status {
            _ if row.unsigned("unseated")? > 0 => SweepOutcome::Requeued,
            Some(MatchStatus::Failed | MatchStatus::Lost) => SweepOutcome::Requeued,
            None | Some(MatchStatus::Starting | MatchStatus::Running | MatchStatus::Ended) => SweepOutcome::Expired,
        };
        let ages = row.get::<Option<i64>>("since_ms")?.zip(paused_ms_ago);
        match what {
            SweepOutcome::Expired if ages.is_some_and(|(since_ms, ago_ms)| since_ms > ago_ms as i64) => continue,
            SweepOutcome::Expired => expired.push(id),
            SweepOutcome::Requeued => {
                let party: Option<PartyId> = row.parse_opt("party")?;
                if let Some(party) = party {
                    *parties.entry(party).or_default() += 1;
                }
                requeued.push((id, party));
            }
        }
        swept.push((player, what));
    }
    if !used.is_empty() {
        transaction.rows(&DELETE, args![json!(used).to_string()]).await?;
    }
    if !expired.is_empty() {
        transaction.rows(&EXPIRE, args![json!(expired).to_string()]).await?;
    }
    if !requeued.is_empty() {
        // Members of the party who had joined the lost match are not waited for.
        let size = |party: Option<PartyId>| party.and_then(|party| parties.get(&party).copied()).unwrap_or(1);
        let rows: Vec<_> = requeued.iter().map(|(id, party)| json!([id, size(*party)])).collect();
        transaction.rows(&RETURN, args![json!(rows).to_string()]).await?;
    }
    Ok(swept)
}
