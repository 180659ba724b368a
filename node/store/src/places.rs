//! Stores players' places. A place is the row that says which zone of a world holds a player, if any. Only zones change places, as part of
//! a [`ZoneWrite`](super::ZoneWrite).
//!
//! Invariant: a place's version rises whenever a zone acquires it. So a zone that has read a free place can acquire it only if the player
//! has not been anywhere in the world since.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PlayerId};

use super::sql::{Arg, Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// The most worlds of one player that are listed.
const WORLDS_MAX: u32 = 100;

/// The row that says which zone of a world holds a player.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub world: String,
    pub version: u64,
    /// The zone that holds the player according to this row. `None` if there is none, or if that zone's record has been deleted.
    pub holder: Option<Holder>,
}

/// The zone that holds a player, according to the `places` table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub id: MatchId,
    /// The zone's full name, in the form `world/zone`.
    pub name: String,
    /// Whether the zone is still live. A zone that has ended holds no players.
    pub is_live: bool,
}

/// The condition under which a zone may acquire a player's place (the row that says which zone holds the player).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Title {
    /// The zone acquires the player's place unconditionally, because it is certain to have the player.
    Certain,
    /// The zone acquires the player's place if that is free, already its own, or held by the given match, which has sent the player.
    SentBy(Option<MatchId>),
    /// The zone acquires the player's place only if that is free and still has this version.
    Version(u64),
}

/// The changes that one write of a zone makes to the rows that say which zone holds each player. The fields are applied in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PlaceChanges {
    /// The players whose places the zone wants to acquire, each with its condition. No player appears twice.
    pub wanted: Vec<(PlayerId, Title)>,
    pub freed: Vec<PlayerId>,
    /// If set, the zone frees the places of all players that it holds, except these.
    pub kept: Option<Vec<PlayerId>>,
}

impl PlaceChanges {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

macro_rules! select_places {
    ($which:literal) => {
        Sql::both(concat!(
            "select p.world, p.version, m.id, m.name, m.ended_at from places p left join matches m on m.id = p.match_id where ",
            $which
        ))
    };
}

const READ: Sql = select_places!("p.player = $1 and p.world = $2");
const LIST: Sql = select_places!("p.player = $1 order by p.world limit $2");

/// Locks players' rows in `places` for the world $2, and creates those that are missing. The input rows are sorted, each `[player]`.
const LOCK: Sql = Sql {
    sqlite: "insert into places (player, world, version) select r.value ->> 0, $2, 0 from json_each($1) as r where true
             on conflict (player, world) do update set version = places.version
             returning player, version, match_id",
    postgres: "insert into places (player, world, version)
               select r.v ->> 0, $2, 0 from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (player, world) do update set version = places.version
               returning player, version, match_id",
};

/// Selects the given matches that have not ended. Each input row is `[match]`.
const LIVE: Sql = Sql {
    sqlite: "select m.id from json_each($1) as r cross join matches m on m.id = r.value ->> 0 where +m.ended_at is null",
    postgres: "select m.id from jsonb_array_elements($1::jsonb) as r (v),
                   lateral (select id, ended_at from matches where id = r.v ->> 0 limit 1) as m
               where m.ended_at is null",
};

/// Sets which zone holds each player. Each input row is `[player, zone, version]`. The rows exist, but an upsert is sure to use the index.
const SET: Sql = Sql {
    sqlite: "insert into places (player, world, match_id, version)
             select r.value ->> 0, $2, r.value ->> 1, r.value ->> 2 from json_each($1) as r where true
             on conflict (player, world) do update set match_id = excluded.match_id, version = excluded.version",
    postgres: "insert into places (player, world, match_id, version)
               select r.v ->> 0, $2, r.v ->> 1, (r.v ->> 2)::bigint from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (player, world) do update set match_id = excluded.match_id, version = excluded.version",
};

const HELD: Sql = Sql::both("select player from places where match_id = $1");

#[boxed]
impl Store {
    /// Returns the row that says which zone of a world holds a player. `None` if they never had one, which counts as free at version 0.
    pub async fn place_of(&self, player: PlayerId, world: &str) -> Result<Option<Place>, StoreError> {
        let rows = self.read("read_place", &READ, args![player.to_string(), world]).await?;
        rows.first().map(place).transpose()
    }

