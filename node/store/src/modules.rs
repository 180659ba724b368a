//! Published modules: components by digest, and the newest digest of each name.
//!
//! A component never changes under its digest. Publishing a stored one again makes it the newest of its name, and adds a
//! signature to the existing ones. Which signatures are trusted is not decided here.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;

use bytes::Bytes;
use rookery_base::share::{Lane, in_lane};
use rookery_boxed::boxed;
use rookery_protocol::Digest;
use rookery_protocol::mods::is_mod;
use serde::{Deserialize, Serialize};

use super::boards::{self, BoardRefusal, Definitions};
use super::sql::{Arg, Row, Sql, Transaction, args};
use super::{LARGE_DEADLINE, Store, StoreError, transact};

/// A checked component to be stored.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NewModule {
    pub digest: Digest,
    pub name: String,
    pub version: String,
    /// The manifest as JSON text.
    pub manifest: String,
    pub component: Bytes,
    pub signature: Option<NewSignature>,
}

/// A signature to be stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSignature {
    /// The signature, in base64.
    pub text: String,
    /// The key that made the signature, if it is known.
    pub key_id: Option<String>,
}

/// How many modules may be stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleLimits {
    pub names_max: u32,
    /// The maximum number of versions for each module name.
    pub versions_max: u32,
}

/// The outcome of storing a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModulePut {
    New,
    /// The component was stored already. It is the newest of its name now.
    Again,
    /// The maximum number of names is reached. Nothing was stored.
    TooManyNames,
    /// The maximum number of versions of the name is reached. Nothing was stored.
    TooManyVersions,
}

/// The outcome of removing a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ModuleRemoval {
    Removed,
    NotFound,
    /// This many live matches use the module. Nothing was removed.
    Used {
        matches: u64,
    },
    /// The module is the newest of its name, and there are other versions. Nothing was removed.
    Newest,
    /// This many sleeping matches are due to be upgraded to this version when they wake. Nothing was removed.
    Awaited {
        matches: u64,
    },
}

/// A module without its bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleRow {
    pub digest: Digest,
    pub name: String,
    pub version: String,
    pub manifest: String,
    pub published_at_ms: u64,
    /// Whether this digest is the newest of its name.
    pub is_head: bool,
    /// The length of the component.
    pub bytes: u64,
    /// The module's signatures, in no particular order.
    pub signatures: Vec<StoredSignature>,
}

/// A stored signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredSignature {
    pub text: String,
    /// The key that made the signature, as determined when it was stored. For information only; it proves nothing.
    pub key_id: Option<String>,
}

/// A module with its bytes.
#[derive(Debug, Clone)]
pub struct StoredModule {
    pub module: ModuleRow,
    pub component: Bytes,
}

/// A node's copy of a module version, to restore it if the database loses it. Later Rookery releases read this format from disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ModuleCopy {
    pub module: NewModule,
    /// The version's signatures, other than the one in `module`.
    pub signatures: Vec<NewSignature>,
    pub published_at_ms: u64,
}

impl From<&StoredModule> for ModuleCopy {
    fn from(StoredModule { module, component }: &StoredModule) -> Self {
        let signatures = module.signatures.iter().cloned();
        Self {
            module: NewModule {
                digest: module.digest,
                name: module.name.clone(),
                version: module.version.clone(),
                manifest: module.manifest.clone(),
                component: component.clone(),
                signature: None,
            },
            signatures: Vec::from_iter(
                signatures.map(|StoredSignature { text, key_id }| NewSignature { text, key_id }),
            ),
            published_at_ms: module.published_at_ms,
        }
    }
}

/// The most signatures that are kept for a module. A new one replaces the oldest. If keys are configured, only trusted
/// signatures are stored.
const SIGNATURES_MAX: u64 = 16;

const INSERT: Sql = Sql::both(
    "insert into modules (digest, name, version, manifest, component, published_at, previous)
     values ($1, $2, $3, $4, $5, (select now_ms from clock), (select digest from module_heads where name = $2))
     on conflict do nothing returning digest",
);

