//! Handles a function's `reset_code` request, which issues a password reset code.

use rookery_auth::reset_code::{self, CodeAuthor};
use rookery_store::{Rejection, op};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::Backend;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Asked {
    #[serde(rename = "op")]
    _op: IgnoredAny,
    player: String,
}

impl Backend {
    /// Issues a code with which a player sets a new password.
    pub(super) async fn reset_code(&self, module: &str, json: &str) -> Result<String, Rejection> {
        let player = op::player("player", &op::read::<Asked>(json)?.player)?;
        let node = (self.context.store(), self.context.config(), self.context.metrics());
        match reset_code::issue(node, player, CodeAuthor::Module(module)).await {
            Ok(Some(issued)) => Ok(json!({"code": issued.code, "expires_at": issued.expires_at_ms}).to_string()),
            Ok(None) => Err(Rejection::new("not_found", "there is no such player")),
            Err(refusal) => Err(Rejection::new(refusal.code.as_str(), refusal.message)),
        }
    }
}
