//! WebAssembly among a script's files. An imported `.wasm` becomes a module of JavaScript that has it in base64, as many packages have
//! theirs. For a match, long base64 and the files that loaders fetch then move out of the code, so that its memory does not keep them.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use wasmparser::{Parser, Payload};

use crate::ScriptError;
use crate::files::{Files, has_extension, joined, parent, quoted};
use crate::graph::BUILT_IN;
use crate::link::Linked;
use crate::strip::{How, Import};

/// Ends the name of a `.wasm` that is imported as a `WebAssembly.Module`.
const AS_MODULE: &str = "?module";

/// What `import *` gets of an instance. Compiled code reads a plain object faster than the namespace of a module.
pub(crate) const EXPORTS: &str = "$rookery_instance";

/// How a module begins, in base64.
const MAGIC: &str = "AGFzbQE";

/// Shorter ones, such as the probes for features, stay in the code.
const EMBEDDED_LEN_MIN: usize = 4_096;

/// The longest start of a data URL that is looked for.
const PREFIX_LEN_MAX: usize = 64;

/// All WebAssembly of one script. The top level has it in memory three times.
pub(crate) const BYTES_MAX: u64 = 6 << 20;

/// The file that a module's name stands for, if that is WebAssembly.
pub(crate) fn file_of(name: &str) -> Option<&str> {
    Some(name.strip_suffix(AS_MODULE).unwrap_or(name)).filter(|file| has_extension(file, &["wasm"]))
}

/// The name of the module that an import of this file means. A default import is the `WebAssembly.Module`, and others are the exports of its
/// one instance.
pub(crate) fn name_for(file: String, import: &Import) -> String {
    let is_default = matches!(&import.how, How::Import(bindings)
        if !bindings.is_empty() && bindings.iter().all(|binding| binding.theirs.as_deref() == Some("default")));
    match file_of(&file).is_some() && (is_default || import.specifier.ends_with(AS_MODULE)) {
        true => file + AS_MODULE,
        false => file,
    }
}

/// The JavaScript that stands for the module with this name.
pub(crate) fn as_javascript(name: &str, bytes: &[u8]) -> Result<String, String> {
    let (imports, exports) =
        names_in(bytes).map_err(|error| format!("is no module of WebAssembly: {}", error.message()))?;
    let mut code = String::new();
    if name.ends_with(AS_MODULE) {
        code += "export default await WebAssembly.compile(bytes());\n";
    } else {
        let mut given = String::new();
        for (nth, from) in imports.iter().enumerate() {
            _ = writeln!(code, "import * as from{nth} from {from};");
            _ = write!(given, "[{from}]: from{nth}, ");
        }
        _ = writeln!(
            code,
            "const {{ instance }} = await WebAssembly.instantiate(bytes(), {{ {given}}});"
        );
        _ = writeln!(code, "export const {EXPORTS} = instance.exports;");
        for (nth, name) in exports.iter().enumerate() {
            _ = writeln!(
                code,
                "const it{nth} = instance.exports[{name}]; export {{ it{nth} as {name} }};"
            );
        }
    }
    let base64 = BASE64_STANDARD.encode(bytes);
    let decoded = "Uint8Array.fromBase64?.(text) ?? Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0))";
    Ok(format!(
        "{code}function bytes() {{\nconst text = \"{base64}\";\nreturn {decoded};\n}}\n"
    ))
}

/// The modules that it imports from, and its exports, as strings of JavaScript.
fn names_in(bytes: &[u8]) -> wasmparser::Result<(BTreeSet<String>, Vec<String>)> {
    let (mut imports, mut exports) = (BTreeSet::new(), Vec::new());
    for payload in Parser::new(0).parse_all(bytes) {
        match payload? {
            Payload::ImportSection(section) => {
                for import in section.into_imports() {
                    imports.insert(quoted(import?.module));
                }
            }
            Payload::ExportSection(section) => {
                for export in section {
                    exports.push(quoted(export?.name));
                }
            }
            _ => {}
        }
    }
    Ok((imports, exports))
}

