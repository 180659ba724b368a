//! Players' places in worlds: the zone that holds each, if any. Only zones change them, as a part of a [`ZoneWrite`](super::ZoneWrite).
//!
//! Invariant: the version of a place rises whenever a zone gets it. So whoever has read a free place can have it only if the player has
//! been nowhere in the world since.

use std::collections::{BTreeMap, BTreeSet};

use rookery_boxed::boxed;
use rookery_protocol::{MatchId, PlayerId};

use super::sql::{Arg, Row, Sql, Transaction, args};
use super::tombstones::Excluded;
use super::{Store, StoreError};

/// The most worlds of one player that are listed.
const WORLDS_MAX: u32 = 100;

/// A player's place in a world.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    pub world: String,
    pub version: u64,
    /// The zone that the row names, while its record is kept.
    pub holder: Option<Holder>,
}

/// The zone that a place names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    pub id: MatchId,
    /// `world/zone`.
    pub name: String,
    /// A zone that has ended holds nobody.
    pub is_live: bool,
}

/// On which condition a zone gets a place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Title {
    /// The zone certainly has the player.
    Certain,
    /// The place is free or this zone's, or that of the match which has sent the player.
    SentBy(Option<MatchId>),
    /// The place is free, and has this version.
    Version(u64),
}

/// What one write of a zone changes, in this order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PlaceChanges {
    /// No player comes twice.
    pub wanted: Vec<(PlayerId, Title)>,
    pub freed: Vec<PlayerId>,
    /// Frees all places of the zone but those of these players.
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

/// Each row `[player]`, in order. Locks their places in the world $2, and makes those that are missing.
const LOCK: Sql = Sql {
    sqlite: "insert into places (player, world, version) select r.value ->> 0, $2, 0 from json_each($1) as r where true
             on conflict (player, world) do update set version = places.version
             returning player, version, match_id",
    postgres: "insert into places (player, world, version)
               select r.v ->> 0, $2, 0 from jsonb_array_elements($1::jsonb) with ordinality as r (v, no) order by no
               on conflict (player, world) do update set version = places.version
               returning player, version, match_id",
};

/// Each row `[match]`.
const LIVE: Sql = Sql {
    sqlite: "select m.id from json_each($1) as r cross join matches m on m.id = r.value ->> 0 where +m.ended_at is null",
    postgres: "select m.id from jsonb_array_elements($1::jsonb) as r (v),
                   lateral (select id, ended_at from matches where id = r.v ->> 0 limit 1) as m
               where m.ended_at is null",
};

/// Each row `[player, zone, version]`. The rows exist; an insert finds them by the index.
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
    /// A player's place in a world; none if they have never had one, which counts as free under version 0.
    pub async fn place_of(&self, player: PlayerId, world: &str) -> Result<Option<Place>, StoreError> {
        let rows = self.read("read_place", &READ, args![player.to_string(), world]).await?;
        rows.first().map(place).transpose()
    }

    /// A player's places in all worlds.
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

/// Applies a zone's changes, and returns the players whose places it has not got. A repeat has the same result. All rows are locked by
/// one statement, in the order of their keys, so two zones never deadlock.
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
