//! Parties: players who queue together, and a code by which others join them.
//!
//! A player is in at most one party: joining another one leaves the current one. An empty party is deleted. Each change
//! raises the party's version. When a player joins or leaves, the party's waiting tickets leave their queues in the same
//! transaction, because a party only plays as a whole.

use rookery_boxed::boxed;
use rookery_protocol::{PartyId, PlayerId};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::by_clock::EXPIRY_PAUSE;
use super::sql::{Row, Sql, Transaction, args};
use super::text::is_storable;
use super::tickets::leave_with_party;
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// A party's row and members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartyRow {
    pub id: PartyId,
    pub code: String,
    pub leader: PlayerId,
    pub version: u64,
    /// The party's members, in the order in which they joined.
    pub members: Vec<PartyMember>,
}

/// A member of a party.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartyMember {
    pub player: PlayerId,
    pub name: String,
}

impl PartyRow {
    pub fn has(&self, player: PlayerId) -> bool {
        self.members.iter().any(|member| member.player == player)
    }
}

/// The outcome of joining a party.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartyOutcome {
    /// The player is in the party, by this call or an earlier one. `left` is the party that they left to join it, if any.
    Joined {
        party: PartyRow,
        left: Option<Box<LeftParty>>,
    },
    /// No party has that code, or there is a block between the player and one of its members.
    NotFound,
    Full,
}

/// A party that a player left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftParty {
    /// The party's state after the player left. If it has no members, it was deleted.
    pub party: PartyRow,
    /// The party's members before the player left.
    pub players: Vec<PlayerId>,
}

/// Builds the `select` for parties and their members. It prefers a player's current name, because the member row has the name with which
/// they joined, which may have changed since.
macro_rules! members {
    ($from:literal) => {
        concat!(
            "select p.id, p.code, p.leader, p.version, m.player,
                 coalesce((select name from players where id = m.player), m.name) as name from ",
            $from,
            " join party_members m on m.party = p.id "
        )
    };
}

const OF_ID: Sql = Sql {
    sqlite: concat!(members!("parties p"), "where p.id = $1 order by m.number"),
    postgres: concat!(members!("parties p"), "where p.id = $1 order by m.number"),
};

/// Selects a party and its members by the party's id or join code.
const FIND: Sql = Sql::both(concat!(
    members!("parties p"),
    "where p.id = $1 or p.code = upper($1) order by m.number"
));

/// The parties of these players, each once.
const OF_PLAYERS: Sql = Sql {
    sqlite: concat!(
        members!("parties p"),
        "where p.id in (select o.party from party_members o where o.player in (select value from json_each($1)))
         order by p.id, m.number"
    ),
    postgres: concat!(
        members!("parties p"),
        "where p.id in (select o.party from party_members o
                        where o.player in (select v from jsonb_array_elements_text($1::jsonb) as a (v)))
         order by p.id, m.number"
    ),
};

/// Locks the party before it is changed, so that two players who join at once do not both get the last place. Two
/// parties are locked in the order of their ids.
const LOCK_OF_PLAYER: Sql = Sql {
    sqlite: "select p.id from parties p where p.id in (select party from party_members where player = $1) or p.code = upper($2)
             order by p.id",
    postgres: "select p.id from parties p
               where p.id = (select party from party_members where player = $1) or p.code = upper($2)
               order by p.id for update",
};

const PARTY_OF: Sql = Sql::both("select party from party_members where player = $1");

/// Finds party members who block, or are blocked by, player $1. It uses `count(*)` because with `exists` PostgreSQL would read all blocks
/// by and of the player.
const BLOCK_IN_PARTY: Sql = Sql::both(
    "select m.player from party_members m where m.party = $2
         and (select count(*) from relations where player = $1 and kind = 'block' and target = m.player)
             + (select count(*) from relations where player = m.player and kind = 'block' and target = $1) > 0",
);

const INSERT: Sql = Sql {
    sqlite: "insert into parties (id, code, leader, version, created_at)
             select $1, $2, $3, 1, now_ms from clock where true on conflict do nothing returning id",
    postgres: "insert into parties (id, code, leader, version, created_at)
               select $1, $2, $3, 1, now_ms from clock on conflict do nothing returning id",
};

const ADD: Sql = Sql {
    sqlite: "insert into party_members (player, party, name, number, seen_at)
             select $1, $2, $3, coalesce((select max(number) + 1 from party_members where party = $2), 1), now_ms from clock
             where true on conflict do nothing returning player",
    postgres: "insert into party_members (player, party, name, number, seen_at)
               select $1, $2, $3, coalesce((select max(number) + 1 from party_members where party = $2), 1), now_ms from clock
               on conflict do nothing returning player",
};

const CHANGED: Sql = Sql::both("update parties set version = version + 1 where id = $1 returning id");

const REMOVE: Sql = Sql::both("delete from party_members where player = $1 and party = $2 returning player");

