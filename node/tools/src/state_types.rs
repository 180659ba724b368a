//! Generates the types of a module's synced state as source code, for clients that cannot import the module's own. This file turns a
//! schema's tables back into a tree of named types; each language has a file that writes them.
//!
//! Invariant: the code is valid whatever the schema's names are. Names of types and members are made of letters and digits (`names.rs`),
//! and all other text stands in escaped literals.

mod csharp;
mod gdscript;
pub(crate) mod names;
pub(crate) mod rust;
mod typescript;

use std::collections::BTreeSet;

use rookery_runtime::wasm::Manifest;
use rookery_state::Schema;
use rookery_state::inputs::{self, InputSchema};
use rookery_state::schema::{FieldKind, KeyKind, MANIFEST_KEY};

pub use csharp::{BadNamespace, Namespace};
pub use gdscript::{BadClassName, ClassName};
use names::{identifier, pascal_case, spelled, unique, words};

/// The comment at the top of each generated file. `godot.rs` uses it to recognize files that earlier versions generated.
pub(crate) const HEAD: &str =
    "The synced state of a Rookery module. `rookery sdk` writes this file anew: do not edit it.";

/// The comment that follows `HEAD` in the languages whose inputs get no types.
const NO_INPUTS: &str =
    "Inputs get no types in this language: send each as an object with its name in `type`, as the module declares it.";

/// A language in which types are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Language {
    #[value(alias = "typescript")]
    Ts,
    #[value(alias = "rs")]
    Rust,
    #[value(aliases = ["cs", "c#"])]
    Csharp,
    #[value(aliases = ["gd", "godot"])]
    Gdscript,
}

impl Language {
    pub fn extension(self) -> &'static str {
        match self {
            Self::Ts => "ts",
            Self::Rust => "rs",
            Self::Csharp => "cs",
            Self::Gdscript => "gd",
        }
    }
}

/// The schemas of a module's synced state and of its inputs. Only GDScript gets types for the inputs.
#[derive(Debug)]
pub struct Schemas {
    pub state: Schema,
    pub inputs: Option<InputSchema>,
}

impl Schemas {
    /// Reads the schemas from a module's manifest. `None` for a module without synced state.
    pub fn of(manifest: &Manifest) -> anyhow::Result<Option<Self>> {
        let text = |key: &str| Some(&manifest.extra.iter().rfind(|(other, _)| other == key)?.1);
        let state = text(MANIFEST_KEY).map(|text| Schema::parse(text)).transpose()?;
        let inputs = text(inputs::MANIFEST_KEY).and_then(|text| InputSchema::parse(text).ok());
        Ok(state.map(|state| Self { state, inputs }))
    }
}

/// The namespace or class name under which generated types are declared.
#[derive(Debug, Clone, Default)]
pub struct Naming {
    /// The namespace of the types in C#.
    pub namespace: Option<Namespace>,
    /// The global class of the types in GDScript.
    pub class: Option<ClassName>,
}

/// Returns a file with the type `State`, as clients see it, and the types in it.
pub fn source_of(schemas: &Schemas, language: Language, naming: &Naming) -> String {
    let schema = &schemas.state;
    let mut types = Types::default();
    types.row(schema, 0, "State");
    let body = match language {
        Language::Ts => typescript::source(&types.named),
        Language::Rust => rust::source(&types.named),
        Language::Csharp => csharp::source(&types.named, naming.namespace.as_ref()),
        Language::Gdscript => return gdscript::source(schemas, types, &naming.class.clone().unwrap_or_default()),
    };
    format!("// {HEAD}\n// {NO_INPUTS}\n{body}")
}

#[derive(Debug)]
enum Type {
    /// Any kind of field but an enum.
    Scalar(FieldKind),
    Named(String),
    /// A field that may be absent.
    Optional(Box<Type>),
    /// A value in a table of its own, which may be absent or hidden.
    Child(Box<Type>),
    List(Box<Type>),
    Map(KeyKind, Box<Type>),
    /// A set. The schema stores it as a map whose values are `true`, and the TypeScript client turns it into a `Set`.
    Set(KeyKind, Box<Type>),
}

impl Type {
    /// The type of the value when it is there.
    fn present(&self) -> &Self {
        match self {
            Self::Optional(value) | Self::Child(value) => value.present(),
            Self::Scalar(_) | Self::Named(_) | Self::List(_) | Self::Map(..) | Self::Set(..) => self,
        }
    }
}

