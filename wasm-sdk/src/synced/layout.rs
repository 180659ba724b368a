//! Flattens a synced state's shape into tables, and writes their schema as JSON (docs/reference/state-tables.md). The node validates the
//! schema; this file only resolves the field names in visibility rules.

use std::fmt::Write;

use super::shape::{Form, How, KeyKind, MEMBERS, See, Shape};

/// The tables of a state, the root first.
#[derive(Debug)]
pub(crate) struct Layout {
    pub(super) tables: Vec<Table>,
}

#[derive(Debug)]
pub(super) struct Table {
    /// The table's full path from the root, joined by dots.
    pub(super) name: String,
    pub(super) parent: Option<usize>,
    path: Path,
    pub(super) key: &'static str,
    pub(super) how: How,
    pub(super) is_viewers: bool,
    pub(super) columns: Vec<Column>,
}

#[derive(Debug)]
pub(super) struct Column {
    pub(super) path: Path,
    shape: &'static Shape,
    pub(super) how: How,
    pub(super) is_optional: bool,
}

type Path = Vec<&'static str>;

impl Layout {
    pub(crate) fn of(root: &'static Shape) -> Layout {
        let mut layout = Layout { tables: Vec::new() };
        layout.add_table(None, &[], "none", root, How::PLAIN);
        layout
    }

    /// Returns the state's schema as JSON.
    ///
    /// # Panics
    /// When a visibility rule refers to a field or key that does not exist.
    pub(crate) fn schema(&self) -> String {
        let mut json = String::from("{\"tables\":");
        list(&mut json, self.tables.iter().enumerate(), |json, (number, table)| {
            json.push('{');
            if let Some(parent) = table.parent {
                let _ = write!(json, "\"parent\":{parent},\"path\":");
                texts(json, &table.path);
                json.push(',');
            }
            let _ = write!(json, "\"key\":\"{}\"", table.key);
            if table.is_viewers {
                json.push_str(",\"viewers\":true");
            }
            property(json, "history", table.how.history_ms.map(f64::floor));
            self.rule(json, number);
            json.push_str(",\"fields\":");
            list(json, &table.columns, |json, column| column.describe(json));
            json.push('}');
        });
        json + "}"
    }

    fn add_table(
        &mut self,
        parent: Option<usize>,
        path: &[&'static str],
        key: &'static str,
        row: &'static Shape,
        how: How,
    ) {
        let above = parent.map_or("", |parent| &self.tables[parent].name);
        self.tables.push(Table {
            name: joined(above, path),
            parent,
            path: path.to_vec(),
            key,
            how,
            is_viewers: matches!(row, Shape::Viewer(_)),
            columns: Vec::new(),
        });
        self.add(self.tables.len() - 1, &[], row, how.of_values());
    }

    fn add(&mut self, table: usize, path: &[&'static str], shape: &'static Shape, how: How) {
        let inside = |name: &'static str| {
            [
                path,
                if name.is_empty() {
                    &[]
                } else {
                    std::slice::from_ref(&name)
                },
            ]
            .concat()
        };
        let is_table = shape.is_table(how.form);
        match shape {
            Shape::Map(KeyKind::Seat, row) => self.add_table(Some(table), path, "seat", row, how),
            Shape::Map(KeyKind::Int, row) => self.add_table(Some(table), path, "int", row, how),
            Shape::Map(KeyKind::Text, row) => self.add_table(Some(table), path, "text", row, how),
            Shape::List(row) if is_table => self.add_table(Some(table), path, "index", row, how),
            Shape::Optional(row) if is_table => self.add_table(Some(table), path, "none", row, how),
            Shape::Viewer(row) => self.add(table, path, row, how),
            Shape::Struct(fields) => {
                for field in *fields {
                    if field.plan().is_wrapped {
                        self.add_table(Some(table), &inside(field.name), "none", field.shape, field.how);
                    } else {
                        self.add(table, &inside(field.name), field.shape, field.how);
                    }
                }
            }
            Shape::Tuple(members) => {
                for (member, name) in members.iter().zip(MEMBERS) {
                    self.add(table, &inside(name), member, how);
                }
            }
            value => {
                let (shape, is_optional) = if let Shape::Optional(inner) = value {
                    (*inner, true)
                } else {
                    (value, false)
                };
                self.tables[table].columns.push(Column {
                    path: path.to_vec(),
                    shape,
                    how,
                    is_optional,
                });
            }
        }
    }

    fn rule(&self, json: &mut String, number: usize) {
        let table = &self.tables[number];
        if let See::Near { x, y, radius, max } = table.how.see {
            let [x, y] = [x, y].map(|name| table.column(name).expect("the compiler has checked `near`"));
            let _ = write!(json, ",\"see\":{{\"near\":{{\"x\":{x},\"y\":{y}");
            property(json, "radius", Some(radius));
            property(json, "max", max.map(f64::floor));
            json.push_str("}}");
        } else if let Some((rule, source, column)) = self.source(number) {
            let _ = write!(json, ",\"see\":{{\"{rule}\":{{\"table\":{source}");
            if let Some(column) = column {
                let _ = write!(json, ",\"field\":{column}");
            }
            json.push_str("}}");
        }
    }

    /// For a table with an `owner` or `group` rule, returns the rule's name and the table and column that hold the owner or group. With no
    /// column, the row's key holds it.
    pub(super) fn source(&self, number: usize) -> Option<(&'static str, usize, Option<usize>)> {
        let table = &self.tables[number];
        let (rule, field, keys, key_name): (_, _, &[&str], _) = match table.how.see {
            See::Everyone | See::Near { .. } => return None,
            See::Owner(field) => ("owner", field, &["seat"], "`Seat`"),
            See::Group(field) => ("group", field, &["seat", "int", "text"], "any"),
        };
        // A field may be one of the rows, or stand beside the way to them in a row above. A list is seen whole, so its rows do not count.
        let (mut at, mut beside) = (Some(number), &[][..]);
        while let Some(candidate) = at {
            let rows = &self.tables[candidate];
            if field.is_empty() && keys.contains(&rows.key) {
                return Some((rule, candidate, None));
            }
            let mut scopes = (0..=beside.len())
                .rev()
                .map(|len| joined(&joined("", &beside[..len]), &[field]));
            if !field.is_empty()
                && (candidate != number || rows.key != "index")
                && let Some(column) = scopes.find_map(|name| rows.column(&name))
            {
                return Some((rule, candidate, Some(column)));
            }
            (at, beside) = (rows.parent, rows.path.split_last().map_or(&[][..], |(_, scope)| scope));
        }
        let name = &table.name;
        if field.is_empty() {
            panic!(
                "`{name}` has `{rule}`, but is in no map with {key_name} keys: name a field, as in `{rule} = field`"
            );
        }
        panic!(
            "`{name}` has `{rule} = {field}`, but no row that holds it has such a synced field; the items of a list cannot decide, those of a map can"
        );
    }
}

impl Table {
    pub(super) fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| joined("", &column.path) == name)
    }
}

