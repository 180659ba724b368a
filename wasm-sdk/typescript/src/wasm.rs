//! Handles the WebAssembly among a script's files. An imported `.wasm` becomes a JavaScript module. For a page, that module contains the
//! file in base64, as many packages embed theirs. For a match, the file, long base64 strings and fetched files are stored beside the code,
//! so that the match's memory does not keep them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use wasmparser::{Parser, Payload};

use crate::data::{self, FROM_BASE64};
use crate::files::{Files, has_extension, is_installed, is_script, parent, quoted, read_bytes};
use crate::graph::{BUILT_IN, Runner};
use crate::link::Linked;
use crate::strip::{How, Import};
use crate::{ScriptError, glue, urls};

/// The suffix of the module name of a `.wasm` that is imported as a `WebAssembly.Module`.
const AS_MODULE: &str = "?module";

/// The name of the export with the instance's exports as a plain object, which `import *` of a `.wasm` gets. Compiled code reads a plain
/// object faster than a module's namespace.
pub(crate) const EXPORTS: &str = "$rookery_instance";

/// The suffix of the name of a bundled file that holds the reason why its `fetch` fails (`sdk/wasm-loading.ts`). Code that a match shares
/// with its page may name files that the match never fetches, so such files do not fail the build.
const REFUSED: &str = "?refused";

/// The placeholder in generated code for the name of an imported `.wasm` among a match's files, until [`Taken`] assigns that name.
const OWN_FILE: &str = "$rookery_own_file";

/// The first bytes of every WebAssembly module, in base64.
const MAGIC: &str = "AGFzbQE";

/// The shortest base64 string of WebAssembly that is moved out of the code. Shorter ones, such as feature probes, stay.
const EMBEDDED_LEN_MIN: usize = 4_096;

/// How far before a base64 string the start of its data URL is searched for.
const PREFIX_LEN_MAX: usize = 64;

/// The limit on the total size of one script's WebAssembly. The top level has it in memory three times.
pub(crate) const BYTES_MAX: u64 = 6 << 20;

/// If `name` is the module name of an imported `.wasm`, returns the name of that file.
pub(crate) fn file_of(name: &str) -> Option<&str> {
    Some(name.strip_suffix(AS_MODULE).unwrap_or(name)).filter(|file| has_extension(file, &["wasm"]))
}

/// Returns the module name for an import of `file`. For a `.wasm`, a default import gets the `WebAssembly.Module`, and other imports get
/// the exports of its single instance.
pub(crate) fn name_for(file: String, import: &Import) -> String {
    let is_default = matches!(&import.how, How::Import(bindings)
        if !bindings.is_empty() && bindings.iter().all(|binding| binding.theirs.as_deref() == Some("default")));
    match file_of(&file).is_some() && (is_default || import.specifier.ends_with(AS_MODULE)) {
        true => file + AS_MODULE,
        false => file,
    }
}

/// Whether an imported `.wasm` of this size is stored beside the code, and not embedded in its module as base64.
pub(crate) fn lies_beside(len: u64, runner: Runner) -> bool {
    runner == Runner::Match && len * 4 / 3 >= EMBEDDED_LEN_MIN as u64
}

/// Generates the JavaScript module that stands for an imported `.wasm`.
pub(crate) fn as_javascript(name: &str, bytes: &[u8], runner: Runner) -> Result<String, String> {
    let (imports, exports) =
        names_in(bytes).map_err(|error| format!("is no module of WebAssembly: {}", error.message()))?;
    let (mut code, mut named) = (String::new(), String::new());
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
                named,
                "const it{nth} = instance.exports[{name}]; export {{ it{nth} as {name} }};"
            );
        }
    }
    if lies_beside(bytes.len() as u64, runner) {
        return Ok(format!(
            "{code}function bytes() {{\nreturn $rookery_embedded({OWN_FILE}, false);\n}}\n{named}"
        ));
    }
    let base64 = BASE64_STANDARD.encode(bytes);
    Ok(format!(
        "{code}function bytes() {{\nconst text = \"{base64}\";\nreturn {FROM_BASE64};\n}}\n{named}"
    ))
}

