//! Lets a player search for other players by name. The operators' search is in `roster.rs`, whose index this file uses.

use std::collections::BTreeSet;

use rookery_boxed::boxed;
use rookery_protocol::PlayerId;
use rookery_protocol::client::FoundPlayer;
use rookery_rules::names::fold;
use serde::{Deserialize, Serialize};

use super::roster::search_key;
use super::sanctions::in_force;
use super::sql::{Arg, Sql, args};
use super::{Store, StoreError};

/// The maximum number of players that a search by name returns. Nobody could tell more players with the same name apart.
const SHOWN_MAX: usize = 20;

/// How many of the newest players with a name are read. It exceeds `SHOWN_MAX`, because bans and blocks may hide some of them.
const READ_MAX: u32 = 100;

/// The result of a search for the players who have a given name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namesakes {
    /// The players found: first the one who registered the name, then the others, newest first.
    pub players: Vec<FoundPlayer>,
    /// Whether more players than those listed may have the name.
    pub more: bool,
}

/// Builds a statement that selects players, and whether a ban or a block hides each from player $2. It uses `count(*)` because with
/// `exists` PostgreSQL would read all of that player's blocks.
macro_rules! seen {
    ($($players:literal),+) => {
        concat!(
            "select p.id, p.name,
                 (select count(*) from relations where player = $2 and kind = 'block' and target = p.id)
                 + (select count(*) from relations where player = p.id and kind = 'block' and target = $2)
                 + (select count(*) from sanctions s where s.player = p.id and s.kind = 'ban' and ",
            in_force!("s"),
            ") as hidden from ",
            $($players),+
        )
    };
}

/// Builds a statement that selects the newest players with a name. `$key` must be the expression of the index `players_name`. It compares
/// with a range, because with `=` PostgreSQL may scan all players by id instead.
macro_rules! newest {
    ($key:literal) => {
        seen!(
            "(select id, name from players where ",
            $key,
            " >= $1 and ",
            $key,
            " <= $1 order by ",
            $key,
            " desc, id desc limit $3) as p"
        )
    };
}

const NEWEST: Sql = Sql {
    sqlite: newest!("(case when keyed_name = name then name_key else lower(name) end)"),
    postgres: newest!("((case when keyed_name = name then name_key else lower(name collate \"C\") end) collate \"C\")"),
};

const REGISTERED: Sql = Sql {
    sqlite: seen!(
        "players p where p.id in (
             select player from credentials where kind = 'password' and key in (select value from json_each($1)))"
    ),
    postgres: seen!(
        "players p where p.id = any (array(
             select player from credentials where kind = 'password' and key = any (array(select jsonb_array_elements_text($1::jsonb)))))"
    ),
};

#[boxed]
impl Store {
    /// The players whose names count as the same as this one, and whom `asker` may see. `known_as` has the keys under which a password
    /// account of the name may be stored.
    #[near]
    pub async fn namesakes(&self, name: &str, known_as: &[String], asker: PlayerId) -> Result<Namesakes, StoreError> {
        // A name beyond ASCII is in the index only with its key. So it is found at once, whichever version has written it.
        self.key_names().await?;
        let (asker, folded) = (asker.to_string(), fold(name));
        let registered = args![Arg::list(known_as), asker.as_str()];
        let mut rows = self.read("find_players", &REGISTERED, registered).await?;
        let (registered_len, mut more) = (rows.len(), false);
        for key in BTreeSet::from([search_key(name), search_key(&folded)]) {
            let newest = self
                .read("find_players", &NEWEST, args![key, asker.as_str(), READ_MAX])
                .await?;
            more |= newest.len() == READ_MAX as usize;
            rows.extend(newest);
        }
        let (mut players, mut known) = (Vec::new(), BTreeSet::new());
        for (index, row) in rows.iter().enumerate() {
            let found = FoundPlayer {
                player: row.parse("id")?,
                name: row.get("name")?,
                registered: index < registered_len,
            };
            // The index takes more names for equal than the rules do.
            if row.unsigned("hidden")? == 0 && fold(&found.name) == folded && known.insert(found.player) {
                players.push(found);
            }
        }
        players.sort_by_key(|found| std::cmp::Reverse((found.registered, found.player)));
        more |= players.len() > SHOWN_MAX;
        players.truncate(SHOWN_MAX);
        Ok(Namesakes { players, more })
    }
}
