//! Types of synced state and inputs in GDScript, in the syntax of Godot 4.3. The add-on keeps the state in dictionaries and arrays, and
//! each class here is a view of one of those.
//!
//! Invariant: a read tolerates a missing key, because a live upgrade may drop a field.

mod inputs;
mod spelling;

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use rookery_state::schema::{FieldKind, KeyKind};
use serde_json::Value;

use super::{Definition, HEAD, Schemas, Type, Types, pascal_case, unique};
use spelling::{constants, literal, members, snake_case, type_name, warnings_off};

/// The rules of gdlint that depend on the size of a schema. This must be the first line.
const LINTS_OFF: &str =
    "# gdlint: disable=max-line-length,max-file-lines,max-public-methods,function-arguments-number\n";

/// The end of the generated class's doc comment, which explains that some inputs get no class. It cannot list them, because a module's
/// manifest omits the inputs that cannot be packed.
const MISSING_INPUTS: &str = "##
## An input that needs a text, bytes, a collection or a tagged value, or has more than about 30 fields, has no class
## and no function here, because a module tells only of the inputs that can be packed. Send it as a dictionary, such as
## [code]{\"type\": \"say\", \"text\": \"hello\"}[/code]. Optional fields of those kinds are left out too: add them to the
## dictionary that the input's function returns.
";

/// The global name of the class that a file declares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClassName(String);

/// The error for a string that is not a valid name for the generated GDScript class.
#[derive(Debug, thiserror::Error)]
#[error(
    "a class is named with ASCII letters and digits, the first a capital, and does not begin with Rookery; try LobbyState"
)]
pub struct BadClassName;

impl Default for ClassName {
    fn default() -> Self {
        Self("GameState".into())
    }
}

impl FromStr for ClassName {
    type Err = BadClassName;

    fn from_str(text: &str) -> Result<Self, BadClassName> {
        let is_name =
            text.starts_with(|c: char| c.is_ascii_uppercase()) && text.chars().all(|c| c.is_ascii_alphanumeric());
        let is_free = !text.starts_with("Rookery");
        (is_name && is_free).then(|| Self(text.into())).ok_or(BadClassName)
    }
}

impl ClassName {
    /// The name that Godot's style gives the file of this class.
    pub fn file(&self) -> String {
        snake_case(&self.0) + ".gd"
    }
}

pub(super) fn source(schemas: &Schemas, mut types: Types, class: &ClassName) -> String {
    let root = types.named.iter().position(|(name, _)| name == "State");
    let inputs = schemas.inputs.as_ref().map(|schema| inputs::define(schema, &mut types));
    let mut writer = Writer::new(&types.named, class);
    let fields = match root.map(|root| &types.named[root].1) {
        Some(Definition::Struct(fields)) => &fields[..],
        Some(Definition::Enum(_)) | None => &[],
    };
    let top = format!(
        "{LINTS_OFF}# {HEAD}\nclass_name {}\nextends RookeryView\n## A typed view of the synced state. Its inner classes are views of rows, collections and inputs.\n{MISSING_INPUTS}\n\
         ## The schema of the state, as JSON.\nconst SCHEMA: String = {}\n",
        class.0,
        literal(schemas.state.text())
    );
    let mut parts = vec![top + &writer.properties("State", fields)];
    let mut taken: BTreeSet<String> = members(fields).into_iter().collect();
    let function_of = |(_, name): &(Value, String)| unique(&mut taken, &snake_case(&writer.names[name.as_str()]));
    let functions: Vec<String> = inputs.iter().flatten().map(function_of).collect();
    for (function, input) in functions.iter().zip(inputs.iter().flatten()) {
        parts.push(writer.input_function(function, input, &taken));
    }
    for (index, (name, definition)) in types.named.iter().enumerate() {
        let own = writer.names[name.as_str()].clone();
        match definition {
            Definition::Struct(_) if Some(index) == root => {}
            Definition::Struct(fields) => {
                let properties = writer.properties(&own, fields);
                parts.push(inner_class(&own, "RookeryView", &properties));
            }
            Definition::Enum(values) => parts.push(of_enum(&own, values)),
        }
    }
    parts.append(&mut writer.collections);
    parts.join("\n\n")
}

fn inner_class(name: &str, base: &str, body: &str) -> String {
    let indent = |line: &str| format!("{}{line}\n", if line.is_empty() { "" } else { "\t" });
    let body: String = body.lines().map(indent).collect();
    format!("class {name}:\n\textends {base}\n{body}")
}

fn of_enum(name: &str, values: &[String]) -> String {
    let constant = |(name, value): (String, &String)| format!("const {name}: String = {}\n", literal(value));
    let body: String = constants(values).into_iter().zip(values).map(constant).collect();
    inner_class(name, "RefCounted", &format!("\n{body}"))
}

