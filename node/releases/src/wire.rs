//! The request and response bodies of the HTTP routes for game releases. Each request may be repeated, on any node.
//!
//! | route | body | answer |
//! | --- | --- | --- |
//! | `GET /v1/releases` | | [`ReleasesView`] |
//! | `POST /v1/releases/plan` | [`PlanRequest`] | [`Plan`] |
//! | `POST /v1/releases/chunks` | a [`batch`](crate::batch) | `{}` |
//! | `POST /v1/releases` | [`DeployRequest`] | [`Activated`] |
//! | `POST /v1/releases/rollback` | [`ReleaseRollback`] | [`Activated`] |

use std::collections::BTreeMap;

use rookery_config::signature::SigningKey;
use rookery_protocol::Digest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::manifest::Manifest;

/// The maximum size of a request body that contains a manifest.
pub const REQUEST_BYTES_MAX: usize = 8 << 20;

/// The signatures of a release in base64, which are needed where `modules.keys` is set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Signatures {
    /// The signature of the manifest.
    pub release: String,
    /// The signature of each module by its name. A match outlives its release, so nodes verify each module separately.
    pub modules: BTreeMap<String, String>,
}

impl Signatures {
    pub fn of(manifest: &Manifest, key: &SigningKey) -> Self {
        let modules = manifest.modules.iter();
        Self {
            release: key.sign_release(&manifest.digest()).to_string(),
            modules: modules
                .map(|(name, module)| (name.clone(), key.sign(&module.digest).to_string()))
                .collect(),
        }
    }
}

/// The body of `POST /v1/releases/plan`, which checks all that can be checked without the chunks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PlanRequest {
    pub manifest: Manifest,
    pub signatures: Option<Signatures>,
}

/// What a deploy would need and change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Plan {
    /// The number of the active release.
    pub active: Option<u64>,
    /// The chunks to upload. The others stay stored for an hour at least, unless the storage is full.
    pub missing: Vec<Digest>,
    pub changes: Changes,
    /// A sentence for each module whose namespace would change, and has data.
    #[serde(default)]
    pub left_behind: Vec<String>,
}

/// The body of `POST /v1/releases`. It is refused with `storage.not_found` while a chunk is missing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// The idempotency key: 8 to 64 random ASCII letters, digits, `-` or `_`. A request that repeats it gets the first one's outcome.
    pub id: String,
    pub manifest: Manifest,
    pub signatures: Option<Signatures>,
}

/// The body of `POST /v1/releases/rollback`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseRollback {
    /// The idempotency key: 8 to 64 random ASCII letters, digits, `-` or `_`. A request that repeats it gets the first one's outcome.
    pub id: String,
    /// The release that the caller expects to be active. If another one is, the request is refused with `storage.conflict`.
    pub from: Option<u64>,
}

/// The outcome of a deploy or a rollback.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Activated {
    /// The release that the request has made active.
    pub number: u64,
    pub digest: Digest,
    /// The release that was active before. It equals `number` if the project was unchanged.
    pub from: Option<u64>,
    pub changes: Changes,
    /// Sentences for the operator: what a node's own configuration overrides, and which nodes lag.
    pub warnings: Vec<String>,
}

/// How a game release differs from what is running.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Changes {
    /// All modules of the release, also the unchanged ones.
    pub modules: Vec<ModuleChange>,
    /// Modules that the previous release has and this one lacks. They stay published.
    pub dropped_modules: Vec<String>,
    pub files: Difference,
    /// The changes to the settings, by TOML table, such as `queues.duel`.
    pub settings: Difference,
}

/// A module of a release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ModuleChange {
    pub name: String,
    pub digest: Digest,
    /// The version that this module's name referred to before.
    pub from: Option<Digest>,
}

/// How two sets of named things differ.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Difference {
    pub added: Names,
    pub changed: Names,
    pub removed: Names,
}

/// A number of things, and the names of the first 20.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Names {
    pub count: u64,
    pub first: Vec<String>,
}

/// The answer to `GET /v1/releases`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleasesView {
    pub active: Option<u64>,
    /// The retained releases, beginning with the highest number.
    pub releases: Vec<ReleaseView>,
    /// How much of `releases.storage` all chunks use.
    pub stored_bytes: u64,
    pub stored_bytes_max: u64,
    /// The URL at which players reach the node that answers this request.
    pub url: Option<String>,
}

/// A retained release. Times are Unix milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReleaseView {
    pub number: u64,
    pub digest: Digest,
    /// The release to which a rollback from this one returns.
    pub previous: Option<u64>,
    /// The name of the token that deployed it.
    pub author: String,
    pub created_at: u64,
    pub modules: BTreeMap<String, Digest>,
    pub files: u64,
    pub page_bytes: u64,
    /// Why the answering node does not serve this release, if it refuses it.
    pub refused: Option<String>,
}
