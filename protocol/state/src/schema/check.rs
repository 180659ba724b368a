//! Checks a declared schema, and resolves it. Everything else in this crate relies on these checks when it indexes tables and fields.

use super::declared::{DeclaredField, DeclaredRule, DeclaredSchema, DeclaredTable};
use super::{
    Column, Field, FieldKind, HISTORY_MS_MAX, KeyKind, Layout, Near, Rule, Smooth, Source, TABLES_MAX, TableSchema,
};

const TEXT_BYTES_MAX: usize = 64 << 10;
const FIELDS_MAX: usize = 256;

/// The maximum nesting depth of a value in the state. JSON parsers commonly stop at 128.
const DEPTH_MAX: usize = 32;

const VIEWER_FIELDS: [(&str, FieldKind); 5] = [
    ("x", FieldKind::Float),
    ("y", FieldKind::Float),
    ("radius", FieldKind::Float),
    ("follows", FieldKind::Int),
    ("all", FieldKind::Bool),
];

macro_rules! require {
    ($holds:expr, $($fault:tt)*) => {
        let holds: bool = $holds;
        if !holds {
            return Err(format!($($fault)*));
        }
    };
}

/// Parses and validates a schema's JSON. Returns its tables, and the index of the viewers table if there is one.
pub(super) fn tables_of(text: &str) -> Result<(Vec<TableSchema>, Option<usize>), String> {
    require!(text.len() <= TEXT_BYTES_MAX, "it has more than {TEXT_BYTES_MAX} bytes");
    let declared: DeclaredSchema = serde_json::from_str(text).map_err(|error| error.to_string())?;
    let count = declared.tables.len();
    require!(
        (1..=TABLES_MAX).contains(&count),
        "it has {count} tables, and may have 1 to {TABLES_MAX}"
    );
    let (mut tables, mut viewers) = (Vec::<TableSchema>::new(), None);
    for (index, table) in declared.tables.into_iter().enumerate() {
        require!(
            table.parent.map_or(index == 0, |parent| parent < index),
            "table {index}: only the first has no parent, and a parent comes before its children"
        );
        if table.viewers {
            require!(viewers.replace(index).is_none(), "it has two tables of viewers");
        }
        let above = table.parent.map_or("", |parent| &tables[parent].name);
        let name = format!("{above}.{}", table.path.join(".")).trim_matches('.').to_owned();
        tables.push(resolve(name.clone(), table, &tables).map_err(within(&name))?);
        if let Some(parent) = tables[index].parent {
            tables[parent].children.push(index);
        }
    }
    if let Some(viewers) = viewers {
        check_viewers(&tables, viewers).map_err(within(&tables[viewers].name))?;
    }
    for index in 0..count {
        let rule = check_paths(&tables, index).and_then(|()| checked_rule(&tables, index, viewers.is_some()));
        tables[index].rule = rule.map_err(within(&tables[index].name))?;
    }
    Ok((tables, viewers))
}

fn within(name: &str) -> impl Fn(String) -> String + use<> {
    let name = format!("state.{name}");
    move |fault| format!("{}: {fault}", name.trim_end_matches('.').escape_debug())
}

fn resolve(name: String, table: DeclaredTable, earlier: &[TableSchema]) -> Result<TableSchema, String> {
    let parent = table.parent.map(|parent| &earlier[parent]);
    require!(
        parent.is_some() || (table.key == KeyKind::None && table.see.is_none() && table.path.is_empty()),
        "the root has the key `none`, no path and no rule"
    );
    require!(table.fields.len() <= FIELDS_MAX, "it has more than {FIELDS_MAX} fields");
    require!(
        table.history <= HISTORY_MS_MAX,
        "a history is at most {HISTORY_MS_MAX} ms long"
    );
    let is_top_map = table.parent == Some(0) && !matches!(table.key, KeyKind::None | KeyKind::Index);
    require!(
        is_top_map || (table.history == 0 && !matches!(table.see, Some(DeclaredRule::Near(_)))),
        "`near` and `history` are for maps that are in no other map or list"
    );
    let is_set = table.key.is_of_map()
        && matches!(&table.fields[..], [field] if field.path.is_empty() && field.kind == "bool" && field.values == ["set"]);
    let mut layout = Layout::default();
    let fields = table.fields.into_iter().map(|field| {
        let path = field.path.join(".");
        add_field(&mut layout, field).map_err(|fault| format!("the field {path:?}: {fault}"))
    });
    let fields = fields.collect::<Result<Vec<_>, _>>()?;
    let words_before = usize::from(table.parent > Some(0)) + usize::from(table.key != KeyKind::None);
    layout.row_bytes = 4 * (words_before + layout.columns.len());
    let is_sent = !table.viewers && parent.is_none_or(|parent| parent.is_sent);
    Ok(TableSchema {
        name,
        parent: table.parent,
        path: table.path,
        children: Vec::new(),
        key: table.key,
        fields,
        is_public: is_sent && table.see.is_none() && parent.is_none_or(|parent| parent.is_public),
        is_sent,
        rule: match table.see {
            None => Rule::Everyone,
            Some(DeclaredRule::Owner(source)) => Rule::Owner(source),
            Some(DeclaredRule::Group(source)) => Rule::Group(source),
            Some(DeclaredRule::Near(near)) => Rule::Near(near),
        },
        history_ms: table.history,
        is_set,
        layout,
    })
}