/// How GDScript holds a value.
enum Held {
    /// A built-in type. Holds the GDScript type's name, and the default that is used for a missing value.
    Plain(&'static str, &'static str),
    /// A plain value or null.
    Variant,
    View(View),
}

struct View {
    class: String,
    /// The GDScript type of the view's `raw` collection, and the literal for an empty one.
    raw: (&'static str, &'static str),
    is_optional: bool,
}

const DICTIONARY: (&str, &str) = ("Dictionary", "{}");

impl Held {
    fn written(&self) -> &str {
        match self {
            Self::Plain(name, _) => name,
            Self::Variant => "Variant",
            Self::View(view) => &view.class,
        }
    }

    /// Returns the GDScript expression that converts `item`, which may be null, to this type.
    fn of(&self, item: &str) -> String {
        match self {
            Self::Plain(_, missing) => format!("{item} if {item} != null else {missing}"),
            Self::Variant => item.into(),
            Self::View(View { class, raw, .. }) => format!("{class}.new({item}) if {item} is {} else null", raw.0),
        }
    }

    /// The bodies of the getter and the setter of a field.
    fn accessors(&self, key: &str) -> (String, String) {
        let set = |value: &str| format!("raw[{key}] = {value}");
        let set_or_erase = |value: &str| {
            format!(
                "if _value == null:\n\t\t\traw.erase({key})\n\t\telse:\n\t\t\t{}",
                set(value)
            )
        };
        match self {
            Self::Plain(_, missing) => (format!("raw.get({key}, {missing})"), set("_value")),
            Self::Variant => (format!("raw.get({key})"), set_or_erase("_value")),
            Self::View(view) if view.is_optional => (self.of(&format!("raw.get({key})")), set_or_erase("_value.raw")),
            Self::View(View { class, raw, .. }) => {
                (format!("{class}.new(raw.get({key}, {}))", raw.1), set("_value.raw"))
            }
        }
    }
}

struct Writer<'a> {
    named: &'a [(String, Definition)],
    /// The class of each named type.
    names: BTreeMap<&'a str, String>,
    taken: BTreeSet<String>,
    /// The generated classes for the lists, maps and sets encountered so far.
    collections: Vec<String>,
}

impl<'a> Writer<'a> {
    fn new(named: &'a [(String, Definition)], class: &ClassName) -> Self {
        let mut taken = BTreeSet::from([class.0.clone()]);
        let class_of = |(name, _): &'a (String, Definition)| (name.as_str(), unique(&mut taken, &type_name(name)));
        Self {
            named,
            names: named.iter().map(class_of).collect(),
            taken,
            collections: Vec::new(),
        }
    }

    fn properties(&mut self, owner: &str, fields: &[(String, Type)]) -> String {
        let mut text = String::new();
        for (member, (field, of)) in members(fields).iter().zip(fields) {
            let held = self.held(of, &(owner.to_owned() + &pascal_case(member)));
            let (get, set) = held.accessors(&literal(field));
            text += &format!(
                "\n{}var {member}: {}:\n\tget:\n\t\treturn {get}\n\tset(_value):\n\t\t{set}\n",
                warnings_off(std::slice::from_ref(member), &BTreeSet::new()),
                held.written()
            );
        }
        text
    }

    /// Returns how GDScript represents a type. For a collection, it also generates a class called `name`.
    fn held(&mut self, of: &Type, name: &str) -> Held {
        let view = |class, raw| {
            Held::View(View {
                class,
                raw,
                is_optional: false,
            })
        };
        match of {
            Type::Scalar(kind) => scalar(kind),
            Type::Named(named) => match self.definition(named) {
                Definition::Struct(_) => view(self.names[named.as_str()].clone(), DICTIONARY),
                Definition::Enum(_) => scalar(&FieldKind::Text),
            },
            Type::Optional(value) | Type::Child(value) => match self.held(value, name) {
                Held::Plain(..) | Held::Variant => Held::Variant,
                Held::View(view) => Held::View(View {
                    is_optional: true,
                    ..view
                }),
            },
            Type::List(item) => {
                let class = self.collection(name, |writer, class| of_list(&writer.item(item, class)));
                view(class, ("Array", "[]"))
            }
            Type::Map(key, item) => {
                let class = self.collection(name, |writer, class| of_map(*key, &writer.item(item, class)));
                view(class, DICTIONARY)
            }
            Type::Set(key, _) => view(self.collection(name, |_, _| of_set(*key)), DICTIONARY),
        }
    }

    fn item(&mut self, of: &Type, collection: &str) -> Held {
        self.held(of, &format!("{collection}Item"))
    }