/// Counts module names and versions to check their limits. Mods, whose names contain a dot, are left out. Two modules that are published at
/// the same moment may both pass, and exceed a limit by one.
const COUNT: Sql = Sql::both(
    "select (select count(*) from modules where digest = $1) as stored,
            (select count(*) from modules where name = $2) as versions,
            (select count(*) from release_modules r join modules m on m.digest = r.digest where m.name = $2) as released,
            (select count(*) from module_heads where name = $2 and digest = $1) as heads,
            (select count(*) from module_heads where name not like '%.%') as names",
);

const SET_HEAD: Sql = Sql::both(
    "insert into module_heads (name, digest, published_at) values ($1, $2, (select now_ms from clock))
     on conflict (name) do update set digest = excluded.digest, published_at = excluded.published_at",
);

/// Records the name's current version as this component's `previous` one. It must run before the current version (the head) is changed. It
/// runs only for a component that is published again, because SQLite rewrites the whole row.
const SET_PREVIOUS: Sql = Sql::both(
    "update modules set previous = (select digest from module_heads where name = $1)
     where digest = $2 and exists (select 1 from module_heads where name = $1 and digest <> $2)",
);

const MAY_MOVE_HEAD: Sql = Sql::both(
    "select digest from module_heads
     where name = $1 and digest in ($2, $3) and exists (select 1 from modules where name = $1 and digest = $3)",
);

const MOVE_HEAD: Sql = Sql::both(
    "update module_heads set digest = $3, published_at = (select now_ms from clock)
     where name = $1 and digest in ($2, $3) and exists (select 1 from modules where name = $1 and digest = $3)
     returning digest",
);

const INSERT_SIGNATURE: Sql = Sql::both(
    "insert into module_signatures (digest, signature, key_id, signed_at)
     values ($1, $2, $3, (select now_ms from clock))
     on conflict (digest, signature) do update
     set key_id = coalesce(excluded.key_id, module_signatures.key_id), signed_at = excluded.signed_at",
);

const TRIM_SIGNATURES: Sql = Sql::both(
    "delete from module_signatures where digest = $1 and signature <> $2 and signature not in
     (select signature from module_signatures where digest = $1 and signature <> $2
      order by signed_at desc, signature limit $3)",
);

/// Locks the row of a module that is to be removed, so that the conditions for it do not change meanwhile.
const LOCK: Sql = Sql {
    sqlite: "select digest from modules where name = $1 and digest = $2",
    postgres: "select digest from modules where name = $1 and digest = $2 for update",
};

const USES: Sql = Sql::both(
    "select (select count(*) from matches where digest = $2 and ended_at is null) as matches,
            (select count(*) from modules where name = $1 and digest <> $2) as others,
            (select count(*) from module_heads where name = $1 and digest = $2) as heads",
);

/// Counts the matches with a pending upgrade to a version: sleeping ones that get it on waking, and woken ones that still lack it.
const AWAITING: Sql = Sql::both(
    "select cast(coalesce(sum(case when u.module like '@%' then 1 else (
         select count(*) from matches m where m.owner = '_asleep_' and m.ended_at is null and m.module = u.module and m.digest <> u.digest
             and (select slept_at from sleepers s where s.match_id = m.id) <= u.ordered_at) end), 0) as bigint) as matches
     from sleeper_upgrades u where u.digest = $1",
);

const NEWEST: Sql = Sql::both(
    "select count(*) as names, coalesce(max(published_at), 0) as published_at from module_heads where name not like '%.%'",
);

const COUNT_MATCHES: Sql =
    Sql::both("select digest, count(*) as matches from matches where ended_at is null group by digest");

const COUNT_AWAKE: Sql = Sql::both(
    "select digest, count(*) as matches from (
         select digest || '' as digest from matches where ended_at is null and owner_generation > 0
         union all select (select digest from matches m where m.id = p.match_id and m.ended_at is null) from parked p
     ) as used where (select name from modules m where m.digest = used.digest) not like '%.%' group by digest",
);

