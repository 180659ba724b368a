//! `/v1/openapi.json`: the table of routes as an OpenAPI 3.1 document.

use std::sync::{Arc, OnceLock};

use axum::body::Bytes;
use axum::http::{Method, StatusCode, header};
use rookery_protocol::ErrorCode;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use super::api::{Api, Class, Content, JSON, Need, Route, Shape, TEXT};
use super::failure::status_of;

/// The HTTP error statuses that any route which needs a token may return.
const ALWAYS: &[u16] = &[401, 403, 500, 503];

/// The additional HTTP error statuses of a route that has parameters or changes something.
const WITH_INPUT: &[u16] = &[400, 404, 409, 413, 429];

/// Adds the route of the OpenAPI document to a table that has all other routes. The document is built on its first request.
pub(super) fn with_document<O: Send + Sync + 'static>(api: Api<O>) -> Api<O> {
    let own = Route::new(Method::GET, "/v1/openapi.json", Need::Token, "This document").answer::<Map<String, Value>>();
    let routes: Vec<Route> = api
        .routes
        .iter()
        .map(|(route, _)| route)
        .chain([&own])
        .cloned()
        .collect();
    let shared = Arc::new((routes, OnceLock::<Bytes>::new()));
    api.route(own, move || async move {
        let (routes, made) = &*shared;
        let text = made.get_or_init(|| document(routes).to_string().into());
        ([(header::CONTENT_TYPE, JSON)], text.clone())
    })
}

fn document(routes: &[Route]) -> Value {
    // A field with a default is optional in a request and always present in an answer, so the two share no schema.
    let mut requests = SchemaSettings::draft2020_12()
        .with(|settings| settings.inline_subschemas = true)
        .into_generator();
    let mut answers = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into())
        .for_serialize()
        .into_generator();
    let mut paths = json!({});
    for route in routes {
        paths[route.path][route.method.as_str().to_ascii_lowercase()] = operation(route, &mut requests, &mut answers);
    }
    let mut schemas = answers.take_definitions(true);
    let refusal = json!({
        "type": "object",
        "required": ["code", "message", "details", "retry"],
        "properties": {
            "code": {"type": "string", "description": "What went wrong, for programs. Later versions may add codes."},
            "message": {"type": "string", "description": "A sentence for people."},
            "details": {"type": "object"},
            "retry": {"type": "boolean", "description": "Whether the same request may succeed later."},
        },
    });
    schemas.insert("Refusal".into(), refusal);
    let refusals: Map<String, Value> = ALWAYS
        .iter()
        .chain(WITH_INPUT)
        .map(|status| refusal_with(*status))
        .collect();
    let mut document = json!({
        "openapi": "3.1.0",
        "info": {
            "title": "Rookery operators' API",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "Any node answers for the whole cluster. `x-class` is the class that a named token needs for an operation; \
                `any` means any valid token, `root` only `ops.token`, and `none` no token.",
        },
        "security": [{"token": []}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "responses": refusals,
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer", "description": "`ops.token`, or a named token."}},
        },
    });
    spell_out_any(&mut document);
    document
}