fn kind_of(field: &DeclaredField) -> Result<FieldKind, String> {
    Ok(match field.kind.as_str() {
        "bool" => FieldKind::Bool,
        "int" => FieldKind::Int,
        "float" => FieldKind::Float,
        "double" => FieldKind::Double,
        "text" => FieldKind::Text,
        "bytes" => FieldKind::Bytes,
        "enum" => {
            require!(!field.values.is_empty(), "an enum needs values");
            let values = field.values.clone();
            FieldKind::Enum { values }
        }
        "fixed" => FieldKind::Fixed {
            scale: (field.scale.filter(|scale| (1e-12..=1e12).contains(scale)))
                .ok_or("`fixed` needs a scale from 1e-12 to 1e12")?,
        },
        "angle" => FieldKind::Angle {
            bits: (field.bits.filter(|bits| (2..=16).contains(bits))).ok_or("an angle has 2 to 16 bits")?,
        },
        other => return Err(format!("there is no type {other:?}")),
    })
}

fn add_field(layout: &mut Layout, field: DeclaredField) -> Result<Field, String> {
    use FieldKind::{Angle, Bytes, Double, Fixed, Float, Int, Text};
    let kind = kind_of(&field)?;
    require!(
        !field.smooth || (!field.optional && matches!(kind, Int | Fixed { .. } | Angle { .. } | Float)),
        "only an int, fixed, angle or float that is not optional can be smooth"
    );
    require!(
        field.jump.is_none_or(|jump| field.smooth && jump >= 0.0),
        "`jump` is for smooth fields, and not below 0"
    );
    let add_word = |layout: &mut Layout, is_smooth: bool| {
        let word = layout.words;
        layout.words += 1;
        layout.columns.push(Column::Word(word));
        let spare = if let Angle { bits } = kind { 32 - bits } else { 0 };
        match is_smooth {
            true => layout.smooth.push(Smooth { word, spare }),
            false => layout.plain.push(Column::Word(word)),
        }
        word
    };
    let present = field.optional.then(|| add_word(layout, false));
    let at = if matches!(kind, Text | Bytes) {
        layout.columns.push(Column::Blob(layout.blobs));
        layout.plain.push(Column::Blob(layout.blobs));
        layout.blobs += 1;
        layout.blobs - 1
    } else {
        add_word(layout, field.smooth)
    };
    if kind == Double {
        add_word(layout, false);
    }
    Ok(Field {
        path: field.path,
        kind,
        is_smooth: field.smooth,
        jump: field.jump,
        present,
        at,
    })
}

fn ancestors(tables: &[TableSchema], index: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(index), |index| tables[*index].parent)
}

/// Checks that the paths of a table's fields and child tables do not collide.
fn check_paths(tables: &[TableSchema], index: usize) -> Result<(), String> {
    let table = &tables[index];
    let children = table.children.iter().map(|child| &tables[*child].path);
    let mut paths: Vec<_> = table.fields.iter().map(|field| &field.path).chain(children).collect();
    paths.sort();
    if let Some(pair) = paths.windows(2).find(|pair| pair[1].starts_with(pair[0])) {
        return Err(format!("{:?} is there twice", pair[0].join(".")));
    }
    let depth: usize = ancestors(tables, index).map(|above| tables[above].path.len() + 1).sum();
    for path in paths {
        require!(index > 0 || !path.is_empty(), "the root is a struct");
        require!(depth + path.len() <= DEPTH_MAX, "it is nested too deeply");
        require!(
            path.iter().all(|name| !name.is_empty() && name != "__proto__"),
            "a name cannot be empty or __proto__"
        );
    }
    Ok(())
}

