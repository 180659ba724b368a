//! The routes that ban, mute and disconnect a player.

use axum::body::Bytes;
use axum::extract::State;
use axum::extract::rejection::BytesRejection;
use axum::http::Method;
use axum::{Extension, Json};
use jiff::Timestamp;
use rookery_protocol::error::Refusal;
use rookery_store::{Sanction, SanctionKind};

use super::view::{DisconnectRequest, Disconnected, Imposed, Moment, SanctionRequest};
use super::{Id, bad, named, sanction};
use crate::ops::api::{Announced, Api, Author, Class, Route};
use crate::ops::failure::Answer;
use crate::ops::operations::Operations;
use crate::ops::request::{Node, read};

const REASON_CHARS_MAX: usize = 500;

/// The latest allowed end of a sanction, in Unix milliseconds: the beginning of the year 9999.
const UNTIL_MS_MAX: u64 = 253_370_764_800_000;

type Body = Result<Bytes, BytesRejection>;

pub(super) fn api<O: Operations>() -> Api<O> {
    let disconnect = Route::new(
        Method::POST,
        "/v1/players/{id}/disconnect",
        Class::Moderate,
        "Ends a player's sessions",
    );
    let disconnect = disconnect.body::<DisconnectRequest>().answer::<Disconnected>();
    let mut api = Api::new().route(disconnect, self::disconnect::<O>);
    for (kind, path, imposes, lifts) in [
        (
            SanctionKind::Ban,
            "/v1/players/{id}/ban",
            "Bans a player",
            "Lifts a ban",
        ),
        (
            SanctionKind::Mute,
            "/v1/players/{id}/mute",
            "Mutes a player",
            "Lifts a mute",
        ),
    ] {
        let put = Route::new(Method::PUT, path, Class::Moderate, imposes);
        api = api
            .route(
                put.body::<SanctionRequest>().answer::<Imposed>(),
                move |node: Node<O>, author: Extension<Author>, id: Id, body: Body| {
                    impose(kind, node, author, id, body)
                },
            )
            .route(
                Route::new(Method::DELETE, path, Class::Moderate, lifts).answer::<Announced>(),
                move |node: Node<O>, id: Id| lift(kind, node, id),
            );
    }
    api
}

async fn impose<O: Operations>(
    kind: SanctionKind,
    State(node): Node<O>,
    Extension(author): Extension<Author>,
    id: Id,
    body: Body,
) -> Answer<Imposed> {
    let (players, player) = named(&*node, id)?;
    let SanctionRequest { reason, until } = read(body)?;
    let now_ms = players.context().unix_ms();
    let imposed = Sanction {
        reason: checked_reason(&reason)?,
        author: author.0.to_string(),
        until_ms: until.map(|until| end_of(until, now_ms)).transpose()?,
    };
    let (at, unanswered) = players.impose(player, kind, &imposed).await?;
    let sanction = sanction((imposed, at));
    Ok(Json(Imposed {
        player,
        sanction,
        unanswered,
    }))
}

async fn lift<O: Operations>(kind: SanctionKind, State(node): Node<O>, id: Id) -> Answer<Announced> {
    let (players, player) = named(&*node, id)?;
    let unanswered = players.lift(player, kind).await?;
    Ok(Json(Announced { unanswered }))
}

async fn disconnect<O: Operations>(State(node): Node<O>, id: Id, body: Body) -> Answer<Disconnected> {
    let (players, player) = named(&*node, id)?;
    let DisconnectRequest { reason } = read(body)?;
    let reason = checked_reason(reason.as_deref().unwrap_or("operator"))?;
    let ended = players.disconnect(player, reason).await;
    let (sessions, unanswered) = (ended.all.len() as u64, ended.unanswered);
    if sessions == 0 {
        players.find(player).await?;
    }
    Ok(Json(Disconnected { sessions, unanswered }))
}

fn checked_reason(reason: &str) -> Result<String, Refusal> {
    let reason = reason.trim().replace("\r\n", "\n");
    let is_bad = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
    if !(1..=REASON_CHARS_MAX).contains(&reason.chars().count()) || reason.contains(is_bad) {
        return Err(bad(format!(
            "reason: 1 to {REASON_CHARS_MAX} characters, without control characters"
        )));
    }
    Ok(reason)
}

/// The end of a sanction in Unix milliseconds.
fn end_of(until: Moment, now_ms: u64) -> Result<u64, Refusal> {
    let until_ms = match until {
        Moment::UnixMs(until_ms) => until_ms,
        Moment::Text(text) => {
            let unreadable = |_| bad("until: a text needs a date, a time and an offset, as in 2030-01-31T12:00:00Z");
            let time: Timestamp = text.trim().parse().map_err(unreadable)?;
            time.as_millisecond().max(0) as u64
        }
    };
    if until_ms > UNTIL_MS_MAX {
        return Err(bad(
            "until: too far ahead for Unix milliseconds; leave it out for a sanction without an end",
        ));
    }
    if until_ms > now_ms {
        return Ok(until_ms);
    }
    Err(bad(match until_ms < now_ms / 10 && until_ms * 1_000 > now_ms {
        true => format!("until: {until_ms} is in the past, and looks like seconds: give Unix milliseconds"),
        false => format!("until: {until_ms} is in the past; it is {now_ms} now, in Unix milliseconds"),
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_end_is_a_time_ahead_and_a_refusal_names_the_cause() {
        let end = |until| {
            let until = serde_json::from_value(until).map_err(|error| error.to_string())?;
            end_of(until, 1_800_000_000_000).map_err(|refusal| refusal.message)
        };
        assert_eq!(end(json!(1_800_000_000_001_u64)), Ok(1_800_000_000_001));
        assert_eq!(end(json!("2030-01-01T01:00:00+01:00")), Ok(1_893_456_000_000));
        for (until, cause) in [
            (json!(1_800_003_600), "seconds"),
            (json!(3_600_000), "in the past"),
            (json!("2020-01-01T00:00:00Z"), "in the past"),
            (json!("2030-01-01"), "an offset"),
            (json!(u64::MAX), "too far"),
            (json!(-1), "Unix milliseconds"),
        ] {
            assert!(end(until.clone()).unwrap_err().contains(cause), "{until}");
        }
    }
}
