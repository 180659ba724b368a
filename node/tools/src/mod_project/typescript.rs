//! Generates the source files of a new mod in TypeScript.

use rookery_state::schema::{FieldKind, KeyKind};
use serde_json::{Value, json};

use super::schemas::{Attribute, Declared, Definition, Kind, Members, Named, Schemas};
use super::{Files, ModProject, filled, lines};

pub(super) fn files(project: &ModProject<'_>) -> Files {
    let schemas = &project.schemas;
    let maps: Vec<(String, &Declared)> = (schemas.maps_by_seat().into_iter())
        .map(|(way, row)| (way.iter().map(|(members, at)| access(&members[*at].0)).collect(), row))
        .collect();
    let each_map = |line: &dyn Fn(&str) -> String| lines(maps.iter().map(|(map, _)| line(map)));
    let joins = (maps.iter()).map(|(map, row)| format!("this.state{map}.set(player.seat, {});", new_row(schemas, row)));
    let rows = maps.iter().filter_map(|(_, row)| struct_of(schemas, row));
    let mut imports: Vec<&str> = rows.map(|(name, _)| name).chain(["State"]).collect();
    imports.extend(schemas.inputs.is_some().then_some("Inputs"));
    imports.sort_unstable();
    let statics = [
        project.is_synced().then_some("static schema = State;"),
        schemas.inputs.is_some().then_some("static inputs = Inputs;"),
    ];
    let tick =
        "\ntick(ctx: Context<Types>, elapsedMs: number): void {\n  // Your rules for what happens as time passes.\n}";
    let examples = lines(schemas.examples().into_iter().map(|input| input + ","));
    let input_test = filled(include_str!("texts/inputs.test.ts.txt"), &[("EXAMPLES", &examples)]);
    let values = [
        ("DESCRIPTION", project.description()),
        ("IMPORTS", imports.join(", ")),
        ("MANIFEST", lines(manifest(project))),
        ("STATICS", lines(statics.into_iter().flatten().map(str::to_owned))),
        ("JOIN", lines(joins)),
        ("LEAVE", each_map(&|map| format!("this.state{map}.delete(seat);"))),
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
            "JOINED",
            each_map(&|map| format!("assertEqual([...host.game.state{map}.keys()], [ana]);")),
        ),
        (
            "LEFT",
            each_map(&|map| format!("assertEqual(host.game.state{map}.size, 0);")),
        ),
        (
            "INPUTS",
            schemas.inputs.as_ref().map_or("", |_| input_test.trim_end()).into(),
        ),
    ];
    let values = values.each_ref().map(|(name, value)| (*name, value.as_str()));
    vec![
        ("match.ts", filled(include_str!("texts/match.ts.txt"), &values)),
        (
            "match.test.ts",
            filled(include_str!("texts/match.test.ts.txt"), &values),
        ),
        ("schema.ts", schema(project)),
    ]
}

fn manifest(project: &ModProject<'_>) -> Vec<String> {
    let mut fields = vec![
        ("name", json!(project.name).to_string()),
        ("title", json!(project.title()).to_string()),
        ("author", json!(project.modding.modder).to_string()),
        ("description", json!(project.description()).to_string()),
    ];
    fields.extend(project.is_binary().then(|| ("codec", "\"binary\"".into())));
    fields.extend((project.tick_hz() > 0).then(|| ("tickHz", project.tick_hz().to_string())));
    fields.extend(project.pace.as_ref().map(|(hz, except)| match &except[..] {
        [] if *hz == project.tick_hz() => ("pace", "true".into()),
        except => ("pace", format!("{{ hz: {hz}, except: {} }}", json!(except))),
    }));
    if let Some(base) = project.base() {
        fields.push(("minPlayers", base.min_players.to_string()));
        fields.push(("maxPlayers", base.max_players.to_string()));
        fields.extend((base.max_spectators > 0).then(|| ("maxSpectators", base.max_spectators.to_string())));
        fields.extend(base.comes_back().then(|| ("comeBack", "true".into())));
    }
    fields
        .into_iter()
        .map(|(name, value)| format!("{name}: {value},"))
        .collect()
}

