//! Reads scores: pages with ranks, and the scores of some owners. A page and its ranks come from one statement, so they agree.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::client::{JsonText, LeaderboardEntry, LeaderboardPage};
use rookery_rules::boards::around;
use rookery_rules::lists::Ranked;
use serde::{Deserialize, Serialize};

use super::bans::bans;
use super::counts::{RANK_EXACT_MAX, ahead, counting};
use super::{Board, Ranking};
use crate::sanctions::in_force;
use crate::sql::{Arg, Row, Sql, Transaction, args};
use crate::{Store, StoreError, is_storable};

/// The maximum number of attempts to read a page. A page that contains scores of banned players is read again, after those scores have been
/// moved out of the ranking.
const READS_MAX: u32 = 100;

/// The scores of some owners.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoardScores {
    pub initial: Option<i64>,
    /// The score of each requested owner, or the board's `initial` score for an owner who has none.
    pub scores: Vec<Option<i64>>,
}

/// Expands to the `select` list for a leaderboard entry, reading from the `board_scores` rows aliased as `s`.
macro_rules! entry {
    () => {
        concat!(
            "select s.owner, s.score, s.at, s.data, (select name from players where id = s.owner) as name, ",
            bans!("s.owner")
        )
    };
}

/// Selects a leaderboard page: at most $4 entries, from the sort key (`place`) $3 on. $1 and $2 bound the ranking's sort keys.
const TOP: Sql = Sql::both(concat!(
    counting!("select $3 as place"),
    entry!(),
    ", by_marks, by_scores from (
         select * from board_scores where place >= (select $3) and place < (select $2) order by place limit (select $4)) as s, ahead
     order by s.place"
));

/// Selects the leaderboard entry of owner $5, and up to $8 - 1 entries on each side of it.
const AROUND: Sql = Sql::both(concat!(
    counting!(
        "select place from (
             select place from board_scores where namespace = $3 and board = $4 and owner = $5 and period = $6 and bucket = $7 limit 1) as s
         where place < $2"
    ),
    entry!(),
    ", by_marks, by_scores from (
         select * from (
             select * from board_scores where place >= (select $1) and place < (select place from anchor)
             order by place desc limit (select $8 - 1)) as better
         union all
         select * from (
             select * from board_scores where place >= (select place from anchor) and place < (select $2)
             order by place limit (select $8)) as worse) as s, ahead
     order by s.place"
));

/// Builds a statement over the scores (alias `s`) of the owners in JSON list $3. `limit 1` makes PostgreSQL do one look-up per owner.
macro_rules! of_owners {
    ($select:expr, $rest:literal) => {
        Sql {
            sqlite: concat!(
                $select,
                " from json_each($3) as r cross join board_scores s
                  where s.namespace = $1 and s.board = $2 and s.owner = r.value and s.period = $4 and s.bucket = $5 ",
                $rest
            ),
            postgres: concat!(
                $select,
                " from jsonb_array_elements_text($3::jsonb) as r (v), lateral (
                      select * from board_scores
                      where namespace = $1 and board = $2 and owner = r.v and period = $4 and bucket = $5 limit 1) as s where true ",
                $rest
            ),
        }
    };
}

/// Selects the listed owners' best $6 leaderboard entries with a sort key (`place`) below $7. Names are looked up only for those.
const AMONG: Sql = of_owners!(
    concat!(entry!(), " from (select s.*"),
    "and s.place < $7 order by s.place limit $6) as s order by s.place"
);
const SCORES: Sql = of_owners!("select s.owner, s.score", "");

const ROWS_OF_OWNERS: Sql = of_owners!("select s.*", "");
const ROWS_BETWEEN: Sql = Sql::both(
    "select * from board_scores where place >= (select $1) and place < (select $2) order by place limit (select $3)",
);

/// Returns the rows of a page that a function has read: those of its owners, or else at most `limit`.
pub(crate) async fn listed(
    transaction: &mut Transaction,
    namespace: &str,
    ranked: &Ranked,
    limit: u32,
) -> Result<Vec<Row>, StoreError> {
    let (board, bucket) = (ranked.board.as_str(), ranked.bucket.as_str());
    let (sql, args) = match &ranked.owners {
        Some(owners) => (
            &ROWS_OF_OWNERS,
            args![namespace, board, list(owners), ranked.period, bucket],
        ),
        None => (&ROWS_BETWEEN, args![ranked.from.clone(), ranked.below.clone(), limit]),
    };
    transaction.rows(sql, args).await
}

#[boxed]
impl Store {
    /// Returns the entries of a ranking from a place on.
    pub async fn scores_from(
        &self,
        ranking: &Ranking<'_>,
        from: Vec<u8>,
        limit: u32,
    ) -> Result<LeaderboardPage, StoreError> {
        self.page_from(ranking.board, (ranking.period, ranking.bucket), from, limit)
            .await
    }

    #[near]
    async fn page_from(
        &self,
        board: &Board,
        of: (i64, &str),
        from: Vec<u8>,
        limit: u32,
    ) -> Result<LeaderboardPage, StoreError> {
        let ranking = &Ranking::new(board, of);
        let places = ranking.places();
        let args = args![places.start, places.end, from, limit + 1];
        let rows = self.entries(ranking, &TOP, args).await?;
        let (shown, more) = rows.split_at(rows.len().min(limit as usize));
        page(ranking, shown, rows.first().map_or(Ok(0), ahead)?, !more.is_empty())
    }

