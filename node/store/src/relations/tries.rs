//! Stores until when each invitation attempt (try) of a relation counts towards the limit on attempts.
//!
//! A row of `relations` has only the number of tries and the time of its last change. That is enough for a single try, and for rows that
//! earlier Rookery releases wrote. Other times are stored in `relation_tries`, and are valid while the relation's row is unchanged.

use rookery_protocol::PlayerId;
use rookery_rules::relations::{Link, Target, Tries};
use serde_json::{Value, json};

use crate::StoreError;
use crate::sql::{Row, Sql};

/// Builds a statement that selects relations (aliased as `r`) with the times of their invitation attempts, for [`read`].
macro_rules! with_tries {
    ($rest:literal) => {
        concat!(
            "select r.*, case when r.tries > 0 then (
                 select t.times from relation_tries t where t.player = r.player and t.kind = r.kind and t.target = r.target
                     and t.state = r.state and t.tries = r.tries and t.at = r.at) end as times ",
            $rest
        )
    };
}
pub(super) use with_tries;

/// Stores until when each invitation attempt of a relation counts. Each input row is `[player, kind, target, state, tries, at, times]`.
pub(super) const PUT_TRIES: Sql = Sql {
    sqlite: "insert into relation_tries (player, kind, target, state, tries, at, times)
             select value ->> 0, value ->> 1, value ->> 2, value ->> 3, value ->> 4, value ->> 5, value ->> 6 from json_each($1) where true
             on conflict (player, kind, target) do update
             set state = excluded.state, tries = excluded.tries, at = excluded.at, times = excluded.times",
    postgres: "insert into relation_tries (player, kind, target, state, tries, at, times)
               select v ->> 0, v ->> 1, v ->> 2, v ->> 3, (v ->> 4)::bigint, (v ->> 5)::bigint, v ->> 6
               from jsonb_array_elements($1::jsonb) as r (v)
               on conflict (player, kind, target) do update
               set state = excluded.state, tries = excluded.tries, at = excluded.at, times = excluded.times",
};

/// Decodes a relation's invitation attempts from a row that [`with_tries`] has selected. `link` holds the row's other columns.
pub(super) fn read(row: &Row, link: &Link) -> Result<Tries, StoreError> {
    let Some(times) = row.get::<Option<String>>("times")? else {
        return Ok(implied(link, row.unsigned("tries")? as usize));
    };
    let times: Vec<u64> = serde_json::from_str(&times).map_err(|_| StoreError::Damaged { column: "times" })?;
    Ok(times.into_iter().collect())
}

/// Builds the input row of [`PUT_TRIES`] for a relation. `None` if its own row already implies the times of its invitation attempts.
pub(super) fn row(player: PlayerId, target: Target, link: &Link) -> Option<Value> {
    let times = Vec::from_iter(link.tries.until_ms());
    (link.tries != implied(link, times.len())).then(|| {
        let (kind, id, text) = (target.kind(), target.to_string(), json!(times).to_string());
        json!([player, kind, id, link.state, times.len(), link.at_ms, text])
    })
}

fn implied(link: &Link, count: usize) -> Tries {
    Tries::together(count, (!link.is_pending()).then_some(link.at_ms))
}
