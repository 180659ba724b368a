//! Finds players for operators: by id, by the beginning of a name, by a sanction, or the newest. Every page is read from an index.

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;

use super::cursor::{self, BadCursor, Page};
use super::matches::{MatchRow, columns, match_row};
use super::relations::GroupRow;
use super::sanctions::{Sanction, SanctionKind, in_force};
use super::sql::{Arg, Row, Sql, args};
use super::{Store, StoreError};

/// How many player names get their search keys in one transaction.
const KEYED_AT_ONCE: u32 = 1_000;

/// The most live matches that are listed for one player.
const LIVE_MAX: u32 = 256;

/// A player, with the sanctions that are in force and the times at which they were imposed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlayerRow {
    pub id: PlayerId,
    pub name: String,
    pub created_at_ms: u64,
    pub seen_at_ms: Option<u64>,
    pub ban: Option<(Sanction, u64)>,
    pub mute: Option<(Sanction, u64)>,
}

/// Which players to list.
#[derive(Debug, Clone, Copy)]
pub enum Roster<'a> {
    Newest,
    /// The players whose names begin with this text, in any letter case and Unicode form, ordered by name.
    Named(&'a str),
    /// The players under this kind of sanction, most recently sanctioned first.
    Under(SanctionKind),
}

/// Builds a statement that selects a page of players with their sanctions. The inner query returns its sort key as the column `place`.
macro_rules! page {
    ($order:literal, $($select:expr),+) => {
        Sql {
            sqlite: page!(sqlite $order, $($select),+),
            postgres: page!(postgres $order, $($select),+),
        }
    };
    (sqlite $order:literal, $($select:expr),+) => {
        page!(["sanctions b on", "sanctions m on"] $order, $($select),+)
    };
    // With plain joins PostgreSQL may read all sanctions.
    (postgres $order:literal, $($select:expr),+) => {
        page!([
            "lateral (select * from sanctions where player = p.id offset 0) as b on",
            "lateral (select * from sanctions where player = p.id offset 0) as m on"
        ] $order, $($select),+)
    };
    ([$ban:literal, $mute:literal] $order:literal, $($select:expr),+) => {
        concat!(
            "select p.id, p.name, p.created_at, p.seen_at, p.place,
                 b.reason as ban_reason, b.author as ban_author, b.until as ban_until, b.at as ban_at,
                 m.reason as mute_reason, m.author as mute_author, m.until as mute_until, m.at as mute_at
             from (select id, name, created_at, seen_at, ",
            $($select),+,
            ") as p left join ", $ban, " b.player = p.id and b.kind = 'ban' and ",
            in_force!("b"),
            " left join ", $mute, " m.player = p.id and m.kind = 'mute' and ",
            in_force!("m"),
            " order by ",
            $order
        )
    };
}

/// Builds a statement that selects a page of players by name prefix. `$key` must be the expression of the index `players_name`.
macro_rules! named {
    ($dialect:ident $key:literal) => {
        page!(
            $dialect "p.place, p.id",
            $key,
            " as place from players where ",
            $key,
            " >= $1 and (",
            $key,
            ", id) > ($1, $2) and ",
            $key,
            " < $4 order by ",
            $key,
            ", id limit $3"
        )
    };
}

const NAMED: Sql = Sql {
    sqlite: named!(sqlite "(case when keyed_name = name then name_key else lower(name) end)"),
    postgres: named!(postgres "((case when keyed_name = name then name_key else lower(name collate \"C\") end) collate \"C\")"),
};

const ONE: Sql = page!("p.id", "id as place from players where id = $1");

const NEWEST: Sql = page!(
    "p.id desc",
    "id as place from players where id < $1 order by id desc limit $2"
);

const UNDER: Sql = page!(
    "p.place desc, p.id desc",
    "s.changed_at as place from sanctions s join players on id = s.player
     where s.kind = $4 and (s.changed_at, s.player) < ($1, $2) and ",
    in_force!("s"),
    " order by s.changed_at desc, s.player desc limit $3"
);

/// Selects players with a non-ASCII name and a missing or outdated search key. It must match the partial index `players_unkeyed`.
const UNKEYED: Sql = Sql {
    sqlite: "select id, name from players where name glob '*[^ -~]*' and keyed_name is not name order by id limit $1",
    postgres: "select id, name from players where name !~ '^[ -~]*$' and keyed_name is distinct from name order by id limit $1",
};

/// Stores the search keys of player names. Each input row is `[id, name, key]`.
const SET_KEYS: Sql = Sql {
    sqlite: "update players set keyed_name = name, name_key = r.value ->> 2 from json_each($1) as r
             where players.id = r.value ->> 0 and players.name = r.value ->> 1",
    postgres: "update players set keyed_name = name, name_key = r.v ->> 2 from jsonb_array_elements($1::jsonb) as r (v), lateral (
                   select ctid as place from players where id = r.v ->> 0 and name = r.v ->> 1 for no key update skip locked) as p
               where players.ctid = p.place",
};

const NAMES: Sql = Sql {
    sqlite: "select id, name from players where id in (select value from json_each($1))",
    postgres: "select id, name from players where id = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

const LIVE: Sql = Sql::both(concat!(
    "select ",
    columns!(),
    " from matches m where m.id in (
         select p.match_id from match_players p where p.player = $1
             and (select ended_at is null and owner <> $3 from matches where id = p.match_id) limit $2)
     order by m.id"
));

