//! Keeps banned players out of all rankings, at no cost to reading pages or counts. Their scores get places (sort keys) in a separate
//! range, after all periods of their board.
//!
//! A commit gives each score that it changes the place that fits its owner's ban. When a ban begins or ends, all the player's scores are
//! moved in the same way, which is called settling. Settling keeps no state except its due time, so it may be interrupted, and may run on
//! several nodes at once.
//!
//! Invariant: a transaction checks for tombstones before it looks for a ban. So after `outwait_writers` no transaction acts on an older
//! state of the ban.

use std::ops::Range;
use std::time::Duration;

use rookery_boxed::boxed;
use rookery_database::clock_watch::ROUTINE_STEP_MS;
use rookery_protocol::PlayerId;
use rookery_rules::boards::place;
use rookery_rules::scores::Key;

use crate::commits::scores;
use crate::sql::{Row, Sql, args};
use crate::{News, Store, StoreError};

/// The byte that follows the board's name in the sort key of a banned player's score. No period begins with it.
const ASIDE: u8 = 0xff;

/// The most scores that one transaction moves out of or back into the rankings.
const SETTLED_AT_ONCE: u32 = 200;

/// SQL for the column `bans`, which is 1 if the player `$owner` is banned.
macro_rules! bans {
    ($owner:literal) => {
        concat!(
            "(select count(*) from sanctions b where b.player = ",
            $owner,
            " and b.kind = 'ban' and ",
            in_force!("b"),
            ") as bans"
        )
    };
}
pub(crate) use bans;

/// SQL for when a banned player's scores must next be moved out of or back into the rankings, or null if never. It is the expression of the
/// index `sanctions_scores_due`.
macro_rules! due_at {
    () => {
        "(case when scores_for = changed_at then scores_due_at else 0 end)"
    };
}

/// Builds a query for the bans that match the given condition, each with its end and the database's current time.
macro_rules! unsettled {
    ($($which:expr),+) => {
        Sql::both(concat!(
            "select player, changed_at, until, (select now_ms from clock) as now_ms from sanctions where kind = 'ban' and ",
            $($which),+
        ))
    };
}

const OF_PLAYER: Sql = unsettled!("player = $1");

/// Selects up to 100 bans whose player's scores are due to be moved. Expired bans are included only if $1 is 1.
const DUE: Sql = unsettled!(
    due_at!(),
    " <= (select now_ms * $1 from clock) order by ",
    due_at!(),
    " limit 100"
);

const SCORES_AFTER: Sql = Sql::both(
    "select namespace, board, period, bucket from board_scores
     where owner = $1 and (namespace, board, period, bucket) > ($3, $4, $5, $6) order by namespace, board, period, bucket limit $2",
);

const SETTLED: Sql = Sql::both(
    "update sanctions set scores_for = $2, scores_due_at = $3 where player = $1 and kind = 'ban' and changed_at = $2",
);

const WORK: Sql = Sql::both(concat!(
    "select (select place from board_moves order by place limit 1) as place, (select ",
    due_at!(),
    " from sanctions where kind = 'ban' and ",
    due_at!(),
    " >= 0 order by ",
    due_at!(),
    " limit 1) - (select now_ms from clock) as due_in"
));

/// The pending maintenance work of all leaderboards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BoardWork {
    /// Whether any logged score change (move) is waiting to be folded into the rank counts.
    pub has_moves: bool,
    /// The time until [`Store::settle_due_bans`] next has work. Zero if it has work now.
    pub bans_due_in: Option<Duration>,
}

#[boxed]
impl Store {
    pub async fn board_work(&self) -> Result<BoardWork, StoreError> {
        let rows = self.read("fold_scores", &WORK, args![]).await?;
        let row = rows.first().ok_or(StoreError::Damaged { column: "due_in" })?;
        let due_in_ms: Option<i64> = row.get("due_in")?;
        Ok(BoardWork {
            has_moves: row.get::<Option<Vec<u8>>>("place")?.is_some(),
            bans_due_in: due_in_ms.map(|due_in_ms| Duration::from_millis(due_in_ms.max(0) as u64)),
        })
    }