fn message(project: &ModProject<'_>) -> String {
    let Some(inputs) = &project.schemas.inputs else {
        return "// Your rules for an input. The game declares no schema of them, so check what has come.".into();
    };
    let rule = match project.base() {
        Some(_) => "// Your rules for this input of the seat `from`.",
        None => "const player = this.state.players.get(from);\n    if (player) player.score += input.points;",
    };
    let cases: String = (inputs.iter())
        .map(|(tag, _)| format!("  case {tag}: {{\n    {rule}\n    break;\n  }}\n"))
        .collect();
    format!("switch (input.type) {{\n{cases}}}")
}

/// Generates the TypeScript expression for a new row. It spells out each plain value, so that the modder sees the initial values.
fn new_row(schemas: &Schemas, row: &Declared) -> String {
    let Some((name, members)) = struct_of(schemas, row) else {
        return zero(schemas, row).unwrap_or_else(|| match row.kind {
            _ if row.is_optional => "undefined".into(),
            Kind::Scalar(_) => "new Uint8Array()".into(),
            Kind::Set(_) => "new Set()".into(),
            Kind::Map(..) | Kind::Viewers => "new Map()".into(),
            Kind::List(_) | Kind::Named(_) => "[]".into(),
        });
    };
    let values = members
        .iter()
        .filter_map(|(name, member)| match (name.as_str(), &member.kind) {
            ("name", Kind::Scalar(FieldKind::Text)) => Some("name: player.name".into()),
            _ => Some(format!("{}: {}", key(name), zero(schemas, member)?)),
        });
    let values: String = values.map(|value: String| format!("  {value},\n")).collect();
    format!("{name}.create({{\n{values}}})")
}

fn zero(schemas: &Schemas, of: &Declared) -> Option<String> {
    match &of.kind {
        _ if of.is_optional => None,
        Kind::Scalar(FieldKind::Bytes) | Kind::List(_) | Kind::Map(..) | Kind::Set(_) | Kind::Viewers => None,
        Kind::Scalar(FieldKind::Bool) => Some("false".into()),
        Kind::Scalar(FieldKind::Text) => Some("\"\"".into()),
        Kind::Scalar(_) => Some("0".into()),
        Kind::Named(at) => match &schemas.named[*at].definition {
            Definition::Enum(values) => Some(json!(values[0]).to_string()),
            Definition::Struct(_) => None,
        },
    }
}

fn struct_of<'a>(schemas: &'a Schemas, row: &Declared) -> Option<(&'a str, &'a Members)> {
    let Kind::Named(at) = row.kind else { return None };
    match &schemas.named[at].definition {
        Definition::Struct(members) => Some((&schemas.named[at].name, members)),
        Definition::Enum(_) => None,
    }
}

fn schema(project: &ModProject<'_>) -> String {
    let schemas = &project.schemas;
    let define = |Named {
                      name,
                      definition,
                      is_in_state,
                      ..
                  }: &Named| {
        let made = match definition {
            Definition::Enum(values) => {
                let values: Vec<String> = values.iter().map(|value| json!(value).to_string()).collect();
                format!("t.enum({})", values.join(", "))
            }
            Definition::Struct(members) => structure(schemas, members, is_in_state.then_some(name == "State")),
        };
        format!("\nexport const {name} = {made};\nexport type {name} = Infer<typeof {name}>;")
    };
    let inputs = match &schemas.inputs {
        Some(inputs) => {
            let variants = inputs.iter().map(|(tag, members)| {
                let tag = if let Value::String(name) = tag {
                    key(name)
                } else {
                    format!("[{tag}]")
                };
                format!(
                    "  {tag}: {},\n",
                    structure(schemas, members, None).replace('\n', "\n  ")
                )
            });
            let variants: String = variants.collect();
            format!(
                "/** The match gets only the inputs that fit. */\nexport const Inputs = t.tagged({{\n{variants}}});\n\
                 export type Input = Infer<typeof Inputs>;"
            )
        }
        None if project.is_binary() => "export type Input = Uint8Array;".into(),
        None => "export type Input = unknown;".into(),
    };
    let types = lines(schemas.named.iter().map(define));
    filled(
        include_str!("texts/schema.ts.txt"),
        &[("TYPES", &types), ("INPUTS", &inputs)],
    )
}

