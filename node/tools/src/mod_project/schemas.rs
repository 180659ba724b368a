//! Converts a base game's state and input schemas back into declarations: named types with their attributes. It does not use the types of
//! `state_types`, which are what clients see, and lack the visibility rules and bounds that a module must declare.

use std::collections::BTreeSet;
use std::f64::consts::TAU;

use anyhow::Context;
use rookery_state::Schema;
use rookery_state::inputs::InputSchema;
use rookery_state::schema::{Field, FieldKind, KeyKind, Rule, Source, TableSchema};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::state_types::names::{identifier, pascal_case, spelled, unique};

/// The type names that a mod project already uses in Rust or TypeScript, and that generated types must avoid.
const TAKEN: &str = "Accepts Array BTreeMap Boolean Box Context Default Deserialize Durability Entry Error Failure Game If Infer Input Inputs \
    LeaveReason Level Manifest Map Match Member Notice Number Object Option Payload Player Refusal Result Role Saved Seat Self Serialize Set \
    Setup Signal State String Synced To Types Uint8Array Vec Viewer Viewers";

#[derive(Debug)]
pub(super) struct Schemas {
    /// The named types, each after the types that it contains. One of them is `State`.
    pub(super) named: Vec<Named>,
    /// The input types, each as its `type` tag and its fields. `None` if the base game declares no inputs.
    pub(super) inputs: Option<Vec<(Value, Members)>>,
    /// The type names that are already in use.
    pub(super) taken: BTreeSet<String>,
}

#[derive(Debug)]
pub(super) struct Named {
    pub(super) name: String,
    pub(super) definition: Definition,
    pub(super) is_in_state: bool,
    pub(super) is_in_inputs: bool,
}

#[derive(Debug, PartialEq)]
pub(super) enum Definition {
    Struct(Members),
    Enum(Vec<String>),
}

pub(super) type Members = Vec<(String, Declared)>;