/// Detaches a module version from the game release that shipped it. Once published by hand, it is not deleted with that release.
const KEEP: Sql = Sql::both("delete from release_modules where digest = $1");

const STORED: Sql = Sql {
    sqlite: "select digest from modules where digest in (select value from json_each($1))",
    postgres: "select digest from modules where digest = any (array(select jsonb_array_elements_text($1::jsonb)))",
};

/// Reinserts a module version that the database has lost. A mod's version is written only while the mod is live, because otherwise nothing
/// would count it against a quota or erase it.
const REWRITE: Sql = Sql::both(
    "insert into modules (digest, name, version, manifest, component, published_at)
     select $1, $2, $3, $4, $5, $6 where $2 not like '%.%' or (select state from mods where name = $2) = 'live'
     on conflict do nothing returning digest",
);

/// Marks a rewritten module version as shipped by a game release. It counts against no limit, and is swept as if the release were gone.
const LEND: Sql = Sql::both("insert into release_modules (digest) values ($1) on conflict do nothing");

const DELETE_HEAD: Sql = Sql::both("delete from module_heads where name = $1 and digest = $2");
const DELETE_SIGNATURES: Sql = Sql::both("delete from module_signatures where digest = $1");
const DELETE: Sql = Sql::both("delete from modules where digest = $1");

/// The columns of a module without its bytes (both databases know the length without reading them), and its signatures
/// as `signature:key signature:key …`. Neither base64 nor hex contains a colon or a space.
macro_rules! columns {
    ($join:literal) => {
        concat!(
            "m.digest, m.name, m.version, m.manifest, cast(length(m.component) as bigint) as bytes,
         exists (select 1 from module_heads h where h.name = m.name and h.digest = m.digest) as is_head,
         (select ",
            $join,
            "(s.signature || ':' || coalesce(s.key_id, ''), ' ')
          from module_signatures s where s.digest = m.digest) as signatures"
        )
    };
}

/// Builds a statement that reads modules. In SQLite `published_at` is stored after all pages of the component, so it is read from the index
/// `modules_name` instead. The `by_name` form uses that index anyway.
macro_rules! read {
    (by_name $rest:literal) => {
        read!("m.published_at", $rest)
    };
    ($time:literal, $rest:literal) => {
        Sql {
            sqlite: concat!("select ", $time, " as published_at, ", columns!("group_concat"), $rest),
            postgres: concat!("select m.published_at, ", columns!("string_agg"), $rest),
        }
    };
    ($rest:literal) => {
        read!(
            "(select i.published_at from modules i where i.name = m.name and +i.rowid = m.rowid)",
            $rest
        )
    };
}

const READ: Sql = read!(", m.component from modules m where m.digest = $1");
const READ_HEAD: Sql = read!(" from module_heads n join modules m on m.digest = n.digest where n.name = $1");
const READ_VERSION: Sql = read!(" from modules m where m.name = $1 and m.digest = $2");
const READ_PREVIOUS: Sql = read!(
    by_name " from modules n join modules m on m.name = n.name and m.digest <> n.digest
      where n.digest = $1 and (m.digest = n.previous or m.published_at < n.published_at)
      order by case when m.digest = n.previous then 0 else 1 end, m.published_at desc limit 1"
);
const LIST_HEADS: Sql =
    read!(" from module_heads n join modules m on m.digest = n.digest where n.name not like '%.%' order by m.digest");
const LIST: Sql =
    read!(by_name " from modules m where m.name not like '%.%' order by m.name, m.published_at, m.digest");