/// Generates the TypeScript schema of a struct. `is_at_top` is whether the struct is the root type `State`. It is `None` for part of an
/// input, which has no tables to comment on.
fn structure(schemas: &Schemas, members: &Members, is_at_top: Option<bool>) -> String {
    let member = |(name, member): &(String, Declared)| {
        let comment = is_at_top.and_then(|is_at_top| member.comment(is_at_top));
        let comment = comment
            .map(|comment| format!("  /** {comment} */\n"))
            .unwrap_or_default();
        format!("{comment}  {}: {},\n", key(name), written(schemas, member))
    };
    match members.iter().map(member).collect::<String>() {
        members if members.is_empty() => "t.struct({})".into(),
        members => format!("t.struct({{\n{members}}})"),
    }
}

fn written(schemas: &Schemas, of: &Declared) -> String {
    let mut text = match &of.kind {
        Kind::Scalar(FieldKind::Bool) => "t.bool()".into(),
        Kind::Scalar(FieldKind::Int) => "t.int()".into(),
        Kind::Scalar(FieldKind::Fixed { scale }) => format!("t.fixed({})", step_of(*scale)),
        Kind::Scalar(FieldKind::Angle { bits }) => format!("t.angle({bits})"),
        Kind::Scalar(FieldKind::Float) => "t.float()".into(),
        Kind::Scalar(FieldKind::Double) => "t.double()".into(),
        Kind::Scalar(FieldKind::Text | FieldKind::Enum { .. }) => "t.text()".into(),
        Kind::Scalar(FieldKind::Bytes) => "t.bytes()".into(),
        Kind::Named(at) => schemas.named[*at].name.clone(),
        Kind::List(item) => format!("t.list({})", written(schemas, item)),
        Kind::Map(KeyKind::Seat, row) => format!("t.bySeat({})", written(schemas, row)),
        Kind::Map(KeyKind::Text, row) => format!("t.map({})", written(schemas, row)),
        Kind::Map(_, row) => format!("t.map(t.int(), {})", written(schemas, row)),
        Kind::Set(KeyKind::Text) => "t.set(t.text())".into(),
        Kind::Set(_) => "t.set(t.int())".into(),
        Kind::Viewers => "t.viewers()".into(),
    };
    for attribute in &of.attributes {
        text += &match attribute {
            Attribute::Smooth { jump: Some(jump) } => format!(".smooth({{ jump: {jump} }})"),
            Attribute::Smooth { jump: None } => ".smooth()".into(),
            Attribute::Min(min) => format!(".min({min})"),
            Attribute::Max(max) => format!(".max({max})"),
            Attribute::Rounded => ".rounded()".into(),
            Attribute::Seen(rule, Some(field)) => format!(".{rule}({})", json!(field)),
            Attribute::Seen(rule, None) => format!(".{rule}()"),
            Attribute::Near { x, y, radius, max } => {
                let max = max.map(|max| format!(", max: {max}")).unwrap_or_default();
                format!(".near({}, {}, {{ radius: {radius}{max} }})", json!(x), json!(y))
            }
            Attribute::History(ms) => format!(".history({ms})"),
        };
    }
    if of.is_optional {
        format!("t.optional({text})")
    } else {
        text
    }
}

/// The argument from which `t.fixed` computes this scale again.
fn step_of(scale: f64) -> String {
    match scale.fract() == 0.0 {
        true => format!("1 / {scale}"),
        false => (1.0 / scale).to_string(),
    }
}

fn is_plain(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

fn key(name: &str) -> String {
    if is_plain(name) {
        name.into()
    } else {
        json!(name).to_string()
    }
}

fn access(name: &str) -> String {
    if is_plain(name) {
        format!(".{name}")
    } else {
        format!("[{}]", json!(name))
    }
}
