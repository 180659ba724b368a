//! Parses a JSON input that has exactly the shape of one of the schema's types: each field once, in any order, and no others. It is not a
//! general parser, and declines JSON with whitespace or needless escapes.
//!
//! Invariant: whatever it accepts is valid JSON, and `JSON.parse` yields the same values.

use super::{FIELDS_MAX, Field, InputSchema, JSON_BYTES_MAX, Kind, NUMBER_LIMIT, Values};

/// The maximum number of digits in a number. JavaScript may ignore digits from the 21st on.
const DIGITS_MAX: usize = 20;

pub(super) struct ReadInput {
    /// The index of the input's type in the schema.
    pub(super) position: usize,
    /// The input's field values, rounded where the schema specifies it.
    pub(super) values: Values,
    pub(super) is_in_range: bool,
}

pub(super) fn read(schema: &InputSchema, json: &[u8]) -> Option<ReadInput> {
    if json.len() > JSON_BYTES_MAX {
        return None;
    }
    schema.types.iter().enumerate().find_map(|(position, of_type)| {
        let mut input = ReadInput {
            position,
            values: [f64::NAN; FIELDS_MAX],
            is_in_range: true,
        };
        input.object(&of_type.fields, json)?.is_empty().then_some(input)
    })
}

/// The parsing methods. Each returns the rest of the input after the part that it consumed.
impl ReadInput {
    fn object<'a>(&mut self, fields: &[Field], json: &'a [u8]) -> Option<&'a [u8]> {
        let (mut rest, mut count) = (json.strip_prefix(b"{")?, 0);
        while !rest.starts_with(b"}") {
            if count > 0 {
                rest = rest.strip_prefix(b",")?;
            }
            // Fields usually come in the schema's order.
            let mut likely_first = fields.get(count).into_iter().chain(fields);
            let field = likely_first.find(|field| rest.starts_with(field.key.as_bytes()))?;
            if !self.values[field.slot].is_nan() {
                return None;
            }
            rest = self.value(field, &rest[field.key.len()..])?;
            count += 1;
        }
        let is_given = |field: &Field| field.is_optional || !self.values[field.slot].is_nan();
        fields.iter().all(is_given).then_some(&rest[1..])
    }

    fn value<'a>(&mut self, field: &Field, json: &'a [u8]) -> Option<&'a [u8]> {
        let (value, rest) = match &field.kind {
            Kind::Bool => choice(&["false", "true"], json)?,
            Kind::Enum(values) => choice(values, json)?,
            Kind::Struct(fields) => (0.0, self.object(fields, json)?),
            Kind::Number(kind) => {
                let (given, rest) = number(json)?;
                let checked = kind.checked(given);
                self.is_in_range &= checked.is_some();
                (checked.unwrap_or(given), rest)
            }
        };
        self.values[field.slot] = value;
        (value.abs() < NUMBER_LIMIT).then_some(rest)
    }
}

fn choice<'a>(values: &[impl AsRef<[u8]>], json: &'a [u8]) -> Option<(f64, &'a [u8])> {
    let mut values = values.iter().enumerate();
    values.find_map(|(position, value)| Some((position as f64, json.strip_prefix(value.as_ref())?)))
}

fn number(json: &[u8]) -> Option<(f64, &[u8])> {
    let after_digits = |at: usize| {
        let count = json[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        (count > 0).then_some(at + count)
    };
    let first = usize::from(json.starts_with(b"-"));
    let mut end = match json.get(first)? {
        b'0' => first + 1,
        _ => after_digits(first)?,
    };
    if json.get(end) == Some(&b'.') {
        end = after_digits(end + 1)?;
    }
    let leading = json[..end].iter().take_while(|byte| matches!(byte, b'-' | b'0' | b'.'));
    if end - leading.count() > DIGITS_MAX {
        return None;
    }
    if matches!(json.get(end), Some(b'e' | b'E')) {
        end = after_digits(end + 1 + usize::from(matches!(json.get(end + 1), Some(b'+' | b'-'))))?;
    }
    let (text, rest) = json.split_at(end);
    Some((str::from_utf8(text).ok()?.parse().ok()?, rest))
}