/// Writes the schema `true` as `{}`, which means the same. Some generators of clients refuse the first.
fn spell_out_any(value: &mut Value) {
    let spell = |schema: &mut Value| {
        if *schema == true {
            *schema = json!({});
        }
    };
    match value {
        Value::Array(items) => items.iter_mut().for_each(spell_out_any),
        Value::Object(fields) => {
            for (key, inner) in fields {
                match (key.as_str(), &mut *inner) {
                    ("schema" | "items" | "additionalProperties", schema) => spell(schema),
                    ("properties" | "schemas", Value::Object(named)) => named.values_mut().for_each(spell),
                    ("anyOf" | "oneOf" | "allOf" | "prefixItems", Value::Array(all)) => all.iter_mut().for_each(spell),
                    _ => {}
                }
                spell_out_any(inner);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn operation(route: &Route, requests: &mut SchemaGenerator, answers: &mut SchemaGenerator) -> Value {
    let parts = || route.path.split('/').filter(|part| !["", "v1"].contains(part));
    let in_path = parts().filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let mut parameters: Vec<Value> = in_path.map(path_parameter).collect();
    parameters.extend(
        route
            .query
            .into_iter()
            .flat_map(|shape| query_parameters(shape, requests)),
    );
    for (name, description) in &route.headers {
        parameters
            .push(json!({"name": name, "in": "header", "description": description, "schema": {"type": "string"}}));
    }
    let (class, description) = match route.need {
        Need::Nothing => ("none", "Needs no token.".into()),
        Need::Token => ("any", "Needs a token of any class but `release` and `mod`.".into()),
        Need::Class(Class::Release) => ("release", "Needs the class `release` or `deploy`.".into()),
        Need::Class(Class::Mod) => ("mod", "Needs a modder's token. Not even `ops.token` may use it.".into()),
        Need::Class(class) => (class.as_str(), format!("Needs the class `{class}`.")),
        Need::Root => ("root", "Needs `ops.token`.".into()),
    };
    let words: Vec<String> = parts()
        .map(|part| part.replace('{', "by_").replace('}', "").replace(['-', '.'], "_"))
        .collect();
    let mut operation = json!({
        "operationId": format!("{}_{}", route.method.as_str().to_ascii_lowercase(), words.join("_")),
        "summary": route.summary,
        "description": description,
        "tags": [words[0]],
        "x-class": class,
        "responses": responses(route, !parameters.is_empty() || route.method != Method::GET, answers),
        "parameters": parameters,
    });
    if let Some(body) = route.body {
        let content = content(body, requests);
        // An empty body counts as an empty object, or as a file without bytes.
        let is_required = content[JSON]["schema"].get("required").is_some();
        operation["requestBody"] = json!({
            "description": format!("At most {} bytes.", route.body_bytes_max),
            "required": is_required,
            "content": content,
        });
    }
    if route.need == Need::Nothing {
        operation["security"] = json!([]);
    }
    operation
}

fn path_parameter(name: &str) -> Value {
    let mut parameter =
        json!({"name": name, "in": "path", "required": true, "schema": {"type": "string", "minLength": 1}});
    match name {
        "event" => parameter["schema"] = json!({"type": "integer", "format": "uint64", "minimum": 0}),
        "target" => parameter["description"] = "The id or the name of a match.".into(),
        _ => {}
    }
    parameter
}

/// Builds one OpenAPI parameter for each field of the query's type.
fn query_parameters(shape: Shape, requests: &mut SchemaGenerator) -> Vec<Value> {
    let query = shape(requests).to_value();
    let required = query["required"].as_array().cloned().unwrap_or_default();
    let fields = query["properties"].as_object().cloned().unwrap_or_default();
    let parameter = |(name, mut schema): (String, Value)| {
        let mut parameter = json!({"name": name, "in": "query", "required": required.contains(&json!(name))});
        if let Some(schema) = schema.as_object_mut() {
            if let Some(description) = schema.remove("description") {
                parameter["description"] = description;
            }
            remove_null(schema);
        }
        parameter["schema"] = schema;
        parameter
    };
    fields.into_iter().map(parameter).collect()
}

/// Removes `null` from a query parameter's schema. A query cannot express null: an optional parameter is just omitted.
fn remove_null(schema: &mut Map<String, Value>) {
    for key in ["type", "enum", "anyOf", "oneOf"] {
        if let Some(Value::Array(choices)) = schema.get_mut(key) {
            choices.retain(|choice| !(choice.is_null() || choice == "null" || choice["type"] == "null"));
        }
    }
    if let Some([only]) = schema.get("type").and_then(Value::as_array).map(Vec::as_slice) {
        schema.insert("type".into(), only.clone());
    }
}

fn responses(route: &Route, has_input: bool, answers: &mut SchemaGenerator) -> Value {
    let mut answer = content(route.answer, answers);
    if route.may_answer_any_file {
        // The file may be JSON itself.
        answer[JSON]["schema"] = json!({"anyOf": [answer[JSON]["schema"], {"description": "The stored file."}]});
        answer["*/*"] = json!({});
    }
    let mut responses = json!({"200": {"description": "Success.", "content": answer}});
    if route.need == Need::Nothing {
        responses["503"] =
            json!({"description": "The reason why not.", "content": content(Content::File(TEXT), answers)});
        return responses;
    }
    for status in ALWAYS.iter().chain(WITH_INPUT.iter().filter(|_| has_input)) {
        responses[status.to_string()] = json!({"$ref": format!("#/components/responses/Refused{status}")});
    }
    responses
}

fn content(content: Content, generator: &mut SchemaGenerator) -> Value {
    match content {
        Content::Json(shape) => json!({JSON: {"schema": shape(generator)}}),
        Content::File(TEXT) => json!({TEXT: {"schema": {"type": "string"}}}),
        Content::File(media_type) => json!({media_type: {"schema": {"type": "string", "format": "binary"}}}),
    }
}

/// Builds the OpenAPI response for one error status, listing the error codes that map to it.
fn refusal_with(status: u16) -> (String, Value) {
    let codes = ErrorCode::ALL.iter().filter(|code| status_of(**code) == status);
    let codes: Vec<String> = codes.map(|code| format!("`{code}`")).collect();
    let reason = StatusCode::from_u16(status)
        .ok()
        .and_then(|status| status.canonical_reason());
    let response = json!({
        "description": format!("{}: {}.", reason.unwrap_or_default(), codes.join(", ")),
        "content": {JSON: {"schema": {"$ref": "#/components/schemas/Refusal"}}},
    });
    (format!("Refused{status}"), response)
}