/// Raises a party's version. If the leader has left, the first of the remaining members becomes the leader.
const LEAD: Sql = Sql::both(
    "update parties set version = version + 1,
         leader = case when exists (select 1 from party_members m where m.party = parties.id and m.player = parties.leader)
                      then leader
                      else coalesce((select m.player from party_members m where m.party = parties.id order by m.number limit 1),
                                    leader) end
     where id = $1 returning id",
);

const END: Sql = Sql::both(
    "delete from parties where id = $1 and not exists (select 1 from party_members m where m.party = $1) returning id",
);

const SEEN: Sql = Sql {
    sqlite: "update party_members set seen_at = (select now_ms from clock)
             where player in (select value from json_each($1)) returning player",
    postgres: "update party_members set seen_at = (select now_ms from clock) where player in (
                   select player from party_members
                   where player in (select v from jsonb_array_elements_text($1::jsonb) as a (v))
                   for update skip locked)
               returning player",
};

const UNSEEN: Sql = Sql::both(
    "select player from party_members where seen_at < (select now_ms from clock) - $1 order by seen_at limit 256",
);

const STILL_UNSEEN: Sql =
    Sql::both("select party from party_members where player = $1 and seen_at < (select now_ms from clock) - $2");

#[boxed]
impl Store {
    /// Creates a party with one member, or returns the player's current one. None if another party has this `code`:
    /// retry with another one.
    #[near]
    pub async fn create_party(
        &self,
        id: PartyId,
        code: &str,
        player: PlayerId,
        name: &str,
    ) -> Result<Option<PartyRow>, StoreError> {
        self.write("create_party", async |transaction| {
            let player_text = player.to_string();
            refuse_erased(transaction, player).await?;
            if let Some(own) = transaction.row(&PARTY_OF, args![player_text.as_str()]).await? {
                return read(transaction, own.parse("party")?).await;
            }
            let inserted = transaction
                .row(&INSERT, args![id.to_string(), code, player_text.as_str()])
                .await?;
            if inserted.is_none() {
                return Ok(None);
            }
            let added = transaction
                .row(&ADD, args![player_text.as_str(), id.to_string(), name])
                .await?;
            if added.is_none() {
                // Another node added the player to a party between the two statements. Return that one.
                transaction.rows(&END, args![id.to_string()]).await?;
                let own = transaction.row(&PARTY_OF, args![player_text]).await?;
                let own = own.ok_or(StoreError::Busy)?;
                return read(transaction, own.parse("party")?).await;
            }
            read(transaction, id).await
        })
        .await
    }

    /// Adds a player to the party with this code, and removes them from their current one.
    #[near]
    pub async fn join_party(
        &self,
        code: &str,
        player: PlayerId,
        name: &str,
        members_max: usize,
    ) -> Result<PartyOutcome, StoreError> {
        if !is_storable(code) {
            return Ok(PartyOutcome::NotFound);
        }
        self.write("join_party", async |transaction| {
            let player_text = player.to_string();
            refuse_erased(transaction, player).await?;
            transaction
                .rows(&LOCK_OF_PLAYER, args![player_text.as_str(), code])
                .await?;
            let Some(found) = party(&transaction.rows(&FIND, args![code]).await?)? else {
                return Ok(PartyOutcome::NotFound);
            };
            if found.has(player) {
                return Ok(PartyOutcome::Joined {
                    party: found,
                    left: None,
                });
            }
            let block = transaction
                .row(&BLOCK_IN_PARTY, args![player_text.as_str(), found.id.to_string()])
                .await?;
            if block.is_some() {
                return Ok(PartyOutcome::NotFound);
            }
            if found.members.len() >= members_max {
                return Ok(PartyOutcome::Full);
            }
            let own = transaction.row(&PARTY_OF, args![player_text.as_str()]).await?;
            let left = match own {
                Some(own) => leave(transaction, own.parse("party")?, player).await?,
                None => None,
            };
            let id = found.id.to_string();
            let added = transaction.row(&ADD, args![player_text, id.as_str(), name]).await?;
            if added.is_none() {
                return Err(StoreError::Busy);
            }
            leave_with_party(transaction, found.id).await?;
            transaction.rows(&CHANGED, args![id]).await?;
            let party = read(transaction, found.id).await?.ok_or(StoreError::Busy)?;
            let left = left.map(Box::new);
            Ok(PartyOutcome::Joined { party, left })
        })
        .await
    }

    /// Removes a player from their party. None if they are in no party.
    #[near]
    pub async fn leave_party(&self, player: PlayerId) -> Result<Option<LeftParty>, StoreError> {
        self.write("leave_party", async |transaction| leave_own(transaction, player).await)
            .await
    }

