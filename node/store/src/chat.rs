//! Chat channels and their lines. A line's number is assigned in the transaction that inserts it, so the numbers follow
//! the order of commits and have no gaps. A sequence of the database would guarantee neither.
//!
//! Who may write and who receives lines is not decided here. Lines are deleted after a while. A channel's row stays, so that
//! no number is used twice, unless it is that of a match or a group that has ended: nobody writes there again.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_boxed::boxed;
use rookery_protocol::client::ChatLine;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::effects::{EffectId, Fenced};
use super::sql::{Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// A line to be written.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewLine {
    pub channel: String,
    pub sender: String,
    pub text: String,
    /// For a line that a match writes: the id of the effect, and the epoch under which the match produced it.
    pub effect: Option<(EffectId, u64)>,
}

/// The content of a chat line, and the channel that it goes to.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Line {
    pub channel: String,
    pub sender: String,
    pub text: String,
}

/// The result of writing a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenLine {
    pub number: u64,
    pub at_ms: u64,
    /// Whether an earlier attempt wrote it, so that its recipients may have received it already.
    pub is_repeat: bool,
}

/// A chat channel's last line number and some of its newest lines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelView {
    /// The number of the last line, or 0 if there is none.
    pub last: u64,
    /// The chat lines that were read, ordered by line number.
    pub lines: Vec<ChatLine>,
    /// The time of the database's clock, or 0 if there is no line.
    pub at_ms: u64,
}

/// The result of one step of deleting old chat lines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChatSweep {
    /// How many chat lines and channels were deleted.
    pub deleted: u64,
    /// Where the next sweep continues. None at the end.
    pub after: Option<String>,
}

/// Reserves line numbers in chat channels. Each input row is `[channel, lines]`, sorted by channel so that two nodes never deadlock.
const DRAW: Sql = Sql {
    sqlite: "insert into channels (name, last) select r.value ->> 0, r.value ->> 1 from json_each($1) as r where true
             on conflict (name) do update set last = channels.last + excluded.last
             returning name, last, (select now_ms from clock) as at",
    postgres: "insert into channels (name, last) select r.v ->> 0, (r.v ->> 1)::bigint
               from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (name) do update set last = channels.last + excluded.last
               returning name, last, (select now_ms from clock) as at",
};

/// Inserts chat lines. Each input row is `[channel, number, sender, text, at]`.
const INSERT: Sql = Sql {
    sqlite: "insert into channel_lines (channel, number, sender, text, at)
             select r.value ->> 0, r.value ->> 1, r.value ->> 2, r.value ->> 3, r.value ->> 4 from json_each($1) as r",
    postgres: "insert into channel_lines (channel, number, sender, text, at)
               select r.v ->> 0, (r.v ->> 1)::bigint, r.v ->> 2, r.v ->> 3, (r.v ->> 4)::bigint
               from jsonb_array_elements($1::jsonb) as r (v)",
};

/// The channel's last number and its newest lines above a number. One statement, so that both are from the same moment.
const VIEW: Sql = Sql::both(
    "select c.last, (select now_ms from clock) as now_ms, l.number, l.sender, l.text, l.at from channels c
     left join (select number, sender, text, at from channel_lines where channel = $1 and number > $2
                order by number desc limit $3) l on true
     where c.name = $1 order by l.number",
);

const BETWEEN: Sql = Sql::both(
    "select number, sender, text, at from channel_lines where channel = $1 and number > $2 and number <= $3
     order by number limit $4",
);

const BEFORE: Sql = Sql::both(
    "select number, sender, text, at from channel_lines where channel = $1 and number < $2 order by number desc limit $3",
);

const LASTS: Sql = Sql {
    sqlite: "select c.name, c.last from json_each($1) as r join channels c on c.name = r.value",
    postgres: "select name, last from channels
               where name in (select v from jsonb_array_elements_text($1::jsonb) as r (v))",
};

const NAMES: Sql = Sql::both("select name from channels where name > $1 order by name limit $2");

