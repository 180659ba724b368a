//! The matches' rows: creating and ending them, and reading them.
//!
//! A match is live until it ends. Names and quick keys are unique among live matches by an index. Every change names
//! the epoch under which it was decided and is refused under another one. Repeating a change that happened succeeds
//! again, so a caller that lost the answer may simply repeat it.
//!
//! The grouped writes (`insert`, `set_running`, `finish`) handle many rows in one statement, passed as one JSON array.

pub(crate) mod row;

use std::collections::BTreeMap;

use bytes::Bytes;
use rookery_boxed::boxed;
use rookery_protocol::{Digest, MatchId, PlayerId};
use serde::ser::SerializeSeq;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::json;

pub use self::row::{Configuration, Durability, MatchKind, MatchRow, MatchStatus};
use super::grouped::{Key, Kind, Rank};
use super::nodes::NodeLife;
use super::personal::marks::in_list;
use super::personal::webhooks;
use super::recorded::keeping;
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::text::readable;
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// How a match ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FinalStatus {
    Ended,
    Failed,
    Lost,
}

impl From<FinalStatus> for MatchStatus {
    fn from(status: FinalStatus) -> Self {
        match status {
            FinalStatus::Ended => Self::Ended,
            FinalStatus::Failed => Self::Failed,
            FinalStatus::Lost => Self::Lost,
        }
    }
}

/// Everything that is needed to start a match, and its owner.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewMatch {
    pub id: MatchId,
    pub kind: MatchKind,
    pub name: Option<String>,
    pub module: String,
    pub digest: Digest,
    pub durability: Durability,
    pub params: Bytes,
    pub seed: u64,
    /// The match's limits as JSON text. They never change.
    pub limits: String,
    /// The invited players as JSON text.
    pub invited: String,
    pub creator: Option<PlayerId>,
    pub private: bool,
    pub owner: NodeLife,
    pub backup: Option<NodeLife>,
    /// The key that keeps concurrent `match.quick` calls from creating a match twice: they share it, and it is unique among live matches.
    pub quick_key: Option<String>,
    /// Creation is refused if the creator already has this many live matches. Mods' matches and the game's are counted separately.
    pub creator_alive_max: Option<u32>,
    /// Whether the row is created with the status `running` instead of `starting`. If so, only the caller starts the match.
    pub is_running: bool,
    /// See [`MatchRow::is_logged`].
    #[serde(default)]
    pub is_logged: bool,
}

impl NewMatch {
    pub fn status(&self) -> MatchStatus {
        match self.is_running {
            true => MatchStatus::Running,
            false => MatchStatus::Starting,
        }
    }
}

/// The result of creating a match's row. A new row has epoch 1 and incarnation 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Created {
    pub id: MatchId,
    pub epoch: u64,
    pub created_at_ms: u64,
}

/// Why no row was created. Nothing was written, unless the store did not answer: then repeating the request with the
/// same id finds the row or creates it.
#[derive(Debug, Clone, thiserror::Error, Serialize, Deserialize)]
pub enum CreateMatchError {
    #[error("the name belongs to match {existing}")]
    NameTaken { existing: MatchId },
    #[error("match {existing} was made for the same quick request")]
    QuickTaken { existing: MatchId },
    #[error("the creator has {alive} live matches")]
    TooMany { alive: u64 },
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// The end of a match, as its owner reports it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Finish {
    pub id: MatchId,
    pub epoch: u64,
    pub status: FinalStatus,
    pub outcome: Option<Bytes>,
    pub reason: Option<String>,
}

/// The result of a compare-and-swap.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Cas {
    /// The row has the requested state, by this call or by an earlier one whose answer was lost.
    Done,
    /// The compare-and-swap failed and wrote nothing. Holds the current row, which the caller must adopt, or `None` if it is gone.
    Superseded(Option<Box<MatchRow>>),
}

/// Moves a running match to another version of its module.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pin {
    pub id: MatchId,
    pub epoch: u64,
    pub from: Digest,
    pub to: Digest,
}

