//! Reads text files as editors save them: with a byte-order mark, in UTF-16, with the line ends of Windows. Every text file that an
//! operator names is read here, so that the same text means the same in all these forms, and unreadable files give a helpful error.

use std::path::Path;

/// Why a file cannot be read as text. The errors never contain the file's content, as it may be a secret.
#[derive(Debug, thiserror::Error)]
pub enum TextError {
    #[error("cannot be read: {0}")]
    Io(#[from] std::io::Error),
    #[error("is UTF-16 without a byte-order mark; save it as UTF-8")]
    Unmarked,
    #[error("has characters in line {line} that are not UTF-8; save it as UTF-8")]
    OtherEncoding { line: usize },
}

/// Reads a file as text, without its byte-order mark.
pub fn read(path: &Path) -> Result<String, TextError> {
    decode(std::fs::read(path)?)
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. The result has no mark.
pub fn decode(bytes: Vec<u8>) -> Result<String, TextError> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks::<2>();
        let text = char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect::<Result<String, _>>();
        text.ok().filter(|_| rest.is_empty())
    };
    let (text, has_mark) = match &bytes[..] {
        [0xff, 0xfe, text @ ..] => (utf16(text, u16::from_le_bytes), true),
        [0xfe, 0xff, text @ ..] => (utf16(text, u16::from_be_bytes), true),
        _ => (None, false),
    };
    match text {
        Some(text) => return Ok(text),
        None if has_mark => return Err(TextError::OtherEncoding { line: 1 }),
        None => {}
    }
    match String::from_utf8(bytes) {
        Ok(text) if looks_like_utf16(text.as_bytes()) => Err(TextError::Unmarked),
        Ok(text) => Ok(match text.strip_prefix('\u{feff}') {
            Some(text) => text.to_owned(),
            None => text,
        }),
        Err(error) if looks_like_utf16(error.as_bytes()) => Err(TextError::Unmarked),
        Err(error) => {
            let good = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = good.iter().filter(|byte| **byte == b'\n').count() + 1;
            Err(TextError::OtherEncoding { line })
        }
    }
}

/// ASCII text in UTF-16 has a zero as its first or second byte.
fn looks_like_utf16(bytes: &[u8]) -> bool {
    matches!(bytes, [0, 1..=255, ..] | [1..=255, 0, ..])
}

/// Normalizes a PEM file for parsers. PEM is ASCII, so byte-order marks, the zeros of UTF-16 and indentation carry no
/// meaning and are removed.
pub fn pem(bytes: &[u8]) -> Vec<u8> {
    let ascii: Vec<u8> = bytes.iter().copied().filter(|byte| matches!(byte, 1..=0x7f)).collect();
    let lines = ascii.split(|byte| matches!(byte, b'\n' | b'\r'));
    lines.flat_map(|line| [line.trim_ascii(), b"\n"].concat()).collect()
}

/// The secret in a file that contains nothing else, without surrounding white space.
pub fn secret(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}')
}

/// For tests of what reads files: a text in the forms in which editors save it.
#[doc(hidden)]
pub fn as_saved(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let utf16 = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
        let units = text.encode_utf16().flat_map(bytes);
        mark.into_iter().chain(units).collect::<Vec<u8>>()
    };
    vec![
        ("UTF-8", text.into()),
        ("a mark", format!("\u{feff}{text}").into()),
        ("Windows' line ends", text.replace('\n', "\r\n").into()),
        ("both", format!("\u{feff}{}", text.replace('\n', "\r\n")).into()),
        ("UTF-16, little end first", utf16([0xff, 0xfe], u16::to_le_bytes)),
        ("UTF-16, big end first", utf16([0xfe, 0xff], u16::to_be_bytes)),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_in_every_form_in_which_editors_save_it() {
        let text = "name = \"Zoë 🦀\"\nnext\n";
        for (form, bytes) in as_saved(text) {
            assert_eq!(decode(bytes).unwrap().replace("\r\n", "\n"), text, "{form}");
        }
        for (form, bytes) in as_saved("  a secret \n") {
            assert_eq!(secret(&decode(bytes).unwrap()), "a secret", "{form}");
        }
        assert_eq!(decode(Vec::new()).unwrap(), "");
    }

    #[test]
    fn what_is_no_text_says_how_to_save_it() {
        let check = |bytes: &[u8], expected: &str| {
            let error = decode(bytes.to_vec()).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        };
        check(
            b"a = 1\nname = \"Zo\xeb\"",
            "in line 2 that are not UTF-8; save it as UTF-8",
        );
        check(b"a\0b\0", "UTF-16 without a byte-order mark; save it as UTF-8");
        check(b"\0a\0b", "UTF-16 without a byte-order mark; save it as UTF-8");
        check(b"\xff\xfea\0b", "not UTF-8");
    }

    #[test]
    fn pem_is_read_from_every_form_and_indented_blocks() {
        let text = "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n";
        let indented = text.replace("-----BEGIN", "  -----BEGIN").replace("AAAA", "\tAAAA ");
        for (form, bytes) in as_saved(text).into_iter().chain(as_saved(&indented)) {
            let lines = String::from_utf8(pem(&bytes)).unwrap();
            let lines: Vec<_> = lines.lines().filter(|line| !line.is_empty()).collect();
            assert_eq!(lines, text.lines().collect::<Vec<_>>(), "{form}");
        }
    }
}
