//! Parses a step of `rookery call`: its session, what to do, and its placeholders. Pure.

use std::collections::BTreeMap;

use serde_json::Value;

/// The last value of each key in the frames of one session.
pub(super) type LastValues = BTreeMap<String, Value>;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Step {
    /// Send this request and wait for its response.
    Request(Value),
    /// Wait for a frame that contains this text.
    Wait(String),
}

/// The step is invalid. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BadStep {
    #[error("`{0}` is no step; write `type key=value`, a JSON object with a `type`, or `wait:TEXT`")]
    Neither(String),
    #[error("`{step}` is for session {session}, but there are {sessions}; give each its --url")]
    NoSession {
        step: String,
        session: usize,
        sessions: usize,
    },
    #[error("`{0}` stands for something that no frame has said yet")]
    Unknown(String),
}

/// Parses a step, and the number of its session, counted from 0.
pub(super) fn parse(text: &str, sessions: usize) -> Result<(usize, Step), BadStep> {
    let text = text.trim();
    let (number, rest) = match text.split_once(':') {
        Some((number, rest)) if !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit()) => {
            (number.parse().unwrap_or(usize::MAX), rest)
        }
        _ => (1, text),
    };
    if number == 0 || number > sessions {
        return Err(BadStep::NoSession {
            step: text.to_owned(),
            session: number,
            sessions,
        });
    }
    let step = match rest.strip_prefix("wait:") {
        Some(wanted) => Step::Wait(wanted.to_owned()),
        None => match request(rest) {
            Some(request) => Step::Request(request),
            None => return Err(BadStep::Neither(text.to_owned())),
        },
    };
    Ok((number - 1, step))
}

/// Parses a request as JSON, or as its type followed by `key=value` for each field. A value is JSON if it is valid JSON, else text.
fn request(text: &str) -> Option<Value> {
    if text.starts_with('{') {
        let request: Value = serde_json::from_str(text).ok()?;
        return request["type"].is_string().then_some(request);
    }
    let (kind, mut rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    let is_type = kind.contains('.') && kind.bytes().all(|b| b.is_ascii_lowercase() || b == b'.' || b == b'_');
    if !is_type {
        return None;
    }
    let mut fields = serde_json::Map::from_iter([("type".to_owned(), kind.into())]);
    loop {
        rest = rest.trim_start();
        if rest.is_empty() {
            return Some(fields.into());
        }
        let (key, after) = rest.split_once('=')?;
        let (value, after) = value(after)?;
        fields.insert(key.to_owned(), value);
        rest = after;
    }
}

/// Parses the value at the start of `text`, and returns it with the remaining text.
fn value(text: &str) -> Option<(Value, &str)> {
    if text.starts_with(['"', '{', '[']) {
        let mut values = serde_json::Deserializer::from_str(text).into_iter();
        let value = values.next()?.ok()?;
        return Some((value, &text[values.byte_offset()..]));
    }
    let end = text.find(char::is_whitespace).unwrap_or(text.len());
    let (word, after) = text.split_at(end);
    Some((serde_json::from_str(word).unwrap_or_else(|_| word.into()), after))
}

/// Replaces `$key` and `$2.key` by the last values that the sessions received.
pub(super) fn fill_in(value: &mut Value, session: usize, last_values: &[&LastValues]) -> Result<(), BadStep> {
    match value {
        Value::String(text) => {
            let Some(name) = text.strip_prefix('$') else {
                return Ok(());
            };
            let numbered = name.split_once('.').and_then(|(number, key)| {
                let number: usize = number.parse().ok()?;
                Some((number.checked_sub(1)?, key))
            });
            let (whose, key) = numbered.unwrap_or((session, name));
            let found = last_values.get(whose).and_then(|last_values| last_values.get(key));
            *value = found.cloned().ok_or_else(|| BadStep::Unknown(text.clone()))?;
            Ok(())
        }
        Value::Array(values) => values
            .iter_mut()
            .try_for_each(|value| fill_in(value, session, last_values)),
        Value::Object(map) => map
            .values_mut()
            .try_for_each(|value| fill_in(value, session, last_values)),
        Value::Null | Value::Bool(_) | Value::Number(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_step_says_whose_it_is_and_what_it_wants() {
        let list = json!({ "type": "world.list" });
        assert_eq!(
            parse(r#"{"type":"world.list"}"#, 1),
            Ok((0, Step::Request(list.clone())))
        );
        assert_eq!(parse(r#" 2:{"type":"world.list"} "#, 2), Ok((1, Step::Request(list))));
        assert_eq!(
            parse("wait:Ana says: hi", 1),
            Ok((0, Step::Wait("Ana says: hi".into())))
        );
        assert_eq!(parse("3:wait:1:2", 3), Ok((2, Step::Wait("1:2".into()))));
    }

    #[test]
    fn a_step_that_means_nothing_is_refused_before_anything_is_sent() {
        for text in [
            "",
            "list",
            "[]",
            "{}",
            r#"{"type":7}"#,
            "waits:x",
            ":wait:x",
            "a.b c",
            r#"a.b c="d"#,
        ] {
            assert!(matches!(parse(text, 1), Err(BadStep::Neither(_))), "{text}");
        }
        for text in ["0:wait:x", "2:wait:x", "99999999999999999999999:wait:x"] {
            assert!(matches!(parse(text, 1), Err(BadStep::NoSession { .. })), "{text}");
        }
    }

    #[test]
    fn a_request_may_be_written_without_braces() {
        let written = r#"2:match.send match=$1.match n=1 data={"all": "good day"} note="two words" name=room:lobby"#;
        let wanted = json!({
            "type": "match.send", "match": "$1.match", "n": 1, "data": { "all": "good day" }, "note": "two words",
            "name": "room:lobby",
        });
        assert_eq!(parse(written, 2), Ok((1, Step::Request(wanted))));
        assert_eq!(
            parse("world.list", 1),
            Ok((0, Step::Request(json!({ "type": "world.list" }))))
        );
    }

    #[test]
    fn placeholders_stand_for_what_was_heard() {
        let own = LastValues::from([("match".into(), json!("m1")), ("n".into(), json!(7))]);
        let other = LastValues::from([("player".into(), json!("p2"))]);
        let mut request = json!({ "type": "x", "match": "$match", "n": "$n", "players": ["$2.player"], "text": "5 $" });
        fill_in(&mut request, 0, &[&own, &other]).unwrap();
        assert_eq!(
            request,
            json!({ "type": "x", "match": "m1", "n": 7, "players": ["p2"], "text": "5 $" })
        );
        for text in ["$seat", "$3.player", "$0.player", "$1.player"] {
            let unknown = fill_in(&mut json!({ "a": text }), 0, &[&own, &other]);
            assert_eq!(unknown, Err(BadStep::Unknown(text.into())));
        }
    }
}
