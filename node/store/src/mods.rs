//! Stores modders and their mods. The data that a mod itself stores is handled in `mods/data.rs`.
//!
//! Every change first increments a single change counter, `mark`, whose row lock serializes all changes. So a node that has read up to a
//! mark has missed nothing below it, and no other change can invalidate the checks of a publication.

mod data;

use std::collections::BTreeMap;

use rookery_boxed::boxed;
use serde::{Deserialize, Serialize};

pub use self::data::ModBytes;
use super::boards::{BoardRefusal, Definitions};
use super::modules::{self, ModuleLimits, ModuleRemoval, NewModule};
use super::sql::{Row, Sql, Transaction, args};
use super::{Store, StoreError, transact};

/// The maximum number of modders. Every node keeps a copy of all of them.
pub const MODDERS_MAX: u64 = 10_000;

/// The maximum number of leaderboards of one mod, including those that only earlier versions declared.
pub const MOD_BOARDS_MAX: usize = 16;

/// The maximum number of changed modders, and of changed mods, that one read returns.
const CHANGES_AT_ONCE: u64 = 500;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModderRow {
    pub name: String,
    /// The hash of the modder's token, if they have one.
    pub hash: Option<String>,
    pub created_at: u64,
    pub expires_at: Option<u64>,
    /// The reason for the modder's suspension. `None` if they are not suspended.
    pub suspended: Option<String>,
    pub grants: Vec<String>,
    /// The modder's quotas that override the configured defaults.
    pub quotas: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModState {
    Live,
    /// The mod has been removed, but its data has not been erased yet.
    Removed,
    #[default]
    Erased,
}

/// The texts that describe a mod to players.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModTexts {
    pub title: String,
    pub author: String,
    pub description: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModRow {
    pub name: String,
    pub modder: String,
    pub state: ModState,
    pub version: String,
    /// The digest of the mod's newest version. `version` does not identify it, because authors may publish a fix under the same `version`.
    #[serde(default)]
    pub digest: Option<String>,
    pub texts: ModTexts,
    pub has_match: bool,
    pub is_approved: bool,
    /// The reason for the mod's suspension, or `None` if it is not suspended. A suspension stays in force when the mod is removed.
    pub suspended: Option<String>,
    pub bytes: ModBytes,
}

/// The modders and mods that changed after a given value of the change counter, up to the value `through`.
#[derive(Debug, Clone, Default)]
pub struct ModChanges {
    pub modders: Vec<ModderRow>,
    pub mods: Vec<ModRow>,
    pub through: u64,
    /// The database's current value of the change counter for modders and mods.
    pub newest: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModderChange {
    /// Sets the modder's token, and creates the modder if they do not exist.
    Token {
        hash: String,
        now_ms: u64,
        expires_at: Option<u64>,
    },
    Revoke,
    Suspend(Option<String>),
    /// Adds or removes the named grants, and sets or resets the named quotas. Those not named are unchanged.
    Terms {
        grants: BTreeMap<String, bool>,
        quotas: BTreeMap<String, Option<u64>>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModderChanged {
    Done,
    /// There is no such modder, or no token to revoke.
    NotFound,
    /// The modder already has a different token, or an operator token has this name.
    Taken,
    TooMany,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModChange {
    Suspend(Option<String>),
    Approve(bool),
    Remove,
    /// Marks the mod's data as erased. Has no effect unless the mod has been removed.
    Erased,
    Measured(ModBytes),
}

/// A version of a mod, and the quotas under which it is stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewMod {
    pub module: NewModule,
    pub modder: String,
    pub texts: ModTexts,
    pub has_match: bool,
    pub boards: Definitions,
    pub mods_max: u64,
    pub versions_max: u64,
}

/// Why a version of a mod was not stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModRefusal {
    TooManyMods,
    /// The mod has its maximum number of versions, and none can be removed because matches use them all.
    TooManyVersions,
    TooManyBoards,
    Board(BoardRefusal),
}

const RAISE: Sql = Sql::both(
    "insert into mod_state (one, mark) values (1, 1) on conflict (one) do update set mark = mod_state.mark + 1 returning mark",
);
const MARK: Sql = Sql::both("select mark from mod_state");

const CHANGED_MODDERS: Sql = Sql::both("select * from modders where changed > $1 order by changed limit $2");
const CHANGED_MODS: Sql = Sql::both(
    "select *, (select digest from module_heads h where h.name = mods.name) as digest from mods where changed > $1 order by changed limit $2",
);
const READ_MODDER: Sql = Sql::both("select * from modders where name = $1");
const READ_MOD: Sql =
    Sql::both("select *, (select digest from module_heads h where h.name = $1) as digest from mods where name = $1");

const COUNT_MODDERS: Sql = Sql::both(
    "select (select count(*) from modders) as modders, (select count(*) from operator_tokens where name = $1) as operators",
);
const COUNT_MODS: Sql = Sql::both("select count(*) as mods from mods where modder = $1 and state <> 'erased'");

const WRITE_MODDER: Sql = Sql::both(
    "insert into modders (name, hash, created_at, expires_at, suspended, grants, quotas, changed)
     values ($1, $2, $3, $4, $5, $6, $7, $8)
     on conflict (name) do update set hash = excluded.hash, expires_at = excluded.expires_at, suspended = excluded.suspended,
         grants = excluded.grants, quotas = excluded.quotas, changed = excluded.changed",
);

const WRITE_MOD: Sql = Sql::both(
    "insert into mods (name, modder, state, version, title, author, description, has_match, approved, suspended, stored, recorded, changed)
     values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)
     on conflict (name) do update set state = excluded.state, version = excluded.version, title = excluded.title,
         author = excluded.author, description = excluded.description, has_match = excluded.has_match, approved = excluded.approved,
         suspended = excluded.suspended, stored = excluded.stored, recorded = excluded.recorded, changed = excluded.changed",
);

/// Lists a mod's versions, oldest first. The current version always comes last, even if it is an older one that was published again.
const VERSIONS: Sql = Sql::both(
    "select m.digest from modules m where m.name = $1
     order by (select count(*) from module_heads h where h.name = m.name and h.digest = m.digest), m.published_at",
);

const BOARDS: Sql = Sql::both("select board from boards where namespace = $1");

const DELETE_JOBS: Sql =
    Sql::both("delete from jobs where failed_at is null and lane = $1 and (module = $2 or $2 = '')");

#[boxed]
impl Store {
    /// Reads a batch of the modders and mods that changed after the change counter had the value `after`.
    pub async fn mod_changes(&self, after: u64) -> Result<ModChanges, StoreError> {
        let mark = self.read("read_mods", &MARK, args![]).await?;
        let newest = mark.first().map_or(Ok(0), |row| row.unsigned("mark"))?;
        let mut changes = ModChanges {
            through: newest,
            newest,
            ..ModChanges::default()
        };
        if newest <= after {
            return Ok(changes);
        }
        let modders = self
            .read("read_mods", &CHANGED_MODDERS, args![after, CHANGES_AT_ONCE])
            .await?;
        let mods = self
            .read("read_mods", &CHANGED_MODS, args![after, CHANGES_AT_ONCE])
            .await?;
        for last in [&modders, &mods]
            .into_iter()
            .filter_map(|rows| rows.get(CHANGES_AT_ONCE as usize - 1))
        {
            changes.through = changes.through.min(last.unsigned("changed")?);
        }
        changes.modders = modders.iter().map(modder_row).collect::<Result<_, _>>()?;
        changes.mods = mods.iter().map(mod_row).collect::<Result<_, _>>()?;
        Ok(changes)
    }

    /// Changes a modder. A suspension deletes the jobs of their mods.
    #[near]
    pub async fn change_modder(&self, name: &str, change: &ModderChange) -> Result<ModderChanged, StoreError> {
        self.write("write_mods", async |transaction| {
            let mark = raise(transaction).await?;
            let stored = transaction.row(&READ_MODDER, args![name]).await?;
            let mut row = match (stored, change) {
                (Some(row), _) => modder_row(&row)?,
                (None, ModderChange::Token { now_ms, .. }) => {
                    let counted = one(transaction.row(&COUNT_MODDERS, args![name]).await?)?;
                    if counted.unsigned("operators")? > 0 {
                        return Ok(ModderChanged::Taken);
                    } else if counted.unsigned("modders")? >= MODDERS_MAX {
                        return Ok(ModderChanged::TooMany);
                    }
                    ModderRow {
                        name: name.to_owned(),
                        created_at: *now_ms,
                        ..ModderRow::default()
                    }
                }
                (None, _) => return Ok(ModderChanged::NotFound),
            };
            match change.clone() {
                ModderChange::Token { hash, .. } if row.hash.as_ref().is_some_and(|other| *other != hash) => {
                    return Ok(ModderChanged::Taken);
                }
                ModderChange::Token { hash, expires_at, .. } => (row.hash, row.expires_at) = (Some(hash), expires_at),
                ModderChange::Revoke if row.hash.is_none() => return Ok(ModderChanged::NotFound),
                ModderChange::Revoke => (row.hash, row.expires_at) = (None, None),
                ModderChange::Suspend(reason) => row.suspended = reason,
                ModderChange::Terms { grants, quotas } => {
                    row.grants.retain(|grant| !grants.contains_key(grant));
                    row.grants.extend(
                        grants
                            .into_iter()
                            .filter_map(|(grant, is_given)| is_given.then_some(grant)),
                    );
                    row.quotas.retain(|quota, _| !quotas.contains_key(quota));
                    row.quotas
                        .extend(quotas.into_iter().filter_map(|(quota, amount)| Some((quota, amount?))));
                }
            }
            if row.suspended.is_some() {
                delete_jobs(transaction, name, "").await?;
            }
            let quotas = serde_json::to_string(&row.quotas).expect("names and numbers");
            let (hash, suspended, grants) = (row.hash.as_deref(), row.suspended.as_deref(), row.grants.join(","));
            let values = args![
                name,
                hash,
                row.created_at,
                row.expires_at,
                suspended,
                grants,
                quotas,
                mark
            ];
            transaction.change(&WRITE_MODDER, values).await?;
            Ok(ModderChanged::Done)
        })
        .await
    }

    /// Changes a mod, and returns whether there is one. A suspension or a removal deletes its jobs.
    #[near]
    pub async fn change_mod(&self, name: &str, change: &ModChange) -> Result<bool, StoreError> {
        self.write("write_mods", async |transaction| {
            let mark = raise(transaction).await?;
            let Some(mut row) = read_mod(transaction, name).await? else {
                return Ok(false);
            };
            match (change.clone(), row.state) {
                (ModChange::Suspend(reason), _) => row.suspended = reason,
                (ModChange::Approve(is_approved), _) => row.is_approved = is_approved,
                (ModChange::Remove, ModState::Live) => row.state = ModState::Removed,
                (ModChange::Erased, ModState::Removed) => {
                    (row.state, row.texts, row.bytes) = Default::default();
                }
                (ModChange::Measured(bytes), ModState::Live | ModState::Removed) => row.bytes = bytes,
                (ModChange::Remove | ModChange::Erased | ModChange::Measured(_), _) => {}
            }
            if row.suspended.is_some() || row.state != ModState::Live {
                delete_jobs(transaction, &row.modder, name).await?;
            }
            write_mod(transaction, &row, mark).await?;
            Ok(true)
        })
        .await
    }

    /// Stores a version of a mod as its newest, and removes old ones to make room for it. The mod loses its approval if its title, author
    /// or description changes.
    #[near]
    pub async fn put_mod(&self, new: &NewMod) -> Result<Result<(), ModRefusal>, StoreError> {
        let work = transact(&self.inner.database, async |transaction| put(transaction, new).await);
        self.large("put_module", Box::pin(work)).await
    }

    /// Deletes the versions of a removed mod. Returns the number of live matches that still use a version, and so prevent its deletion.
    #[near]
    pub async fn remove_mod_versions(&self, name: &str) -> Result<u64, StoreError> {
        self.write("remove_module", async |transaction| {
            raise(transaction).await?;
            if read_mod(transaction, name)
                .await?
                .is_none_or(|row| row.state == ModState::Live)
            {
                return Ok(0);
            }
            let mut live = 0;
            for version in transaction.rows(&VERSIONS, args![name]).await? {
                if let ModuleRemoval::Used { matches } =
                    modules::remove(transaction, name, &version.parse("digest")?).await?
                {
                    live += matches;
                }
            }
            Ok(live)
        })
        .await
    }
}

async fn put(transaction: &mut Transaction, new: &NewMod) -> Result<Result<(), ModRefusal>, StoreError> {
    let (name, mark) = (new.module.name.as_str(), raise(transaction).await?);
    let before = read_mod(transaction, name).await?.unwrap_or_default();
    if before.state == ModState::Erased {
        let counted = one(transaction.row(&COUNT_MODS, args![new.modder.as_str()]).await?)?;
        if counted.unsigned("mods")? >= new.mods_max {
            return Ok(Err(ModRefusal::TooManyMods));
        }
    }
    let mut boards = new.boards.boards.len();
    for row in transaction.rows(&BOARDS, args![name]).await? {
        boards += usize::from(!new.boards.boards.contains_key(&row.get::<String>("board")?));
    }
    if boards > MOD_BOARDS_MAX {
        return Ok(Err(ModRefusal::TooManyBoards));
    }
    let versions = transaction.rows(&VERSIONS, args![name]).await?;
    let versions: Vec<_> = versions
        .iter()
        .map(|row| row.parse("digest"))
        .collect::<Result<_, _>>()?;
    if !versions.contains(&new.module.digest) {
        let mut count = versions.len() as u64;
        for digest in &versions {
            if count >= new.versions_max && modules::remove(transaction, name, digest).await? == ModuleRemoval::Removed
            {
                count -= 1;
            }
        }
        if count >= new.versions_max {
            return Ok(Err(ModRefusal::TooManyVersions));
        }
    }
    let unlimited = ModuleLimits {
        names_max: u32::MAX,
        versions_max: u32::MAX,
    };
    if let Err(refusal) = modules::put(transaction, &new.module, unlimited, &new.boards).await? {
        return Ok(Err(ModRefusal::Board(refusal)));
    }
    let row = ModRow {
        name: name.to_owned(),
        modder: new.modder.clone(),
        state: ModState::Live,
        version: new.module.version.clone(),
        has_match: new.has_match,
        is_approved: before.is_approved && before.texts == new.texts,
        texts: new.texts.clone(),
        ..before
    };
    write_mod(transaction, &row, mark).await.map(Ok)
}

async fn raise(transaction: &mut Transaction) -> Result<u64, StoreError> {
    one(transaction.row(&RAISE, args![]).await?)?.unsigned("mark")
}

fn one(row: Option<Row>) -> Result<Row, StoreError> {
    row.ok_or(StoreError::Damaged { column: "mark" })
}

/// Deletes the queued jobs of the mod `name`, or of all the modder's mods if `name` is empty.
async fn delete_jobs(transaction: &mut Transaction, modder: &str, name: &str) -> Result<(), StoreError> {
    let lane = rookery_rules::jobs::modder_lane(modder);
    transaction.change(&DELETE_JOBS, args![lane, name]).await.map(drop)
}

async fn read_mod(transaction: &mut Transaction, name: &str) -> Result<Option<ModRow>, StoreError> {
    transaction
        .row(&READ_MOD, args![name])
        .await?
        .as_ref()
        .map(mod_row)
        .transpose()
}

async fn write_mod(transaction: &mut Transaction, row: &ModRow, mark: u64) -> Result<(), StoreError> {
    let values = args![
        row.name.as_str(),
        row.modder.as_str(),
        row.state.as_str(),
        row.version.as_str(),
        row.texts.title.as_str(),
        row.texts.author.as_str(),
        row.texts.description.as_str(),
        u64::from(row.has_match),
        u64::from(row.is_approved),
        row.suspended.as_deref(),
        row.bytes.stored,
        row.bytes.recorded,
        mark,
    ];
    transaction.change(&WRITE_MOD, values).await.map(drop)
}

impl ModState {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Live => "live",
            Self::Removed => "removed",
            Self::Erased => "erased",
        }
    }
}

