//! Generates the source files of a new mod in Rust. Fields and variants get their schema names through serde's `rename`, which both of the
//! SDK's derive macros follow.

use std::collections::BTreeSet;

use rookery_state::schema::{FieldKind, KeyKind};
use serde_json::Value;

use super::schemas::{Attribute, Declared, Definition, Kind, Members, Named, Schemas};
use super::{Files, ModProject, filled, lines};
use crate::state_types::names::unique;
use crate::state_types::rust::{field_names, variant_names};

pub(super) fn files(project: &ModProject<'_>) -> Files {
    let schemas = &project.schemas;
    let access = |(members, at): &(&Members, usize)| format!(".{}", names_of(members)[*at].0);
    let maps: Vec<(String, &Declared)> = (schemas.maps_by_seat().into_iter())
        .map(|(way, row)| (way.iter().map(access).collect(), row))
        .collect();
    let each_map = |line: &dyn Fn(&str) -> String| lines(maps.iter().map(|(map, _)| line(map)));
    let joins = (maps.iter()).map(|(map, row)| {
        format!(
            "let row = {};\nself.state{map}.insert(player.seat, row);",
            new_row(schemas, row)
        )
    });
    let tick = "\nfn tick(&mut self, _ctx: &mut Context, _elapsed_ms: u32) {\n    // Your rules for what happens as time passes.\n}";
    let examples = schemas
        .examples()
        .into_iter()
        .map(|input| match input.contains("\"#") || !input.is_ascii() {
            true => format!("{input:?},"),
            false => format!("r#\"{input}\"#,"),
        });
    let input_test = filled(include_str!("texts/inputs.rs.txt"), &[("EXAMPLES", &lines(examples))]);
    let values = [
        ("DESCRIPTION", project.description()),
        ("CODEC", if project.is_binary() { "binary" } else { "json" }.into()),
        ("MANIFEST", lines(manifest(project))),
        ("JOIN", lines(joins)),
        ("SEAT", if maps.is_empty() { "_seat" } else { "seat" }.into()),
        ("LEAVE", each_map(&|map| format!("self.state{map}.remove(&seat);"))),
        ("MESSAGE", message(project)),
        (
            "TICK",
            if project.tick_hz() > 0 {
                tick.into()
            } else {
                String::new()
            },
        ),
        (
            "SYNCED",
            if project.is_synced() { ", state = state" } else { "" }.into(),
        ),
        (
            "JOINED",
            each_map(&|map| format!("assert!(host.game().state{map}.contains_key(&ana));")),
        ),
        (
            "LEFT",
            each_map(&|map| format!("assert!(host.game().state{map}.is_empty());")),
        ),
        (
            "INPUTS",
            schemas.inputs.as_ref().map_or("", |_| input_test.trim_end()).into(),
        ),
    ];
    let values = values.each_ref().map(|(name, value)| (*name, value.as_str()));
    vec![
        ("src/lib.rs", filled(include_str!("texts/lib.rs.txt"), &values)),
        ("src/tests.rs", filled(include_str!("texts/tests.rs.txt"), &values)),
        ("src/schema.rs", schema(schemas)),
    ]
}

fn manifest(project: &ModProject<'_>) -> Vec<String> {
    let mut calls = vec![
        format!(".title({:?})", project.title()),
        format!(".author({:?})", project.modding.modder),
        format!(".description({:?})", project.description()),
    ];
    calls.extend((project.tick_hz() > 0).then(|| format!(".tick_hz({})", project.tick_hz())));
    calls.extend((project.pace.as_ref()).map(|(hz, except)| format!(".pace({hz}, &{except:?})")));
    if let Some(base) = project.base() {
        calls.push(format!(".players({}..={})", base.min_players, base.max_players));
        calls.extend((base.max_spectators > 0).then(|| format!(".spectators({})", base.max_spectators)));
        calls.extend(base.comes_back().then(|| ".come_back()".into()));
    }
    calls.extend(project.schemas.inputs.is_some().then(|| ".inputs::<Input>()".into()));
    calls
}

fn message(project: &ModProject<'_>) -> String {
    let Some(inputs) = &project.schemas.inputs else {
        return "fn message(&mut self, _ctx: &mut Context, _from: Seat, _input: Payload) {\n    \
                // Your rules for an input. The game declares no schema of them, so check what has come.\n}"
            .into();
    };
    let arm = |((_, members), (variant, _)): (&(Value, Members), (String, String))| match project.base() {
        Some(_) => {
            let fields = if members.is_empty() { "" } else { " { .. }" };
            format!("Input::{variant}{fields} => {{\n    // Your rules for this input of the seat `from`.\n}}")
        }
        None => "Input::Score { points } => {\n    if let Some(player) = self.state.players.get_mut(&from) {\n        \
                 player.score = player.score.saturating_add(points);\n    }\n}"
            .into(),
    };
    let arms = lines(inputs.iter().zip(tags_of(inputs)).map(arm));
    filled(include_str!("texts/message.rs.txt"), &[("ARMS", &arms)])
        .trim_end()
        .into()
}

