//! A model game that uses every kind of table, field and visibility rule, and changes at random. It computes independently what each seat
//! may see.

use std::collections::{BTreeMap, BTreeSet};
use std::f64::consts::TAU;
use std::sync::Arc;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use rookery_state::schema::{FieldKind, KeyKind};
use rookery_state::{Key, Puts, Schema};
use serde_json::{Value, json};

const CARS: usize = 1;
const HAND: usize = 2;
const CHARM: usize = 4;
const FOOD: usize = 5;
const PLANS: usize = 6;
const MAIL: usize = 10;
const VIEWERS: usize = 11;
const GROUPS: usize = 12;
const TEAMS: [&str; 3] = ["red", "blue", "green"];

pub(crate) struct Dice(Xoshiro256PlusPlus);

impl Dice {
    pub(crate) fn new(seed: u64) -> Dice {
        Dice(Xoshiro256PlusPlus::seed_from_u64(seed))
    }

    pub(crate) fn below(&mut self, limit: usize) -> usize {
        (self.0.next_u64() % limit as u64) as usize
    }

    pub(crate) fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    fn int(&mut self, limit: usize) -> i32 {
        self.below(limit) as i32
    }
}

/// Returns the model game's schema. With `is_later` it is an upgraded version, which has one more field in the root.
pub(crate) fn schema(is_later: bool) -> Arc<Schema> {
    let field = |path: &str, kind: &str| json!({"path": path.split_terminator('.').collect::<Vec<_>>(), "type": kind});
    let with = |mut field: Value, more: Value| {
        field.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        field
    };
    let optional = |path, kind| with(field(path, kind), json!({"optional": true}));
    let place = |path| with(field(path, "fixed"), json!({"scale": 16, "smooth": true}));
    let team = with(field("team", "enum"), json!({"values": TEAMS}));
    let mut root = vec![
        field("round", "int"),
        optional("title", "text"),
        optional("gravity", "double"),
    ];
    root.extend(is_later.then(|| field("rules.paused", "bool")));
    let tables = json!([
        {"key": "none", "fields": root},
        {"parent": 0, "path": ["cars"], "key": "seat", "history": 500, "see": {"near": {"x": 0, "y": 1, "radius": 300, "max": 5}},
         "fields": [place("x"), place("y"), field("team", "int"), with(field("angle", "angle"), json!({"bits": 8, "smooth": true})),
                    with(field("look.glow", "float"), json!({"smooth": true})), field("look.name", "text")]},
        {"parent": 1, "path": ["hand"], "key": "index", "see": {"owner": {"table": 1}}, "fields": [field("", "int")]},
        {"parent": 1, "path": ["gear"], "key": "text", "fields": [field("wear", "int"), optional("data", "bytes")]},
        {"parent": 3, "path": ["charm"], "key": "none", "see": {"group": {"table": 1, "field": 2}}, "fields": [field("", "bool")]},
        {"parent": 0, "path": ["food"], "key": "int", "see": {"near": {"x": 0, "y": 1, "radius": 200}}, "fields": [place("x"), place("y")]},
        {"parent": 0, "path": ["war", "plans"], "key": "text", "see": {"group": {"table": 6, "field": 0}}, "fields": [team, field("note", "text")]},
        {"parent": 0, "path": ["balls"], "key": "int", "fields": [place("x"), with(field("spin", "int"), json!({"smooth": true})), field("hits", "int")]},
        {"parent": 0, "path": ["board"], "key": "index"},
        {"parent": 8, "path": [], "key": "index", "fields": [field("", "int")]},
        {"parent": 7, "path": ["mail"], "key": "int", "see": {"owner": {"table": 10, "field": 0}}, "fields": [optional("to", "int"), field("text", "text")]},
        {"parent": 0, "path": ["viewers"], "key": "seat", "viewers": true,
         "fields": [optional("x", "float"), optional("y", "float"), optional("radius", "float"), optional("follows", "int"), optional("all", "bool")]},
        {"parent": 11, "path": ["groups"], "key": "index", "fields": [field("", "text")]},
    ]);
    Arc::new(Schema::parse(&json!({"tables": tables}).to_string()).unwrap())
}

