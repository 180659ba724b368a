//! Turns files that are imported as JSON, text or bytes into modules whose default export is the file's content.
//!
//! For a page, the content is in that module's code. For a match, it is stored beside the code, where the engine neither parses nor copies
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::de::IgnoredAny;

use crate::ScriptError;
use crate::data_type::DataType;
use crate::files::{Files, has_extension, quoted, read_bytes};
use crate::graph::{BUILT_IN, Runner};
use crate::source::Source;
use crate::strip::Stripped;

/// The limit on the total size of one script's data files. Its top level has them in memory at least twice.
pub(crate) const BYTES_MAX: u64 = 16 << 20;

/// The suffix of a specifier with which Vite imports a file as text.
pub(crate) const RAW: &str = "?raw";

/// A JavaScript expression that decodes the base64 in the variable `text` to bytes. It also works in older browsers.
pub(crate) const FROM_BASE64: &str =
    "Uint8Array.fromBase64?.(text) ?? Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))";

/// If `module` is the name of a data module, returns its file and the type that it is imported as.
pub(crate) fn file_of(module: &str) -> Option<(&str, DataType)> {
    let typed = module
        .rsplit_once('?')
        .and_then(|(file, word)| Some((file, DataType::named(word)?)));
    typed.or(has_extension(module, &["json"]).then_some((module, DataType::Json)))
}

/// Returns the name under which a bundle stores a data module's content. `engine/sources.c` recognizes data by this name's prefix.
pub(crate) fn name_in_bundle(module: &str) -> String {
    format!("{BUILT_IN}data/{module}")
}

pub(crate) fn too_much(file: &str, bytes_max: u64) -> String {
    format!(
        "{file} makes the script's data files larger than {} MiB",
        bytes_max >> 20
    )
}

/// Builds the error message for an import of a file that is not code, when the import has no `type` attribute.
pub(crate) fn advice(file: &str, specifier: &str, is_dynamic: bool) -> String {
    if has_extension(file, &["tsx", "jsx"]) {
        return format!("{file} cannot be imported: JSX needs a bundler of your own");
    } else if has_extension(file, &["css"]) {
        return format!("{file} cannot be imported as a style sheet. Link it in index.html");
    }
    let likely = if has_extension(file, &["tmj", "tsj", "tj", "world", "ldtk", "ldtkl", "geojson", "gltf"]) {
        DataType::Json
    } else if has_extension(
        file,
        &["bin", "glb", "onnx", "png", "jpg", "jpeg", "webp", "mp3", "ogg", "wav"],
    ) {
        DataType::Bytes
    } else {
        DataType::Text
    };
    let (specifier, word) = (quoted(specifier), likely.word());
    let import = match is_dynamic {
        true => format!("import({specifier}, {{ with: {{ type: \"{word}\" }} }})"),
        false => format!("import data from {specifier} with {{ type: \"{word}\" }}"),
    };
    format!(
        "{file} is no script, so its import needs the type \"json\", \"text\" or \"bytes\". Write `{import}`, \
         or for its address `new URL({specifier}, import.meta.url)`"
    )
}

/// Reads a data file, and builds the module that exports its content.
pub(crate) fn source(
    files: &mut Files,
    path: &Path,
    data_type: DataType,
    runner: Runner,
) -> Result<Source, ScriptError> {
    let file = files.name(path);
    let unread = |why| ScriptError(format!("{file} {why}"));
    let mut exports = BTreeSet::from(["default".to_owned()]);
    let content = match data_type {
        DataType::Bytes => read_bytes(path).map_err(unread)?,
        DataType::Text => files.read(path).map_err(unread)?.into(),
        DataType::Json => {
            let text = files.read(path).map_err(unread)?;
            serde_json::from_str::<IgnoredAny>(&text).map_err(|error| not_json(&file, &text, &error))?;
            let fields = serde_json::from_str::<BTreeMap<String, IgnoredAny>>(&text);
            exports.extend(fields.unwrap_or_default().into_keys());
            text.into()
        }
    };
    let (name, is_text) = (data_type.module_of(file), data_type != DataType::Bytes);
    let (head, value) = match runner {
        Runner::Match => (
            format!("import {{ engine }} from \"{BUILT_IN}host.ts\"; "),
            format!("engine.wasm.file({}, {is_text})", quoted(&name_in_bundle(&name))),
        ),
        Runner::Page if is_text => (String::new(), quoted(&String::from_utf8_lossy(&content))),
        Runner::Page => (
            format!("const text = \"{}\"; ", BASE64_STANDARD.encode(&content)),
            FROM_BASE64.into(),
        ),
    };
    let value = match data_type {
        DataType::Json => format!("JSON.parse({value})"),
        DataType::Text | DataType::Bytes => value,
    };
    let code = format!("{head}const value = {value};\nexport default value;\n");
    let beside = (runner == Runner::Match).then_some(content);
    Ok(Source::of_data(name, Stripped::of_data(code, exports), beside))
}

fn not_json(file: &str, text: &str, error: &serde_json::Error) -> ScriptError {
    // serde_json counts columns in bytes, from 1.
    let lines = text.split_inclusive('\n').take(error.line().saturating_sub(1));
    let at = lines.map(str::len).sum::<usize>() + error.column();
    let at = text.floor_char_boundary(at.saturating_sub(usize::from(!error.is_eof())));
    let (before, rest, words) = (text[..at].trim_end(), &text[at..], error.to_string());
    let why = if rest.starts_with("//") || rest.starts_with("/*") {
        "comments are not allowed"
    } else if before.ends_with(',') && rest.starts_with([']', '}']) {
        "a comma after the last item is not allowed"
    } else if error.is_eof() {
        "the file ends too early"
    } else {
        words.split(" at line ").next().unwrap_or_default()
    };
    ScriptError::at(file, text, at, format!("this is not JSON: {why}"))
}