#[boxed]
impl Store {
    /// Stores a component with its signature, makes it the newest of its name, and defines its leaderboards in the same transaction.
    #[near]
    pub async fn put_module_with(
        &self,
        module: &NewModule,
        limits: ModuleLimits,
        definitions: &Definitions,
    ) -> Result<Result<ModulePut, BoardRefusal>, StoreError> {
        let work = transact(&self.inner.database, async |transaction| {
            let put = put(transaction, module, limits, definitions).await?;
            if put == Ok(ModulePut::Again) {
                transaction.change(&KEEP, args![module.digest.to_string()]).await?;
            }
            Ok(put)
        });
        self.large("put_module", Box::pin(work)).await
    }

    /// Runs an operation that transfers a whole component. On PostgreSQL only some may run at a time: on a slow link
    /// each blocks its connection for many seconds, and leases are renewed over the same pool.
    pub(super) async fn large<T>(
        &self,
        operation: &'static str,
        work: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let permit = tokio::time::timeout(LARGE_DEADLINE, self.inner.database.large_permit());
        let _permit = permit.await.map_err(|_| StoreError::late(operation, LARGE_DEADLINE))?;
        self.timed(operation, LARGE_DEADLINE, work).await
    }

    /// Removes a version of a module that no live match uses. The newest version can only be removed if it is the last one of its name.
    #[near]
    pub async fn remove_module(&self, name: &str, digest: &Digest) -> Result<ModuleRemoval, StoreError> {
        self.write("remove_module", async |transaction| {
            remove(transaction, name, digest).await
        })
        .await
    }

    /// Returns the digests for which no module version is stored.
    pub async fn missing_modules(&self, digests: &[Digest]) -> Result<Vec<Digest>, StoreError> {
        let rows = self.read("read_module", &STORED, vec![Arg::list(digests)]).await?;
        let stored = rows.iter().map(|row| row.parse("digest"));
        let stored = stored.collect::<Result<BTreeSet<Digest>, _>>()?;
        Ok(Vec::from_iter(
            digests.iter().copied().filter(|digest| !stored.contains(digest)),
        ))
    }

    /// Whether the row of a live match names this version.
    pub async fn is_module_used(&self, digest: &Digest) -> Result<bool, StoreError> {
        let rows = self.read("count_matches", &USES, args!["", digest.to_string()]).await?;
        Ok(rows
            .first()
            .ok_or(StoreError::Damaged { column: "matches" })?
            .unsigned("matches")?
            > 0)
    }

    /// Restores a module version that the database lost, and returns whether it was missing. The name's current version is unchanged.
    pub async fn rewrite_module(&self, copy: &ModuleCopy) -> Result<bool, StoreError> {
        let (module, digest) = (&copy.module, copy.module.digest.to_string());
        let work = transact(&self.inner.database, async |transaction| {
            let row = args![
                digest.as_str(),
                module.name.as_str(),
                module.version.as_str(),
                module.manifest.as_str(),
                module.component.to_vec(),
                copy.published_at_ms,
            ];
            if transaction.large_rows(&REWRITE, row).await?.is_empty() {
                return Ok(false);
            }
            let signatures = Vec::from_iter(module.signature.iter().chain(&copy.signatures));
            for NewSignature { text, key_id } in signatures {
                let row = args![digest.as_str(), text.as_str(), key_id.as_deref()];
                transaction.rows(&INSERT_SIGNATURE, row).await?;
            }
            if !is_mod(&module.name) {
                transaction.change(&LEND, args![digest.as_str()]).await?;
            }
            Ok(true)
        });
        self.large("put_module", Box::pin(work)).await
    }

    /// A module with its bytes.
    pub async fn get_module(&self, digest: &Digest) -> Result<Option<StoredModule>, StoreError> {
        let work = Box::pin(self.inner.database.large_rows(&READ, args![digest.to_string()]));
        // Everybody who needs the module waits for this one read.
        let rows = in_lane(Lane::Node, self.large("read_module", work)).await?;
        let Some(row) = rows.first() else {
            return Ok(None);
        };
        Ok(Some(StoredModule {
            module: module_row(row)?,
            component: row.get::<Vec<u8>>("component")?.into(),
        }))
    }

