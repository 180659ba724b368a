//! Publishes, upgrades and removes a modder's mods.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rookery_boxed::boxed;
use rookery_cluster::channels::MODULES_GROUP;
use rookery_config::Quota;
use rookery_mods::Modder;
use rookery_mods::reach::Grant;
use rookery_protocol::error::{ErrorCode, Refusal};
use rookery_protocol::mods::OWN_NAME_LEN_MAX;
use rookery_protocol::{Digest, MatchId};
use rookery_runtime::wasm::{Durability, Manifest, Module, envelope};
use rookery_store::{MOD_BOARDS_MAX, MatchRow, ModChange, ModRefusal, ModTexts, NewMod, NewModule};

use crate::declared::Declared;
use crate::matches::Matches;
use crate::modules::mod_code::invalid;
use crate::modules::{hash, refusal_of_boards, unavailable};
use crate::upgrading::Care;

/// The most schedules that a mod's manifest may declare.
const SCHEDULES_MAX: usize = 8;
const MANIFEST_BYTES_MAX: usize = 64 << 10;

/// The keys of a manifest's `extra` that are shown to players, each with its maximum length in characters.
const TEXTS: [(&str, usize); 3] = [("title", 64), ("author", 64), ("description", 500)];

/// How long one request may spend on upgrading matches, waiting for them to end, or deleting data. Proxies often time out after a minute.
const WORK_FOR: Duration = Duration::from_secs(15);

/// The interval for polling the database rows of a mod's matches.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// The most match rows that one round of a mod's upgrade reads. `NAMED_MAX` limits how many matches are named when they do not end.
const ROWS_MAX: u32 = 256;
const NAMED_MAX: u32 = 20;

/// A version of a mod that has just been published.
#[derive(Debug, Clone)]
pub struct PublishedMod {
    pub name: String,
    pub version: String,
    pub digest: Digest,
    pub warnings: Vec<String>,
}

#[boxed]
impl Matches {
    /// Checks, compiles and stores a component as the newest version of one of the modder's mods.
    ///
    /// # Errors
    /// `module.invalid`, `module.unsigned`, `module.too_many`, `rate_limited`, `forbidden` or `unavailable`, with a `reason`.
    pub async fn publish_mod(&self, modder: &Arc<Modder>, component: &[u8]) -> Result<PublishedMod, Refusal> {
        let (mods, store) = (self.context.mods(), self.context.store());
        mods.check_enabled()?;
        check_not_suspended(modder.name(), modder.row().suspended)?;
        modder
            .take(Quota::Publishes)
            .map_err(|reached| reached.refusal(ErrorCode::RateLimited))?;
        let envelope = hash(envelope::seal(modder.name(), component)).await?;
        let module = self.modules.mod_code()?.check(modder, &envelope).await?;
        let (manifest, digest) = (module.manifest(), module.digest());
        check_not_suspended(&manifest.name, mods.of(&manifest.name).and_then(|of| of.suspension()))?;
        let mut faults = faults_of(&module, modder);
        faults.extend(self.misfit(manifest).await?);
        if !faults.is_empty() {
            return Err(invalid(&faults.join("; ")));
        }
        let new = NewMod {
            module: NewModule {
                digest,
                name: manifest.name.clone(),
                version: manifest.version.clone(),
                manifest: serde_json::to_string(manifest).expect("a manifest is plain values"),
                component: envelope.bytes().clone(),
                signature: None,
            },
            modder: modder.name().to_owned(),
            texts: texts_of(manifest, modder.name()),
            has_match: manifest.has_match(),
            boards: self.modules.boards_in(manifest),
            mods_max: modder.limit(Quota::Mods),
            versions_max: modder.limit(Quota::Versions),
        };
        let too_many = |quota, remedy: &str| {
            let mut reached = modder.reach(quota);
            reached.message += remedy;
            reached.refusal(ErrorCode::ModuleTooMany)
        };
        let put = store.put_mod(&new).await.map_err(|error| unavailable(&error))?;
        put.map_err(|refusal| match refusal {
            ModRefusal::TooManyMods => too_many(Quota::Mods, ". `rookery mod erase` removes one with its data"),
            ModRefusal::TooManyVersions => too_many(
                Quota::Versions,
                ". Matches still use all of them: wait until one has none",
            ),
            ModRefusal::TooManyBoards => invalid(&format!(
                "a mod has at most {MOD_BOARDS_MAX} leaderboards, with those of its earlier versions"
            )),
            ModRefusal::Board(why) => refusal_of_boards(&new.boards, why),
        })?;
        self.announce_mod(&manifest.name);
        mods.catch_up().await.map_err(|error| unavailable(&error))?;
        let mut warnings = warnings_of(&module, modder);
        if mods.config().mods.approval
            && mods
                .of(&manifest.name)
                .and_then(|of| of.row())
                .is_some_and(|row| !row.is_approved)
        {
            warnings.push(
                "players can start it by its name, and see it in the list once the operator has approved it".into(),
            );
        }
        Ok(PublishedMod {
            name: new.module.name,
            version: new.module.version,
            digest,
            warnings,
        })
    }

