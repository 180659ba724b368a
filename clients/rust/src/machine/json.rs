//! Parses a game's JSON leniently. JavaScript writes, and nodes pass on, some JSON that serde rejects, and a player can often provoke it.
//! Such a text is repaired and parsed again: a lone surrogate becomes U+FFFD, and a number beyond `f64` or a value that is nested too
//! deeply becomes null.

#![deny(clippy::disallowed_methods)]

use serde::de::DeserializeOwned;

/// The deepest nesting of arrays and objects that serde_json parses.
const DEPTH_MAX: usize = 127;
/// The length of an escape such as `\ud83d`.
const ESCAPE_LEN: usize = 6;

pub(crate) fn read<T: DeserializeOwned>(text: &[u8]) -> Result<T, serde_json::Error> {
    serde_json::from_slice(text).or_else(|_| serde_json::from_slice(&mend(text)))
}

fn mend(mut rest: &[u8]) -> Vec<u8> {
    let (mut mended, mut depth, mut is_quoted) = (Vec::with_capacity(rest.len()), 0_usize, false);
    while let Some(&byte) = rest.first() {
        let was_shown = depth <= DEPTH_MAX;
        let (len, replacement) = match byte {
            b'\\' if is_quoted => escape(rest),
            b'"' => {
                is_quoted = !is_quoted;
                (1, None)
            }
            _ if is_quoted => (1, None),
            b'[' | b'{' => {
                depth += 1;
                (1, (depth > DEPTH_MAX).then_some("null"))
            }
            b']' | b'}' => {
                depth = depth.saturating_sub(1);
                (1, None)
            }
            b'-' | b'0'..=b'9' => number(rest),
            _ => (1, None),
        };
        let (token, after) = rest.split_at(len.min(rest.len()));
        if was_shown {
            mended.extend_from_slice(replacement.map_or(token, str::as_bytes));
        }
        rest = after;
    }
    mended
}

/// Returns the length of the escape sequence at the start of `text`, and its replacement if serde would reject it.
fn escape(text: &[u8]) -> (usize, Option<&'static str>) {
    let unit = |at: usize| {
        let digits = text.get(at..at + ESCAPE_LEN)?.strip_prefix(b"\\u")?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    };
    match (unit(0), unit(ESCAPE_LEN)) {
        (Some(0xd800..0xdc00), Some(0xdc00..0xe000)) => (2 * ESCAPE_LEN, None),
        (Some(0xd800..0xe000), _) => (ESCAPE_LEN, Some("\u{fffd}")),
        _ => (2, None),
    }
}

/// Returns the length of the number at the start of `text`, and its replacement if serde would reject it.
fn number(text: &[u8]) -> (usize, Option<&'static str>) {
    let len = text.iter().take_while(|byte| b"0123456789+-.eE".contains(byte)).count();
    let value = str::from_utf8(&text[..len]).ok().and_then(|digits| digits.parse().ok());
    (len, value.is_some_and(f64::is_infinite).then_some("null"))
}

#[cfg(test)]
mod tests {
    use rookery_protocol::client::{PayloadCodec, Tree};
    use serde_json::{Value, json};

    use super::super::message::read_payload;
    use super::*;

    #[test]
    fn what_serde_refuses_is_mended_and_the_rest_stays() {
        for (text, expected) in [
            (r#""gg\ud83d""#, json!("gg\u{fffd}")),
            (
                r#""\uDE00\ud83d\ud83d\ude00\ud83d\n""#,
                json!("\u{fffd}\u{fffd}😀\u{fffd}\n"),
            ),
            (
                r#"{"\ud83d":"\\ud83d \" 1e999 ["}"#,
                json!({"\u{fffd}": "\\ud83d \" 1e999 ["}),
            ),
            ("[1e999,-1e999,1e3,true]", json!([null, null, 1e3, true])),
        ] {
            assert_eq!(read::<Value>(text.as_bytes()).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn half_an_emoji_is_mended_in_a_payload_of_messagepack_too() {
        let payload = Tree::Bytes(r#""gg\ud83d""#.into());
        assert_eq!(read_payload(payload, PayloadCodec::Json).json(), "gg\u{fffd}");
    }

    #[test]
    fn a_value_that_is_nested_too_deeply_is_null() {
        let nested = |depth: usize, core: &str| format!("[{}{core}{},7]", "[".repeat(depth - 1), "]".repeat(depth - 1));
        let expected: Value = serde_json::from_str(&nested(DEPTH_MAX, "null")).unwrap();
        assert_eq!(read::<Value>(nested(5000, r#""]""#).as_bytes()).unwrap(), expected);
    }

    #[test]
    fn what_is_no_json_stays_an_error() {
        for text in ["", "<html>", r#"{"a":"\ud83d"#, "\"\\", "]]", "[1e]", &"[".repeat(200)] {
            assert!(read::<Value>(text.as_bytes()).is_err(), "{text}");
        }
    }
}