    /// The module that `name` (its newest version) or `name@digest` refers to.
    pub async fn find_module(&self, reference: &str) -> Result<Option<ModuleRow>, StoreError> {
        let rows = match reference.split_once('@') {
            None => self.read("read_module", &READ_HEAD, args![reference]).await?,
            Some((name, digest)) => match digest.parse::<Digest>() {
                Ok(digest) => {
                    self.read("read_module", &READ_VERSION, args![name, digest.to_string()])
                        .await?
                }
                Err(_) => return Ok(None),
            },
        };
        rows.first().map(module_row).transpose()
    }

    /// Returns the version that was current for the module's name before this one. If that is unknown or was removed, returns the latest
    /// version that was first published before this one.
    pub async fn previous_module(&self, digest: &Digest) -> Result<Option<ModuleRow>, StoreError> {
        let rows = self
            .read("read_module", &READ_PREVIOUS, args![digest.to_string()])
            .await?;
        rows.first().map(module_row).transpose()
    }

    /// Makes a stored version the newest of its name if `from` still is, and defines its leaderboards in the same transaction. Returns
    /// whether it is the newest now.
    #[near]
    pub async fn move_module_head_with(
        &self,
        name: &str,
        from: &Digest,
        to: &Digest,
        definitions: &Definitions,
    ) -> Result<Result<bool, BoardRefusal>, StoreError> {
        self.write("move_module_head", async |transaction| {
            let args = args![name, from.to_string(), to.to_string()];
            if transaction.row(&MAY_MOVE_HEAD, args.clone()).await?.is_none() {
                return Ok(Ok(false));
            }
            if let Err(refusal) = boards::define(transaction, definitions).await? {
                return Ok(Err(refusal));
            }
            Ok(Ok(transaction.row(&MOVE_HEAD, args).await?.is_some()))
        })
        .await
    }

    /// The number of live matches of each module that has any.
    pub async fn module_matches(&self) -> Result<BTreeMap<Digest, u64>, StoreError> {
        self.count_by_module(&COUNT_MATCHES).await
    }

    /// Returns the number of live matches of each module version, excluding sleeping matches and mods.
    pub async fn awake_module_matches(&self) -> Result<BTreeMap<Digest, u64>, StoreError> {
        self.count_by_module(&COUNT_AWAKE).await
    }

    async fn count_by_module(&self, sql: &Sql) -> Result<BTreeMap<Digest, u64>, StoreError> {
        let rows = self.read("count_matches", sql, args![]).await?;
        rows.iter()
            .map(|row| Ok((row.parse("digest")?, row.unsigned("matches")?)))
            .collect()
    }

    /// Returns the number of the game's module names and the last publication's time. Each publication or removal changes at least one.
    pub async fn newest_publication(&self) -> Result<(u64, u64), StoreError> {
        let rows = self.read("read_module", &NEWEST, args![]).await?;
        let row = rows.first().ok_or(StoreError::Damaged { column: "names" })?;
        Ok((row.unsigned("names")?, row.unsigned("published_at")?))
    }

    /// The newest version of each module of the game.
    pub async fn list_module_heads(&self) -> Result<Vec<ModuleRow>, StoreError> {
        let rows = self.read("list_modules", &LIST_HEADS, args![]).await?;
        rows.iter().map(module_row).collect()
    }

    /// All modules of the game, by name and time of first publication.
    pub async fn list_modules(&self) -> Result<Vec<ModuleRow>, StoreError> {
        let rows = self.read("list_modules", &LIST, args![]).await?;
        rows.iter().map(module_row).collect()
    }
}