#[derive(Debug)]
enum Definition {
    Struct(Vec<(String, Type)>),
    Enum(Vec<String>),
}

/// A field or child table of a schema table, with the part of its path that is not yet resolved into nested structs.
#[derive(Clone, Copy)]
struct Member<'a> {
    path: &'a [String],
    part: Part<'a>,
}

#[derive(Clone, Copy)]
enum Part<'a> {
    Field(&'a rookery_state::schema::Field),
    Table(usize),
}

#[derive(Debug, Default)]
struct Types {
    /// The named types and their definitions. Each comes before the types that it contains.
    named: Vec<(String, Definition)>,
    taken: BTreeSet<String>,
}

impl Types {
    fn row(&mut self, schema: &Schema, table: usize, name: &str) -> Type {
        let table = &schema.tables()[table];
        let fields = table.fields.iter().map(|field| (&field.path, Part::Field(field)));
        let children = table.children.iter().filter(|child| schema.tables()[**child].is_sent);
        let children = children.map(|child| (&schema.tables()[*child].path, Part::Table(*child)));
        let members = fields.chain(children).map(|(path, part)| Member { path, part });
        self.of_members(schema, members.collect(), name)
    }

    fn of_members(&mut self, schema: &Schema, mut members: Vec<Member<'_>>, name: &str) -> Type {
        if let [Member { path: [], part }] = members[..] {
            return self.of_part(schema, part, name);
        }
        let (name, place) = (unique(&mut self.taken, name), self.named.len());
        let mut fields = Vec::new();
        let all: Vec<&String> = members.iter().filter_map(|member| member.path.first()).collect();
        while let Some(field) = members.first().and_then(|member| member.path.first()) {
            let within = members.extract_if(.., |member| member.path.first() == Some(field));
            let within = within.map(|Member { path, part }| Member { path: &path[1..], part });
            let within = self.of_members(
                schema,
                within.collect(),
                &(name.clone() + &pascal_case(&spelled(field, all.iter().copied()))),
            );
            fields.push((field.clone(), within));
        }
        self.named.insert(place, (name.clone(), Definition::Struct(fields)));
        Type::Named(name)
    }

