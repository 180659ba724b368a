//! Types of synced state in Rust, for `Match::sync` of `rookery-client`. They need serde and nothing else.

use std::collections::BTreeSet;

use rookery_state::schema::{FieldKind, KeyKind};

use super::{Definition, Type, identifier, pascal_case, spelled, unique, words};

const DERIVED: &str = "Debug, Clone, Default, PartialEq, serde::Serialize, serde::Deserialize";

const KEYWORDS: &str = "abstract as async await become box break const continue crate do dyn else enum extern false final fn for gen if impl in \
    let loop macro match mod move mut override priv pub ref return self Self static struct super trait true try type typeof unsafe unsized use \
    virtual where while yield";

pub(super) fn source(named: &[(String, Definition)]) -> String {
    let define = |(name, definition): &(String, Definition)| match definition {
        Definition::Struct(fields) => {
            let names: Vec<String> = fields.iter().map(|(name, _)| name.clone()).collect();
            let fields = field_names(&names).into_iter().zip(fields);
            let fields = fields.map(|((name, rename), (_, of))| format!("{rename}    pub {name}: {},\n", written(of)));
            let fields: String = fields.collect();
            format!("\n#[derive({DERIVED})]\n#[serde(default)]\npub struct {name} {{\n{fields}}}\n")
        }
        Definition::Enum(values) => {
            let variants = variant_names(values).into_iter();
            let variants: String = variants
                .map(|(name, rename)| format!("{rename}    {name},\n"))
                .collect();
            format!("\n#[derive({DERIVED}, Copy, Eq)]\npub enum {name} {{\n    #[default]\n{variants}}}\n")
        }
    };
    named.iter().map(define).collect()
}

/// Returns each field's Rust name, and the attribute line that renames it to the schema's name, if one is needed.
pub(crate) fn field_names(names: &[String]) -> Vec<(String, String)> {
    member_names(names, |name| identifier(&snake_case(name), "field_"), "_")
}

/// Returns each variant's name in Rust, and its attribute as [`field_names`] does.
pub(crate) fn variant_names(values: &[String]) -> Vec<(String, String)> {
    member_names(values, |value| identifier(&pascal_case(value), "Value"), "Value")
}

fn member_names(names: &[String], in_rust: fn(&str) -> String, keyword_suffix: &str) -> Vec<(String, String)> {
    let mut taken: BTreeSet<String> = KEYWORDS.split(' ').map(str::to_owned).collect();
    let member = |name: &String| {
        let wanted = in_rust(&spelled(name, names));
        let is_keyword = KEYWORDS.split(' ').any(|keyword| keyword == wanted);
        let own = unique(&mut taken, &(wanted + if is_keyword { keyword_suffix } else { "" }));
        let rename = (own != *name).then(|| format!("    #[serde(rename = {name:?})]\n"));
        (own, rename.unwrap_or_default())
    };
    names.iter().map(member).collect()
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    for word in words(name) {
        let mut is_after_lower = !snake.is_empty();
        for (index, c) in word.char_indices() {
            if is_after_lower && (index == 0 || c.is_ascii_uppercase()) {
                snake.push('_');
            }
            snake.extend(c.to_lowercase());
            is_after_lower = !c.is_ascii_uppercase();
        }
    }
    snake
}

fn written(of: &Type) -> String {
    let map = |key: &str, row: &Type| format!("std::collections::BTreeMap<{key}, {}>", written(row));
    match of {
        Type::Scalar(FieldKind::Bool) => "bool".into(),
        Type::Scalar(FieldKind::Int) => "i32".into(),
        Type::Scalar(FieldKind::Float) => "f32".into(),
        Type::Scalar(FieldKind::Text) => "String".into(),
        Type::Scalar(FieldKind::Bytes) => "Vec<u8>".into(),
        Type::Scalar(_) => "f64".into(),
        Type::Named(name) => name.clone(),
        Type::Optional(_) | Type::Child(_) => format!("Option<{}>", written(of.present())),
        Type::List(item) => format!("Vec<{}>", written(item)),
        Type::Map(KeyKind::Text, row) | Type::Set(KeyKind::Text, row) => map("String", row),
        // As `Match::seat` returns it.
        Type::Map(KeyKind::Seat, row) | Type::Set(KeyKind::Seat, row) => map("u64", row),
        Type::Map(_, row) | Type::Set(_, row) => map("i32", row),
    }
}