    /// Removes a player from this party. None if they are not a member.
    #[near]
    pub async fn kick_from_party(&self, party: PartyId, player: PlayerId) -> Result<Option<LeftParty>, StoreError> {
        self.write("leave_party", async |transaction| {
            transaction.rows(&LOCK_OF_PLAYER, args![player.to_string(), ""]).await?;
            leave(transaction, party, player).await
        })
        .await
    }

    /// A party by its id or code.
    #[near]
    pub async fn find_party(&self, id_or_code: &str) -> Result<Option<PartyRow>, StoreError> {
        party(&self.read("read_parties", &FIND, args![id_or_code]).await?)
    }

    /// The parties of these players, each once.
    #[near]
    pub async fn parties_of(&self, players: &[PlayerId]) -> Result<Vec<PartyRow>, StoreError> {
        let rows = self
            .read("read_parties", &OF_PLAYERS, args![json!(players).to_string()])
            .await?;
        parties(&rows)
    }

    /// Records that these players are connected now.
    #[near]
    pub async fn see_party_members(&self, players: &[PlayerId]) -> Result<(), StoreError> {
        let args = args![json!(players).to_string()];
        self.write("see_parties", async |transaction| {
            transaction.rows(&SEEN, args).await.map(|_| ())
        })
        .await
    }

    /// Removes players from their parties who were not connected for this long.
    #[near]
    pub async fn sweep_parties(&self, unseen_for_ms: u64) -> Result<Vec<LeftParty>, StoreError> {
        let unseen = self.read("read_parties", &UNSEEN, args![unseen_for_ms]).await?;
        let mut left = Vec::new();
        for row in &unseen {
            let player: PlayerId = row.parse("player")?;
            left.extend(
                self.write_by_clock("sweep_parties", EXPIRY_PAUSE, async |transaction| {
                    transaction.rows(&LOCK_OF_PLAYER, args![player.to_string(), ""]).await?;
                    match transaction
                        .row(&STILL_UNSEEN, args![player.to_string(), unseen_for_ms])
                        .await?
                    {
                        Some(own) => leave(transaction, own.parse("party")?, player).await,
                        None => Ok(None),
                    }
                })
                .await?,
            );
        }
        Ok(left)
    }
}

/// Takes a player out of their party. None if they are in no party.
pub(super) async fn leave_own(
    transaction: &mut Transaction,
    player: PlayerId,
) -> Result<Option<LeftParty>, StoreError> {
    transaction.rows(&LOCK_OF_PLAYER, args![player.to_string(), ""]).await?;
    match transaction.row(&PARTY_OF, args![player.to_string()]).await? {
        Some(own) => leave(transaction, own.parse("party")?, player).await,
        None => Ok(None),
    }
}

/// Fails with `StoreError::Busy` if the player is erased. Any error would do, because their session is closed and never sees it.
async fn refuse_erased(transaction: &mut Transaction, player: PlayerId) -> Result<(), StoreError> {
    match Excluded::erased(transaction, vec![player.to_string()])
        .await?
        .has_player(player)
    {
        true => Err(StoreError::Busy),
        false => Ok(()),
    }
}

async fn read(transaction: &mut Transaction, id: PartyId) -> Result<Option<PartyRow>, StoreError> {
    party(&transaction.rows(&OF_ID, args![id.to_string()]).await?)
}

async fn leave(transaction: &mut Transaction, id: PartyId, player: PlayerId) -> Result<Option<LeftParty>, StoreError> {
    let Some(before) = read(transaction, id).await? else {
        return Ok(None);
    };
    let removed = transaction
        .row(&REMOVE, args![player.to_string(), id.to_string()])
        .await?;
    if removed.is_none() {
        return Ok(None);
    }
    leave_with_party(transaction, id).await?;
    transaction.rows(&LEAD, args![id.to_string()]).await?;
    let after = read(transaction, id).await?;
    if after.is_none() {
        transaction.rows(&END, args![id.to_string()]).await?;
    }
    let players = before.members.iter().map(|member| member.player).collect();
    let party = after.unwrap_or(PartyRow {
        version: before.version + 1,
        members: Vec::new(),
        ..before
    });
    Ok(Some(LeftParty { party, players }))
}

fn party(rows: &[Row]) -> Result<Option<PartyRow>, StoreError> {
    Ok(parties(rows)?.into_iter().next())
}

fn parties(rows: &[Row]) -> Result<Vec<PartyRow>, StoreError> {
    let mut parties: Vec<PartyRow> = Vec::new();
    for row in rows {
        let id: PartyId = row.parse("id")?;
        if parties.last().is_none_or(|last| last.id != id) {
            parties.push(PartyRow {
                id,
                code: row.get("code")?,
                leader: row.parse("leader")?,
                version: row.unsigned("version")?,
                members: Vec::new(),
            });
        }
        if let Some(last) = parties.last_mut() {
            last.members.push(PartyMember {
                player: row.parse("player")?,
                name: row.get("name")?,
            });
        }
    }
    Ok(parties)
}
