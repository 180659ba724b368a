//! Checks whether the web client (page) of a game's module, the base, can play a mod. It only compares schemas, and knows nothing about
//! either module's rules.
//!
//! Clients decode by the schema that the server sends, and look values up by name. So a mod may reorder its fields, add others, and round
//! numbers differently. It may show more than the base and accept more inputs, but never less.

use crate::inputs::{self, InputSchema};
use crate::schema::{self, Field, FieldKind, KeyKind, Rule, Schema, Source, TableSchema};

/// The maximum number of characters of a name that an error message quotes.
const NAME_SHOWN_MAX: usize = 64;

/// Returns the first reason why the base game's web client cannot play the mod, as a message for the mod's author. The arguments are the
/// `extra` of both manifests. Only inputs that can be packed are compared, since a manifest lists no others.
pub fn misfit(base_extra: &[(String, String)], mod_extra: &[(String, String)]) -> Option<String> {
    let both = |key| Some((value(base_extra, key)?, value(mod_extra, key)));
    let of_state = both(schema::MANIFEST_KEY).and_then(|(base, own)| state_misfit(base, own));
    of_state.or_else(|| both(inputs::MANIFEST_KEY).and_then(|(base, own)| inputs_misfit(base, own)))
}

/// Looks up `key` in a manifest's `extra`. If the key is repeated, the last value wins, as on a node.
fn value<'a>(extra: &'a [(String, String)], key: &str) -> Option<&'a str> {
    extra
        .iter()
        .rfind(|(name, _)| name == key)
        .map(|(_, value)| value.trim())
}

fn inputs_misfit(base: &str, own: Option<&str>) -> Option<String> {
    // Nodes pass JSON to a module whose schema they cannot read, so such a base declares nothing.
    let base = InputSchema::parse(base).ok()?;
    match InputSchema::parse(own.unwrap_or("[]")) {
        Ok(own) => own.misfit_of(&base),
        Err(_) => Some("the mod's schema of inputs is not valid".into()),
    }
}

fn state_misfit(base: &str, own: Option<&str>) -> Option<String> {
    let Some(own) = own else {
        return Some("the game has a synced state, but the mod has none".into());
    };
    let (base, own) = match (Schema::parse(base), Schema::parse(own)) {
        (Ok(base), Ok(own)) => (base, own),
        (Err(error), _) => return Some(format!("in the game, {error}")),
        (_, Err(error)) => return Some(error.to_string()),
    };
    let (wanted, given) = (parts_of(&base), parts_of(&own));
    let of_types = wanted.iter().find_map(|part| type_misfit(part, &given));
    of_types.or_else(|| given.iter().find_map(|part| sight_misfit(part, &wanted)))
}

/// One segment of the path by which a client gets from the state's root to a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step<'a> {
    Name(&'a str),
    /// The path segment that stands for any row of a map or list.
    Row,
}

/// A table or a field that clients get.
struct Part<'a> {
    schema: &'a Schema,
    place: Vec<Step<'a>>,
    what: What<'a>,
}

#[derive(Clone, Copy)]
enum What<'a> {
    Value(&'a Field),
    Collection(&'a TableSchema),
    /// A table without keys. Clients see it as a struct, which may be missing.
    Single(&'a TableSchema),
}

fn parts_of(schema: &Schema) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    for table in schema.tables().iter().filter(|table| table.is_sent) {
        let mut add = |place, what| parts.push(Part { schema, place, what });
        match table.key {
            KeyKind::None if table.parent.is_none() => {}
            KeyKind::None => add(place_of(schema, table), What::Single(table)),
            KeyKind::Index | KeyKind::Int | KeyKind::Seat | KeyKind::Text => {
                add(place_of(schema, table), What::Collection(table));
            }
        }
        for field in &table.fields {
            add(within(schema, table, &field.path), What::Value(field));
        }
    }
    parts
}

fn place_of<'a>(schema: &'a Schema, table: &'a TableSchema) -> Vec<Step<'a>> {
    let parent = table.parent.map(|parent| &schema.tables()[parent]);
    parent.map_or_else(Vec::new, |parent| within(schema, parent, &table.path))
}

/// Returns the full path from the state's root to `path` within the rows of `table`.
fn within<'a>(schema: &'a Schema, table: &'a TableSchema, path: &'a [String]) -> Vec<Step<'a>> {
    let mut place = place_of(schema, table);
    place.extend((table.key != KeyKind::None).then_some(Step::Row));
    place.extend(path.iter().map(|name| Step::Name(name)));
    place
}