/// Cuts the named exports off the code of [`as_javascript`], for when all importers use the instance as a whole. A package can have a
/// thousand exports, which are slow to parse.
pub(crate) fn without_named_exports(code: &str) -> &str {
    code.find("\nconst it0 = ").map_or(code, |at| &code[..=at])
}

/// Returns a JavaScript expression for the bytes of the `.wasm` beside a script. The error is worded to follow the script's name.
pub(crate) fn bytes_beside(files: &mut Files, script: &Path, file: &str) -> Result<String, String> {
    let path = parent(script).join(file);
    if !files.is_open_to(&files.name(script), &path) {
        return Err(format!("loads {file}, which is outside of node_modules"));
    }
    // So that a change of the file is noticed.
    files.look_for(&path);
    let bytes = read_bytes(&path).map_err(|why| format!("loads {file}, which {why}"))?;
    Ok(format!(
        "((text) => {FROM_BASE64})(\"{}\")",
        BASE64_STANDARD.encode(bytes)
    ))
}

/// Returns the names of the modules that a WebAssembly module imports from, and of its exports, as JavaScript string literals.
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

/// Finds the long base64 strings in `text` that begin like a WebAssembly module.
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

fn uses_fetch(code: &str) -> bool {
    let is_in_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '_' | '$');
    let mut found = code.match_indices("fetch");
    found.any(|(at, word)| !code[..at].ends_with(is_in_name) && !code[at + word.len()..].starts_with(is_in_name))
}

/// The files that a match's bundle stores beside the code, such as WebAssembly that was moved out of it. They have the names by which
/// `engine/sources.c` recognizes files.
#[derive(Default)]
pub(crate) struct Taken {
    pub(crate) files: Vec<(String, Vec<u8>)>,
    /// The addresses of the `.wasm` files that the author's code names, as strings of JavaScript. Loaders get them by their bare names.
    pub(crate) named: BTreeSet<String>,
    /// The bundle name of each file that can be fetched, as a JavaScript string literal.
    fetched: BTreeMap<PathBuf, String>,
    bytes: u64,
    data_bytes: u64,
    /// Whether any file but a package's loader uses `fetch`. If not, files that the author's code names are taken to be only for the page.
    fetches: bool,
}

impl Taken {
    /// Moves WebAssembly and fetched files out of the modules' code, and returns them. It relies on oxc's output, with double quotes.
    pub(crate) fn out_of(modules: &mut [Linked], files: &mut Files) -> Result<Self, ScriptError> {
        let imported = modules
            .iter()
            .filter_map(|module| module.source.as_ref()?.data.as_ref());
        let is_loader = |module: &Linked| is_installed(&module.name) && module.code.contains("WebAssembly");
        let mut taken = Self {
            data_bytes: imported.map(|data| data.len() as u64).sum(),
            fetches: modules
                .iter()
                .any(|module| module.source.is_some() && !is_loader(module) && uses_fetch(&module.code)),
            ..Self::default()
        };
        for module in modules.iter_mut().filter(|module| module.source.is_some()) {
            taken.take_imported(module, files)?;
            taken.take_embedded(module);
        }
        // What is only named comes second, since it may never be fetched.
        for module in modules.iter_mut().filter(|module| module.source.is_some()) {
            taken.take_fetched(module, files)?;
            let dir = parent(&files.path(&module.name)).to_owned();
            glue::adapt(module, |file| taken.add_for_loader(files, &dir.join(file)))?;
        }
        Ok(taken)
    }

    /// Adds a file to the bundle, and returns its generated name as a JavaScript string literal.
    fn add(&mut self, content: Vec<u8>) -> String {
        self.add_as("", content)
    }