fn modder_row(row: &Row) -> Result<ModderRow, StoreError> {
    let (grants, quotas): (String, String) = (row.get("grants")?, row.get("quotas")?);
    Ok(ModderRow {
        name: row.get("name")?,
        hash: row.get("hash")?,
        created_at: row.unsigned("created_at")?,
        expires_at: row.unsigned_opt("expires_at")?,
        suspended: row.get("suspended")?,
        grants: grants.split_terminator(',').map(str::to_owned).collect(),
        quotas: serde_json::from_str(&quotas).map_err(|_| StoreError::Damaged { column: "quotas" })?,
    })
}

fn mod_row(row: &Row) -> Result<ModRow, StoreError> {
    Ok(ModRow {
        name: row.get("name")?,
        modder: row.get("modder")?,
        state: match &*row.get::<String>("state")? {
            "live" => ModState::Live,
            "erased" => ModState::Erased,
            _ => ModState::Removed,
        },
        version: row.get("version")?,
        digest: row.get("digest")?,
        texts: ModTexts {
            title: row.get("title")?,
            author: row.get("author")?,
            description: row.get("description")?,
        },
        has_match: row.unsigned("has_match")? != 0,
        is_approved: row.unsigned("approved")? != 0,
        suspended: row.get("suspended")?,
        bytes: ModBytes {
            stored: row.unsigned("stored")?,
            recorded: row.unsigned("recorded")?,
        },
    })
}