/// The long runs of base64 that begin as a module does.
fn embedded(text: &str) -> Vec<Range<usize>> {
    let (mut runs, mut from) = (Vec::new(), 0);
    while let Some(start) = text[from..].find(MAGIC).map(|at| from + at) {
        let mut rest = text[start..].bytes();
        let len = rest.position(|byte| !matches!(byte, b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'+' | b'/' | b'='));
        from = len.map_or(text.len(), |len| start + len);
        runs.extend(Some(start..from).filter(|run| run.len() >= EMBEDDED_LEN_MIN));
    }
    runs
}

/// How many bytes of this text are WebAssembly in base64.
pub(crate) fn embedded_len(text: &str) -> u64 {
    embedded(text).iter().map(|run| run.len() as u64).sum()
}

pub(crate) fn too_much(name: &str, bytes_max: u64) -> ScriptError {
    ScriptError(format!(
        "{name} makes the script's WebAssembly larger than {} MiB",
        bytes_max >> 20
    ))
}

/// What has moved out of the code, by the names that `engine/sources.c` knows as those of files.
#[derive(Default)]
pub(crate) struct Taken {
    pub(crate) files: Vec<(String, Vec<u8>)>,
    bytes: u64,
}

impl Taken {
    /// Changes code as the generator has printed it: strings have double quotes.
    pub(crate) fn out_of(modules: &mut [Linked], files: &mut Files) -> Result<Self, ScriptError> {
        let mut taken = Self::default();
        for module in modules.iter_mut().filter(|module| module.source.is_some()) {
            taken.take_embedded(module);
            taken.take_fetched(module, files)?;
        }
        Ok(taken)
    }

    /// Returns its name, as a string of JavaScript.
    fn add(&mut self, content: Vec<u8>) -> String {
        let name = format!("{BUILT_IN}file/{}", self.files.len());
        self.files.push((name.clone(), content));
        quoted(&name)
    }

    fn take_embedded(&mut self, Linked { code, .. }: &mut Linked) {
        for run in embedded(code).into_iter().rev() {
            let before = &code.as_bytes()[run.start.saturating_sub(PREFIX_LEN_MAX)..run.start];
            let Some(prefix) = before.iter().rev().position(|byte| *byte == b'"') else {
                continue;
            };
            let text = &code[run.start - prefix..run.end];
            if (prefix == 0 || text.starts_with("data:")) && code[run.end..].starts_with('"') {
                self.bytes += run.len() as u64 * 3 / 4;
                let call = format!("$rookery_embedded({})", self.add(text.into()));
                code.replace_range(run.start - prefix - 1..=run.end, &call);
            }
        }
    }

    fn take_fetched(&mut self, Linked { name, code, .. }: &mut Linked, files: &mut Files) -> Result<(), ScriptError> {
        const BEFORE: &str = "new URL(\"";
        const AFTER: &str = ".wasm\", import.meta.url)";
        let ends: Vec<usize> = code.match_indices(AFTER).map(|(at, _)| at).collect();
        let count = self.files.len();
        for end in ends.into_iter().rev() {
            let start = code[..end].rfind('"').map_or(0, |quote| quote + 1);
            let path = joined(parent(&files.path(name)), &format!("{}.wasm", &code[start..end]));
            let Some((_, len)) = files.look_for(&path).filter(|_| code[..start].ends_with(BEFORE)) else {
                continue;
            };
            self.bytes += len;
            if self.bytes > BYTES_MAX {
                return Err(too_much(&files.name(&path), BYTES_MAX));
            }
            let content = read(&path).map_err(|why| ScriptError(format!("{} {why}", files.name(&path))))?;
            let address = format!("{})", self.add(content));
            code.replace_range(start - 1..end + AFTER.len(), &address);
        }
        // Emscripten before 4.0 fetches its file only in a browser, and packages do without threads only in one that is not isolated.
        let is_loader = self.files.len() > count && code.contains("wasmBinary");
        let chooses_build = code.contains("window.crossOriginIsolated") && code.contains("WebAssembly.validate");
        if (is_loader || chooses_build) && code.contains("typeof window") {
            code.insert_str(0, "var window = {}; ");
        }
        Ok(())
    }
}

/// The error continues a sentence that begins with the file's name.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("cannot be read: {error}"))
}
