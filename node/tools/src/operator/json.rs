//! Reads and prints the JSON of nodes' answers. It has players' data in it, which may be nested more deeply than serde_json decodes.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The nesting depth at which JSON is cut off and kept as text. It is below serde_json's limit of 128.
const DEPTH_MAX: usize = 120;

/// Decodes an answer. If it is nested too deeply for that, the innermost parts become texts that hold their JSON.
pub(super) fn read<T: DeserializeOwned>(body: &[u8]) -> serde_json::Result<T> {
    serde_json::from_slice(body).or_else(|_| serde_json::from_str(&flattened(&String::from_utf8_lossy(body))))
}

fn flattened(json: &str) -> String {
    let (mut flat, mut copied, mut depth) = (String::new(), 0, 0_usize);
    let (mut is_text, mut is_escaped) = (false, false);
    for (at, byte) in json.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_text = !is_text,
            b'[' | b'{' if !is_text => {
                if depth == DEPTH_MAX {
                    flat += &json[std::mem::replace(&mut copied, at)..at];
                }
                depth += 1;
            }
            b']' | b'}' if !is_text => {
                depth = depth.saturating_sub(1);
                if depth == DEPTH_MAX {
                    flat += &Value::from(&json[std::mem::replace(&mut copied, at + 1)..=at]).to_string();
                }
            }
            _ => {}
        }
    }
    flat + &json[copied..]
}

/// Pretty-prints a value as JSON for programs to read. Player data that serde_json cannot decode is kept as it was written.
pub fn pretty(value: &impl Serialize) -> String {
    let text = match serde_json::to_value(value) {
        Ok(value) => serde_json::to_string_pretty(&value),
        Err(_) => serde_json::to_string_pretty(value),
    };
    inert(&text.expect("views are plain data"))
}

/// Escapes the terminal control characters U+007F to U+009F in JSON text. JSON itself already escapes those below the space.
pub fn inert(json: &str) -> String {
    let mut inert = String::with_capacity(json.len());
    for c in json.chars() {
        match c {
            '\u{7f}'..='\u{9f}' => inert += &format!("\\u{:04x}", u32::from(c)),
            _ => inert.push(c),
        }
    }
    inert
}

#[cfg(test)]
mod tests {
    use serde_json::value::RawValue;

    use super::*;

    #[test]
    fn any_json_of_a_player_is_read_and_printed() {
        let deep = |levels| format!("{}\"]\\\"\"{}", "[".repeat(levels), "]".repeat(levels));
        for json in [deep(129), r#""\ud83d""#.into(), "1e999".into()] {
            assert!(pretty(&[RawValue::from_string(json.clone()).unwrap()]).contains(&json));
        }
        assert_eq!(pretty(&"\u{9b}"), r#""\u009b""#);

        let page: Value = read(format!(r#"{{"records":[{{"outcome":{}}},7]}}"#, deep(126)).as_bytes()).unwrap();
        let innermost = page.pointer(&format!("/records/0/outcome{}", "/0".repeat(117)));
        assert_eq!((innermost, &page["records"][1]), (Some(&deep(9).into()), &7.into()));
    }
}
