//! Builds the bundle of a script: the engine's input, which `engine/sources.c` reads in place.
//!
//! Numbers are 32-bit little-endian. First comes the number of modules. Then each module has the offset of its name, the offset and length
//! of its code, and the offset and count of its source positions. Strings end with a zero byte, and everything is aligned to four bytes.
//! The files of `wasm.rs` and `data.rs` follow the modules, in the same form.

use crate::facts::facts;
use crate::files::quoted;
use crate::graph::{BUILT_IN, Graph, PRODUCTION, Project, Runner, Target};
use crate::link::{Linked, link};
use crate::source::{Source, encode_places};
use crate::{SDK, ScriptError, data, wasm};

const PACKAGES: [(&str, &str); 2] = [("rookery", "index.ts"), ("rookery/testing", "testing.ts")];

/// The limit on the total size of one script's source code. The engine keeps the sources in a match's memory.
const SOURCE_BYTES_MAX: u64 = 4 << 20;

/// The exports that declare a backend (`sdk/declarations.ts`).
const DECLARATIONS: [&str; 6] = ["functions", "gates", "hooks", "jobs", "leaderboards", "schedules"];

/// The maximum length of a module's name, as match.wit specifies it.
const NAME_LEN_MAX: usize = 64;

/// The JavaScript that a bundle's entry module runs before it imports the author's files. It defines `close`, which the entry calls when
/// their top level has run.
const OPENING: &str = r#"import { WASM } from "./facts.ts"; import { closeEarlyTimers } from "./early-timers.ts";
    const wasm = WASM ? await import("./wasm.ts") : undefined; const close = () => (closeEarlyTimers(), wasm?.close());"#;

impl Project {
    /// Builds the bundle of the match logic in `file`.
    pub fn match_logic(&mut self, file: &str) -> Result<Vec<u8>, ScriptError> {
        // With `import()` the SDK runs before the engine parses the author's files, and so can explain a fault in them.
        let entry = format!(
            r#"import {{ prepare }} from "./script.ts"; import {{ warnOfTopLevel }} from "./top-level.ts"; {OPENING}
            const script = await import({}); warnOfTopLevel();
            const begin = await prepare(script); export default () => (close(), begin());"#,
            quoted(file)
        );
        self.bundle(&entry, &PACKAGES[..1], Some(file))
    }

    /// A bundle whose evaluation runs the tests in these files, logs their results, and fails unless they pass.
    pub fn tests(&mut self, files: &[String]) -> Result<Vec<u8>, ScriptError> {
        let imports: String = files
            .iter()
            .map(|file| format!("await import({});", quoted(file)))
            .collect();
        self.bundle(
            &format!(r#"import {{ runTests }} from "./testing.ts"; {OPENING} {imports} export default () => (close(), runTests());"#),
            &PACKAGES,
            None,
        )
    }

    /// The default module name of a script: the name of its file, or for `match.ts` the name of its directory.
    fn name_of(&self, file: &str) -> String {
        let path = self.path(file);
        let stem = path.file_stem().filter(|stem| !stem.eq_ignore_ascii_case("match"));
        let name = stem.or_else(|| path.parent()?.file_name()).unwrap_or_default();
        let name = name.to_string_lossy().to_lowercase();
        let words = name.split(|letter: char| !(letter.is_ascii_alphanumeric() || letter == '_'));
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        words.join("-").chars().take(NAME_LEN_MAX).collect()
    }

    /// Builds a bundle from the source of its entry module. `script` is the file with the match logic, or `None` for tests.
    fn bundle(&mut self, entry: &str, packages: &[(&str, &str)], script: Option<&str>) -> Result<Vec<u8>, ScriptError> {
        let entry = &*format!("{entry} {}", crate::carry::rapier::MENTION);
        let graph = self.graph(&Target {
            built_in: [&[("entry.js", entry)], SDK].concat(),
            entries: 1,
            packages,
            runner: Runner::Match,
            // A package's build for workers does without the DOM, and that for browsers without Node.js.
            conditions: &["worker", "browser", "module"],
            environment: PRODUCTION,
            source_bytes_max: SOURCE_BYTES_MAX,
            wasm_bytes_max: wasm::BYTES_MAX,
            data_bytes_max: data::BYTES_MAX,
        })?;
        let mut modules = link(&graph, str::to_owned)?;
        let warnings = crate::carry::prepare(&mut modules, script)?;
        self.said.extend(graph.warnings.iter().cloned());
        let name = script
            .filter(|file| is_nameless(&graph, file))
            .map(|file| self.name_of(file));
        let taken = wasm::Taken::out_of(&mut modules, &mut self.files)?;
        let facts = facts(&graph, &name.unwrap_or_default(), &warnings, &taken);
        let mut files = taken.files;
        if let Some(module) = modules
            .iter_mut()
            .find(|module| module.name == format!("{BUILT_IN}facts.ts"))
        {
            module.code = facts;
        }
        let sources = graph.modules.iter().map(|module| &module.source);
        files.extend(sources.filter_map(|source| Some((data::name_in_bundle(&source.name), source.data.clone()?))));
        Ok(encode(&modules, &files))
    }
}

/// Whether the script needs a default name: it may declare a backend, and exports neither a class nor a manifest that would name it.
fn is_nameless(graph: &Graph, file: &str) -> bool {
    let sources = || graph.modules.iter().map(|module| &module.source);
    let exports = |source: &Source, names: &[&str]| names.iter().any(|name| source.stripped.exports.contains(*name));
    sources().any(|source| exports(source, &DECLARATIONS))
        && !sources().any(|source| source.name == file && exports(source, &["default", "manifest"]))
}

fn encode(modules: &[Linked], files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let count = modules.len() + files.len();
    let (mut head, mut body) = (vec![count], Vec::new());
    let mut append = |bytes: &[u8]| {
        let offset = 4 * (1 + 5 * count) + body.len();
        body.extend_from_slice(bytes);
        body.resize((body.len() + 1).next_multiple_of(4), 0);
        offset
    };
    for Linked {
        name,
        code,
        source,
        moved,
    } in modules
    {
        // Authors are not shown the SDK's frames.
        let places = source.as_ref().map_or(&[][..], |source| &source.for_engine().encoded);
        let bytes = [places, &encode_places(moved)[..]].concat();
        head.extend([
            append(name.as_bytes()),
            append(code.as_bytes()),
            code.len(),
            append(&bytes),
            bytes.len() / size_of::<[u32; 4]>(),
        ]);
    }
    for (name, content) in files {
        head.extend([append(name.as_bytes()), append(content), content.len(), 0, 0]);
    }
    let head: Vec<u8> = head
        .into_iter()
        .flat_map(|number| (number as u32).to_le_bytes())
        .collect();
    [head, body].concat()
}
