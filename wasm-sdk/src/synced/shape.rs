//! The structure of a synced type, as a constant. The compiler evaluates everything here, so a panic is a compile error that points
//! at the field. Tables are numbered in the order in which a walk through the fields meets them.

/// The structure of a type.
#[derive(Debug, Clone, Copy)]
pub enum Shape {
    Bool,
    Byte,
    Int,
    /// An integer of more than 32 bits.
    Wide,
    Float,
    Double,
    Text,
    Enum(&'static [&'static str]),
    Optional(&'static Shape),
    Struct(&'static [Field]),
    /// A tuple, with its members' shapes. The members use the encoding of the field that holds the tuple.
    Tuple(&'static [&'static Shape]),
    List(&'static Shape),
    Map(KeyKind, &'static Shape),
    /// A `Viewer`: one row of the table that sets what each seat sees.
    Viewer(&'static Shape),
    /// A `Member`: the value type of a map that represents a set.
    Member,
}

/// The type of a map's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyKind {
    Seat,
    Int,
    Text,
}

/// A field of a struct. An empty name adds nothing to a path.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    pub(super) name: &'static str,
    pub(super) shape: &'static Shape,
    pub(super) how: How,
}

/// The encoding of the values in a field.
#[derive(Debug, Clone, Copy)]
pub enum Form {
    Plain,
    /// A fixed-point number, with this many steps per unit.
    Fixed(f64),
    /// An angle in radians, quantized to this many bits.
    Angle(u32),
    Bytes,
}

/// A field's `#[sync(..)]` attributes.
#[derive(Debug, Clone, Copy)]
pub struct How {
    pub(super) form: Form,
    pub(super) is_smooth: bool,
    pub(super) jump: Option<f64>,
    pub(super) see: See,
    pub(super) history_ms: Option<f64>,
    pub(super) is_manual: bool,
}

/// A table's visibility rule. It refers to fields by dotted paths; an empty path means the row's key.
#[derive(Debug, Clone, Copy)]
pub(super) enum See {
    Everyone,
    Owner(&'static str),
    Group(&'static str),
    Near {
        x: &'static str,
        y: &'static str,
        radius: f64,
        max: Option<f64>,
    },
}

/// The part of a [`Field`] that packing needs.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub form: Form,
    /// Whether the field gets a table of its own because of its attributes, although it is not a collection.
    pub(super) is_wrapped: bool,
    pub(super) size: Size,
}

/// How many fields and tables a value occupies in the schema.
#[derive(Debug, Clone, Copy)]
pub(super) struct Size {
    /// The number of fields that the value occupies in the row that holds it.
    pub(super) fields: usize,
    pub(super) tables: usize,
}

impl How {
    pub const PLAIN: How = How {
        form: Form::Plain,
        is_smooth: false,
        jump: None,
        see: See::Everyone,
        history_ms: None,
        is_manual: false,
    };

    pub const fn fixed(self, scale: f64) -> How {
        assert!(
            scale >= 1e-6 && scale <= 1e9,
            "`fixed` is the number of steps in a unit, from 0.000001 to 1,000,000,000"
        );
        // The schema has nine decimals, and both sides must round by the same number.
        self.with_form(Form::Fixed((scale * 1e9 + 0.5).floor() / 1e9))
    }

    pub const fn angle(self, bits: f64) -> How {
        assert!(bits >= 2.0 && bits <= 16.0, "`angle` is a number of bits from 2 to 16");
        self.with_form(Form::Angle(bits as u32))
    }

    pub const fn bytes(self) -> How {
        self.with_form(Form::Bytes)
    }

    pub const fn smooth(self) -> How {
        How {
            is_smooth: true,
            ..self
        }
    }

    pub const fn jump(self, jump: f64) -> How {
        assert!(
            jump > 0.0 && jump <= 1e9,
            "`jump` is a number above 0, up to 1,000,000,000"
        );
        How {
            jump: Some(jump),
            ..self.smooth()
        }
    }

    pub const fn owner(self, field: &'static str) -> How {
        self.with_rule(See::Owner(field))
    }

    pub const fn group(self, field: &'static str) -> How {
        self.with_rule(See::Group(field))
    }

    pub const fn near(self, x: &'static str, y: &'static str, radius: f64, max: Option<f64>) -> How {
        assert!(
            radius > 0.0 && radius <= 1e9,
            "`radius` is a number above 0, up to 1,000,000,000"
        );
        if let Some(max) = max {
            assert!(
                max >= 1.0 && max <= 65_536.0,
                "`max` is a number of rows from 1 to 65,536"
            );
        }
        self.with_rule(See::Near { x, y, radius, max })
    }

    pub const fn history(self, ms: f64) -> How {
        assert!(
            ms >= 1.0 && ms <= 2_000.0,
            "`history` is a number of milliseconds from 1 to 2,000"
        );
        How {
            history_ms: Some(ms),
            ..self
        }
    }

    pub const fn manual(self) -> How {
        How {
            is_manual: true,
            ..self
        }
    }

    /// Returns the attributes that the values inside a field inherit: all but the visibility rule, `history` and `manual`.
    pub(super) const fn of_values(self) -> How {
        How {
            see: See::Everyone,
            history_ms: None,
            is_manual: false,
            ..self
        }
    }

    const fn with_form(self, form: Form) -> How {
        assert!(
            matches!(self.form, Form::Plain),
            "a field takes only one of `fixed`, `angle` and `bytes`"
        );
        How { form, ..self }
    }

    const fn with_rule(self, see: See) -> How {
        assert!(
            matches!(self.see, See::Everyone),
            "a field takes only one of `owner`, `group` and `near`"
        );
        How { see, ..self }
    }
}

impl Field {
    pub const fn new(name: &'static str, shape: &'static Shape, how: How) -> Field {
        shape.check(how, false);
        if let See::Near { x, y, .. } = how.see {
            let Shape::Map(_, row) = shape else {
                panic!("`near` is for a `BTreeMap` of rows with positions");
            };
            assert!(
                row.has_number(x.as_bytes()) && row.has_number(y.as_bytes()),
                "`near` must name two fields of the map's rows that are numbers, and synced without a rule of their own"
            );
        }
        assert!(
            how.history_ms.is_none() || matches!(shape, Shape::Map(..)),
            "`history` is for a `BTreeMap`"
        );
        Field { name, shape, how }
    }

    pub(super) const fn plan(&self) -> Plan {
        let form = self.how.form;
        let needs_table = self.how.is_manual || !matches!(self.how.see, See::Everyone);
        let is_wrapped = needs_table && !self.shape.is_table(form);
        let size = self.shape.size(form);
        Plan {
            form,
            is_wrapped,
            size: if is_wrapped { size.as_table() } else { size },
        }
    }
}

impl Size {
    const NONE: Size = Size { fields: 0, tables: 0 };

    const fn and(self, other: Size) -> Size {
        Size {
            fields: self.fields + other.fields,
            tables: self.tables + other.tables,
        }
    }

    const fn as_table(self) -> Size {
        Size {
            fields: 0,
            tables: self.tables + 1,
        }
    }
}

impl Shape {
    /// Returns the information needed to pack the struct's field at `position`.
    pub const fn plan(&self, position: usize) -> Plan {
        let Shape::Struct(fields) = self else {
            panic!("only a struct has fields")
        };
        fields[position].plan()
    }

    /// Returns whether a value of this shape is a single, non-optional field in the schema.
    pub(super) const fn is_value(&self, form: Form) -> bool {
        match self {
            Shape::Bool | Shape::Member | Shape::Byte | Shape::Int | Shape::Wide => true,
            Shape::Float | Shape::Double | Shape::Text | Shape::Enum(_) => true,
            Shape::List(item) => matches!((item, form), (Shape::Byte, Form::Bytes)),
            Shape::Optional(_) | Shape::Struct(_) | Shape::Tuple(_) | Shape::Map(..) | Shape::Viewer(_) => false,
        }
    }

    pub(super) const fn is_table(&self, form: Form) -> bool {
        match self {
            Shape::Optional(inner) => !inner.is_value(form),
            Shape::List(_) => !self.is_value(form),
            other => matches!(other, Shape::Map(..)),
        }
    }

    pub(super) const fn size(&self, form: Form) -> Size {
        let (mut size, mut position) = (Size::NONE, 0);
        match self {
            Shape::Optional(row) | Shape::List(row) | Shape::Map(_, row) if self.is_table(form) => {
                row.size(form).as_table()
            }
            Shape::Viewer(row) => row.size(form),
            Shape::Struct(fields) => {
                while position < fields.len() {
                    size = size.and(fields[position].plan().size);
                    position += 1;
                }
                size
            }
            Shape::Tuple(members) => {
                while position < members.len() {
                    size = size.and(members[position].size(form));
                    position += 1;
                }
                size
            }
            _ => Size { fields: 1, tables: 0 },
        }
    }

    /// Panics unless the attributes fit every value in this shape.
    const fn check(&self, how: How, is_optional: bool) {
        match self {
            Shape::Optional(inner) => return inner.check(how, inner.is_value(how.form)),
            Shape::List(row) | Shape::Map(_, row) if self.is_table(how.form) => return row.check(how, false),
            Shape::Tuple(members) => {
                let mut position = 0;
                while position < members.len() {
                    members[position].check(how, false);
                    position += 1;
                }
                return;
            }
            _ => {}
        }
        let can_blend = match how.form {
            Form::Plain => matches!(self, Shape::Byte | Shape::Int | Shape::Float),
            Form::Fixed(_) | Form::Angle(_) => {
                assert!(
                    matches!(self, Shape::Float | Shape::Double),
                    "`fixed` and `angle` are for `f32` and `f64`; for a struct, put them on its fields"
                );
                true
            }
            Form::Bytes => {
                assert!(matches!(self, Shape::List(_)), "`bytes` is for `Vec<u8>` and `[u8; N]`");
                false
            }
        };
        assert!(
            !how.is_smooth || can_blend,
            "`smooth` is for `f32`, integers of up to 32 bits, and fields with `fixed` or `angle`; for a struct, put it on its fields"
        );
        assert!(!how.is_smooth || !is_optional, "an `Option` cannot be `smooth`");
    }

    const fn has_number(&self, path: &[u8]) -> bool {
        let mut position = 0;
        match self {
            Shape::Struct(fields) => {
                while position < fields.len() {
                    let field = &fields[position];
                    if let Some(rest) = after(path, field.name.as_bytes())
                        && !field.plan().is_wrapped
                        && field.shape.has_number(rest)
                    {
                        return true;
                    }
                    position += 1;
                }
                false
            }
            Shape::Tuple(members) => {
                while position < members.len() {
                    if let Some(rest) = after(path, MEMBERS[position].as_bytes()) {
                        return members[position].has_number(rest);
                    }
                    position += 1;
                }
                false
            }
            other => {
                path.is_empty()
                    && matches!(
                        other,
                        Shape::Byte | Shape::Int | Shape::Wide | Shape::Float | Shape::Double
                    )
            }
        }
    }
}

/// The names of a tuple's members.
pub(super) const MEMBERS: [&str; 4] = ["0", "1", "2", "3"];

/// Returns the rest of a path that begins with `name`.
const fn after<'a>(mut path: &'a [u8], mut name: &[u8]) -> Option<&'a [u8]> {
    if name.is_empty() {
        return Some(path);
    }
    loop {
        match (path, name) {
            ([], []) => return Some(path),
            ([b'.', rest @ ..], []) => return Some(rest),
            ([one, rest @ ..], [other, more @ ..]) if *one == *other => (path, name) = (rest, more),
            _ => return None,
        }
    }
}