/// Deletes the oldest lines of the named channels, if they are too old or exceed the number to keep. Old lines have low numbers, so if a
/// channel's first line `f` is kept, no other line of that channel is read.
const SWEEP: Sql = Sql {
    sqlite: "delete from channel_lines where (channel, number) in (
                 select l.channel, l.number from json_each($1) as r
                 cross join channels c on c.name = r.value
                 cross join channel_lines f on f.channel = c.name
                      and f.number = (select min(number) from channel_lines where channel = c.name)
                 cross join channel_lines l on l.channel = c.name and l.number < f.number + $4
                 where (f.at < (select now_ms from clock) - $2 or f.number <= c.last - $3)
                     and (l.at < (select now_ms from clock) - $2 or l.number <= c.last - $3))
             returning number",
    postgres: "delete from channel_lines where ctid = any (array(
                   select l.ctid from jsonb_array_elements_text($1::jsonb) as r (v),
                       lateral (select last from channels where name = r.v offset 0) as c,
                       lateral (select number, at from channel_lines where channel = r.v order by number limit 1) as f,
                       lateral (select ctid, number, at from channel_lines
                                where (f.at < (select now_ms from clock) - $2 or f.number <= c.last - $3)
                                    and channel = r.v and number < f.number + $4 offset 0) as l
                   where l.at < (select now_ms from clock) - $2 or l.number <= c.last - $3))
               returning number",
};

/// Builds a statement that deletes those of the named channels that have no lines left and whose match is not live or whose group is gone.
macro_rules! sweep_channels {
    ($names:literal) => {
        concat!(
            "delete from channels where name in (",
            $names,
            ") and substr(name, 1, 6) in ('match:', 'group:')
                 and (select min(number) from channel_lines where channel = channels.name) is null
                 and (select count(*) from matches where id = substr(channels.name, 7) and ended_at is null) = 0
                 and (select count(*) from player_groups where id = substr(channels.name, 7)) = 0"
        )
    };
}

const SWEEP_CHANNELS: Sql = Sql {
    sqlite: sweep_channels!("select value from json_each($1)"),
    postgres: sweep_channels!("select v from jsonb_array_elements_text($1::jsonb) as r (v)"),
};

/// How many lines of a channel are deleted in one sweep.
const SWEPT_AT_ONCE: u32 = 500;

#[boxed]
impl Store {
    /// A channel's last number, and at most `limit` of the newest lines above `since`.
    #[near]
    pub async fn view_channel(&self, channel: &str, since: u64, limit: u32) -> Result<ChannelView, StoreError> {
        let rows = self.read("read_lines", &VIEW, args![channel, since, limit]).await?;
        let last = rows.first().map_or(Ok(0), |row| row.unsigned("last"))?;
        let at_ms = rows.first().map_or(Ok(0), |row| row.unsigned("now_ms"))?;
        let written = rows
            .iter()
            .filter(|row| row.get::<Option<i64>>("number").is_ok_and(|number| number.is_some()));
        let lines = written.map(chat_line).collect::<Result<_, _>>()?;
        Ok(ChannelView { last, lines, at_ms })
    }

    /// The first `limit` lines above `after` and up to `through`.
    pub async fn lines_between(
        &self,
        channel: &str,
        after: u64,
        through: u64,
        limit: u32,
    ) -> Result<Vec<ChatLine>, StoreError> {
        let args = args![channel, after, through, limit];
        let rows = self.read("read_lines", &BETWEEN, args).await?;
        rows.iter().map(chat_line).collect()
    }

    /// The last `limit` lines below `before`, ordered by number.
    #[near]
    pub async fn lines_before(&self, channel: &str, before: u64, limit: u32) -> Result<Vec<ChatLine>, StoreError> {
        let mut rows = self.read("read_lines", &BEFORE, args![channel, before, limit]).await?;
        rows.reverse();
        rows.iter().map(chat_line).collect()
    }

    /// The last numbers of these channels. Channels without lines are left out.
    pub async fn last_lines(&self, channels: &[&str]) -> Result<Vec<(String, u64)>, StoreError> {
        let rows = self
            .read("last_lines", &LASTS, args![json!(channels).to_string()])
            .await?;
        rows.iter()
            .map(|row| Ok((row.get("name")?, row.unsigned("last")?)))
            .collect()
    }

