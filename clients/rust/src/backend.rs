//! Typed wrappers for the session's backend requests. Functions and counters are here; leaderboards, relations, notifications and regions
//! are in the submodules.

pub(crate) mod current;
pub(crate) mod leaderboard;
pub(crate) mod mods;
pub(crate) mod names;
pub(crate) mod notifications;
mod regions;
mod relations;

use std::collections::BTreeMap;

use rookery_protocol::ErrorCode;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::Error;
use crate::payload::Payload;
use crate::rookery::Rookery;

impl Rookery {
    /// Calls one of a module's functions, and returns its result. The call takes effect once, even if it is retried after a lost
    /// connection. `data` is JSON; use `()` for nothing.
    ///
    /// # Errors
    /// The function refuses (see [`Error::reason`]), fails or does not exist. If [`Error::is_outcome_unknown`], retry through
    /// [`Rookery::call_with_key`] with the `key` of the error's details.
    pub async fn call(&self, module: &str, function: &str, data: impl Into<Payload>) -> Result<Payload, Error> {
        let key = format!("{:032x}", rand::random::<u128>());
        let call = json!({"module": module, "function": function, "key": key, "fresh": true});
        self.send_call(call, data.into()).await
    }

    /// Calls a function with your own idempotency key. All of the player's calls with this key take effect only once, even from another
    /// process.
    ///
    /// # Errors
    /// As for [`Rookery::call`].
    pub async fn call_with_key(
        &self,
        key: &str,
        module: &str,
        function: &str,
        data: impl Into<Payload>,
    ) -> Result<Payload, Error> {
        let call = json!({"module": module, "function": function, "key": key});
        self.send_call(call, data.into()).await
    }

    /// Returns the player's counters in a module's namespace. A counter that was never changed is absent.
    ///
    /// # Errors
    /// The server refuses.
    pub async fn counters(&self, module: &str) -> Result<BTreeMap<String, i64>, Error> {
        self.read_field("counter.list", json!({"module": module}), "counters")
            .await
    }

    async fn send_call(&self, mut call: Value, data: Payload) -> Result<Payload, Error> {
        let Payload::Json(data) = data else {
            return Err(Error::new(
                ErrorCode::BadMessage,
                "the argument of a function is JSON, not bytes",
            ));
        };
        call["data"] = data;
        Ok(self.request("function.call", call).await?["data"].take().into())
    }

    /// Sends a request, and reads its whole answer.
    async fn read<T: DeserializeOwned>(&self, kind: &str, fields: Value) -> Result<T, Error> {
        typed(self.request(kind, fields).await?)
    }

    /// Sends a request, and reads one field of its answer.
    async fn read_field<T: DeserializeOwned>(&self, kind: &str, fields: Value, field: &str) -> Result<T, Error> {
        typed(self.request(kind, fields).await?[field].take())
    }
}

fn typed<T: DeserializeOwned>(answer: Value) -> Result<T, Error> {
    serde_json::from_value(answer)
        .map_err(|error| Error::new(ErrorCode::BadMessage, format!("the answer cannot be read: {error}")))
}