/// Expands to the column list of `matches`. It is the order of values in [`INSERT`], and of columns wherever whole rows are read.
macro_rules! columns {
    () => {
        "m.id, m.kind, m.name, m.module, m.digest, m.durability, m.params, m.seed, m.limits, m.invited, m.creator, m.private,
         m.owner, m.owner_generation, m.backup, m.backup_generation, m.epoch, m.incarnation, m.status, m.outcome, m.reason,
         m.quick_key, m.created_at, m.started_at, m.ended_at, m.commit_refused, m.is_logged"
    };
}

pub(super) use columns;

macro_rules! returning {
    () => {
        " returning id, kind, name, module, digest, durability, params, seed, limits, invited, creator, private, owner,
          owner_generation, backup, backup_generation, epoch, incarnation, status, outcome, reason, quick_key, created_at,
          started_at, ended_at, commit_refused, is_logged"
    };
}
pub(super) use returning;

const INSERT: Sql = Sql {
    sqlite: "insert into matches (id, kind, name, module, digest, durability, params, seed, limits, invited, creator, private,
                 owner, owner_generation, backup, backup_generation, epoch, incarnation, status, quick_key, created_at,
                 started_at, is_logged)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4, r.value ->> 5,
                 unhex(r.value ->> 6), r.value ->> 7, r.value ->> 8, r.value ->> 9, r.value ->> 10, r.value ->> 11,
                 r.value ->> 12, r.value ->> 13, r.value ->> 14, r.value ->> 15, 1, 0, r.value ->> 18, r.value ->> 16,
                 (select now_ms from clock), case r.value ->> 18 when 'running' then (select now_ms from clock) end, r.value ->> 19
             from jsonb_each($1) as r
             where (r.value ->> 2 is null or not exists (
                     select 1 from names n join matches m on m.id = n.match_id
                     where n.name = r.value ->> 2 and m.ended_at is null))
                 and (r.value ->> 17 is null or r.value ->> 17 > (
                     select count(*) from matches m where m.creator = r.value ->> 10 and m.ended_at is null and m.owner <> '_asleep_'
                         and (m.module like '%.%') = (r.value ->> 3 like '%.%')))
             on conflict do nothing
             returning id, created_at",
    postgres: "insert into matches (id, kind, name, module, digest, durability, params, seed, limits, invited, creator, private,
                   owner, owner_generation, backup, backup_generation, epoch, incarnation, status, quick_key, created_at,
                   started_at, is_logged)
               select r.v ->> 0, r.v ->> 1, r.v ->> 2, r.v ->> 3, r.v ->> 4, r.v ->> 5, decode(r.v ->> 6, 'hex'),
                   (r.v ->> 7)::bigint, r.v ->> 8, r.v ->> 9, r.v ->> 10, (r.v ->> 11)::boolean, r.v ->> 12,
                   (r.v ->> 13)::bigint, r.v ->> 14, (r.v ->> 15)::bigint, 1, 0, r.v ->> 18, r.v ->> 16,
                   (select now_ms from clock), case r.v ->> 18 when 'running' then (select now_ms from clock) end, (r.v ->> 19)::bigint
               from jsonb_array_elements($1::jsonb) as r (v)
               where (r.v ->> 2 is null or not exists (
                       select 1 from names n join matches m on m.id = n.match_id
                       where n.name = r.v ->> 2 and m.ended_at is null))
                   and (r.v ->> 17 is null or (r.v ->> 17)::bigint > (
                       select count(*) from matches m where m.creator = r.v ->> 10 and m.ended_at is null and m.owner <> '_asleep_'
                           and (m.module like '%.%') = (r.v ->> 3 like '%.%')))
               on conflict do nothing
               returning id, created_at",
};