/// Identifies a row: the index of its table, and the keys of its ancestors followed by its own key.
pub(crate) type RowId = (usize, Vec<Key>);

#[derive(Clone)]
pub(crate) struct World {
    pub(crate) schema: Arc<Schema>,
    /// Each row's field values, as clients should get them.
    pub(crate) rows: BTreeMap<RowId, Vec<Value>>,
}

impl World {
    pub(crate) fn new(dice: &mut Dice) -> World {
        let mut world = World {
            schema: schema(false),
            rows: BTreeMap::new(),
        };
        world.insert((0, Vec::new()), dice);
        (0..60).for_each(|_| world.add_row(dice));
        world
    }

    pub(crate) fn upgrade(&mut self) {
        let root = self.rows.get_mut(&(0, Vec::new())).unwrap();
        root.resize(7 - root.len(), true.into());
        self.schema = schema(root.len() == 4);
    }

    /// Moves things, mostly as they moved before, and changes, adds and removes a few rows.
    pub(crate) fn change(&mut self, dice: &mut Dice) {
        let (schema, pace) = (self.schema.clone(), dice.below(4));
        for (number, ((table, _), values)) in self.rows.iter_mut().enumerate() {
            for (at, (field, value)) in schema.tables()[*table].fields.iter().zip(values).enumerate() {
                if dice.one_in(60) && pace > 0 {
                    *value = random_value(&schema, *table, at, dice);
                } else if field.is_smooth && number % 4 < pace {
                    let by = (number + at) as f64 % 7.0 * 3.0 - 9.0;
                    *value = number_value(&field.kind, value.as_f64().unwrap() + by);
                }
            }
        }
        while pace > 0 && dice.one_in(2) {
            self.add_row(dice);
        }
        while pace > 0 && dice.one_in(6) && self.rows.len() > 1 {
            let gone = self
                .rows
                .keys()
                .nth(1 + dice.below(self.rows.len() - 1))
                .unwrap()
                .clone();
            self.rows.remove(&gone);
            for id in self.rows.keys().cloned().collect::<Vec<_>>() {
                let mut before = id.clone();
                if let (KeyKind::Index, Some(Key::Int(index @ 1..))) = (schema.tables()[id.0].key, before.1.last_mut())
                {
                    *index -= 1;
                }
                if !self.rows.contains_key(&before)
                    || self.parent_of(&id).is_some_and(|up| !self.rows.contains_key(&up))
                {
                    self.rows.remove(&id);
                }
            }
        }
    }

    fn parent_of(&self, (table, keys): &RowId) -> Option<RowId> {
        let schema = &self.schema.tables()[*table];
        let own = usize::from(schema.key != KeyKind::None);
        Some((schema.nested_in()?, keys[..keys.len() - own].to_vec()))
    }

    fn add_row(&mut self, dice: &mut Dice) {
        let table = [CARS, FOOD, 1 + dice.below(12), 1 + dice.below(12), 1 + dice.below(12)][dice.below(5)];
        let schema = &self.schema.tables()[table];
        let mut keys = Vec::new();
        if let Some(parent) = schema.nested_in() {
            let parents: Vec<_> = self.rows.keys().filter(|id| id.0 == parent).collect();
            let Some(parent) = parents.get(dice.below(parents.len().max(1))) else {
                return;
            };
            keys.clone_from(&parent.1);
        }
        let siblings = self
            .rows
            .keys()
            .filter(|id| id.0 == table && id.1.starts_with(&keys))
            .count();
        keys.extend(match schema.key {
            KeyKind::None => None,
            KeyKind::Index => Some(Key::Int(siblings as i32)),
            KeyKind::Seat => Some(Key::Int(1 + dice.int(if table == CARS { 12 } else { 6 }))),
            KeyKind::Int => Some(Key::Int(dice.int(40) - 10)),
            KeyKind::Text => Some(Key::Text(["", "a", "zoë", "__proto__", "7"][dice.below(5)].into())),
        });
        self.insert((table, keys), dice);
    }