    /// Returns, for each world, the row that says which zone holds the player.
    pub async fn places_of(&self, player: PlayerId) -> Result<Vec<Place>, StoreError> {
        let rows = self.read("read_place", &LIST, args![player.to_string(), WORLDS_MAX]);
        rows.await?.iter().map(place).collect()
    }
}

fn place(row: &Row) -> Result<Place, StoreError> {
    let holder = match row.get::<Option<String>>("name")? {
        Some(name) => Some(Holder {
            id: row.parse("id")?,
            name,
            is_live: row.get::<Option<i64>>("ended_at")?.is_none(),
        }),
        None => None,
    };
    Ok(Place {
        world: row.get("world")?,
        version: row.unsigned("version")?,
        holder,
    })
}

/// Applies a zone's changes to the `places` table, and returns the players whose places it failed to acquire. A retry has the same result.
/// One statement locks all rows in key order, so two zones never deadlock.
pub(super) async fn change(
    transaction: &mut Transaction,
    (zone, world): (MatchId, &str),
    changes: &PlaceChanges,
) -> Result<Vec<PlayerId>, StoreError> {
    let own = zone.to_string();
    let mut freed = BTreeSet::from_iter(changes.freed.iter().copied());
    if let Some(kept) = &changes.kept {
        let kept = BTreeSet::from_iter(kept);
        for row in transaction.rows(&HELD, args![own.as_str()]).await? {
            freed.extend(Some(row.parse::<PlayerId>("player")?).filter(|player| !kept.contains(player)));
        }
    }
    let titles = BTreeMap::from_iter(changes.wanted.iter().copied());
    let mut players = BTreeSet::from_iter(titles.keys().chain(&freed).copied());
    if players.is_empty() {
        return Ok(Vec::new());
    }
    // An erased player gets no row again, and cannot come a second time.
    let erased = Excluded::erased(transaction, players.iter().map(PlayerId::to_string).collect()).await?;
    players.retain(|player| !erased.has_player(*player));
    let locked = Arg::list(players.iter().map(|player| [player]));
    let mut places = Vec::new();
    for row in transaction.rows(&LOCK, args![locked, world]).await? {
        let holder: Option<String> = row.get("match_id")?;
        places.push((row.parse::<PlayerId>("player")?, holder, row.unsigned("version")?));
    }
    let is_in_doubt = |player: &PlayerId, holder: &str| match titles.get(player) {
        Some(Title::SentBy(Some(sender))) => holder != own && holder != sender.to_string(),
        Some(Title::SentBy(None) | Title::Version(_)) => holder != own,
        Some(Title::Certain) | None => false,
    };
    let holders = places
        .iter()
        .filter_map(|(player, holder, _)| holder.as_deref().filter(|it| is_in_doubt(player, it)));
    let (holders, mut live) = (BTreeSet::from_iter(holders), BTreeSet::new());
    if !holders.is_empty() {
        for row in transaction
            .rows(&LIVE, vec![Arg::list(holders.iter().map(|id| [id]))])
            .await?
        {
            live.insert(row.get::<String>("id")?);
        }
    }
    let (mut set, mut lost) = (Vec::new(), Vec::new());
    for (player, holder, version) in &places {
        let was_own = holder.as_ref() == Some(&own);
        let is_taken = holder
            .as_ref()
            .is_some_and(|holder| live.contains(holder) && is_in_doubt(player, holder));
        let is_got = titles.get(player).map(|title| match title {
            Title::Certain | Title::SentBy(_) => !is_taken,
            Title::Version(read) => !is_taken && *version == read + u64::from(was_own),
        });
        lost.extend((is_got == Some(false)).then_some(*player));
        let is_own = was_own || is_got == Some(true);
        if is_own && (!was_own || freed.contains(player)) {
            let holder = (!freed.contains(player)).then_some(&own);
            set.push((player, holder, version + u64::from(!was_own)));
        }
    }
    if !set.is_empty() {
        transaction.change(&SET, args![Arg::list(set), world]).await?;
    }
    Ok(lost)
}