#[boxed]
impl Store {
    /// A player by id.
    pub async fn player_row(&self, player: PlayerId) -> Result<Option<PlayerRow>, StoreError> {
        let rows = self.read("read_player", &ONE, args![player.to_string()]).await?;
        rows.first().map(player_row).transpose()
    }

    /// A page of players.
    pub async fn list_players(
        &self,
        roster: Roster<'_>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Result<Page<PlayerRow>, BadCursor>, StoreError> {
        let (sql, first, rest) = match roster {
            // No id begins with a letter.
            Roster::Newest => (&NEWEST, args!["z"], args![limit]),
            Roster::Named(beginning) => {
                let key = search_key(beginning);
                (
                    &NAMED,
                    args![key.as_str(), ""],
                    args![limit, format!("{key}{}", char::MAX)],
                )
            }
            Roster::Under(kind) => (&UNDER, args![i64::MAX, ""], args![limit, kind.as_str()]),
        };
        let Ok(key) = cursor::read(after, first) else {
            return Ok(Err(BadCursor));
        };
        let rows = self.read("list_players", sql, [key, rest].concat()).await?;
        let mut cursor = None;
        if let Some(last) = rows.last().filter(|_| rows.len() == limit as usize) {
            let id = last.get::<String>("id")?.into();
            cursor = Some(match roster {
                Roster::Newest => cursor::write(&[id]),
                Roster::Named(_) => cursor::write(&[last.get::<String>("place")?.into(), id]),
                Roster::Under(_) => cursor::write(&[last.get::<i64>("place")?.into(), id]),
            });
        }
        let rows = rows.iter().map(player_row).collect::<Result<_, _>>()?;
        Ok(Ok(Page { rows, cursor }))
    }

    /// Computes search keys for a batch of player names that have none or have changed. Returns whether more may be left.
    #[near]
    pub async fn key_names(&self) -> Result<bool, StoreError> {
        let mut keys = Vec::new();
        for row in self.read("list_players", &UNKEYED, args![KEYED_AT_ONCE]).await? {
            let (id, name): (String, String) = (row.get("id")?, row.get("name")?);
            let key = search_key(&name);
            keys.push((id, name, key));
        }
        if keys.is_empty() {
            return Ok(false);
        }
        let keyed = self.write("see_players", async |transaction| {
            transaction.change(&SET_KEYS, vec![Arg::list(keys)]).await
        });
        Ok(keyed.await? == u64::from(KEYED_AT_ONCE))
    }

    /// Returns the names of the given players. Ids that belong to no player are omitted.
    #[near]
    pub async fn player_names(&self, ids: &[&str]) -> Result<BTreeMap<String, String>, StoreError> {
        let rows = self.read("read_player", &NAMES, vec![Arg::list(ids)]).await?;
        rows.iter().map(|row| Ok((row.get("id")?, row.get("name")?))).collect()
    }

    /// The live matches in which a player has had a seat, as of some seconds ago.
    pub async fn live_matches_with(&self, player: PlayerId) -> Result<Vec<MatchRow>, StoreError> {
        self.matches_with(player, "").await
    }

    /// Returns the live matches in which a player has had a seat, excluding sleeping matches. The result may be a few seconds out of date.
    pub async fn awake_matches_with(&self, player: PlayerId) -> Result<Vec<MatchRow>, StoreError> {
        self.matches_with(player, super::matches::row::SLEEPING_OWNER).await
    }

    async fn matches_with(&self, player: PlayerId, except_owner: &str) -> Result<Vec<MatchRow>, StoreError> {
        let args = args![player.to_string(), LIVE_MAX, except_owner];
        let rows = self.read("list_matches", &LIVE, args).await?;
        rows.iter().map(match_row).collect()
    }
}

/// Returns the search key of a name. It folds case and Unicode forms letter by letter, so that the key of a name's prefix is a prefix of
/// its key. `ß` becomes `ss`, the two Greek sigmas become one, and so do the Turkish dotted and dotless i.
pub(super) fn search_key(name: &str) -> String {
    let key = GroupRow::key_of(&GroupRow::key_of(name).to_uppercase());
    key.replace('ς', "σ").replace("i\u{307}", "i")
}

fn player_row(row: &Row) -> Result<PlayerRow, StoreError> {
    let sanction = |kind: &str| -> Result<_, StoreError> {
        let Some(reason) = row.get(&format!("{kind}_reason"))? else {
            return Ok(None);
        };
        let sanction = Sanction {
            reason,
            author: row.get(&format!("{kind}_author"))?,
            until_ms: row.unsigned_opt(&format!("{kind}_until"))?,
        };
        Ok(Some((sanction, row.unsigned(&format!("{kind}_at"))?)))
    };
    Ok(PlayerRow {
        id: row.parse("id")?,
        name: row.get("name")?,
        created_at_ms: row.unsigned("created_at")?,
        seen_at_ms: row.unsigned_opt("seen_at")?,
        ban: sanction("ban")?,
        mute: sanction("mute")?,
    })
}