    fn of_part(&mut self, schema: &Schema, part: Part<'_>, name: &str) -> Type {
        match part {
            Part::Field(field) => {
                let value = match &field.kind {
                    FieldKind::Enum { values } => {
                        let name = unique(&mut self.taken, name);
                        self.named.push((name.clone(), Definition::Enum(values.clone())));
                        Type::Named(name)
                    }
                    kind => Type::Scalar(kind.clone()),
                };
                if field.is_optional() {
                    Type::Optional(value.into())
                } else {
                    value
                }
            }
            Part::Table(index) => {
                let table = &schema.tables()[index];
                // The suffix also keeps these apart from the languages' own types.
                let spelled = spelled(&table.name, schema.tables().iter().map(|other| &other.name));
                let row_name = format!("{}Row", identifier(&pascal_case(&spelled), "Table"));
                match table.key {
                    KeyKind::None => Type::Child(self.row(schema, index, name).into()),
                    KeyKind::Index => Type::List(self.row(schema, index, &row_name).into()),
                    KeyKind::Int | KeyKind::Seat | KeyKind::Text if table.is_set => {
                        Type::Set(table.key, Type::Scalar(FieldKind::Bool).into())
                    }
                    KeyKind::Int | KeyKind::Seat | KeyKind::Text => {
                        Type::Map(table.key, self.row(schema, index, &row_name).into())
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/state_types/odd");

    /// Includes the generated Rust types of a schema with odd names, for the compiler to check. `tsc -p script` checks the TypeScript.
    #[expect(unreachable_pub, reason = "the file is written for a module of an application")]
    mod odd {
        include!("../tests/state_types/odd.rs");
    }

    #[test]
    fn the_types_of_a_schema_with_odd_names_are_the_golden_ones() {
        let schema = without_inputs(&std::fs::read_to_string(format!("{GOLDEN}.json")).unwrap());
        for language in [Language::Ts, Language::Rust] {
            check_golden(
                &format!("{GOLDEN}.{}", language.extension()),
                &source_of(
                    &schema,
                    language,
                    &Naming {
                        namespace: None,
                        class: None,
                    },
                ),
            );
        }
    }

    /// Compares the generated C# types with the golden files that the C# client's tests compile. `Clashes` has C#-only name problems.
    #[test]
    fn the_csharp_types_of_schemas_with_odd_names_are_the_golden_ones() {
        let root = env!("CARGO_MANIFEST_DIR");
        for (schema, name) in [("odd", "Odd"), ("clashes", "Clashes")] {
            let schema = std::fs::read_to_string(format!("{root}/tests/state_types/{schema}.json")).unwrap();
            let namespace = format!("Rookery.Tests.Generated.{name}").parse().ok();
            let source = source_of(
                &without_inputs(&schema),
                Language::Csharp,
                &Naming { namespace, class: None },
            );
            check_golden(
                &format!("{root}/../../clients/csharp/Tests/Generated/{name}.g.cs"),
                &source,
            );
        }
    }

    /// Compares the generated GDScript types with the golden files, which the Godot add-on's tests run. `ClashingState` has the names that
    /// are a problem only in GDScript.
    #[test]
    fn the_gdscript_types_of_schemas_with_odd_names_are_the_golden_ones() {
        let root = env!("CARGO_MANIFEST_DIR");
        let read = |name: &str| std::fs::read_to_string(format!("{root}/tests/state_types/{name}.json")).unwrap();
        let clashing = Schemas {
            inputs: Some(InputSchema::parse(&read("gdscript-inputs")).unwrap()),
            ..without_inputs(&read("gdscript"))
        };
        for (schemas, class) in [(without_inputs(&read("odd")), "OddState"), (clashing, "ClashingState")] {
            let class: ClassName = class.parse().unwrap();
            let file = format!("{root}/../../clients/godot/tests/generated/{}", class.file());
            let naming = Naming {
                namespace: None,
                class: Some(class),
            };
            check_golden(&file, &source_of(&schemas, Language::Gdscript, &naming));
        }
    }

    #[test]
    fn a_set_is_one_in_typescript_and_a_map_in_the_other_languages() {
        let table =
            |name: &str, key: &str, field: Value| json!({"parent": 0, "path": [name], "key": key, "fields": [field]});
        let member = || json!({"path": [], "type": "bool", "values": ["set"]});
        let flags = table("flags", "text", json!({"path": [], "type": "bool"}));
        let tables = json!([{"key": "none"}, table("tags", "text", member()), table("ready", "int", member()), flags]);
        let schema = without_inputs(&json!({"tables": tables}).to_string());
        for (language, expected) in [
            (
                Language::Ts,
                "tags: Set<string>;\n  ready: Set<number>;\n  flags: Map<string, boolean>;",
            ),
            (Language::Rust, "BTreeMap<i32, bool>"),
            (Language::Csharp, "StateMap<int, bool>"),
        ] {
            let source = source_of(&schema, language, &Naming::default());
            assert!(source.contains(expected), "{source}");
        }
    }

    #[test]
    fn each_file_says_which_inputs_have_no_types() {
        let schemas = without_inputs(r#"{"tables": [{"key": "none"}]}"#);
        for (language, expected) in [
            (Language::Ts, "// Inputs get no types"),
            (Language::Rust, "// Inputs get no types"),
            (Language::Csharp, "// Inputs get no types"),
            (Language::Gdscript, "## An input that needs a text"),
        ] {
            let source = source_of(&schemas, language, &Naming::default());
            assert!(source.contains(expected), "{source}");
        }
    }

    fn without_inputs(state: &str) -> Schemas {
        Schemas {
            state: Schema::parse(state).unwrap(),
            inputs: None,
        }
    }

    fn check_golden(file: &str, source: &str) {
        if std::env::var_os("ROOKERY_WRITE_GOLDEN").is_some() {
            std::fs::write(file, source).unwrap();
        }
        assert_eq!(source, std::fs::read_to_string(file).unwrap());
    }

    #[test]
    fn the_rust_types_keep_the_names_of_the_schema() {
        let car = json!({"x": 1.5, "look": {"name": null, "mood": "in \"love\"\n"}, "hand": [3], "gold": 7});
        let state = json!({
            "round": 1, "type": "self", "topSpeed": 2.5, "top_speed": true, "größe */ \"\n": [1], "1st": 0.5, "Self": "Self", "_": 0.25,
            "option": {"string": "s"}, "cars": {"7": car}, "grid": [[1]], "9": {"k": {}}, "boss": null,
        });
        let typed: odd::State = serde_json::from_value(state.clone()).unwrap();
        assert_eq!((typed.cars[&7].gold, typed.top_speed), (Some(7), 2.5));
        assert_eq!(serde_json::to_value(typed).unwrap(), state);
    }
}
