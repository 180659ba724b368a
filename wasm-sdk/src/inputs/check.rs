//! Validates an input's JSON against its shape, by the same rules as wasm-sdk/typescript/sdk/inputs.ts. No input can make it panic: it
//! recurses only as deep as the shape, and checks a collection's length before its items.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::{Map, Value};

use super::shape::{Field, Kind, Shape, Variant};
use super::values::{Checked, Input};
use super::words::{one_of, shown, shown_text, wanted_number};

/// The default length limits of texts, collections and map keys, for fields without `max`.
const TEXT_MAX: usize = 4_096;
const ITEMS_MAX: usize = 1_024;
const KEY_MAX: f64 = 256.0;

/// A problem found in an input, to be logged.
pub(super) struct Finding {
    /// Where in the input the problem is. It uses only the schema's names, so a player cannot make the match remember endless locations.
    pub(super) place: String,
    pub(super) text: String,
}

#[derive(Default)]
pub(super) struct Checker {
    /// The unknown fields found: for each struct in the input, the first field that the schema does not declare.
    pub(super) unknown: Vec<Finding>,
}

/// Where a value is in an input.
#[derive(Clone, Copy)]
enum Place<'a> {
    Input,
    Variant(&'a Place<'a>, &'a str),
    Field(&'a Place<'a>, &'a str),
    Item(&'a Place<'a>),
    Key(&'a Place<'a>),
}

/// A length constraint: the minimum, the maximum, and the name of the unit, such as `items`.
struct Length(usize, usize, &'static str);

type Verdict<T = Checked> = Result<T, Finding>;

impl Checker {
    pub(super) fn input(&mut self, variants: &[Variant], json: &[u8]) -> Verdict {
        if json.is_empty() {
            return self.tagged(variants, None, Place::Input);
        }
        let value = serde_json::from_slice(json).map_err(|_| Finding {
            place: String::new(),
            text: "input is nested too deeply, or is no JSON".into(),
        })?;
        self.tagged(variants, Some(&value), Place::Input)
    }

    fn value(&mut self, shape: &Shape, value: Option<&Value>, place: Place<'_>) -> Verdict {
        match value {
            None if shape.is_optional || shape.has_default => return Ok(Checked::Missing),
            Some(Value::Null) if shape.is_optional => return Ok(Checked::Null),
            None | Some(_) => {}
        }
        let misfit = |wanted: &str| place.misfit(&shown(value), wanted);
        match shape.kind {
            Kind::Bool => match value.and_then(Value::as_bool) {
                Some(is_true) => Ok(Checked::Number(u8::from(is_true).into())),
                None => Err(misfit("true or false")),
            },
            Kind::Int | Kind::Fixed(_) | Kind::Angle(_) | Kind::Float | Kind::Double => {
                let number = value.and_then(Value::as_f64).and_then(|number| shape.number(number));
                number.map(Checked::Number).ok_or_else(|| misfit(&wanted_number(shape)))
            }
            Kind::Text => {
                let length = Length::of(shape, TEXT_MAX, "characters");
                match value.and_then(Value::as_str) {
                    Some(text) if length.fits(text.encode_utf16().count()) => Ok(Checked::Text(text.into())),
                    Some(_) | None => Err(misfit(&format!("a text {length}"))),
                }
            }
            Kind::Enum(variants) => {
                let name = value.and_then(Value::as_str);
                match variants.iter().position(|variant| Some(variant.name) == name) {
                    Some(position) => Ok(Checked::Variant(position, Vec::new())),
                    None => Err(misfit(&one_of(variants))),
                }
            }
            Kind::Struct(fields) => {
                let object = value.and_then(Value::as_object).ok_or_else(|| misfit("an object"))?;
                self.fields(fields, object, place).map(Checked::Parts)
            }
            Kind::Tagged(variants) => self.tagged(variants, value, place),
            Kind::Bytes => self.list(&u8::SHAPE, &Length::of(shape, TEXT_MAX, "bytes"), value, place),
            Kind::List(item) => self.list(item, &Length::of(shape, ITEMS_MAX, "items"), value, place),
            Kind::Set(member) => {
                let length = Length::of(shape, ITEMS_MAX, "items");
                let members = self.list(member, &length, value, place)?;
                let all = value.and_then(Value::as_array).into_iter().flatten();
                let distinct = all.map(|member| (member.as_str(), member.as_f64().map(|number| number as i32)));
                match distinct.collect::<BTreeSet<_>>().len() {
                    count if length.fits(count) => Ok(members),
                    count => Err(place.misfit(
                        &format!("an array of {count}"),
                        &format!("an array {length} that differ"),
                    )),
                }
            }
            Kind::Map(key, item) => {
                let length = Length::of(shape, ITEMS_MAX, "keys");
                let entries = value
                    .and_then(Value::as_object)
                    .filter(|entries| length.fits(entries.len()));
                let mut parts = Vec::new();
                for (name, value) in entries.ok_or_else(|| misfit(&format!("an object {length}")))? {
                    parts.push(self.key(key, name, Place::Key(&place))?);
                    parts.push(self.value(item, Some(value), Place::Item(&place))?);
                }
                Ok(Checked::Parts(parts))
            }
        }
    }

    fn tagged(&mut self, variants: &[Variant], value: Option<&Value>, place: Place<'_>) -> Verdict {
        let Some(object) = value.and_then(Value::as_object) else {
            return Err(place.misfit(&shown(value), "an object with a type"));
        };
        let tag = object.get("type");
        let is_meant = |variant: &Variant| match tag {
            Some(Value::String(name)) => name == variant.name,
            Some(Value::Number(number)) => number.as_f64() == variant.number().map(f64::from),
            Some(_) | None => false,
        };
        let Some(position) = variants.iter().position(is_meant) else {
            return Err(Place::Field(&place, "type").misfit(&shown(tag), &one_of(variants)));
        };
        let Variant { name, fields } = variants[position];
        Ok(Checked::Variant(
            position,
            self.fields(fields, object, Place::Variant(&place, name))?,
        ))
    }

    fn fields(&mut self, fields: &[Field], object: &Map<String, Value>, place: Place<'_>) -> Verdict<Vec<Checked>> {
        let checked = (fields.iter())
            .map(|field| self.value(&field.shape, object.get(field.name), Place::Field(&place, field.name)))
            .collect::<Verdict<_>>()?;
        let is_tag = |name: &str| name == "type" && matches!(place, Place::Variant(..));
        let mut names = object.keys();
        if let Some(name) = names.find(|name| !is_tag(name) && fields.iter().all(|field| field.name != *name)) {
            let (place, name) = (place.to_string(), shown_text(name));
            if self.unknown.iter().all(|told| told.place != place) {
                let text = format!(
                    "{place} has the field {name}, which the schema of the inputs lacks, so the match does not get it"
                );
                self.unknown.push(Finding { place, text });
            }
        }
        Ok(checked)
    }

    fn list(&mut self, item: &Shape, length: &Length, value: Option<&Value>, place: Place<'_>) -> Verdict {
        let Some(items) = value.and_then(Value::as_array).filter(|items| length.fits(items.len())) else {
            return Err(place.misfit(&shown(value), &format!("an array {length}")));
        };
        let checked = items
            .iter()
            .map(|value| self.value(item, Some(value), Place::Item(&place)));
        checked.collect::<Verdict<_>>().map(Checked::Parts)
    }

    /// Validates a map's key against its shape. In JSON every key is a string, even a numeric one.
    fn key(&mut self, shape: &Shape, name: &str, place: Place<'_>) -> Verdict {
        if matches!(shape.kind, Kind::Text) {
            let max = shape.max.or(Some(KEY_MAX));
            return self.value(&Shape { max, ..*shape }, Some(&name.into()), place);
        }
        let number = name.parse::<i32>().ok().filter(|number| number.to_string() == name);
        match number.and_then(|number| shape.number(number.into())) {
            Some(number) => Ok(Checked::Number(number)),
            None => Err(place.misfit(&shown_text(name), &wanted_number(shape))),
        }
    }
}

impl Place<'_> {
    fn misfit(&self, found: &str, wanted: &str) -> Finding {
        Finding {
            place: self.to_string(),
            text: format!("{self} is {found}, not {wanted}"),
        }
    }
}

impl fmt::Display for Place<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Input => f.write_str("input"),
            Self::Variant(outer, name) => write!(f, "{outer}({name})"),
            Self::Field(outer, name) => write!(f, "{outer}.{name}"),
            Self::Item(outer) => write!(f, "{outer}[]"),
            Self::Key(outer) => write!(f, "a key of {outer}"),
        }
    }
}

impl Length {
    fn of(shape: &Shape, usual_max: usize, unit: &'static str) -> Self {
        let least = shape.min.map_or(0, |min| min as usize);
        Self(least, shape.max.map_or(usual_max.max(least), |max| max as usize), unit)
    }

    fn fits(&self, length: usize) -> bool {
        (self.0..=self.1).contains(&length)
    }
}

impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self(0, most, unit) => write!(f, "of up to {most} {unit}"),
            Self(least, most, unit) => write!(f, "of {least} to {most} {unit}"),
        }
    }
}
