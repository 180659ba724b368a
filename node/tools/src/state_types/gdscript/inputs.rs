//! Turns the schema of a module's packed inputs into named types. Inputs with texts or collections are not in that schema, and get none.

use rookery_state::inputs::InputSchema;
use rookery_state::schema::FieldKind;
use serde_json::Value;

use crate::state_types::{Definition, Type, Types, identifier, pascal_case, spelled, unique};

/// Adds a struct for each input to `types`. Returns each tag with the name of its struct.
pub(super) fn define(schema: &InputSchema, types: &mut Types) -> Vec<(Value, String)> {
    let declared: Vec<Value> = serde_json::from_str(schema.text()).unwrap_or_default();
    let tags: Vec<String> = declared.iter().map(|input| text_of(&input["type"])).collect();
    let define = |(input, tag): (&Value, &String)| {
        let name = identifier(&pascal_case(&spelled(tag, &tags)), "Tag") + "Input";
        (input["type"].clone(), of_struct(input, &name, types))
    };
    declared.iter().zip(&tags).map(define).collect()
}

fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn of_struct(declared: &Value, name: &str, types: &mut Types) -> String {
    let (name, place) = (unique(&mut types.taken, name), types.named.len());
    let declared = declared["fields"].as_array().map_or(&[][..], Vec::as_slice);
    let all: Vec<String> = declared.iter().map(|field| text_of(&field["name"])).collect();
    let mut fields = Vec::new();
    for (field, key) in declared.iter().zip(&all) {
        let value = of_field(field, &(name.clone() + &pascal_case(&spelled(key, &all))), types);
        let value = match field["optional"] == true {
            true => Type::Optional(value.into()),
            false => value,
        };
        fields.push((key.clone(), value));
    }
    types.named.insert(place, (name.clone(), Definition::Struct(fields)));
    name
}

fn of_field(field: &Value, name: &str, types: &mut Types) -> Type {
    match field["kind"].as_str() {
        Some("bool") => Type::Scalar(FieldKind::Bool),
        Some("int") => Type::Scalar(FieldKind::Int),
        Some("struct") => Type::Named(of_struct(field, name, types)),
        Some("enum") => match serde_json::from_value(field["values"].clone()) {
            Ok(values) => {
                let name = unique(&mut types.taken, name);
                types.named.push((name.clone(), Definition::Enum(values)));
                Type::Named(name)
            }
            // The only other values that the schema allows are integers.
            Err(_) => Type::Scalar(FieldKind::Int),
        },
        Some(_) | None => Type::Scalar(FieldKind::Double),
    }
}