    /// Makes all nodes drop their cached version of this mod's name, and look it up again.
    fn announce_mod(&self, name: &str) {
        self.modules.forget(name);
        let _ = self.context.cluster().broadcast(MODULES_GROUP, &name.to_owned().into());
    }

    /// Checks a mod's manifest against the base module (`mods.base`). Returns why the game's own client could not play the mod, if so.
    async fn misfit(&self, manifest: &Manifest) -> Result<Option<String>, Refusal> {
        let Some(name) = self
            .context
            .config()
            .mods
            .base
            .as_ref()
            .filter(|_| manifest.has_match())
        else {
            return Ok(None);
        };
        let base = self.modules.resolve_newest(name).await.map_err(|refusal| {
            let reason = format!(
                "mods must fit the module {name} (mods.base), which cannot be read: {}",
                refusal.message
            );
            Refusal::new(ErrorCode::Unavailable, reason.as_str()).with("reason", reason)
        })?;
        let misfit = match base.manifest.codec == manifest.codec {
            true => rookery_state::fit::misfit(&base.manifest.extra, &manifest.extra),
            false => Some("it has another codec".to_owned()),
        };
        Ok(misfit.map(|misfit| format!("it does not fit {name}: {misfit}")))
    }

    /// Upgrades a mod's live matches to this version, one after the other, until the database shows none on another version. Returns how
    /// many it has upgraded, and why any others were not.
    pub async fn upgrade_mod(&self, published: &PublishedMod) -> (u64, Vec<String>) {
        let (began, mut upgraded, mut refusals) =
            (Instant::now(), BTreeSet::new(), BTreeMap::<MatchId, Refusal>::new());
        let (store, to) = (self.context.store(), published.digest);
        loop {
            let mut rows = match store.live_matches_of_module(&published.name, Some(to), ROWS_MAX).await {
                Ok(rows) => rows,
                Err(error) => {
                    let why = format!(
                        "it is not known which matches are left: {}",
                        unavailable(&error).message
                    );
                    return (upgraded.len() as u64, vec![why]);
                }
            };
            let is_due = |row: &MatchRow, refusals: &BTreeMap<MatchId, Refusal>| {
                let may_pass = |refusal: &Refusal| refusal.code == ErrorCode::Unavailable;
                began.elapsed() < WORK_FOR && refusals.get(&row.id).is_none_or(may_pass)
            };
            if !rows.iter().any(|row| is_due(row, &refusals)) {
                let left = rows.iter().map(|row| why_left(row, refusals.get(&row.id)));
                return (upgraded.len() as u64, left.collect());
            }
            // A match that cannot be reached must not use up the time of those that were not asked yet.
            rows.sort_by_key(|row| refusals.contains_key(&row.id));
            for row in &rows {
                if !is_due(row, &refusals) {
                    continue;
                }
                if row.is_parked() {
                    self.hurry_parked(row);
                    continue;
                }
                let done = self.upgrade_match(row, to, Care::Tried).await;
                upgraded.extend(done.is_ok().then_some(row.id));
                // An upgraded match is among the next rows only if it has returned.
                let returned = Refusal::new(ErrorCode::MatchRefused, "it kept failing under the new one");
                refusals.insert(row.id, done.err().unwrap_or(returned));
            }
            if rows.iter().any(|row| !upgraded.contains(&row.id)) {
                tokio::time::sleep(LOOK_EVERY).await;
            }
        }
    }

