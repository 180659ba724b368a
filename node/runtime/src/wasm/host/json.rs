//! The check that a payload is one JSON text.

/// How deep a JSON payload may be nested: the default limit of widespread parsers.
const JSON_DEPTH_MAX: usize = 127;

/// Returns why these bytes are not exactly one JSON text, if they are not.
pub fn json_fault(data: &[u8]) -> Option<String> {
    let text = match std::str::from_utf8(data) {
        Ok(text) => text,
        Err(error) => return Some(error.to_string()),
    };
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(text) {
        return Some(error.to_string());
    }
    // The check above skips over values of any depth, but the parsers of the recipients have limits.
    let may_be_deep =
        data.len() > 2 * JSON_DEPTH_MAX && memchr::memchr2_iter(b'[', b'{', data).nth(JSON_DEPTH_MAX).is_some();
    (may_be_deep && json_depth(data) > JSON_DEPTH_MAX).then(|| format!("deeper than {JSON_DEPTH_MAX} levels"))
}

/// How deep a valid JSON text is nested.
fn json_depth(data: &[u8]) -> usize {
    let (mut depth, mut deepest, mut in_string, mut escaped) = (0_usize, 0, false, false);
    for byte in data {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = in_string,
            b'"' => in_string = !in_string,
            b'[' | b'{' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b']' | b'}' if !in_string => depth -= 1,
            _ => {}
        }
    }
    deepest
}