fn check_viewers(tables: &[TableSchema], index: usize) -> Result<(), String> {
    let (viewers, groups) = (&tables[index], tables.get(index + 1));
    let fields = viewers.fields.iter().zip(&VIEWER_FIELDS);
    let known = fields.filter(|(field, (name, kind))| field.path == [*name] && field.kind == *kind);
    require!(
        (viewers.parent, viewers.key) == (Some(0), KeyKind::Seat)
            && viewers.fields.len() == VIEWER_FIELDS.len()
            && known.filter(|(field, _)| field.is_optional()).count() == VIEWER_FIELDS.len(),
        "the viewers are a top-level table by seat, with the optional fields x, y, radius, follows and all"
    );
    require!(
        groups.is_some_and(|groups| groups.parent == Some(index)
            && matches!(&groups.fields[..], [field] if field.kind == FieldKind::Text)),
        "the viewers are followed by the table of their groups, whose rows are texts"
    );
    Ok(())
}

fn checked_rule(tables: &[TableSchema], index: usize, has_viewers: bool) -> Result<Rule, String> {
    let table = &tables[index];
    let source_kind = |source: &Source| {
        require!(
            ancestors(tables, index).any(|above| above == source.table),
            "its rule refers to a table that is neither this one nor an ancestor"
        );
        require!(
            table.key != KeyKind::Index || source.table != index,
            "a list is seen whole or not at all: use a map for rows with rules of their own"
        );
        let of = &tables[source.table];
        match (source.field, of.key) {
            (Some(field), _) => of.fields.get(field).map(|field| field.kind.clone()),
            (None, KeyKind::None) => None,
            (None, KeyKind::Text) => Some(FieldKind::Text),
            (None, KeyKind::Index | KeyKind::Int | KeyKind::Seat) => Some(FieldKind::Int),
        }
        .ok_or_else(|| "its rule refers to a field or key that does not exist".to_owned())
    };
    match &table.rule {
        Rule::Everyone => {}
        Rule::Owner(source) => {
            require!(source_kind(source)? == FieldKind::Int, "its owner must be a seat");
        }
        Rule::Group(source) => {
            require!(
                matches!(
                    source_kind(source)?,
                    FieldKind::Int | FieldKind::Enum { .. } | FieldKind::Text
                ),
                "its group must be an int, an enum or a text"
            );
            require!(
                has_viewers,
                "groups need a table of viewers, which gives seats their groups"
            );
        }
        Rule::Near(near) => return checked_near(tables, index, near, has_viewers).map(Rule::Near),
    }
    Ok(table.rule.clone())
}

fn checked_near(tables: &[TableSchema], index: usize, near: &Near, has_viewers: bool) -> Result<Near, String> {
    use FieldKind::{Double, Fixed, Float, Int};
    let is_number = |field: &Field| matches!(field.kind, Int | Fixed { .. } | Float | Double);
    let field = |field: usize| tables[index].fields.get(field).filter(|field| is_number(field));
    let (Some(x), Some(y)) = (field(near.x), field(near.y)) else {
        return Err("`near` needs two fields with numbers".into());
    };
    require!(near.radius > 0.0, "the radius must be above 0");
    require!(near.max != Some(0), "`max` must be above 0");
    let eye = std::iter::once(index).chain(0..tables.len()).find_map(|at| {
        let table = Some(&tables[at]).filter(|table| table.is_sent && table.parent == Some(0))?;
        let like = |own: &Field| (table.fields.iter()).position(|field| field.path == own.path && is_number(field));
        (table.key == KeyKind::Seat).then_some((at, like(x)?, like(y)?))
    });
    require!(
        eye.is_some() || has_viewers,
        "nobody would see its rows: `near` needs a table by seat with the same fields, or a table of viewers"
    );
    Ok(Near { eye, ..near.clone() })
}