    fn insert(&mut self, id: RowId, dice: &mut Dice) {
        let fields = 0..self.schema.tables()[id.0].fields.len();
        let values = fields
            .map(|field| random_value(&self.schema, id.0, field, dice))
            .collect();
        self.rows.insert(id, values);
    }

    /// Returns a row's own fields as JSON, in the form that a client's mirror gives.
    pub(crate) fn fields(&self, id: &RowId) -> Value {
        let mut row = json!({});
        for (field, value) in self.schema.tables()[id.0].fields.iter().zip(&self.rows[id]) {
            *field.path.iter().fold(&mut row, |row, name| &mut row[name]) = value.clone();
        }
        row
    }

    /// Encodes all tables as a guest would write them. Rows are in key order, or in random order if `shuffle` is given.
    pub(crate) fn puts(&self, mut shuffle: Option<&mut Dice>) -> Puts {
        let (mut puts, mut positions) = (Puts::default(), BTreeMap::new());
        for (table, schema) in self.schema.tables().iter().enumerate() {
            let mut ids: Vec<_> = self.rows.keys().filter(|id| id.0 == table).collect();
            if let Some(dice) = &mut shuffle {
                (1..ids.len()).for_each(|at| ids.swap(at, dice.below(at + 1)));
            }
            let mut out = word(ids.len() as i64);
            for (position, id) in ids.into_iter().enumerate() {
                positions.insert(id.clone(), position as i64);
                out.extend(
                    self.parent_of(id)
                        .map(|parent| word(positions[&parent]))
                        .unwrap_or_default(),
                );
                match id.1.last().filter(|_| schema.key != KeyKind::None) {
                    Some(Key::Int(key)) => out.extend(word((*key).into())),
                    Some(Key::Text(key)) => out.extend(blob(key.as_bytes())),
                    None => {}
                }
                for (field, value) in schema.fields.iter().zip(&self.rows[id]) {
                    out.extend(
                        word((!value.is_null()).into())
                            .into_iter()
                            .filter(|_| field.is_optional()),
                    );
                    out.extend(column(&field.kind, value));
                }
            }
            puts.put(table as u32, out);
        }
        puts
    }

    /// Returns the seat whose point of view `seat` uses: its own, or that of the seat it follows.
    fn eyes_of(&self, seat: u32) -> Key {
        let own = Key::Int(seat as i32);
        match self.rows.get(&(VIEWERS, vec![own.clone()])).map(Vec::as_slice) {
            Some([_, _, _, Value::Number(other), all]) if *all != true => Key::Int(other.as_i64().unwrap() as i32),
            _ => own,
        }
    }

    /// The rows that a seat may see, given those that its client has.
    pub(crate) fn visible(&self, seat: u32, had: &BTreeSet<RowId>) -> BTreeSet<RowId> {
        let me = self.eyes_of(seat);
        let nobody = vec![Value::Null; 5];
        let viewer = self.rows.get(&(VIEWERS, vec![me.clone()])).unwrap_or(&nobody);
        let groups = self.rows.iter().filter(|(id, _)| id.0 == GROUPS && id.1[0] == me);
        let groups: Vec<_> = groups
            .map(|(_, values)| values[0].as_str().unwrap().to_owned())
            .collect();
        let point = |values: &[Value]| values[0].as_f64().zip(values[1].as_f64());
        let own_car = (CARS, vec![me.clone()]);
        let eye = point(viewer).or_else(|| point(self.rows.get(&own_car)?));
        let near = |table: usize, radius: f64, max: usize| {
            let radius = viewer[2].as_f64().unwrap_or(radius);
            let rows = self.rows.iter().filter(|(id, _)| id.0 == table);
            let mut found: Vec<(f64, &RowId)> = Vec::new();
            for (id, values) in rows {
                let ((x, y), margin) = (point(values).unwrap(), if had.contains(id) { 1.1 } else { 1.0 });
                let reach = radius * margin;
                let square = eye.map_or(f64::MAX, |eye| (x - eye.0).powi(2) + (y - eye.1).powi(2));
                match *id == own_car {
                    true => found.push((-1.0, id)),
                    false => found.extend((square <= reach * reach).then_some((square / (margin * margin), id))),
                }
            }
            found.sort_by(|a, b| a.partial_cmp(b).unwrap());
            found.into_iter().take(max).map(|(_, id)| id).collect::<Vec<_>>()
        };
        let (cars, food, mut visible) = (near(CARS, 300.0, 5), near(FOOD, 200.0, usize::MAX), BTreeSet::new());
        for (id, values) in self.rows.iter().filter(|(id, _)| id.0 < VIEWERS) {
            let by_rule = match id.0 {
                CARS => cars.contains(&id),
                HAND => id.1[0] == me,
                CHARM => groups.contains(&self.rows[&(CARS, id.1[..1].to_vec())][2].to_string()),
                FOOD => food.contains(&id),
                PLANS => groups.iter().any(|group| values[0] == **group),
                MAIL => values[0].as_i64().map(|to| Key::Int(to as i32)).as_ref() == Some(&me),
                _ => true,
            };
            if (by_rule || viewer[4] == true) && self.parent_of(id).is_none_or(|parent| visible.contains(&parent)) {
                visible.insert(id.clone());
            }
        }
        visible
    }