/// Finds out why some matches of a batch were not inserted. Each input row is `[number, id, name, quick key, creator]`.
const CONFLICTS: Sql = Sql {
    sqlite: "with r as (select value ->> 0 as no, value ->> 1 as id, value ->> 2 as name, value ->> 3 as quick_key,
                            value ->> 4 as creator from json_each($1))
             select no, 'same' as why, m.id as id, m.created_at as number from r join matches m on m.id = r.id
             union all
             select no, 'name', m.id, 0 from r join matches m on m.name = r.name and m.ended_at is null
             union all
             select no, 'name', m.id, 0 from r join names n on n.name = r.name join matches m on m.id = n.match_id
                 where m.ended_at is null
             union all
             select no, 'quick', m.id, 0 from r join matches m on m.quick_key = r.quick_key and m.ended_at is null
             union all
             select no, 'many', '', (select count(*) from matches m where m.creator = r.creator and m.ended_at is null and m.owner <> '_asleep_') from r",
    postgres: "with r as (select (v ->> 0)::bigint as no, v ->> 1 as id, v ->> 2 as name, v ->> 3 as quick_key,
                              v ->> 4 as creator from jsonb_array_elements($1::jsonb) as a (v))
               select no, 'same' as why, m.id as id, m.created_at as number from r join matches m on m.id = r.id
               union all
               select no, 'name', m.id, 0 from r join matches m on m.name = r.name and m.ended_at is null
               union all
               select no, 'name', m.id, 0 from r join names n on n.name = r.name join matches m on m.id = n.match_id
                   where m.ended_at is null
               union all
               select no, 'quick', m.id, 0 from r join matches m on m.quick_key = r.quick_key and m.ended_at is null
               union all
               select no, 'many', '', (select count(*) from matches m where m.creator = r.creator and m.ended_at is null and m.owner <> '_asleep_')
               from r",
};

/// Changes matches from `starting` to `running`. Each input row is `[id, epoch, owner, owner generation]`.
const SET_RUNNING: Sql = Sql {
    sqlite: "update matches set status = 'running', started_at = (select now_ms from clock)
             from jsonb_each($1) as r
             where matches.id = r.value ->> 0 and matches.epoch = r.value ->> 1 and matches.owner = r.value ->> 2
                 and matches.owner_generation = r.value ->> 3 and matches.status = 'starting'",
    postgres: "update matches set status = 'running', started_at = (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v)
               where matches.id = r.v ->> 0 and matches.epoch = (r.v ->> 1)::bigint and matches.owner = r.v ->> 2
                   and matches.owner_generation = (r.v ->> 3)::bigint and matches.status = 'starting'
                   and matches.id = any (array(select v ->> 0 from jsonb_array_elements($1::jsonb) as a (v)))",
};

/// Ends matches, and returns those that it ended. Each input row is `[id, epoch, status, outcome in hex, reason]`.
const FINISH: Sql = Sql {
    sqlite: "update matches set status = r.value ->> 2, outcome = unhex(r.value ->> 3), reason = r.value ->> 4,
                 ended_at = (select now_ms from clock)
             from jsonb_each($1) as r
             where matches.id = r.value ->> 0 and matches.epoch = r.value ->> 1 and matches.ended_at is null
             returning id",
    postgres: "update matches set status = r.v ->> 2, outcome = decode(r.v ->> 3, 'hex'), reason = r.v ->> 4,
                   ended_at = (select now_ms from clock)
               from jsonb_array_elements($1::jsonb) as r (v)
               where matches.id = r.v ->> 0 and matches.epoch = (r.v ->> 1)::bigint and matches.status in ('starting', 'running')
                   and matches.id = any (array(select v ->> 0 from jsonb_array_elements($1::jsonb) as a (v)))
               returning id",
};

const PIN: Sql = Sql::both(
    "update matches set digest = $4
     where id = $1 and epoch = $2 and digest in ($3, $4) and status = 'running' and ended_at is null
     returning id",
);

pub(super) const READ_MANY: Sql = Sql {
    sqlite: concat!(
        "select ",
        columns!(),
        " from json_each($1) as r join matches m on m.id = r.value"
    ),
    postgres: concat!(
        "select ",
        columns!(),
        " from jsonb_array_elements_text($1::jsonb) as r (id), lateral (select * from matches where id = r.id offset 0) as m"
    ),
};

pub(super) const READ: Sql = Sql::both(concat!("select ", columns!(), " from matches m where m.id = $1"));

const FIND_NAME: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from matches m where m.name = $1 and m.ended_at is null union all select ",
    columns!(),
    " from names n join matches m on m.id = n.match_id where n.name = $1 and m.ended_at is null limit 1"
));

