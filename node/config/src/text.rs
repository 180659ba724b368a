//! Reads text files as editors save them: with a byte-order mark, in UTF-16, with the line ends of Windows. Every text file that an
//! operator names is read here, so that the same text means the same in all these forms, and unreadable files give a helpful error.

use std::path::Path;

use encoding_rs::UTF_8;

/// Why a file cannot be read as text. The errors never contain the file's content, as it may be a secret.
#[derive(Debug, thiserror::Error)]
pub enum TextError {
    #[error("cannot be read: {0}")]
    Io(#[from] std::io::Error),
    #[error("is UTF-16 without a byte-order mark, or no text; save it as UTF-8")]
    Unmarked,
    #[error("has characters in line {line} that are not UTF-8; save it as UTF-8")]
    OtherEncoding { line: usize },
}

/// Reads a file as text, without its byte-order mark.
pub fn read(path: &Path) -> Result<String, TextError> {
    decode(&std::fs::read(path)?)
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. The result has no mark.
pub fn decode(bytes: &[u8]) -> Result<String, TextError> {
    let (text, _, is_malformed) = UTF_8.decode(bytes);
    // ASCII in UTF-16 without a mark is valid UTF-8, and would pass for another secret.
    if text.chars().take(2).any(|c| c == '\0') {
        return Err(TextError::Unmarked);
    }
    if is_malformed {
        let line = text.lines().take_while(|line| !line.contains('\u{fffd}')).count() + 1;
        return Err(TextError::OtherEncoding { line });
    }
    Ok(text.into_owned())
}

/// Decodes a PEM file, and trims its lines for rustls. Comments between the blocks may be in any encoding.
pub fn pem(bytes: &[u8]) -> Vec<u8> {
    let (text, ..) = UTF_8.decode(bytes);
    text.lines().map(secret).collect::<Vec<_>>().join("\n").into()
}

/// The secret in a file that contains nothing else, without surrounding white space.
pub fn secret(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}')
}

/// Returns `text` in each of the encodings in which editors save files. It is for tests of code that reads files.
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
            assert_eq!(decode(&bytes).unwrap().replace("\r\n", "\n"), text, "{form}");
        }
        for (form, bytes) in as_saved("  a secret \n") {
            assert_eq!(secret(&decode(&bytes).unwrap()), "a secret", "{form}");
        }
        assert_eq!(decode(b"").unwrap(), "");
    }

    #[test]
    fn what_is_no_text_says_how_to_save_it() {
        let check = |bytes: &[u8], expected: &str| {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        };
        check(
            b"a = 1\nname = \"Zo\xeb\"",
            "in line 2 that are not UTF-8; save it as UTF-8",
        );
        check(b"a\0b\0", "UTF-16 without a byte-order mark");
        check(b"\0a\0b", "UTF-16 without a byte-order mark");
        check(b"\xff\xfe\0\0a\0\0\0", "save it as UTF-8");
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
        // Two files that were joined, with a comment in Latin-1.
        let joined = [b"Zo\xeb\n", text.as_bytes(), "\u{feff}".as_bytes(), text.as_bytes()].concat();
        assert!(pem(&joined).ends_with(text.repeat(2).trim_end().as_bytes()));
    }
}
