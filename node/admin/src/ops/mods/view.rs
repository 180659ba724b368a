//! The requests and answers of the routes of mods. Times are Unix milliseconds.

use std::collections::BTreeMap;
use std::time::Duration;

use rookery_backend::Backend;
use rookery_config::Quota;
use rookery_hosting::modules::unavailable;
use rookery_mods::Modder;
use rookery_protocol::error::Refusal;
use rookery_protocol::mods::{ModLine, ModMatch, ModTrouble, NOTES_KEY};
use rookery_protocol::{Digest, MatchId};
use rookery_rules::jobs::modder_lane;
use rookery_state::{inputs, schema, steps};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The keys of the base module's manifest `extra` that modders may read: its notes for modders, its schemas, and its input rate.
const SHOWN_KEYS: [&str; 5] = [
    NOTES_KEY,
    schema::MANIFEST_KEY,
    inputs::MANIFEST_KEY,
    steps::HZ_KEY,
    steps::EXCEPT_KEY,
];

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct ModdersRequest {
    /// The `cursor` of the previous page.
    pub cursor: Option<String>,
}

/// Up to 100 modders, by name.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModdersPage {
    pub modders: Vec<ModderView>,
    /// Whether `mods.approval` is set.
    pub needs_approval: bool,
    pub cursor: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModderView {
    pub modder: String,
    pub has_token: bool,
    pub expires_at: Option<u64>,
    /// Why the modder is suspended, which may be empty. None if they are not.
    pub suspended: Option<String>,
    pub grants: Vec<String>,
    pub mods: Vec<ModView>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModView {
    pub name: String,
    /// `live`, `removed` while its data is kept, or `erased`.
    pub state: String,
    pub version: String,
    pub title: String,
    pub author: String,
    pub description: String,
    pub approved: bool,
    /// Why the mod is suspended, which may be empty. None if it is not.
    pub suspended: Option<String>,
    /// The size of the mod's stored data, as last measured.
    pub stored_bytes: u64,
}

/// A modder, with what all nodes that answer know of them.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModderDetail {
    #[serde(flatten)]
    pub view: ModderView,
    /// Whether `mods.approval` is set.
    pub needs_approval: bool,
    /// The module that mods must fit.
    pub base: Option<BaseView>,
    pub quotas: Vec<QuotaView>,
    pub matches: Vec<ModMatch>,
    /// The mods' errors and warnings, since the nodes started or other code was published for the mod.
    pub trouble: Vec<ModTrouble>,
    /// The nodes that did not answer. What only they know is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct BaseView {
    pub module: String,
    /// The base module's manifest, whose `extra` has only the keys that modders may read, such as the schemas and the input rate.
    pub manifest: serde_json::Value,
}

/// One quota of a modder and its use. Amounts are counts, bytes or microseconds.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct QuotaView {
    pub quota: String,
    pub limit: u64,
    /// The amount in use on the node that uses most. None for a limit of single versions, calls or lines.
    pub used: Option<u64>,
    /// How often the limit was reached since the nodes started.
    pub reached: u64,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct LogRequest {
    /// Only lines after this time, in Unix microseconds.
    pub after_us: Option<u64>,
}

/// The log of mods: the last 256 KiB from each node, oldest line first.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModLog {
    pub lines: Vec<ModLine>,
    /// The nodes that did not answer. What only they know is missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuspensionRequest {
    pub suspended: bool,
    /// The reason, which the modder sees: one line of up to 200 characters.
    pub reason: Option<String>,
}

/// The answer to a [`SuspensionRequest`]. The suspension is in force even if some matches have not ended yet.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub struct Suspended {
    /// Up to 20 matches that have not ended within 10 s.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<MatchId>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApprovalRequest {
    pub approved: bool,
}