const STARTING_OF: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from matches m where m.owner = $1 and m.owner_generation = $2 and m.status = 'starting' and m.ended_at is null
      and m.id > $3 order by m.id limit $4"
));

const CLEAR_QUICK_KEY: Sql = Sql::both("update matches set quick_key = null where id = $1 returning id");

const BETWEEN: Sql = Sql::both("select id from matches where id >= $1 and id <= $2 order by id");

const LONG_OVER: Sql = Sql::both(
    "select id from matches where ended_at is not null and kept_for is null and ended_at < (select now_ms from clock) - $1
     order by ended_at limit $2",
);
const SWEEP: Sql = in_list!("delete from matches where id");

const GROUPED_CREATE: Kind<Box<NewMatch>, Result<Created, CreateMatchError>> = Kind {
    operation: "create_match",
    rank: Rank::Create,
    key: |new| Some(Key::Match(new.id)),
    apply: |transaction, writes, _| Box::pin(insert(transaction, writes)),
};

const GROUPED_START: Kind<SetRunning, Cas> = Kind {
    operation: "set_running",
    rank: Rank::SetRunning,
    key: |start| Some(Key::Match(start.id)),
    apply: |transaction, writes, _| Box::pin(set_running(transaction, writes)),
};

const GROUPED_FINISH: Kind<Box<Finish>, Cas> = Kind {
    operation: "finish_match",
    rank: Rank::Finish,
    key: |end| Some(Key::Match(end.id)),
    apply: |transaction, writes, _| Box::pin(finish(transaction, writes)),
};

#[boxed]
impl Store {
    /// Creates the row of a new match. Repeating this with the same id returns the existing row.
    #[near]
    pub async fn create_match(&self, new: NewMatch) -> Result<Created, CreateMatchError> {
        self.submit(&GROUPED_CREATE, Box::new(new)).await?
    }

    /// Marks a match as running. Only its current owner under the current epoch may do so, and it must send no output before that.
    #[near]
    pub async fn set_running(&self, id: MatchId, epoch: u64, owner: &NodeLife) -> Result<Cas, StoreError> {
        let running = SetRunning {
            id,
            epoch,
            owner: owner.clone(),
        };
        self.submit(&GROUPED_START, running).await
    }

    /// Moves a running match to another version of its module, under its epoch. Safe to retry.
    pub async fn pin_match(&self, pin: &Pin) -> Result<Cas, StoreError> {
        let pinned = self.write_pin(pin).await?;
        if pinned == Cas::Done {
            self.with_held(|held| held.live.get_mut(&pin.id).map(|held| held.pin(pin.to)));
        }
        Ok(pinned)
    }

    #[near]
    async fn write_pin(&self, pin: &Pin) -> Result<Cas, StoreError> {
        self.write("pin_match", async |transaction| {
            let args = args![pin.id.to_string(), pin.epoch, pin.from.to_string(), pin.to.to_string()];
            if transaction.row(&PIN, args).await?.is_some() {
                return Ok(Cas::Done);
            }
            let row = transaction.row(&READ, args![pin.id.to_string()]).await?;
            let row = row.as_ref().map(match_row).transpose()?;
            Ok(Cas::Superseded(row.map(Box::new)))
        })
        .await
    }

    /// Ends a match under its epoch, and releases its names and quick key.
    pub async fn finish_match(&self, finish: Finish) -> Result<Cas, StoreError> {
        Ok(self.finish_match_marking(finish, Vec::new(), None).await?.0)
    }

    pub(super) async fn submit_finish(&self, finish: Finish) -> Result<Cas, StoreError> {
        self.submit(&GROUPED_FINISH, Box::new(finish)).await
    }

    /// A match by its id, live or ended.
    #[near]
    pub async fn read_match(&self, id: MatchId) -> Result<Option<MatchRow>, StoreError> {
        let rows = self.read("read_match", &READ, args![id.to_string()]).await?;
        rows.first().map(match_row).transpose()
    }