    /// Waits up to `within` for the matches of these mods to end. Returns some of those whose rows are still live.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn await_ends_of(&self, names: &[String], within: Duration) -> Result<Vec<MatchRow>, Refusal> {
        let began = Instant::now();
        loop {
            let mut left = Vec::new();
            for name in names {
                let rows = self.context.store().live_matches_of_module(name, None, NAMED_MAX).await;
                left.extend(rows.map_err(|error| unavailable(&error))?);
            }
            if left.is_empty() || began.elapsed() >= within {
                left.truncate(NAMED_MAX as usize);
                return Ok(left);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Removes mods: their matches end, and their jobs and versions are deleted. With `erases` their data goes too. Returns whether it is
    /// done; otherwise the caller repeats it.
    ///
    /// # Errors
    /// `unavailable`.
    pub async fn remove_mods(&self, names: &[String], erases: bool) -> Result<bool, Refusal> {
        let (mods, store, began) = (self.context.mods(), self.context.store(), Instant::now());
        let removing = async {
            for name in names {
                store.change_mod(name, &ModChange::Remove).await?;
                self.announce_mod(name);
            }
            mods.catch_up().await?;
            for name in names {
                while store.remove_mod_versions(name).await? > 0 {
                    if began.elapsed() > WORK_FOR {
                        return Ok(false);
                    }
                    tokio::time::sleep(Duration::from_millis(250)).await;
                }
            }
            if erases && !names.is_empty() {
                // By then every node has heard of the removal, and admits no further commit.
                tokio::time::sleep_until((began + 2 * rookery_store::POLL_EVERY).into()).await;
            }
            for name in names.iter().filter(|_| erases) {
                let mut step = Instant::now();
                while store.erase_mod_data(name).await? {
                    if began.elapsed() > WORK_FOR {
                        return Ok(false);
                    }
                    // The game's writes get the database in between.
                    tokio::time::sleep(step.elapsed()).await;
                    step = Instant::now();
                }
                store.change_mod(name, &ModChange::Erased).await?;
            }
            mods.catch_up().await.map(|()| true)
        };
        removing.await.map_err(|error| unavailable(&error))
    }
}

fn why_left(row: &MatchRow, refusal: Option<&Refusal>) -> String {
    let reason = refusal.and_then(|refusal| refusal.details.get("reason")?.as_str());
    let why = match reason.or(refusal.map(|refusal| &*refusal.message)) {
        _ if row.is_parked() => "it is parked: deploy again when a node has resumed it",
        Some(why) => why,
        None => "there was no time left for it: deploy again",
    };
    format!("the match {} keeps its version: {why}", row.id)
}

fn check_not_suspended(name: &str, suspension: Option<String>) -> Result<(), Refusal> {
    let Some(why) = suspension else { return Ok(()) };
    let message = format!(
        "the operator has suspended {name}{}{why}",
        if why.is_empty() { "" } else { ": " }
    );
    Err(Refusal::new(ErrorCode::Forbidden, message).with("reason", "suspended"))
}

/// Lists the reasons why a module may not be published as a mod, which has stricter rules than the game's own modules.
fn faults_of(module: &Module, modder: &Modder) -> Vec<String> {
    let (manifest, memory) = (module.manifest(), modder.limit(Quota::MatchMemory));
    let mut faults = Vec::from_iter(module.lacks_images().map(|reason| reason.remedy()));
    if module.has_backend() {
        faults.extend(Declared::faults_of(manifest));
    }
    let mut unless = |holds: bool, fault: String| faults.extend((!holds).then_some(fault));
    unless(
        manifest.name.len() <= modder.name().len() + 1 + OWN_NAME_LEN_MAX,
        format!("the name of a mod has at most {OWN_NAME_LEN_MAX} characters"),
    );
    unless(
        Declared::of(manifest).schedules.len() <= SCHEDULES_MAX,
        format!("a mod has at most {SCHEDULES_MAX} schedules"),
    );
    let extra_bytes: usize = manifest
        .extra
        .iter()
        .map(|(key, value)| 8 + key.len() + value.len())
        .sum();
    unless(
        extra_bytes <= MANIFEST_BYTES_MAX,
        format!("the manifest of a mod has at most {MANIFEST_BYTES_MAX} bytes with its schemas"),
    );
    for (key, chars_max) in TEXTS {
        let text = manifest.value(key).unwrap_or_default();
        unless(
            text.chars().count() <= chars_max && !text.contains(is_unprintable),
            format!("`{key}` is one line of at most {chars_max} characters, without control characters"),
        );
    }
    unless(
        !manifest.version.contains(is_unprintable),
        "`version` has a control character".into(),
    );
    if module.initial_memory_bytes() > memory {
        let initial = Quota::MatchMemory.show(module.initial_memory_bytes());
        faults.push(format!(
            "a match begins with {initial}, and {}",
            modder.reach(Quota::MatchMemory).message
        ));
    }
    faults
}

/// Whether a character is a control character, a line or paragraph separator, or one that changes the direction of the following text.
fn is_unprintable(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

fn texts_of(manifest: &Manifest, modder: &str) -> ModTexts {
    let text = |key, otherwise: &str| {
        manifest
            .value(key)
            .filter(|text| !text.is_empty())
            .unwrap_or(otherwise)
            .to_owned()
    };
    ModTexts {
        title: text("title", &manifest.name[modder.len() + 1..]),
        author: text("author", modder),
        description: text("description", ""),
    }
}

/// Lists warnings about features that a mod's manifest asks for, but the mod does not get.
fn warnings_of(module: &Module, modder: &Modder) -> Vec<String> {
    let wanted = [
        (
            module.manifest().durability != Durability::Memory,
            Grant::Durability,
            "its matches are lost when their node fails",
        ),
        (module.has_watch_gate(), Grant::Audience, "nobody can watch its matches"),
        (
            module.has_replay_gate(),
            Grant::Recordings,
            "its matches are not recorded",
        ),
    ];
    let lacking = wanted
        .into_iter()
        .filter(|(is_wanted, grant, _)| *is_wanted && !modder.has(*grant));
    lacking
        .map(|(_, grant, effect)| format!("without the grant `{grant}`, {effect}"))
        .chain(module.withheld().iter().cloned())
        .collect()
}