    /// Returns `limit` entries centered on the owner's, as far as the ranking's ends allow. The page is empty if the owner has no score.
    pub async fn scores_around(
        &self,
        ranking: &Ranking<'_>,
        owner: &str,
        limit: u32,
    ) -> Result<LeaderboardPage, StoreError> {
        self.page_around(ranking.board, (ranking.period, ranking.bucket), owner, limit)
            .await
    }

    #[near]
    async fn page_around(
        &self,
        board: &Board,
        of: (i64, &str),
        owner: &str,
        limit: u32,
    ) -> Result<LeaderboardPage, StoreError> {
        let ranking = &Ranking::new(board, of);
        let (places, limit) = (ranking.places(), limit.max(1));
        let mut args = args![places.start, places.end];
        args.extend(key(ranking, owner.into()));
        args.push(limit.into());
        let rows = self.entries(ranking, &AROUND, args).await?;
        let is_own = |row: &Row| row.get::<String>("owner").is_ok_and(|found| found == owner);
        let Some(own) = rows.iter().position(is_own) else {
            return page(ranking, &[], 0, false);
        };
        let shown = around(own, rows.len(), limit);
        let before = ahead(&rows[own])?.saturating_sub((own - shown.start) as u64);
        page(ranking, &rows[shown], before, false)
    }

    /// Returns the first entries of these owners, ranked among themselves.
    pub async fn scores_among(
        &self,
        ranking: &Ranking<'_>,
        owners: &[String],
        limit: u32,
    ) -> Result<LeaderboardPage, StoreError> {
        let mut args = key(ranking, list(owners));
        args.extend(args![limit, ranking.places().end]);
        page(ranking, &self.entries(ranking, &AMONG, args).await?, 0, false)
    }

    /// Reads the rows of a leaderboard page. If they include scores of banned players, it moves those out of the ranking and reads again.
    /// That happens only if the ban has not been applied to the scores yet, or if an earlier Rookery release has written the score since.
    async fn entries(&self, ranking: &Ranking<'_>, sql: &Sql, args: Vec<Arg>) -> Result<Vec<Row>, StoreError> {
        let (Board { namespace, name, .. }, bucket) = (ranking.board, ranking.bucket);
        for _ in 0..READS_MAX {
            let (rows, mut banned) = (self.read("read_scores", sql, args.clone()).await?, Vec::new());
            for row in &rows {
                if row.unsigned("bans")? > 0 {
                    banned.push((
                        namespace.clone(),
                        name.clone(),
                        row.get("owner")?,
                        ranking.period,
                        bucket.into(),
                    ));
                }
            }
            if banned.is_empty() {
                return Ok(rows);
            }
            self.settle_scores(banned).await?;
        }
        Err(StoreError::Busy)
    }

    /// Returns for each owner the score, or else the board's `initial`. A banned player has no rank, but keeps the score.
    pub async fn scores_of(&self, ranking: &Ranking<'_>, owners: &[String]) -> Result<Vec<Option<i64>>, StoreError> {
        let mut found = BTreeMap::<String, i64>::new();
        for row in self.read("read_scores", &SCORES, key(ranking, list(owners))).await? {
            found.insert(row.get("owner")?, row.get("score")?);
        }
        let score = |owner| found.get(owner).copied().or(ranking.board.definition.initial);
        Ok(owners.iter().map(score).collect())
    }

    /// Finds a board and returns the scores of some owners; none if there is no such board, or no such period.
    #[near]
    pub async fn board_scores(
        &self,
        namespace: &str,
        board: &str,
        bucket: &str,
        period: i64,
        owners: &[String],
    ) -> Result<Option<BoardScores>, StoreError> {
        let board = self.find_board(namespace, board).await?;
        let Some(ranking) = board.as_ref().and_then(|board| board.ranking(bucket, period).ok()) else {
            return Ok(None);
        };
        Ok(Some(BoardScores {
            initial: ranking.board.definition.initial,
            scores: self.scores_of(&ranking, owners).await?,
        }))
    }
}

/// Returns the statement arguments for the primary key of `board_scores`, in column order.
fn key(ranking: &Ranking<'_>, owner: Arg) -> Vec<Arg> {
    let Board { namespace, name, .. } = ranking.board;
    args![namespace.as_str(), name.as_str(), owner, ranking.period, ranking.bucket]
}

fn list(owners: &[String]) -> Arg {
    let owners: BTreeSet<&String> = owners.iter().filter(|owner| is_storable(owner)).collect();
    Arg::list(owners)
}

/// Builds a leaderboard page from rows. `before` is the number of entries that rank above the first row.
fn page(ranking: &Ranking<'_>, rows: &[Row], before: u64, has_more: bool) -> Result<LeaderboardPage, StoreError> {
    let entry = |(row, rank): (&Row, u64)| {
        Ok(LeaderboardEntry {
            owner: row.get("owner")?,
            name: row.get::<Option<String>>("name")?.filter(|name| !name.is_empty()),
            score: row.get("score")?,
            rank,
            estimated: rank > RANK_EXACT_MAX,
            at: row.unsigned("at")?,
            data: row.get::<Option<String>>("data")?.as_deref().map(JsonText::or_string),
        })
    };
    let entries: Result<_, StoreError> = rows.iter().zip(before + 1..).map(entry).collect();
    Ok(ranking.page(entries?, has_more))
}
