//! Repairs text that was cut in the middle of a character, by replacing the partial character with U+FFFD. JavaScript strings can be cut
//! between the two halves of an emoji, and programs that truncate bytes can leave part of a UTF-8 sequence.

use std::borrow::Cow;

const UNKNOWN: &str = "\u{fffd}";

/// Replaces each escaped lone surrogate (such as `\ud83d`) in JSON text with `\ufffd`, so that every JSON parser accepts it. Returns `None`
/// if there is nothing to change. Invalid JSON may be changed too, and stays invalid.
pub(super) fn mended_json(text: &str) -> Option<String> {
    let mut mended: Option<Vec<u8>> = None;
    let bytes = text.as_bytes();
    let mut at = 0;
    // Few texts have a backslash at all, and the search for one is as fast as memory.
    while let Some(found) = text.get(at..).and_then(|rest| rest.find('\\')) {
        at += found;
        at += match escaped(bytes, at) {
            Some(0xd800..=0xdbff) if matches!(escaped(bytes, at + 6), Some(0xdc00..=0xdfff)) => 12,
            Some(0xd800..=0xdfff) => {
                mended.get_or_insert_with(|| bytes.to_vec())[at + 2..at + 6].copy_from_slice(b"fffd");
                6
            }
            Some(_) => 6,
            // Skips the backslash and the character that it escapes, which may be another backslash. In text that is not JSON that character may be
            // longer than a byte.
            None => 1 + text[at + 1..].chars().next().map_or(0, char::len_utf8),
        };
    }
    mended.map(|bytes| String::from_utf8(bytes).expect("escapes are ASCII"))
}

/// Returns the UTF-16 code unit of the `\uXXXX` escape that starts at `at`, if there is one.
fn escaped(bytes: &[u8], at: usize) -> Option<u16> {
    let digits = bytes.get(at..at + 6)?.strip_prefix(b"\\u")?;
    let value = |value: u16, digit: &u8| Some(value << 4 | char::from(*digit).to_digit(16)? as u16);
    digits.iter().try_fold(0, value)
}

/// Converts bytes to text, replacing invalid UTF-8 with U+FFFD. A surrogate encoded as three bytes becomes a single U+FFFD.
pub(super) fn lossy(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return Cow::Borrowed(text);
    }
    let mut bytes = bytes.to_vec();
    for at in 0..bytes.len().saturating_sub(2) {
        if let [0xed, 0xa0..=0xbf, 0x80..=0xbf] = bytes[at..at + 3] {
            bytes[at..at + 3].copy_from_slice(UNKNOWN.as_bytes());
        }
    }
    Cow::Owned(String::from_utf8_lossy(&bytes).into_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_halves_that_stand_alone_are_changed() {
        for (text, expected) in [
            (r#""plain""#, None),
            (r#""\ud83d\ude00 \n \\ \u00e9""#, None),
            (r#""cut \ud83d""#, Some(r#""cut \ufffd""#)),
            (r#""\uDE00 first""#, Some(r#""\ufffd first""#)),
            (r#""\ud83d\ud83d\ude00""#, Some(r#""\ufffd\ud83d\ude00""#)),
            (r#""\ud83dé\ude00""#, Some(r#""\ufffdé\ufffd""#)),
            // The backslash is escaped, and `ud83d` five letters.
            (r#""\\ud83d""#, None),
            (r#""\\\ud83d""#, Some(r#""\\\ufffd""#)),
            (r#"\"#, None),
            (r#"\é\ud83"#, None),
        ] {
            assert_eq!(mended_json(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn bytes_that_are_no_text_are_unknown_characters() {
        for (bytes, expected) in [
            (&b"a\xed\xa0\xbd"[..], "a\u{fffd}"),
            (b"\xed\xb8\x80b", "\u{fffd}b"),
            (b"a\xf0\x9f\x98", "a\u{fffd}"),
            ("a\u{d7ff}😀".as_bytes(), "a\u{d7ff}😀"),
        ] {
            assert_eq!(lossy(bytes), expected, "{bytes:?}");
        }
    }

    proptest! {
        #[test]
        fn what_is_mended_is_read_by_every_reader_and_needs_no_more(units in prop::collection::vec(any::<u16>(), 0..20), text in ".*") {
            let escapes: String = units.iter().map(|unit| format!("\\u{unit:04x}")).collect();
            let json = format!("\"{escapes}{}", &serde_json::to_string(&text).unwrap()[1..]);
            let mended = mended_json(&json).unwrap_or(json);
            let expected = String::from_utf16_lossy(&units) + &text;
            prop_assert_eq!(serde_json::from_str::<String>(&mended).unwrap(), expected);
            prop_assert_eq!(mended_json(&mended), None);
        }

        #[test]
        fn text_that_is_no_json_does_no_harm(text in r"[\\ud8dcé0-9]{0,40}") {
            let _ = mended_json(&text);
        }
    }
}