    /// Returns a copy of the world with only the `visible` rows, which is what one seat may see.
    pub(crate) fn censored(&self, visible: &BTreeSet<RowId>) -> World {
        let mut world = self.clone();
        world.rows.retain(|id, _| id.0 >= VIEWERS || visible.contains(id));
        world
    }
}

fn number_value(kind: &FieldKind, number: f64) -> Value {
    match kind {
        FieldKind::Int => (number as i32).into(),
        FieldKind::Angle { .. } => ((number / TAU * 256.0).round().rem_euclid(256.0) * (TAU / 256.0)).into(),
        _ => f64::from(number as f32).into(),
    }
}

fn random_value(schema: &Schema, table: usize, field: usize, dice: &mut Dice) -> Value {
    let field = &schema.tables()[table].fields[field];
    let name = field.path.last().map_or("", String::as_str);
    match &field.kind {
        _ if field.is_optional() && dice.below(4) < if table == VIEWERS { 3 } else { 1 } => Value::Null,
        FieldKind::Bool => dice.one_in(2).into(),
        FieldKind::Int if ["team", "to", "follows"].contains(&name) => dice.int(6).into(),
        FieldKind::Int => [i32::MIN, i32::MAX, -1, dice.int(100), dice.int(1 << 20)][dice.below(5)].into(),
        FieldKind::Enum { values } => values[dice.below(values.len())].clone().into(),
        FieldKind::Double => (f64::from(dice.int(1_000)) / 7.0 - 50.0).into(),
        FieldKind::Text if table == GROUPS => ["red", "blue", "1", "2", "03", "x"][dice.below(6)].into(),
        FieldKind::Text => "é🂡x".repeat(dice.below(4)).into(),
        FieldKind::Bytes => (0..dice.below(12)).map(|_| dice.below(256)).collect(),
        kind => number_value(kind, f64::from(dice.int(700 * 16)) / 16.0),
    }
}

pub(crate) fn word(word: i64) -> Vec<u8> {
    (word as u32).to_le_bytes().into()
}

pub(crate) fn blob(bytes: &[u8]) -> Vec<u8> {
    [&word(bytes.len() as i64), bytes].concat()
}

fn column(kind: &FieldKind, value: &Value) -> Vec<u8> {
    let number = value.as_f64().unwrap_or(0.0);
    match kind {
        FieldKind::Bool => word((*value == true).into()),
        FieldKind::Int => word(number as i64),
        FieldKind::Enum { values } => word(values.iter().position(|name| value == name).unwrap() as i64),
        FieldKind::Fixed { scale } => word((number * scale) as i64),
        FieldKind::Angle { .. } => word((number / TAU * 256.0).round() as i64),
        FieldKind::Float => (number as f32).to_le_bytes().into(),
        FieldKind::Double => number.to_le_bytes().into(),
        FieldKind::Text => blob(value.as_str().unwrap_or("").as_bytes()),
        FieldKind::Bytes => blob(&serde_json::from_value::<Vec<u8>>(value.clone()).unwrap_or_default()),
    }
}
