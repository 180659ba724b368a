//! Makes the saved fields of a script readable. `wasm-sdk/typescript/sdk/state.ts` and `wasm-sdk/typescript/engine/tree.c` define their
//! format. The result is for people, and cannot be loaded: it has no classes, and an object that is referenced from several places is shown
//! only at the first.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, json};

/// The maximum nesting depth of a script's saved fields, as in the script engine.
const DEPTH_MAX: usize = 32;

/// How many bytes of repeated keys a script's saved fields may expand to. A module could make them refer to a long key a million times.
const KEY_BYTES_MAX: usize = 16 << 20;

const SHARED: &str = "(an object that is shown above)";

/// Returns the fields in a script's saved state. Any other state is returned as it is.
pub(super) fn readable(saved: Value) -> Value {
    match saved.get("rookery.fields").and(saved.get("fields")) {
        Some(fields) => unpacked(fields),
        None => saved,
    }
}

fn unpacked(packed: &Value) -> Value {
    let parts = match packed {
        Value::Object(fields) => return fields.iter().map(|(key, value)| (key, unpacked(value))).collect(),
        Value::Array(parts) => parts,
        plain => return plain.clone(),
    };
    let items = || packed[1].as_array().into_iter().flatten();
    match parts.first().and_then(Value::as_str).unwrap_or_default() {
        "undefined" => Value::Null,
        "same" => SHARED.into(),
        "array" | "set" => items().map(unpacked).collect(),
        "map" => items()
            .map(|entry| (key_of(&unpacked(&entry[0])), unpacked(&entry[1])))
            .collect(),
        "number" | "bigint" | "date" | "bare" | "class" | "with" => unpacked(&packed[1]),
        "pieces" => unpacked(&packed[1][0]),
        "piece" => "(too deep to show)".into(),
        "tree" => tree(packed).unwrap_or_else(|| packed.clone()),
        _ => packed.clone(),
    }
}

fn key_of(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

fn tree(packed: &Value) -> Option<Value> {
    let bytes = BASE64_STANDARD.decode(packed[1].as_str()?).ok()?;
    let mut tree = Tree {
        bytes: &bytes,
        rest: packed[2].as_array()?.iter(),
        layouts: Vec::new(),
        key_bytes_left: KEY_BYTES_MAX,
    };
    tree.value(0)?.get_mut(0).map(Value::take)
}

/// A decoder for the tree of a script's saved fields. Every method returns `None` if the data is corrupt.
struct Tree<'a> {
    bytes: &'a [u8],
    rest: std::slice::Iter<'a, Value>,
    layouts: Vec<Vec<String>>,
    key_bytes_left: usize,
}

impl<'a> Tree<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.bytes.split_off(..len)
    }

    fn number(&mut self) -> Option<u32> {
        let len = self.bytes.iter().take(5).position(|byte| *byte < 0x80)? + 1;
        Some(
            self.take(len)?
                .iter()
                .rfold(0, |number, byte| number << 7 | u32::from(byte & 0x7f)),
        )
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        let tag = *self.take(1).filter(|_| depth <= DEPTH_MAX)?.first()?;
        let number = if matches!(tag, 4 | 7..=9 | 11..) {
            self.number()?
        } else {
            0
        };
        let len = number as usize;
        Some(match tag {
            0 | 1 => Value::Null,
            2 | 3 => (tag == 3).into(),
            4 => ((number >> 1) as i32 ^ -((number & 1) as i32)).into(),
            5 => float(f32::from_le_bytes(self.take(4)?.try_into().ok()?).into()),
            6 => float(f64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            7 => self
                .take(len)?
                .iter()
                .map(|byte| char::from(*byte))
                .collect::<String>()
                .into(),
            8 => String::from_utf16le_lossy(self.take(len.checked_mul(2)?)?).into(),
            9 => SHARED.into(),
            10 => unpacked(self.rest.next()?),
            11 => (0..len).map(|_| self.value(depth + 1)).collect::<Option<_>>()?,
            12 => {
                let entries = (0..len).map(|_| Some((self.key()?, self.value(depth + 1)?)));
                entries.collect::<Option<Map<_, _>>>()?.into()
            }
            13 => self.object(len, depth)?.into(),
            _ => return None,
        })
    }

    /// Reads a key. A key cannot contain nested values, so it is read as if at the maximum depth.
    fn key(&mut self) -> Option<String> {
        self.value(DEPTH_MAX).as_ref().map(key_of)
    }

    fn object(&mut self, layout: usize, depth: usize) -> Option<Map<String, Value>> {
        if layout == self.layouts.len() {
            let keys = (0..self.number()?).map(|_| self.key()).collect::<Option<_>>()?;
            self.layouts.push(keys);
        }
        let bytes = self.layouts.get(layout)?.iter().map(|key| key.len() + 1).sum();
        self.key_bytes_left = self.key_bytes_left.checked_sub(bytes)?;
        let keys = self.layouts[layout].clone();
        keys.into_iter()
            .map(|key| Some((key, self.value(depth + 1)?)))
            .collect()
    }
}

fn float(number: f64) -> Value {
    match number {
        whole if whole.fract() == 0.0 && whole.abs() < 1e15 => json!(whole as i64),
        finite if finite.is_finite() => json!(finite),
        other => other.to_string().into(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn of_fields(fields: Value) -> Value {
        readable(json!({"rookery.fields": 1, "timeouts": 0, "fields": fields}))
    }

    #[test]
    fn fields_are_shown_as_their_author_knows_them() {
        let packed = json!({"deck": ["array", [1, ["undefined"]]], "by": ["map", [[3, ["class", {"hp": 2}, "Unit"]]]]});
        assert_eq!(of_fields(packed), json!({"deck": [1, null], "by": {"3": {"hp": 2}}}));
        let tree = json!([
            "tree",
            "CwENAAIHBXN0YXRlBwVkZWFsdA0BAQcFaGFuZHMMAQQCDQIBBwRjYXJkBQAA4EAEAg==",
            []
        ]);
        assert_eq!(
            of_fields(tree),
            json!({"state": {"hands": {"1": {"card": 7}}}, "dealt": 1})
        );
        assert_eq!(
            readable(json!({"fields": ["array", []]})),
            json!({"fields": ["array", []]})
        );
    }

    proptest! {
        #[test]
        fn a_damaged_tree_is_shown_as_it_is(mut bytes in prop::collection::vec(0..16u8, 0..200)) {
            // An array of three billion items, which the bytes cannot hold.
            bytes.splice(..0, [11, 0xff, 0xff, 0xff, 0xff, 11]);
            let tree = json!(["tree", BASE64_STANDARD.encode(bytes), [1, 2]]);
            prop_assert_eq!(of_fields(tree.clone()), tree);
        }
    }
}