fn type_misfit(wanted: &Part<'_>, given: &[Part<'_>]) -> Option<String> {
    let is_data = |part: &&Part<'_>| !matches!(part.what, What::Single(_));
    let wanted = Some(wanted).filter(is_data)?;
    let (name, kind) = (name_of(&wanted.place), type_of(wanted.what));
    let Some(own) = given.iter().filter(is_data).find(|own| own.place == wanted.place) else {
        let is_struct = given.iter().any(|own| own.place.starts_with(&wanted.place));
        let found = if is_struct { "a struct" } else { "missing" };
        return Some(format!("{name} is {kind} in the game, but {found} in the mod"));
    };
    let fits = match (wanted.what, own.what) {
        (What::Value(wanted), What::Value(own)) => {
            if let (FieldKind::Enum { values: known }, FieldKind::Enum { values }) = (&wanted.kind, &own.kind)
                && let Some(unknown) = values.iter().find(|value| !known.contains(value))
            {
                let unknown = shown(unknown);
                return Some(format!(
                    "{name} is an enum without \"{unknown}\" in the game, but has it in the mod"
                ));
            }
            reads_as(&own.kind, &wanted.kind)
                && own.is_smooth == wanted.is_smooth
                && (wanted.is_optional() || !own.is_optional())
        }
        (What::Collection(wanted), What::Collection(own)) => {
            own.is_set == wanted.is_set
                && (own.key == wanted.key || (own.key, wanted.key) == (KeyKind::Seat, KeyKind::Int))
        }
        (What::Value(_) | What::Collection(_) | What::Single(_), _) => false,
    };
    (!fits).then(|| format!("{name} is {kind} in the game, but {} in the mod", type_of(own.what)))
}

/// Whether every value of the mod's type `own` is valid for a client that expects the type `wanted`.
fn reads_as(own: &FieldKind, wanted: &FieldKind) -> bool {
    use FieldKind::{Angle, Bool, Bytes, Double, Enum, Fixed, Float, Int, Text};
    match wanted {
        Bool | Int | Bytes => own == wanted,
        Fixed { .. } | Float | Double => matches!(own, Int | Fixed { .. } | Float | Double),
        Angle { .. } => matches!(own, Angle { .. }),
        Enum { .. } => matches!(own, Enum { .. }),
        Text => matches!(own, Text | Enum { .. }),
    }
}

/// Returns an error message if the mod's table `own` can hide something that the base game always shows.
fn sight_misfit(own: &Part<'_>, wanted: &[Part<'_>]) -> Option<String> {
    let (What::Collection(table) | What::Single(table)) = own.what else {
        return None;
    };
    // A plain value is in a table of its own only for its rule, or to be synced by hand.
    let is_plain = matches!(&table.fields[..], [field] if field.path.is_empty());
    let is_whole = table.rule == Rule::Everyone && (table.key != KeyKind::None || is_plain);
    if is_whole || !wanted.iter().any(|part| part.place.starts_with(&own.place)) {
        return None;
    }
    let sight = sight_of(own.schema, table);
    let sights: Vec<String> = (wanted.iter().filter(|part| part.place == own.place))
        .filter_map(|part| match part.what {
            What::Collection(table) | What::Single(table) => Some(sight_of(part.schema, table)),
            What::Value(_) => None,
        })
        .collect();
    let name = name_of(&own.place);
    if table.rule == Rule::Everyone {
        return (sights.is_empty()).then(|| format!("{name} is always there in the game, but optional in the mod"));
    }
    let usual = sights.first().map_or("everyone", String::as_str);
    (!sights.contains(&sight)).then(|| format!("{name} is seen by {usual} in the game, but by {sight} in the mod"))
}

/// Describes a table's visibility rule in words. The view distance is left out, because a mod may choose its own.
fn sight_of(schema: &Schema, table: &TableSchema) -> String {
    let named = |source: &Source| {
        let table = &schema.tables()[source.table];
        match source.field {
            Some(field) => name_of(&within(schema, table, &table.fields[field].path)),
            None => format!("the key of {}", name_of(&place_of(schema, table))),
        }
    };
    match &table.rule {
        Rule::Everyone => "everyone".into(),
        Rule::Owner(source) => format!("the seat in {}", named(source)),
        Rule::Group(source) => format!("the group in {}", named(source)),
        Rule::Near(_) => "the seats nearby".into(),
    }
}

fn type_of(what: What<'_>) -> String {
    let field = match what {
        What::Value(field) => field,
        What::Collection(table) | What::Single(table) => {
            let noun = if table.is_set { "a set of" } else { "a map by" };
            return match table.key {
                KeyKind::None => "a struct".into(),
                KeyKind::Index => "a list".into(),
                KeyKind::Int => format!("{noun} int"),
                KeyKind::Seat => format!("{noun} seat"),
                KeyKind::Text => format!("{noun} text"),
            };
        }
    };
    let kind = match field.kind {
        FieldKind::Bool => "bool",
        FieldKind::Int => "int",
        FieldKind::Enum { .. } => "enum",
        FieldKind::Fixed { .. } => "fixed",
        FieldKind::Angle { .. } => "angle",
        FieldKind::Float => "float",
        FieldKind::Double => "double",
        FieldKind::Text => "text",
        FieldKind::Bytes => "bytes",
    };
    match (field.is_optional(), field.is_smooth) {
        (true, _) => format!("optional {kind}"),
        (_, true) => format!("smooth {kind}"),
        _ => kind.into(),
    }
}

fn name_of(place: &[Step<'_>]) -> String {
    let steps = place.iter().map(|step| match step {
        Step::Name(name) => format!(".{}", shown(name)),
        Step::Row => "[]".into(),
    });
    format!("`state{}`", steps.collect::<String>())
}

/// Makes an author-supplied name safe to print: truncates it and escapes terminal control characters.
pub(crate) fn shown(name: &str) -> String {
    let mut shown: String = name.chars().take(NAME_SHOWN_MAX).flat_map(char::escape_debug).collect();
    shown.extend(name.chars().nth(NAME_SHOWN_MAX).map(|_| '…'));
    shown
}