    /// A match by its id or, if it is live, by its own name or one that it claimed.
    #[near]
    pub async fn get_match(&self, id_or_name: &str) -> Result<Option<MatchRow>, StoreError> {
        // A name may look like an id, so both are tried.
        if let Ok(id) = id_or_name.parse()
            && let Some(row) = self.read_match(id).await?
        {
            return Ok(Some(row));
        }
        let rows = self.read("read_match", &FIND_NAME, args![id_or_name]).await?;
        rows.first().map(match_row).transpose()
    }

    /// Returns the matches that this run of a node process must start, ordered by id and beginning after `after`. The message to start a
    /// match may be lost, so the node also polls this list.
    pub async fn starting_of(
        &self,
        owner: &NodeLife,
        after: Option<MatchId>,
        limit: u32,
    ) -> Result<Vec<MatchRow>, StoreError> {
        let after = after.map(|id| id.to_string()).unwrap_or_default();
        let args = args![owner.name.as_str(), owner.generation, after, limit];
        self.list(&STARTING_OF, args).await
    }

    /// Removes a match's quick key because it is full or closed, so that the next `match.quick` can create another one.
    #[near]
    pub async fn clear_quick_key(&self, id: MatchId) -> Result<(), StoreError> {
        self.write("clear_quick_key", async |transaction| {
            transaction
                .rows(&CLEAR_QUICK_KEY, args![id.to_string()])
                .await
                .map(|_| ())
        })
        .await
    }

    /// The matches from `first` to `last`, whatever their status. The caller keeps the range narrow.
    #[near]
    pub async fn match_ids_between(&self, first: MatchId, last: MatchId) -> Result<Vec<MatchId>, StoreError> {
        let rows = self.read("list_matches", &BETWEEN, args![first.to_string(), last.to_string()]);
        rows.await?.iter().map(|row| row.parse("id")).collect()
    }

    /// Deletes at most `limit` matches that ended longer ago than this and are not kept with their recordings, and returns how many it deleted.
    #[near]
    pub async fn sweep_matches(&self, over_for_ms: u64, limit: u32) -> Result<usize, StoreError> {
        self.write_by_age("sweep", async |transaction| {
            keeping::release_rows(transaction, limit).await?;
            let over = ids(&transaction.rows(&LONG_OVER, args![over_for_ms, limit]).await?)?;
            if over.is_empty() {
                return Ok(0);
            }
            webhooks::outlive_records(transaction, &over).await?;
            Ok(transaction.change(&SWEEP, vec![Arg::list(&over)]).await? as usize)
        })
        .await
    }

    async fn list(&self, sql: &Sql, args: Vec<Arg>) -> Result<Vec<MatchRow>, StoreError> {
        let rows = self.read("list_matches", sql, args).await?;
        rows.iter().map(match_row).collect()
    }
}

/// A request to mark a match as `running`, queued for the next batch of writes.
#[derive(Debug, Clone)]
pub(super) struct SetRunning {
    pub(super) id: MatchId,
    pub(super) epoch: u64,
    pub(super) owner: NodeLife,
}

/// The values of one row for [`INSERT`].
struct InsertedRow<'a> {
    new: &'a NewMatch,
    /// The creator's limit of live matches, if any. The row is inserted only if the creator has fewer than this.
    room: Option<i64>,
}

impl Serialize for InsertedRow<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (new, mut row) = (self.new, serializer.serialize_seq(None)?);
        macro_rules! values {
            ($($value:expr,)*) => { $(row.serialize_element(&$value)?;)* };
        }
        values![
            new.id,
            new.kind,
            new.name,
            new.module,
            new.digest,
            new.durability,
            hex::encode(&new.params),
            new.seed as i64,
            new.limits,
            new.invited,
            new.creator,
            new.private,
            new.owner.name,
            new.owner.generation,
            new.backup.as_ref().map(|backup| &backup.name),
            new.backup.as_ref().map(|backup| backup.generation),
            new.quick_key,
            self.room,
            new.status(),
            u8::from(new.is_logged),
        ];
        row.end()
    }
}