    /// Adds a file to the bundle under a generated name that ends in `ending`, and returns that name as a JavaScript string literal.
    /// `ending` is a slash and a path, or [`REFUSED`].
    fn add_as(&mut self, ending: &str, content: Vec<u8>) -> String {
        let name = format!("{BUILT_IN}file/{}{ending}", self.files.len());
        self.files.push((name.clone(), content));
        quoted(&name)
    }

    fn take_imported(&mut self, Linked { name, code, .. }: &mut Linked, files: &mut Files) -> Result<(), ScriptError> {
        if let Some(file) = file_of(name)
            && let Some(at) = code.rfind(OWN_FILE)
        {
            let path = files.path(file);
            let len = files.look_for(&path).map_or(0, |(_, len)| len);
            code.replace_range(at..at + OWN_FILE.len(), &self.add_file(files, &path, len)?);
        }
        Ok(())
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
                *code = [&code[..run.start - prefix - 1], call.as_str(), &code[run.end + 1..]].concat();
            }
        }
    }

    /// Adds a file for `fetch`, once. Returns its address, as a string of JavaScript.
    fn add_file(&mut self, files: &Files, path: &Path, len: u64) -> Result<String, ScriptError> {
        if let Some(address) = self.fetched.get(path) {
            return Ok(address.clone());
        }
        let file = files.name(path);
        if has_extension(path, &["wasm"]) {
            self.bytes += len;
            if self.bytes > BYTES_MAX {
                return Err(too_much(&file, BYTES_MAX));
            }
        } else if !self.fetches && !is_installed(&file) {
            return Ok(self.add_as(
                REFUSED,
                format!("{file} was left out, since no file calls `fetch` by its name").into(),
            ));
        } else if self.data_bytes + len > data::BYTES_MAX {
            return Ok(self.add_as(REFUSED, data::too_much(&file, data::BYTES_MAX).into()));
        } else {
            self.data_bytes += len;
        }
        let content = read_bytes(path).map_err(|why| ScriptError(format!("{file} {why}")))?;
        let address = self.add_as(&format!("/{file}"), content);
        self.fetched.insert(path.into(), address.clone());
        Ok(address)
    }

    /// Adds the `.wasm` that a loader names, and returns its address. The loader may get its bytes in another way, so a missing or
    /// oversized file fails only its `fetch`, and not the build.
    fn add_for_loader(&mut self, files: &mut Files, path: &Path) -> Result<String, ScriptError> {
        let why = match files.look_for(path) {
            Some((_, len)) if self.bytes + len <= BYTES_MAX || self.fetched.contains_key(path) => {
                return self.add_file(files, path, len);
            }
            Some(_) => too_much(&files.name(path), BYTES_MAX).0,
            None => format!("there is no file {}; keep it beside its loader", files.name(path)),
        };
        Ok(self.add_as(REFUSED, why.into()))
    }

    fn take_fetched(
        &mut self,
        Linked { name, code, source, .. }: &mut Linked,
        files: &mut Files,
    ) -> Result<(), ScriptError> {
        let mut addresses = Vec::new();
        for url in source.iter().flat_map(|source| &source.stripped.urls) {
            addresses.push(match url.find(files, name) {
                Ok((path, _)) if is_installed(name) && has_extension(&path, &["wasm"]) => {
                    self.add_for_loader(files, &path)?
                }
                Ok((path, len)) if has_extension(&path, &["wasm"]) => {
                    let address = self.add_file(files, &path, len)?;
                    self.named.insert(address.clone());
                    address
                }
                // A package names scripts for its workers, which a match does not have.
                Ok((path, len)) if !(is_installed(name) && is_script(&path)) => self.add_file(files, &path, len)?,
                Err(why) if !is_installed(name) => self.add_as(REFUSED, why.into()),
                Ok(_) | Err(_) => quoted(&url.literal),
            });
        }
        urls::define(code, &addresses);
        Ok(())
    }
}