    fn collection(&mut self, name: &str, body: impl FnOnce(&mut Self, &str) -> String) -> String {
        let class = unique(&mut self.taken, name);
        let body = body(self, &class);
        self.collections.push(inner_class(&class, "RefCounted", &body));
        class
    }

    fn definition(&self, name: &str) -> &'a Definition {
        let found = self.named.iter().find(|(other, _)| other == name);
        &found.expect("every named type is defined").1
    }

    /// Generates the GDScript function that builds an input, with optional fields last. `taken` has the outer class's member names.
    fn input_function(&mut self, function: &str, (tag, name): &(Value, String), taken: &BTreeSet<String>) -> String {
        let Definition::Struct(fields) = self.definition(name) else {
            unreachable!("an input is a struct")
        };
        let names = members(fields);
        let local = unique(&mut taken.iter().chain(&names).cloned().collect(), "input");
        let tag = tag.as_str().map_or_else(|| tag.to_string(), literal);
        let (mut parameters, mut optional, mut entries, mut additions) = (vec![], vec![], String::new(), String::new());
        for (parameter, (field, of)) in names.iter().zip(fields) {
            let key = literal(field);
            let written = match self.held(of, name) {
                Held::Plain(written, _) => written,
                Held::View(view) if !view.is_optional => view.raw.0,
                Held::Variant | Held::View(_) => {
                    optional.push(format!("{parameter}: Variant = null"));
                    additions += &format!("\tif {parameter} != null:\n\t\t{local}[{key}] = {parameter}\n");
                    continue;
                }
            };
            parameters.push(format!("{parameter}: {written}"));
            entries += &format!(", {key}: {parameter}");
        }
        let input = format!("{{\"type\": {tag}{entries}}}");
        let body = match optional.is_empty() {
            true => format!("\treturn {input}\n"),
            false => format!("\tvar {local}: Dictionary = {input}\n{additions}\treturn {local}\n"),
        };
        format!(
            "{}static func {function}({}) -> Dictionary:\n{body}",
            warnings_off(&names, taken),
            [parameters, optional].concat().join(", ")
        )
    }
}

fn scalar(kind: &FieldKind) -> Held {
    match kind {
        FieldKind::Bool => Held::Plain("bool", "false"),
        FieldKind::Int => Held::Plain("int", "0"),
        FieldKind::Fixed { .. } | FieldKind::Angle { .. } | FieldKind::Float | FieldKind::Double => {
            Held::Plain("float", "0.0")
        }
        FieldKind::Text | FieldKind::Enum { .. } => Held::Plain("String", "\"\""),
        FieldKind::Bytes => Held::Plain("PackedByteArray", "PackedByteArray()"),
    }
}

fn key_type(key: KeyKind) -> &'static str {
    if key == KeyKind::Text { "String" } else { "int" }
}

/// The members that all collections have.
fn of_collection((raw, empty): (&str, &str)) -> String {
    format!(
        "\nvar raw: {raw}\n\nfunc _init(items: {raw} = {empty}) -> void:\n\traw = items\n\n\
         func size() -> int:\n\treturn raw.size()\n"
    )
}

fn of_set(key: KeyKind) -> String {
    let key = key_type(key);
    format!(
        "{}\nfunc has(key: {key}) -> bool:\n\treturn raw.has(key)\n\n\
         func keys() -> Array[{key}]:\n\tvar found: Array[{key}] = []\n\tfound.assign(raw.keys())\n\treturn found\n",
        of_collection(DICTIONARY)
    )
}

fn of_map(key: KeyKind, item: &Held) -> String {
    format!(
        "{}\nfunc at(key: {}) -> {}:\n\tvar item: Variant = raw.get(key)\n\treturn {}\n{}",
        of_set(key),
        key_type(key),
        item.written(),
        item.of("item"),
        values(item, "raw.values()")
    )
}

fn of_list(item: &Held) -> String {
    format!(
        "{}\n## Returns false beyond the list's ends, and for an item that is hidden or absent.\n\
         func has(index: int) -> bool:\n\treturn index >= 0 and index < raw.size() and raw[index] != null\n\n\
         func at(index: int) -> {}:\n\tvar item: Variant = raw[index] if has(index) else null\n\treturn {}\n{}",
        of_collection(("Array", "[]")),
        item.written(),
        item.of("item"),
        values(item, "raw")
    )
}

fn values(item: &Held, items: &str) -> String {
    let array = match item {
        Held::Variant => "Array".into(),
        Held::Plain(..) | Held::View(_) => format!("Array[{}]", item.written()),
    };
    format!(
        "\nfunc values() -> {array}:\n\tvar found: {array} = []\n\tfor item: Variant in {items}:\n\t\tfound.append({})\n\treturn found\n",
        item.of("item")
    )
}
