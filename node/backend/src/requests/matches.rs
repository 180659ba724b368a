//! Handles a function's `create_match` request.

use bytes::Bytes;
use rookery_config::Quota;
use rookery_hosting::create::CreateRequest;
use rookery_mods::Mod;
use rookery_protocol::client::Payload;
use rookery_protocol::mods::prefixed;
use rookery_store::{Json, Rejection, op};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::Backend;

/// How many operations a modder's quota is charged for creating a match. This covers the match's database row until its deletion.
const CREATING_OPERATIONS: u64 = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    module: Option<String>,
    params: Option<Json>,
    name: Option<String>,
    private: Option<bool>,
}

impl Backend {
    /// Creates a match of a module of the caller's namespace, also of one that only the server may create.
    pub(super) async fn create_match(&self, caller: &str, of: Option<Mod>, json: &str) -> Result<String, Rejection> {
        let asked: Asked = op::read(json)?;
        // A mod knows itself without its prefix.
        let is_own = |module: &String| {
            of.as_ref()
                .is_some_and(|of| prefixed(of.modder().name(), module) == caller)
        };
        let module = asked.module.filter(|module| !is_own(module));
        let module = module.unwrap_or_else(|| caller.to_owned());
        // The parameters of such a match may decide what it awards.
        if module.contains('@') || self.context.namespace(&module) != self.context.namespace(caller) {
            let message = "a function creates matches of its own module, and of those that share its namespace (modules.NAME.namespace)";
            return Err(Rejection::new("forbidden", message));
        }
        if let Some(of) = &of {
            of.modder().charge(Quota::Operations, CREATING_OPERATIONS);
            of.charge_bytes(json.len());
            // Its record is counted when it is made.
            of.admit_bytes(0)?;
        }
        let request = CreateRequest {
            module,
            params: asked.params.map_or(Payload::Absent, |params| {
                Payload::Json(Bytes::from(params.get().to_owned()))
            }),
            private: asked.private.unwrap_or_default(),
            name: asked.name,
            quick_key: None,
            password: None,
        };
        match self.matches.create_for_operator(request).await {
            Ok(id) => Ok(json!({ "match": id }).to_string()),
            Err(refusal) => {
                let reason = refusal.details.get("cause").or(refusal.details.get("reason"));
                let reason = reason.and_then(|reason| reason.as_str());
                Err(Rejection::new(
                    refusal.code.as_str(),
                    reason.unwrap_or(&refusal.message),
                ))
            }
        }
    }
}