/// Generates the Rust expression for a new row. It spells out each field, so that the modder sees the initial values.
fn new_row(schemas: &Schemas, row: &Declared) -> String {
    let (Kind::Named(at), false, false) = (&row.kind, row.is_optional, has_rule(row)) else {
        return "Default::default()".into();
    };
    let Named {
        name,
        definition: Definition::Struct(members),
        ..
    } = &schemas.named[*at]
    else {
        return "Default::default()".into();
    };
    let field = |((name, member), (own, _)): (&(String, Declared), (String, String))| {
        let value = match &member.kind {
            _ if member.is_optional => "None",
            Kind::Scalar(FieldKind::Text) if name == "name" => "player.name.clone()",
            Kind::Scalar(FieldKind::Bool) => "false",
            Kind::Scalar(FieldKind::Int) => "0",
            Kind::Scalar(FieldKind::Fixed { .. } | FieldKind::Angle { .. } | FieldKind::Float | FieldKind::Double) => {
                "0.0"
            }
            Kind::Scalar(_) | Kind::Named(_) | Kind::List(_) | Kind::Map(..) | Kind::Set(_) | Kind::Viewers => {
                "Default::default()"
            }
        };
        format!("    {own}: {value},\n")
    };
    format!(
        "{name} {{\n{}}}",
        members.iter().zip(names_of(members)).map(field).collect::<String>()
    )
}

fn schema(schemas: &Schemas) -> String {
    let mut writer = Writer {
        schemas,
        taken: schemas.taken.clone(),
        wrappers: Vec::new(),
    };
    let mut types: Vec<String> = schemas.named.iter().map(|named| writer.define(named)).collect();
    if let Some(inputs) = &schemas.inputs {
        let variant = |((_, members), (variant, rename)): (&(Value, Members), (String, String))| match writer
            .fields(members, None, "")
        {
            fields if fields.is_empty() => format!("{rename}    {variant},\n"),
            fields => format!("{rename}    {variant} {{\n    {}}},\n", fields.replace('\n', "\n    ")),
        };
        let variants: String = inputs.iter().zip(tags_of(inputs)).map(variant).collect();
        types.push(format!(
            "\n/// The match gets only the inputs that fit.\n#[derive(Debug, Clone, Input, Serialize)]\n#[serde(tag = \"type\")]\n\
             pub enum Input {{\n{variants}}}"
        ));
    }
    let types = lines(types.into_iter().chain(writer.wrappers));
    let uses = if types.contains("BTreeMap<") {
        "use std::collections::BTreeMap;\n"
    } else {
        ""
    };
    filled(
        include_str!("texts/schema.rs.txt"),
        &[("USES", uses), ("TYPES", &types)],
    )
}

struct Writer<'a> {
    schemas: &'a Schemas,
    taken: BTreeSet<String>,
    /// The generated wrapper structs for rows with their own visibility rule, since a rule can only be attached to a field.
    wrappers: Vec<String>,
}