/// A type, together with the attributes of the field or element that has this type.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Declared {
    pub(super) kind: Kind,
    pub(super) is_optional: bool,
    pub(super) attributes: Vec<Attribute>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Kind {
    /// Any kind of field but an enum.
    Scalar(FieldKind),
    /// A position in [`Schemas::named`].
    Named(usize),
    List(Box<Declared>),
    Map(KeyKind, Box<Declared>),
    Set(KeyKind),
    Viewers,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Attribute {
    Smooth {
        jump: Option<f64>,
    },
    Min(f64),
    Max(f64),
    Rounded,
    /// A visibility rule: `owner` or `group`, and the field that names the owner or group. Without a field, a collection's key decides.
    Seen(&'static str, Option<String>),
    Near {
        x: String,
        y: String,
        radius: f64,
        max: Option<usize>,
    },
    History(u32),
}

/// A field or child table of a schema table, with the part of its path that is not yet resolved into nested structs.
#[derive(Clone, Copy)]
struct Member<'a> {
    path: &'a [String],
    part: Part<'a>,
}

#[derive(Clone, Copy)]
enum Part<'a> {
    Field(&'a Field),
    Table(&'a TableSchema),
}

/// An input type or one of its fields, as read from the input schema. Numbers stay text, as serde_json may parse a float one ULP off.
#[derive(Deserialize, Default)]
#[serde(default)]
struct Sent {
    #[serde(rename = "type")]
    tag: Value,
    name: String,
    kind: String,
    optional: bool,
    values: Vec<Value>,
    fields: Vec<Sent>,
    min: Option<Box<RawValue>>,
    max: Option<Box<RawValue>>,
    scale: Option<Box<RawValue>>,
    unit: Option<Box<RawValue>>,
    round: Option<String>,
}

impl Schemas {
    pub(super) fn of(state: &str, inputs: Option<&str>) -> anyhow::Result<Self> {
        let mut schemas = Self {
            named: Vec::new(),
            inputs: None,
            taken: TAKEN.split_whitespace().map(str::to_owned).collect(),
        };
        let state = Schema::parse(state)?;
        let members = schemas.members(&state, members_of(&state, &state.tables()[0]));
        schemas.named.push(Named {
            name: "State".into(),
            definition: Definition::Struct(members),
            is_in_state: true,
            is_in_inputs: false,
        });
        if let Some(text) = inputs {
            let types: Vec<Sent> = serde_json::from_str(InputSchema::parse(text)?.text()).context("in the inputs")?;
            let types = types
                .iter()
                .map(|sent| (sent.tag.clone(), schemas.sent_fields(&sent.fields)));
            schemas.inputs = Some(types.collect()).filter(|types: &Vec<_>| !types.is_empty());
        }
        Ok(schemas)
    }

    /// Returns each map keyed by seat that is not inside another collection. For each it gives the path from `State`, as pairs of a struct
    /// and a member index, and the map's row type.
    pub(super) fn maps_by_seat(&self) -> Vec<(Vec<(&Members, usize)>, &Declared)> {
        let root = self.named.iter().position(|named| named.name == "State");
        self.maps_in(root.expect("there is a state"), &[])
    }

    fn maps_in<'a>(
        &'a self,
        named: usize,
        way: &[(&'a Members, usize)],
    ) -> Vec<(Vec<(&'a Members, usize)>, &'a Declared)> {
        let Definition::Struct(members) = &self.named[named].definition else {
            return Vec::new();
        };
        let mut maps = Vec::new();
        for (at, (_, member)) in members.iter().enumerate() {
            let way = [way, &[(members, at)]].concat();
            match &member.kind {
                Kind::Map(KeyKind::Seat, row) => maps.push((way, &**row)),
                Kind::Named(inner) if !member.is_optional => maps.extend(self.maps_in(*inner, &way)),
                Kind::Scalar(_) | Kind::Named(_) | Kind::List(_) | Kind::Map(..) | Kind::Set(_) | Kind::Viewers => {}
            }
        }
        maps
    }

    /// Returns a valid example input of each input type, as JSON.
    pub(super) fn examples(&self) -> Vec<String> {
        let example = |(tag, members): &(Value, Members)| {
            let fields: String = self.example_fields(members).map(|field| format!(", {field}")).collect();
            format!(r#"{{ "type": {tag}{fields} }}"#)
        };
        self.inputs.iter().flatten().map(example).collect()
    }

    fn example_fields(&self, members: &Members) -> impl Iterator<Item = String> {
        members
            .iter()
            .filter(|(_, member)| !member.is_optional)
            .map(|(name, member)| {
                let value = match &member.kind {
                    Kind::Named(named) => match &self.named[*named].definition {
                        Definition::Enum(values) => json!(values[0]).to_string(),
                        Definition::Struct(inner) => {
                            format!("{{ {} }}", self.example_fields(inner).collect::<Vec<_>>().join(", "))
                        }
                    },
                    Kind::Scalar(FieldKind::Bool) => "false".into(),
                    kind => {
                        let is_whole = *kind == Kind::Scalar(FieldKind::Int);
                        let within = |value: f64, attribute: &Attribute| match attribute {
                            Attribute::Min(min) => value.max(if is_whole { min.ceil() } else { *min }),
                            Attribute::Max(max) => value.min(if is_whole { max.floor() } else { *max }),
                            _ => value,
                        };
                        member.attributes.iter().fold(0.0, within).to_string()
                    }
                };
                format!("{}: {value}", json!(name))
            })
    }

    fn members(&mut self, schema: &Schema, mut members: Vec<Member<'_>>) -> Members {
        let mut declared = Vec::new();
        while let Some(name) = members.first().and_then(|member| member.path.first()) {
            let within = members.extract_if(.., |member| member.path.first() == Some(name));
            let within = within.map(|Member { path, part }| Member { path: &path[1..], part });
            declared.push((name.clone(), self.declared(schema, within.collect(), name)));
        }
        declared
    }

    /// Builds the declared type of one member of the state. `name` is the member's name, after which any new type is named.
    fn declared(&mut self, schema: &Schema, members: Vec<Member<'_>>, name: &str) -> Declared {
        match members[..] {
            [
                Member {
                    path: [],
                    part: Part::Table(table),
                },
            ] => self.of_table(schema, table, name),
            [
                Member {
                    path: [],
                    part: Part::Field(field),
                },
            ] => Declared {
                kind: match &field.kind {
                    FieldKind::Enum { values } => {
                        self.define(name, Definition::Enum(values.clone()), Schemas::in_state)
                    }
                    kind => Kind::Scalar(kind.clone()),
                },
                is_optional: field.is_optional(),
                attributes: Vec::from_iter(field.is_smooth.then_some(Attribute::Smooth { jump: field.jump })),
            },
            _ => {
                let members = self.members(schema, members);
                self.define(name, Definition::Struct(members), Schemas::in_state).into()
            }
        }
    }

    fn of_table(&mut self, schema: &Schema, table: &TableSchema, name: &str) -> Declared {
        let one = name
            .strip_suffix('s')
            .filter(|one| one.len() > 1 && !one.ends_with(['s', 'u', 'i']));
        let mut row = |name: &str| self.declared(schema, members_of(schema, table), name);
        let mut declared: Declared = match table.key {
            _ if !table.is_sent => return Kind::Viewers.into(),
            key if table.is_set => Kind::Set(key).into(),
            KeyKind::None => row(name),
            KeyKind::Index => Kind::List(row(one.unwrap_or(name)).into()).into(),
            key @ (KeyKind::Int | KeyKind::Seat | KeyKind::Text) => {
                Kind::Map(key, row(one.unwrap_or(name)).into()).into()
            }
        };
        let is_struct =
            matches!(declared.kind, Kind::Named(at) if matches!(self.named[at].definition, Definition::Struct(_)));
        // Without a rule, a struct has a table of its own because it may be missing.
        declared.is_optional |= is_struct && table.rule == Rule::Everyone;
        let path = |table: &TableSchema, field: usize| table.fields[field].path.join(".");
        let decider = |source: &Source| source.field.map(|field| path(&schema.tables()[source.table], field));
        declared.attributes.extend(match &table.rule {
            Rule::Everyone => None,
            Rule::Owner(source) => Some(Attribute::Seen("owner", decider(source))),
            Rule::Group(source) => Some(Attribute::Seen("group", decider(source))),
            Rule::Near(near) => Some(Attribute::Near {
                x: path(table, near.x),
                y: path(table, near.y),
                radius: near.radius,
                max: near.max,
            }),
        });
        let has_history = table.history_ms > 0 && table.fields.iter().any(|field| field.is_smooth);
        declared
            .attributes
            .extend(has_history.then_some(Attribute::History(table.history_ms)));
        declared
    }

    fn sent_fields(&mut self, fields: &[Sent]) -> Members {
        let mut members = Vec::new();
        for field in fields {
            let texts: Option<Vec<String>> = field
                .values
                .iter()
                .map(|value| value.as_str().map(str::to_owned))
                .collect();
            let mut member: Declared = match (field.kind.as_str(), texts) {
                ("bool", _) => Kind::Scalar(FieldKind::Bool).into(),
                ("struct", _) => {
                    let members = self.sent_fields(&field.fields);
                    self.define(&field.name, Definition::Struct(members), Schemas::in_inputs)
                        .into()
                }
                ("enum", Some(texts)) => self
                    .define(&field.name, Definition::Enum(texts), Schemas::in_inputs)
                    .into(),
                // The only other values that the schema allows are integers.
                ("enum", None) => Kind::Scalar(FieldKind::Int).into(),
                _ => sent_number(field),
            };
            member.is_optional = field.optional;
            members.push((field.name.clone(), member));
        }
        members
    }

    /// Adds a named type, and returns a reference to it. Identical enums become one type, so an input's value can be stored in the state.
    fn define(&mut self, name: &str, definition: Definition, mark: fn(&mut Named)) -> Kind {
        let is_same = |named: &Named| matches!(definition, Definition::Enum(_)) && named.definition == definition;
        let at = self.named.iter().position(is_same).unwrap_or_else(|| {
            let name = identifier(&pascal_case(&spelled(name, [])), "Value");
            let name = if self.taken.contains(&name) {
                name + "Data"
            } else {
                name
            };
            self.named.push(Named {
                name: unique(&mut self.taken, &name),
                definition,
                is_in_state: false,
                is_in_inputs: false,
            });
            self.named.len() - 1
        });
        mark(&mut self.named[at]);
        Kind::Named(at)
    }

    fn in_state(named: &mut Named) {
        named.is_in_state = true;
    }

    fn in_inputs(named: &mut Named) {
        named.is_in_inputs = true;
    }
}

impl Declared {
    /// Returns the comment that explains this table to a modder in the generated code. `None` for a plain value.
    pub(super) fn comment(&self, is_at_top: bool) -> Option<String> {
        let rows = match self.kind {
            Kind::Map(KeyKind::Seat, _) if is_at_top => {
                Some("A row for each player, which `join` makes and `leave` removes.")
            }
            Kind::Map(KeyKind::Seat, _) => Some("Rows by seat."),
            Kind::Map(KeyKind::Text, _) => Some("Rows by a text that your rules choose. It begins empty."),
            Kind::Map(..) => Some("Rows by a number that your rules choose. It begins empty."),
            Kind::List(_) => Some("A list that your rules fill. It begins empty."),
            Kind::Set(_) => Some("A set that your rules fill. It begins empty."),
            Kind::Viewers => Some("The groups of each seat, and where it looks from. Clients never get it."),
            Kind::Named(_) if self.is_optional => Some("It is missing until your rules set it."),
            Kind::Named(_) | Kind::Scalar(_) => None,
        };
        let sight = self.attributes.iter().find_map(|attribute| match attribute {
            Attribute::Seen("owner", _) => Some("Only its owner sees it."),
            Attribute::Seen(..) => Some("Only the viewers of its group see it."),
            Attribute::Near { .. } => Some("A player sees only the rows nearby."),
            Attribute::Smooth { .. }
            | Attribute::Min(_)
            | Attribute::Max(_)
            | Attribute::Rounded
            | Attribute::History(_) => None,
        });
        Some(rows.into_iter().chain(sight).collect::<Vec<_>>().join(" ")).filter(|comment| !comment.is_empty())
    }
}

impl From<Kind> for Declared {
    fn from(kind: Kind) -> Self {
        Self {
            kind,
            is_optional: false,
            attributes: Vec::new(),
        }
    }
}

fn members_of<'a>(schema: &'a Schema, table: &'a TableSchema) -> Vec<Member<'a>> {
    let fields = table.fields.iter().map(|field| (&field.path, Part::Field(field)));
    let children = table.children.iter().map(|child| &schema.tables()[*child]);
    let members = fields.chain(children.map(|child| (&child.path, Part::Table(child))));
    members.map(|(path, part)| Member { path, part }).collect()
}

/// Converts a numeric input field into a declaration. It omits the natural bounds of the number's type, which the schema lists.
fn sent_number(field: &Sent) -> Declared {
    let read = |given: &Option<Box<RawValue>>| given.as_ref().and_then(|text| text.get().parse::<f64>().ok());
    let (min, max, scale) = (read(&field.min), read(&field.max), read(&field.scale));
    let bits = (2..=16).find(|bits| read(&field.unit) == Some(TAU) && scale == Some(f64::from(1 << bits)));
    let words = |scale: f64| (Some(f64::from(i32::MIN) / scale), Some(f64::from(i32::MAX) / scale));
    let (kind, own) = match (bits, scale, field.round.as_deref()) {
        _ if field.kind == "int" => (FieldKind::Int, words(1.0)),
        (_, _, Some("float")) => (FieldKind::Float, (None, None)),
        (Some(bits), ..) => (FieldKind::Angle { bits }, (None, None)),
        (None, Some(scale), _) => (FieldKind::Fixed { scale }, words(scale)),
        (None, None, _) => (FieldKind::Double, (None, None)),
    };
    let is_rounded = field.round.is_some() && !matches!(kind, FieldKind::Int | FieldKind::Double);
    let attributes = [
        min.filter(|_| min != own.0).map(Attribute::Min),
        max.filter(|_| max != own.1).map(Attribute::Max),
        is_rounded.then_some(Attribute::Rounded),
    ];
    Declared {
        attributes: attributes.into_iter().flatten().collect(),
        ..Kind::Scalar(kind).into()
    }
}