    /// Takes a player's scores out of the rankings or puts them back, depending on whether they are banned now.
    #[near]
    pub async fn settle_ban(&self, player: PlayerId) -> Result<(), StoreError> {
        let bans = self.read("read_sanctions", &OF_PLAYER, args![player.to_string()]);
        self.settle(&bans.await?).await
    }

    /// Does what [`Store::settle_ban`] does for some players whose bans have changed or run out. Returns whether there were any.
    #[near]
    pub async fn settle_due_bans(&self) -> Result<bool, StoreError> {
        // A ban that has run out is soon left alone for good, so it must not have done so by a wrong clock.
        let is_trusted = !self.clock_may_be_wrong();
        let bans = self.read("read_sanctions", &DUE, args![i64::from(is_trusted)]).await?;
        self.settle(&bans).await?;
        Ok(!bans.is_empty())
    }

    async fn settle(&self, bans: &[Row]) -> Result<(), StoreError> {
        if !bans.is_empty() {
            self.outwait_writers().await?;
        }
        for ban in bans {
            let owner: String = ban.get("player")?;
            let mut after = args!["", "", i64::MIN, ""];
            loop {
                let args = [args![owner.as_str(), SETTLED_AT_ONCE], after].concat();
                let mut keys: Vec<Key> = Vec::new();
                for row in self.read("read_scores", &SCORES_AFTER, args).await? {
                    let (namespace, board) = (row.get("namespace")?, row.get("board")?);
                    keys.push((namespace, board, owner.clone(), row.get("period")?, row.get("bucket")?));
                }
                let Some((namespace, board, _, period, bucket)) = keys.last().cloned() else {
                    break;
                };
                after = args![namespace, board, period, bucket];
                self.settle_scores(keys).await?;
            }
            let due_at = next_due_ms(ban.unsigned_opt("until")?, ban.unsigned("now_ms")?);
            let args = args![owner, ban.unsigned("changed_at")?, due_at];
            let settled = self.write("sanction", async |transaction| transaction.change(&SETTLED, args).await);
            settled.await?;
        }
        Ok(())
    }

    /// Moves these scores out of or back into the rankings, depending on whether their owners are banned.
    #[near]
    pub(super) async fn settle_scores(&self, keys: Vec<Key>) -> Result<(), StoreError> {
        let mut news = News::default();
        let settled = self.write("sanction", async |transaction| {
            scores::settle(transaction, keys, &mut news).await
        });
        settled.await?;
        news.send(&self.inner.news);
        Ok(())
    }
}

/// When a banned player's scores must next be checked: when the ban ends, and once more when a routine clock adjustment can no longer put
/// it back in force.
fn next_due_ms(until_ms: Option<u64>, now_ms: u64) -> Option<u64> {
    [until_ms?, until_ms? + ROUTINE_STEP_MS]
        .into_iter()
        .find(|due_ms| *due_ms > now_ms)
}

/// Converts a score's sort key (`place`) on this board to the form for a banned or an unbanned owner.
pub(crate) fn placed(namespace: &str, board: &str, place: &[u8], is_banned: bool) -> Vec<u8> {
    let (start, rest) = place.split_at(place::of_board(namespace, board).start.len().min(place.len()));
    let aside: &[u8] = if is_banned { &[ASIDE] } else { &[] };
    [start, aside, rest.strip_prefix(&[ASIDE]).unwrap_or(rest)].concat()
}

/// The range of a board's sort keys that excludes banned players' scores.
pub(super) fn ranked(namespace: &str, board: &str) -> Range<Vec<u8>> {
    let start = place::of_board(namespace, board).start;
    start.clone()..placed(namespace, board, &start, true)
}