/// Stores a component, makes it the newest of its name and defines its leaderboards. After a refusal it has written nothing.
pub(crate) async fn put(
    transaction: &mut Transaction,
    module: &NewModule,
    limits: ModuleLimits,
    definitions: &Definitions,
) -> Result<Result<ModulePut, BoardRefusal>, StoreError> {
    let digest = module.digest.to_string();
    let count = args![digest.as_str(), module.name.as_str()];
    let counted = transaction.row(&COUNT, count).await?;
    let counted = counted.ok_or(StoreError::Damaged { column: "stored" })?;
    if counted.unsigned("stored")? == 0 {
        let versions = counted.unsigned("versions")?;
        if versions == 0 && counted.unsigned("names")? >= u64::from(limits.names_max) {
            return Ok(Ok(ModulePut::TooManyNames));
        }
        if versions - counted.unsigned("released")? >= u64::from(limits.versions_max) {
            return Ok(Ok(ModulePut::TooManyVersions));
        }
    }
    if let Err(refusal) = boards::define(transaction, definitions).await? {
        return Ok(Err(refusal));
    }
    let args = || {
        args![
            digest.as_str(),
            module.name.as_str(),
            module.version.as_str(),
            module.manifest.as_str(),
            module.component.to_vec(),
        ]
    };
    let is_new = counted.unsigned("heads")? == 0 && !transaction.large_rows(&INSERT, args()).await?.is_empty();
    if !is_new {
        transaction
            .rows(&SET_PREVIOUS, args![module.name.as_str(), digest.as_str()])
            .await?;
    }
    transaction
        .rows(&SET_HEAD, args![module.name.as_str(), digest.as_str()])
        .await?;
    if let Some(signature) = &module.signature {
        let text = signature.text.as_str();
        let args = args![digest.as_str(), text, signature.key_id.as_deref()];
        transaction.rows(&INSERT_SIGNATURE, args).await?;
        transaction
            .rows(&TRIM_SIGNATURES, args![digest.as_str(), text, SIGNATURES_MAX - 1])
            .await?;
    }
    Ok(Ok(if is_new { ModulePut::New } else { ModulePut::Again }))
}

pub(crate) async fn remove(
    transaction: &mut Transaction,
    name: &str,
    digest: &Digest,
) -> Result<ModuleRemoval, StoreError> {
    let digest = digest.to_string();
    let both = || args![name, digest.as_str()];
    if transaction.row(&LOCK, both()).await?.is_none() {
        return Ok(ModuleRemoval::NotFound);
    }
    let uses = transaction.row(&USES, both()).await?;
    let uses = uses.ok_or(StoreError::Damaged { column: "matches" })?;
    let matches = uses.unsigned("matches")?;
    if matches > 0 {
        return Ok(ModuleRemoval::Used { matches });
    }
    if uses.unsigned("heads")? > 0 && uses.unsigned("others")? > 0 {
        return Ok(ModuleRemoval::Newest);
    }
    let awaiting = transaction.row(&AWAITING, args![digest.as_str()]).await?;
    let matches = awaiting.map_or(Ok(0), |row| row.unsigned("matches"))?;
    if matches > 0 {
        return Ok(ModuleRemoval::Awaited { matches });
    }
    transaction.rows(&DELETE_HEAD, both()).await?;
    transaction.rows(&DELETE_SIGNATURES, args![digest.as_str()]).await?;
    transaction.rows(&DELETE, args![digest.as_str()]).await?;
    Ok(ModuleRemoval::Removed)
}

fn module_row(row: &Row) -> Result<ModuleRow, StoreError> {
    Ok(ModuleRow {
        digest: row.parse("digest")?,
        name: row.get("name")?,
        version: row.get("version")?,
        manifest: row.get("manifest")?,
        published_at_ms: row.unsigned("published_at")?,
        is_head: row.get("is_head")?,
        bytes: row.unsigned("bytes")?,
        signatures: signatures(row.get("signatures")?),
    })
}

fn signatures(listed: Option<String>) -> Vec<StoredSignature> {
    let listed = listed.unwrap_or_default();
    let signature = |item: &str| {
        let (text, key_id) = item.split_once(':').unwrap_or((item, ""));
        StoredSignature {
            text: text.into(),
            key_id: (!key_id.is_empty()).then(|| key_id.into()),
        }
    };
    listed.split_whitespace().map(signature).collect()
}