impl Writer<'_> {
    fn define(&mut self, named: &Named) -> String {
        let Named {
            name,
            definition,
            is_in_state,
            is_in_inputs,
        } = named;
        let ours = [is_in_state.then_some("Synced"), is_in_inputs.then_some("Input")];
        let ours = ours.into_iter().flatten().collect::<Vec<_>>().join(", ");
        match definition {
            Definition::Struct(members) => {
                let fields = self.fields(members, is_in_state.then_some(name == "State"), "pub ");
                format!(
                    "\n#[derive(Debug, Clone, Default, {ours}, Serialize, Deserialize)]\n#[serde(default)]\npub struct {name} {{\n{fields}}}"
                )
            }
            Definition::Enum(values) => {
                let variants = variant_names(values)
                    .into_iter()
                    .map(|(variant, rename)| format!("{rename}    {variant},\n"));
                let variants: String = variants.collect();
                format!(
                    "\n#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, {ours}, Serialize, Deserialize)]\n\
                     pub enum {name} {{\n    #[default]\n{variants}}}"
                )
            }
        }
    }

    /// Generates a Rust struct's field declarations. `is_at_top` is whether it is the root type `State`, and `None` within an input.
    fn fields(&mut self, members: &Members, is_at_top: Option<bool>, visibility: &str) -> String {
        let mut fields = String::new();
        for ((_, member), (own, rename)) in members.iter().zip(names_of(members)) {
            let comment = is_at_top.and_then(|is_at_top| member.comment(is_at_top));
            fields.extend(comment.map(|comment| format!("    /// {comment}\n")));
            let mut attributes = Vec::new();
            let written = self.written(member, &mut attributes);
            let derive = if is_at_top.is_some() { "sync" } else { "input" };
            fields.extend((!attributes.is_empty()).then(|| format!("    #[{derive}({})]\n", attributes.join(", "))));
            fields += &format!("{rename}    {visibility}{own}: {written},\n");
        }
        fields
    }

    /// Returns the Rust spelling of a type, and adds the attributes that a field of this type needs to `attributes`.
    fn written(&mut self, of: &Declared, attributes: &mut Vec<String>) -> String {
        let key = |key: &KeyKind| match key {
            KeyKind::Seat => "Seat",
            KeyKind::Text => "String",
            KeyKind::Int | KeyKind::Index | KeyKind::None => "i32",
        };
        let mut with = |attribute: String, of: &str| {
            attributes.push(attribute);
            of.to_owned()
        };
        let text = match &of.kind {
            Kind::Scalar(FieldKind::Bool) => "bool".into(),
            Kind::Scalar(FieldKind::Int) => "i32".into(),
            Kind::Scalar(FieldKind::Fixed { scale }) => with(format!("fixed = {}", number(*scale)), "f64"),
            Kind::Scalar(FieldKind::Angle { bits }) => with(format!("angle = {bits}"), "f64"),
            Kind::Scalar(FieldKind::Float) => "f32".into(),
            Kind::Scalar(FieldKind::Double) => "f64".into(),
            Kind::Scalar(FieldKind::Text | FieldKind::Enum { .. }) => "String".into(),
            Kind::Scalar(FieldKind::Bytes) => with("bytes".into(), "Vec<u8>"),
            Kind::Named(at) => self.schemas.named[*at].name.clone(),
            Kind::List(item) => format!("Vec<{}>", self.row(item, attributes)),
            Kind::Map(kind, row) => format!("BTreeMap<{}, {}>", key(kind), self.row(row, attributes)),
            Kind::Set(kind) => format!("BTreeMap<{}, rookery_sdk::synced::Member>", key(kind)),
            Kind::Viewers => "Viewers".into(),
        };
        attributes.extend(of.attributes.iter().map(|attribute| match attribute {
            Attribute::Smooth { jump: Some(jump) } => format!("smooth, jump = {}", number(*jump)),
            Attribute::Smooth { jump: None } => "smooth".into(),
            Attribute::Min(min) => format!("min = {}", number(*min)),
            Attribute::Max(max) => format!("max = {}", number(*max)),
            Attribute::Rounded => "rounded".into(),
            Attribute::Seen(rule, Some(field)) => format!("{rule} = {field:?}"),
            Attribute::Seen(rule, None) => (*rule).into(),
            Attribute::Near { x, y, radius, max } => {
                let max = max.map(|max| format!(", max = {max}")).unwrap_or_default();
                format!("near({x:?}, {y:?}, radius = {}{max})", number(*radius))
            }
            Attribute::History(ms) => format!("history = {ms}"),
        }));
        if of.is_optional {
            format!("Option<{text}>")
        } else {
            text
        }
    }

    fn row(&mut self, row: &Declared, attributes: &mut Vec<String>) -> String {
        if !has_rule(row) {
            return self.written(row, attributes);
        }
        let mut own = Vec::new();
        let inner = self.written(row, &mut own);
        let name = unique(&mut self.taken, "Hidden");
        self.wrappers.push(format!(
            "\n#[derive(Debug, Clone, Default, Synced, Serialize, Deserialize)]\n\
             pub struct {name}(#[sync({})] pub {inner});",
            own.join(", ")
        ));
        name
    }
}

fn has_rule(row: &Declared) -> bool {
    row.attributes
        .iter()
        .any(|attribute| matches!(attribute, Attribute::Seen(..)))
}

/// Formats a number as a Rust literal without a type suffix. A large whole number becomes a float, or it would be taken as an `i32`.
fn number(value: f64) -> String {
    match value.abs() < f64::from(i32::MAX) && value.fract() == 0.0 {
        true => value.to_string(),
        false => format!("{value:?}"),
    }
}

fn names_of(members: &Members) -> Vec<(String, String)> {
    field_names(&members.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>())
}

fn tags_of(inputs: &[(Value, Members)]) -> Vec<(String, String)> {
    let text = |(tag, _): &(Value, Members)| tag.as_str().map_or_else(|| tag.to_string(), str::to_owned);
    variant_names(&inputs.iter().map(text).collect::<Vec<_>>())
}