impl Column {
    /// Returns the column's `type` in the schema's JSON.
    pub(super) fn kind(&self) -> &'static str {
        match (self.how.form, self.shape) {
            (Form::Fixed(_), _) => "fixed",
            (Form::Angle(_), _) => "angle",
            (Form::Bytes, _) => "bytes",
            (Form::Plain, Shape::Bool | Shape::Member) => "bool",
            (Form::Plain, Shape::Float) => "float",
            (Form::Plain, Shape::Wide | Shape::Double) => "double",
            (Form::Plain, Shape::Text) => "text",
            (Form::Plain, Shape::Enum(_)) => "enum",
            (Form::Plain, _) => "int",
        }
    }

    fn describe(&self, json: &mut String) {
        json.push_str("{\"path\":");
        texts(json, &self.path);
        let _ = write!(json, ",\"type\":\"{}\"", self.kind());
        match (self.how.form, self.shape) {
            (Form::Fixed(scale), _) => property(json, "scale", Some(scale)),
            (Form::Angle(bits), _) => property(json, "bits", Some(f64::from(bits))),
            (_, Shape::Enum(values)) => {
                json.push_str(",\"values\":");
                texts(json, values);
            }
            (_, Shape::Member) => json.push_str(",\"values\":[\"set\"]"),
            _ => {}
        }
        if self.is_optional {
            json.push_str(",\"optional\":true");
        }
        if self.how.is_smooth {
            json.push_str(",\"smooth\":true");
        }
        property(json, "jump", self.how.jump);
        json.push('}');
    }
}

/// Appends a path to a name, with dots.
pub(super) fn joined(name: &str, path: &[&str]) -> String {
    let mut joined = name.to_owned();
    for part in path.iter().filter(|part| !part.is_empty()) {
        if !joined.is_empty() {
            joined.push('.');
        }
        joined.push_str(part);
    }
    joined
}

fn list<T>(json: &mut String, items: impl IntoIterator<Item = T>, write: impl Fn(&mut String, T)) {
    json.push('[');
    for (position, item) in items.into_iter().enumerate() {
        if position > 0 {
            json.push(',');
        }
        write(json, item);
    }
    json.push(']');
}

fn texts(json: &mut String, texts: &[&str]) {
    list(json, texts, |json, text| {
        json.push('"');
        for letter in text.chars() {
            match letter {
                '"' | '\\' | '\0'..' ' => drop(write!(json, "\\u{:04x}", u32::from(letter))),
                _ => json.push(letter),
            }
        }
        json.push('"');
    });
}

/// Writes a positive number with up to nine decimals. Formatting it as a float would add 20 KB to a module.
fn property(json: &mut String, name: &str, value: Option<f64>) {
    let Some(value) = value else { return };
    let billionths = (value * 1e9 + 0.5) as u64;
    let digits = format!("{}.{:09}", billionths / 1_000_000_000, billionths % 1_000_000_000);
    let _ = write!(
        json,
        ",\"{name}\":{}",
        digits.trim_end_matches('0').trim_end_matches('.')
    );
}
