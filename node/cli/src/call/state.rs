//! Makes lines of JSON from the binary frames of synced state, for `rookery call --state`. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use rookery_state::wire::{Frame, Kind};
use rookery_state::{Mirror, Schema};
use serde_json::{Value, json};

/// The matches of one session, by channel.
#[derive(Debug, Default)]
pub(super) struct Channels(BTreeMap<u64, (String, Mirror)>);

impl Channels {
    /// Decodes a binary state frame and returns the JSON line to print: the schema, or the whole state after the frame is applied.
    pub(super) fn hear(&mut self, bytes: &[u8]) -> anyhow::Result<Option<Value>> {
        let frame = Frame::read(bytes)?;
        if frame.kind == Some(Kind::Schema) {
            let (target, text) = frame.schema()?;
            let mirror = Mirror::new(Arc::new(Schema::parse(text)?));
            self.0.retain(|_, (other, _)| other != target);
            self.0.insert(frame.channel, (target.to_owned(), mirror));
            let schema: Value = serde_json::from_str(text)?;
            return Ok(Some(json!({"type": "match.schema", "match": target, "schema": schema})));
        }
        let Some((kind, (target, mirror))) = frame.kind.zip(self.0.get_mut(&frame.channel)) else {
            return Ok(None);
        };
        mirror.apply(kind, frame.body)?;
        let (at, n, state) = (mirror.at_ms(), mirror.n(), mirror.value());
        Ok(Some(
            json!({"type": "match.state", "match": target, "at": at, "n": n, "bytes": bytes.len(), "state": state}),
        ))
    }
}
