//! Events, outputs and requests of a match as JSON for people, in timelines and in `rookery match replay`. Programs should not rely on it.

use axum::body::Bytes;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rookery_protocol::Seat;
use rookery_protocol::client::JsonText;
use rookery_protocol::output::{Body, Output};
use rookery_protocol::peer::TransferredPlayer;
use rookery_runtime::matches::effect::Effect;
use rookery_runtime::matches::event::{Event, Outcome, Topic};
use rookery_runtime::matches::part::StartRecord;
use rookery_runtime::matches::sender;
use serde_json::{Value, json};

use super::view::EventSummary;

/// How many characters of an input a list of events shows.
const PREVIEW_CHARS: usize = 80;

/// Builds the summary of an event that lists of events show.
pub(super) fn summary((no, at_ms): (u64, u64), event: &Event, outcome: Outcome, input: &Value) -> EventSummary {
    let (kind, seat) = event_kind(event);
    let preview = if input.is_null() {
        String::new()
    } else {
        input.to_string()
    };
    let outcome = match outcome {
        Outcome::Applied => "applied",
        Outcome::Refused => "refused",
        Outcome::Trapped(_) => "failed",
        Outcome::Stale => "stale",
    };
    EventSummary {
        event: no,
        at_ms,
        kind: kind.into(),
        seat,
        preview: preview.chars().take(PREVIEW_CHARS).collect(),
        outcome: outcome.into(),
    }
}

/// Returns the kind of an event, and the seat that it is about.
pub(super) fn event_kind(event: &Event) -> (&'static str, Option<Seat>) {
    match event {
        Event::Start => ("start", None),
        Event::Load { .. } => ("load", None),
        Event::Upgrade { .. } => ("upgrade", None),
        Event::Join { seat, .. } => ("join", Some(*seat)),
        Event::Leave { seat, .. } => ("leave", Some(*seat)),
        Event::Message { seat, .. } | Event::LaggedMessage { seat, .. } => ("message", Some(*seat)),
        Event::Tick { .. } => ("tick", None),
        Event::Timer { .. } => ("timer", None),
        Event::Receive { .. } => ("receive", None),
        Event::Arrive { .. } => ("arrive", None),
        Event::Return { .. } => ("return", None),
        Event::Addressed { .. } => ("addressed", None),
        Event::Answer { .. } => ("answer", None),
        Event::Settled { .. } => ("settled", None),
        Event::Signal { .. } => ("signal", None),
        Event::Resync { seat, .. } => ("resync", Some(*seat)),
        Event::Rejoin { seat, .. } => ("rejoin", Some(*seat)),
        Event::Unreserve { .. } => ("unreserve", None),
        Event::Kick { seat, .. } => ("kick", Some(*seat)),
        Event::End { .. } => ("end", None),
        Event::Save => ("save", None),
        Event::Amend(_) => ("amend", None),
        Event::Reserve(_) => ("reserve", None),
    }
}

/// Returns an event's input to the match, as JSON.
pub(super) fn event_input(event: &Event, start: &StartRecord) -> Value {
    let travelling = |traveller: &TransferredPlayer| json!({"player": traveller.player, "name": traveller.name, "ctx": payload(&traveller.ctx)});
    match event {
        Event::Start => json!({"params": payload(&start.params)}),
        Event::Load { saved_by, state } | Event::Upgrade { saved_by, state, .. } => {
            json!({"saved_by": saved_by, "state": payload(state)})
        }
        Event::Join { occupant, ctx, .. } => json!({
            "player": occupant.player, "name": occupant.name, "role": occupant.role, "team": occupant.team, "ctx": payload(ctx),
        }),
        Event::Leave { reason, .. } => json!({"reason": reason}),
        Event::Message { data, .. } | Event::LaggedMessage { data, .. } => payload(data),
        Event::Tick { elapsed_ms } => json!({"elapsed_ms": elapsed_ms}),
        Event::Timer { id } => json!({"timer": id}),
        Event::Receive { sender, data, .. } => json!({"sender": sender::split(sender).0, "data": payload(data)}),
        Event::Arrive { traveller, .. } | Event::Return { traveller, .. } => travelling(traveller),
        Event::Addressed { to, .. } => json!({"to": to}),
        Event::Answer {
            request,
            outcome: Ok(entries),
            ..
        } => {
            let entries = entries
                .iter()
                .map(|entry| json!({"key": entry.key, "data": payload(&entry.data)}));
            json!({"request": request, "entries": entries.collect::<Value>()})
        }
        Event::Answer {
            request,
            outcome: Err(error),
            ..
        } => json!({"request": request, "error": error}),
        Event::Signal {
            topic: Topic::Operator { data },
        } => json!({"operator": payload(&data.clone().into())}),
        Event::Signal { topic } => json!(topic),
        Event::Unreserve { player } => json!({"player": player}),
        Event::Kick { reason, .. } => json!({"reason": reason}),
        Event::End { reason } => json!({"reason": reason}),
        Event::Reserve(invitees) => json!(invitees),
        Event::Settled { .. } | Event::Resync { .. } | Event::Rejoin { .. } | Event::Save | Event::Amend(_) => {
            Value::Null
        }
    }
}

/// Returns an output as JSON for people.
pub fn output_view(output: &Output) -> Value {
    let body = match &output.body {
        Body::Data { data } => json!({"data": payload(data)}),
        Body::Published { key, data } => json!({"key": key, "data": data.as_ref().map(payload)}),
        Body::Players { .. } | Body::Kicked { .. } | Body::Transferring => json!(output.body),
        Body::Joined(joined) => json!({"joined": joined.seat, "n": joined.n}),
    };
    json!({"seq": output.seq, "at_ms": output.at_ms, "to": output.audience, "said": body})
}

/// Returns a request of a match as JSON for people.
pub fn effect_view(effect: &Effect) -> Value {
    match effect {
        Effect::Tell { request, target, data } => json!({"tell": target, "request": request, "data": payload(data)}),
        Effect::Transfer {
            request,
            seat,
            player,
            target,
            ctx,
            ..
        } => json!({"transfer": target, "request": request, "seat": seat, "player": player, "ctx": payload(ctx)}),
        Effect::StorageWrite {
            request,
            owner,
            collection,
            key,
            value,
            version,
        } => json!({
            "write": format!("{collection}/{key}"), "request": request, "owner": owner,
            "value": value.as_ref().map(payload), "version": version,
        }),
        Effect::Backend { request, json, .. } => {
            json!({"backend": payload(&json.clone().into()), "request": request})
        }
        Effect::Say { .. }
        | Effect::Claim { .. }
        | Effect::Release { .. }
        | Effect::StorageRead { .. }
        | Effect::StorageScan { .. }
        | Effect::ContentRead { .. } => json!(effect),
    }
}

/// The data as JSON if it is JSON, else in base64.
pub(super) fn payload(data: &Bytes) -> Value {
    JsonText::tree_of(data).unwrap_or_else(|| BASE64_STANDARD.encode(data).into())
}