/// A change of a modder's grants and quotas. Those that it does not name stay as they are.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TermsRequest {
    /// For each named grant, whether it is given or taken away.
    pub grants: BTreeMap<String, bool>,
    /// New quotas by name, written as in the configuration (such as `128MiB`), or null for the default.
    pub quotas: BTreeMap<String, Option<String>>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct PublishRequest {
    /// Whether running matches get the version too.
    pub upgrade: Option<bool>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ModPublished {
    /// The mod's name, with the modder's prefix.
    pub name: String,
    pub version: String,
    pub digest: Digest,
    pub warnings: Vec<String>,
    pub upgraded: u64,
    /// For each match that was not upgraded, why.
    pub not_upgraded: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ModRemovalRequest")]
pub(crate) struct RemovalRequest {
    /// Whether the mod's data is erased too.
    pub erase: Option<bool>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ModRemoval")]
pub struct Removal {
    /// Whether the removal is unfinished. If so, repeat the request.
    pub more: bool,
    /// Up to 20 matches of the removed mods that have not ended yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<MatchId>,
}

pub(super) fn modder(modder: &Modder) -> ModderView {
    let row = modder.row();
    let mods = modder.mods().into_iter().map(|row| ModView {
        name: row.name,
        state: row.state.as_str().to_owned(),
        version: row.version,
        title: row.texts.title,
        author: row.texts.author,
        description: row.texts.description,
        approved: row.is_approved,
        suspended: row.suspended,
        stored_bytes: row.bytes.stored,
    });
    ModderView {
        modder: modder.name().to_owned(),
        has_token: row.hash.is_some(),
        expires_at: row.expires_at,
        suspended: row.suspended,
        grants: row.grants,
        mods: mods.collect(),
    }
}

pub(super) async fn detail(backend: &Backend, of: &Modder) -> Result<ModderDetail, Refusal> {
    let (context, (reports, unanswered)) = (
        backend.context(),
        backend.matches().modder_reports(of.name(), None).await,
    );
    let jobs_max = of.limit(Quota::Jobs).try_into().unwrap_or(u32::MAX);
    let jobs = context.store().count_lane(&modder_lane(of.name()), jobs_max).await;
    let jobs = jobs.map_err(|error| unavailable(&error))?;
    let quotas = Quota::ALL.iter().map(|quota| QuotaView {
        quota: quota.to_string(),
        limit: of.limit(*quota),
        used: match quota {
            Quota::Jobs => Some(jobs),
            _ => reports
                .iter()
                .filter_map(|report| report.used.get(quota.as_str()).copied())
                .max(),
        },
        reached: reports
            .iter()
            .filter_map(|report| report.reached.get(quota.as_str()))
            .sum(),
    });
    let mut trouble = BTreeMap::new();
    for one in reports.iter().flat_map(|report| &report.trouble) {
        let entry = trouble.entry((&one.module, &one.kind));
        entry
            .and_modify(|all: &mut ModTrouble| all.count += one.count)
            .or_insert_with(|| one.clone());
    }
    let mut matches = Vec::from_iter(reports.iter().flat_map(|report| report.matches.iter().cloned()));
    matches.sort_by_key(|it| it.id);
    let base = match &context.config().mods.base {
        Some(name) => backend.matches().modules().resolve_newest(name).await.ok(),
        None => None,
    };
    let base = base.map(|mut base| {
        base.manifest.extra.retain(|(key, _)| SHOWN_KEYS.contains(&&**key));
        BaseView {
            module: base.row.name,
            manifest: serde_json::to_value(base.manifest).expect("a manifest is plain values"),
        }
    });
    Ok(ModderDetail {
        view: modder(of),
        needs_approval: context.config().mods.approval,
        base,
        quotas: quotas.collect(),
        matches,
        trouble: trouble.into_values().collect(),
        unanswered,
    })
}

pub(super) async fn log(backend: &Backend, of: &Modder, request: LogRequest) -> ModLog {
    let (reports, unanswered) = backend
        .matches()
        .modder_reports(of.name(), Some(request.after_us.unwrap_or(0)))
        .await;
    let mut lines = Vec::from_iter(reports.into_iter().flat_map(|report| report.lines));
    lines.sort_by_key(|line| line.at_us);
    ModLog { lines, unanswered }
}

/// Removes mods. If the removal is unfinished, the answer lists the matches that it still waits for.
pub(super) async fn remove(backend: &Backend, names: &[String], erases: bool) -> Result<Removal, Refusal> {
    let more = !backend.matches().remove_mods(names, erases).await?;
    let left = match more {
        true => backend.matches().await_ends_of(names, Duration::ZERO).await?,
        false => Vec::new(),
    };
    let left = left.iter().map(|row| row.id).collect();
    Ok(Removal { more, left })
}