    /// Deletes lines that are older than `keep_ms` or not among the newest `keep_lines`, in the `count` channels that follow the name
    /// `after`. The channel of an ended match is deleted with its last line.
    #[near]
    pub async fn sweep_lines(
        &self,
        after: &str,
        count: u32,
        keep_ms: u64,
        keep_lines: u64,
    ) -> Result<ChatSweep, StoreError> {
        let rows = self.read("sweep", &NAMES, args![after, count]).await?;
        let names = rows
            .iter()
            .map(|row| row.get::<String>("name"))
            .collect::<Result<Vec<_>, _>>()?;
        if names.is_empty() {
            return Ok(ChatSweep {
                deleted: 0,
                after: None,
            });
        }
        let list = json!(names).to_string();
        let args = args![list.as_str(), keep_ms, keep_lines, SWEPT_AT_ONCE];
        let deleted = self
            .write_by_age("sweep", async |transaction| {
                let lines = transaction.rows(&SWEEP, args).await?.len() as u64;
                Ok(lines + transaction.change(&SWEEP_CHANNELS, args![list]).await?)
            })
            .await?;
        Ok(ChatSweep {
            deleted,
            after: (names.len() == count as usize).then(|| names[names.len() - 1].clone()),
        })
    }
}

fn chat_line(row: &Row) -> Result<ChatLine, StoreError> {
    Ok(ChatLine {
        message: row.unsigned("number")?,
        from: Arc::from(row.get::<String>("sender")?),
        text: Arc::from(row.get::<String>("text")?),
        at: row.unsigned("at")?,
    })
}

/// Writes players' lines, but none of a player who is muted, banned or erased.
pub(super) async fn append_allowed(
    transaction: &mut Transaction,
    lines: &[Box<Line>],
) -> Result<Vec<Result<WrittenLine, Fenced>>, StoreError> {
    let senders = lines.iter().map(|line| line.sender.clone()).collect();
    let silenced = Excluded::silenced(transaction, senders).await?;
    let is_allowed = |line: &&Line| !silenced.has(&line.sender);
    let allowed: Vec<&Line> = lines.iter().map(Box::as_ref).filter(is_allowed).collect();
    let mut written = append(transaction, &allowed).await?.into_iter();
    let answer = |line: &Line| Some(line).filter(is_allowed).and_then(|_| written.next()).ok_or(Fenced);
    Ok(lines.iter().map(Box::as_ref).map(answer).collect())
}

/// Numbers and inserts lines. Those of one channel keep their order.
pub(super) async fn append(
    transaction: &mut Transaction,
    lines: &[impl Borrow<Line>],
) -> Result<Vec<WrittenLine>, StoreError> {
    if lines.is_empty() {
        return Ok(Vec::new());
    }
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for line in lines {
        *counts.entry(&line.borrow().channel).or_default() += 1;
    }
    let draws: Vec<_> = counts.iter().collect();
    let mut next: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for row in transaction.rows(&DRAW, args![json!(draws).to_string()]).await? {
        let name: String = row.get("name")?;
        let (last, at) = (row.unsigned("last")?, row.unsigned("at")?);
        let count = counts.get(name.as_str()).copied().unwrap_or(0);
        next.insert(name, (last.saturating_sub(count) + 1, at));
    }
    let (mut rows, mut written) = (Vec::new(), Vec::new());
    for line in lines {
        let Line { channel, sender, text } = line.borrow();
        let (number, at_ms) = next.get_mut(channel).ok_or(StoreError::Damaged { column: "last" })?;
        rows.push(json!([channel, *number, sender, text, *at_ms]));
        written.push(WrittenLine {
            number: *number,
            at_ms: *at_ms,
            is_repeat: false,
        });
        *number += 1;
    }
    transaction.rows(&INSERT, args![json!(rows).to_string()]).await?;
    Ok(written)
}
