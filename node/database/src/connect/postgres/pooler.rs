//! Detects a pooler that lends sessions for single transactions, by comparing the server processes that answer two connections.
//! Without such a pooler each connection keeps a process of its own.

use std::time::{Duration, Instant};

use sqlx::{Connection, PgConnection, Row};

use super::target::Target;
use crate::connect::advice::SECOND_CONNECTION;
use crate::error::StoreError;
use crate::pool::Sessions;
use crate::timing::{patience, progress, while_progressing};

/// One round trip of the probe that detects a transaction pooler.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// The first connection asks for the id of its server process.
    Ask,
    /// The second connection opens a transaction, and asks for the id of its server process.
    Hold,
    /// The second connection ends its transaction.
    Release,
}

/// The steps of one round of the pooler probe. After a `Release` the connections alternate in going first. Otherwise a pooler could give
/// each of them the same session for ever.
const ROUND: [Step; 7] = {
    use Step::{Ask, Hold, Release};
    [Ask, Hold, Ask, Release, Hold, Ask, Release]
};

/// How many rounds the pooler probe runs. One round may miss a busy pooler, because other clients take and return sessions too.
const ROUNDS: usize = 4;

/// Detects whether a transaction pooler is in front of PostgreSQL. Also returns the round-trip time to the database.
pub(crate) async fn detect(mut first: PgConnection, target: &Target) -> Result<(Sessions, Duration), StoreError> {
    let asked = Instant::now();
    let own = process(&mut first, "select pg_backend_pid()").await?;
    let distance = asked.elapsed();
    let probing = async {
        let mut second = target.connect().await?;
        let (mut is_held, mut is_pooled) = (false, false);
        for step in &ROUND.repeat(ROUNDS)[1..] {
            match step {
                // The second connection may hold the only session, and the first one would wait for ever.
                Step::Ask | Step::Hold if is_pooled => {}
                Step::Ask => is_pooled = own != process(&mut first, "select pg_backend_pid()").await?,
                Step::Hold => {
                    is_pooled = own == process(&mut second, "begin; select pg_backend_pid()").await?;
                    is_held = true;
                }
                Step::Release => {
                    if std::mem::take(&mut is_held) {
                        sqlx::raw_sql("rollback").execute(&mut second).await?;
                    }
                }
            }
        }
        // It does not matter whether the connections close properly.
        let _ = second.close().await;
        Ok::<_, StoreError>(if is_pooled {
            Sessions::Pooled
        } else {
            Sessions::Dedicated
        })
    };
    let probed = while_progressing(patience(distance), probing).await;
    let _ = first.close().await;
    // If a pooler has no second session, connecting waits for one until the timeout.
    let sessions = probed.ok_or_else(|| StoreError::late(SECOND_CONNECTION, patience(distance)))??;
    Ok((sessions, distance))
}

/// The id of the server process that answers. Statements without arguments are sent as text, so nothing is prepared.
async fn process(connection: &mut PgConnection, sql: &'static str) -> Result<i32, StoreError> {
    let row = sqlx::raw_sql(sql).fetch_one(connection).await?;
    progress();
    Ok(row.try_get(0)?)
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Whether the probe's steps detect a simulated pooler with these idle sessions. Session 0 is taken to have answered the first step.
    fn reveals(steps: &[Step], idle: &[u8], lend: fn(&mut VecDeque<u8>) -> Option<u8>) -> bool {
        let (mut idle, mut held) = (VecDeque::from(idle.to_vec()), None);
        steps[1..].iter().any(|step| match step {
            Step::Ask => lend(&mut idle).inspect(|lent| idle.push_back(*lent)) != Some(0),
            Step::Hold => {
                held = lend(&mut idle);
                held == Some(0)
            }
            Step::Release => {
                idle.extend(held.take());
                false
            }
        })
    }

    #[test]
    fn a_pooler_shows_in_whichever_order_other_clients_have_left_its_sessions() {
        // PgBouncer lends the session that came back last, or with `server_round_robin` the one that came back first.
        for lend in [VecDeque::pop_back, VecDeque::pop_front] {
            for idle in [&[0][..], &[0, 1], &[1, 0], &[0, 1, 2], &[1, 0, 2], &[1, 2, 0]] {
                assert!(reveals(&ROUND.repeat(ROUNDS), idle, lend), "{idle:?}");
            }
        }
    }
}