/// Inserts a batch of new matches. Returns for each one either the created row or why it could not be inserted.
pub(super) async fn insert(
    transaction: &mut Transaction,
    new: &[Box<NewMatch>],
) -> Result<Vec<Result<Created, CreateMatchError>>, StoreError> {
    let named: Vec<&str> = new.iter().filter_map(|new| new.name.as_deref()).collect();
    if !named.is_empty() {
        transaction
            .rows(&super::names::LOCK_NAMES, args![json!(named).to_string()])
            .await?;
    }

    let creators = new.iter().filter_map(|new| Some(new.creator?.to_string())).collect();
    let erased = Excluded::erased(transaction, creators).await?;

    // The statement counts live matches as of its start, so earlier rows of the same creator in this group are added here.
    let mut earlier = BTreeMap::new();
    let rows = Arg::list(new.iter().map(|new| {
        let room = new.creator.zip(new.creator_alive_max).map(|(creator, max)| {
            let before: &mut i64 = earlier.entry(creator).or_default();
            *before += 1;
            i64::from(max) - (*before - 1)
        });
        let is_late = new.creator.is_some_and(|creator| erased.has_player(creator));
        let room = if is_late { Some(0) } else { room };
        InsertedRow { new, room }
    }));
    let rows = transaction.rows(&INSERT, vec![rows]).await?;
    let mut created = BTreeMap::new();
    for row in &rows {
        created.insert(row.parse::<MatchId>("id")?, row.unsigned("created_at")?);
    }

    let missing: Vec<_> = new
        .iter()
        .enumerate()
        .filter(|(_, new)| !created.contains_key(&new.id))
        .map(|(no, new)| json!([no, new.id, new.name, new.quick_key, new.creator]))
        .collect();
    let mut why: BTreeMap<u64, Result<Created, CreateMatchError>> = BTreeMap::new();
    if !missing.is_empty() {
        let rows = transaction.rows(&CONFLICTS, args![json!(missing).to_string()]).await?;
        // A repeat of our own insert also conflicts by name and so on, so it is checked first.
        for reason in ["same", "name", "quick", "many"] {
            for row in &rows {
                let no = row.unsigned("no")?;
                if row.get::<String>("why")? != reason || why.contains_key(&no) {
                    continue;
                }
                let wanted = new.get(no as usize).ok_or(StoreError::Damaged { column: "no" })?;
                if let Some(answer) = conflict(wanted, reason, row)? {
                    why.insert(no, answer);
                }
            }
        }
    }

    let answers = new.iter().enumerate().map(|(no, new)| match created.get(&new.id) {
        Some(&created_at_ms) => Ok(Created {
            id: new.id,
            epoch: 1,
            created_at_ms,
        }),
        // The conflicting match ended between the two statements, so a retry will succeed.
        None => why
            .remove(&(no as u64))
            .unwrap_or(Err(CreateMatchError::Store(StoreError::Busy))),
    });
    Ok(answers.collect())
}

/// What one row of [`CONFLICTS`] means for a match that was not inserted. None if the row does not explain it.
fn conflict(
    wanted: &NewMatch,
    reason: &str,
    row: &Row,
) -> Result<Option<Result<Created, CreateMatchError>>, StoreError> {
    let number = row.unsigned("number")?;
    Ok(match reason {
        "same" => Some(Ok(Created {
            id: wanted.id,
            epoch: 1,
            created_at_ms: number,
        })),
        "name" => Some(Err(CreateMatchError::NameTaken {
            existing: row.parse("id")?,
        })),
        "quick" => Some(Err(CreateMatchError::QuickTaken {
            existing: row.parse("id")?,
        })),
        _ if wanted.creator_alive_max.is_some_and(|max| number >= max.into()) => {
            Some(Err(CreateMatchError::TooMany { alive: number }))
        }
        _ => None,
    })
}

/// Changes rows from `starting` to `running`.
pub(super) async fn set_running(transaction: &mut Transaction, starts: &[SetRunning]) -> Result<Vec<Cas>, StoreError> {
    let rows = starts
        .iter()
        .map(|start| (start.id, start.epoch, &start.owner.name, start.owner.generation));
    let rows = Arg::list(rows);
    let changed = transaction.change(&SET_RUNNING, vec![rows]).await?;
    answer_changes(
        transaction,
        changed,
        starts,
        |start| start.id,
        |start, row| {
            row.status == MatchStatus::Running
                && row.configuration.epoch == start.epoch
                && row.configuration.owner == start.owner
        },
    )
    .await
}

