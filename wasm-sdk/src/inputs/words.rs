//! Formats values and types for the messages about invalid inputs, with the same wording as wasm-sdk/typescript/sdk/inputs.ts.

use std::fmt::Write;

use serde_json::Value;

use super::shape::{Kind, Shape, Variant};

const TEXT_SHOWN_MAX: usize = 40;

/// Returns a number as JavaScript writes it.
pub(super) fn number(value: f64) -> String {
    match value.abs() {
        0.0 => "0".into(),
        1e21.. => format!("{value:e}").replace('e', "e+"),
        ..1e-6 => format!("{value:e}"),
        _ => value.to_string(),
    }
}

/// Returns a text as JSON.
pub(super) fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// Formats a player's value for the log: short, on one line, and without terminal control characters.
pub(super) fn shown(value: Option<&Value>) -> String {
    match value {
        None => "missing".into(),
        Some(Value::Array(items)) => format!("an array of {}", items.len()),
        Some(Value::Object(entries)) => format!("an object of {} keys", entries.len()),
        Some(Value::String(text)) => shown_text(text),
        Some(value) => value.as_f64().map_or_else(|| value.to_string(), number),
    }
}

pub(super) fn shown_text(text: &str) -> String {
    let mut shown = String::new();
    for sign in quoted(&text.chars().take(TEXT_SHOWN_MAX).collect::<String>()).chars() {
        match sign.escape_debug().len() {
            ..=2 => shown.push(sign),
            _ => shown.extend(sign.escape_unicode()),
        }
    }
    if text.chars().nth(TEXT_SHOWN_MAX).is_some() {
        let _ = write!(shown, "… ({} characters)", text.encode_utf16().count());
    }
    shown
}

pub(super) fn one_of(variants: &[Variant]) -> String {
    let names: Vec<String> = variants.iter().map(|variant| quoted(variant.name)).collect();
    format!("one of {}", names.join(", "))
}

pub(super) fn wanted_number(shape: &Shape) -> String {
    let (least, most) = shape.range();
    let noun = match shape.kind {
        Kind::Int => "a whole number",
        Kind::Double | Kind::Angle(_) if shape.min.or(shape.max).is_none() => return "a finite number".into(),
        _ => "a number",
    };
    format!("{noun} from {} to {}", number(least), number(most))
}