/// Ends matches and releases their names.
pub(super) async fn finish(transaction: &mut Transaction, ends: &[Box<Finish>]) -> Result<Vec<Cas>, StoreError> {
    let rows = Arg::list(ends.iter().map(|end| {
        let (outcome, reason) = (
            end.outcome.as_deref().map(hex::encode),
            end.reason.clone().map(readable),
        );
        (end.id, end.epoch, MatchStatus::from(end.status), outcome, reason)
    }));
    // A repeat is done too, but its webhook was enqueued the first time, and may be delivered and deleted by now.
    let over = ids(&transaction.rows(&FINISH, vec![rows]).await?)?;
    let answers = answer_changes(
        transaction,
        over.len() as u64,
        ends,
        |end| end.id,
        |end, row| row.status == end.status.into() && row.configuration.epoch == end.epoch,
    )
    .await?;
    super::ends::follow_up(transaction, &over).await?;
    Ok(answers)
}

/// Works out the result of each compare-and-swap in a batch: `Done` if the row was changed now or by an earlier attempt, and otherwise the
/// current row. Rows are read only if not all of them were changed.
async fn answer_changes<T>(
    transaction: &mut Transaction,
    changed: u64,
    asked: &[T],
    id: impl Fn(&T) -> MatchId,
    is_done: impl Fn(&T, &MatchRow) -> bool,
) -> Result<Vec<Cas>, StoreError> {
    if changed == asked.len() as u64 {
        return Ok(vec![Cas::Done; asked.len()]);
    }
    let (ids, mut found) = (Arg::list(asked.iter().map(&id)), BTreeMap::new());
    for row in transaction.rows(&READ_MANY, vec![ids]).await? {
        let row = match_row(&row)?;
        found.insert(row.id, row);
    }
    let answers = asked.iter().map(|asked| match found.remove(&id(asked)) {
        Some(row) if is_done(asked, &row) => Cas::Done,
        row => Cas::Superseded(row.map(Box::new)),
    });
    Ok(answers.collect())
}

pub(super) fn ids(rows: &[Row]) -> Result<Vec<MatchId>, StoreError> {
    rows.iter().map(|row| row.parse("id")).collect()
}

pub(super) fn match_row(row: &Row) -> Result<MatchRow, StoreError> {
    let backup = match row.parse_opt("backup")? {
        None => None,
        Some(name) => Some(NodeLife {
            name,
            generation: row.unsigned("backup_generation")?,
        }),
    };
    Ok(MatchRow {
        id: row.parse("id")?,
        kind: row.parse("kind")?,
        name: row.get("name")?,
        module: row.get("module")?,
        digest: row.parse("digest")?,
        durability: row.parse("durability")?,
        params: row.get::<Vec<u8>>("params")?.into(),
        seed: row.unsigned("seed")?,
        limits: row.get("limits")?,
        invited: row.get("invited")?,
        creator: row.parse_opt("creator")?,
        private: row.get("private")?,
        configuration: Configuration {
            epoch: row.unsigned("epoch")?,
            owner: NodeLife {
                name: row.parse("owner")?,
                generation: row.unsigned("owner_generation")?,
            },
            backup,
        },
        incarnation: row.unsigned("incarnation")?,
        is_logged: row.unsigned("is_logged")? != 0,
        status: row.parse("status")?,
        outcome: row.get::<Option<Vec<u8>>>("outcome")?.map(Bytes::from),
        reason: row.get("reason")?,
        commit_refused: row.get("commit_refused")?,
        quick_key: row.get("quick_key")?,
        created_at_ms: row.unsigned("created_at")?,
        started_at_ms: row.get::<Option<i64>>("started_at")?.map(|at| at as u64),
        ended_at_ms: row.get::<Option<i64>>("ended_at")?.map(|at| at as u64),
    })
}
