//! Recognises the *glue*, the JavaScript that wasm-bindgen and Emscripten write beside a module, and adapts its loader to a match.
//!
//! Invariant: no change here moves code to another line.

use crate::ScriptError;
use crate::files::quoted;
use crate::link::Linked;

/// The comment that is put at the start of glue code, so that `engine/sources.c` can tell that its exceptions are not the author's.
const MARK: &str = "/*glue*/";

/// Whether this file is glue: JavaScript that Emscripten or wasm-bindgen has generated for a WebAssembly module.
pub(crate) fn is_glue(name: &str, code: &str) -> bool {
    is_of_emscripten(code) || is_of_wasm_bindgen(code) || is_snippet(name)
}

/// Whether `code` is Emscripten's loader. It is recognized by its error messages, which survive minification.
fn is_of_emscripten(code: &str) -> bool {
    code.contains("sync fetching of the wasm failed") || code.contains("failed to asynchronously prepare wasm")
}

fn is_of_wasm_bindgen(code: &str) -> bool {
    code.contains("__wbindgen_") && code.contains("__wbg_")
}

/// Whether the file is a wasm-bindgen snippet: a crate's own JavaScript, which wasm-bindgen puts into `snippets/<crate>-<hash>`.
fn is_snippet(name: &str) -> bool {
    let folder = name.split('/').skip_while(|part| *part != "snippets").nth(1);
    let hash = folder.and_then(|folder| folder.rsplit('-').next());
    hash.is_some_and(|hash| hash.len() == 16 && hash.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

/// Patches a module's glue code so that its loader works in a match. It relies on the code as oxc has printed it, with double-quoted
/// strings. `address` maps the name of a `.wasm` beside the module to an expression that `fetch` accepts for it.
pub(crate) fn adapt(
    Linked { name, code, .. }: &mut Linked,
    address: impl FnMut(&str) -> Result<String, ScriptError>,
) -> Result<(), ScriptError> {
    let is_loader = is_of_emscripten(code);
    if is_loader {
        locate_files(code, address)?;
        for (theirs, ours) in [
            // Without `-O` a timer reports slow downloads if there are timers. None fires at the top level.
            ("typeof setInterval", "typeof undefined"),
            ("&& globalThis.setInterval", "&& false"),
            // Newer loaders would not see the variable `window` below.
            ("!!globalThis.window", "true"),
            ("(globalThis.window || ", "(window || "),
            // The SDK's `URL` resolves nothing, and the file's name is appended to this one.
            ("new URL(\".\", ", "new URL(\"./\", "),
            // The times of the files that it starts with are not worth a warning.
            (" = Date.now();", " = $rookery_now();"),
            // Without `-sMODULARIZE` the glue exports itself only in Node.js.
            (
                "\nvar Module = typeof Module != \"undefined\" ? Module : {};",
                "\nvar Module = Module ?? (typeof module == \"object\" ? module.exports : {});",
            ),
        ] {
            *code = code.replace(theirs, ours);
        }
    }
    // Emscripten fetches its file only in a browser, and packages do without threads only in one that is not isolated.
    let chooses_build = code.contains("window.crossOriginIsolated") && code.contains("WebAssembly.validate");
    if is_loader || chooses_build && code.contains("typeof window") {
        code.insert_str(0, "var window = {}; ");
    }
    if is_glue(name, code) {
        code.insert_str(0, MARK);
    }
    Ok(())
}

/// Rewrites the `.wasm` file names in Emscripten's loader, so that `sdk/wasm-loading.ts` learns which file each name means. The loader
/// passes the bare name to `locateFile`, and fetches whatever that returns.
fn locate_files(
    code: &mut String,
    mut address: impl FnMut(&str) -> Result<String, ScriptError>,
) -> Result<(), ScriptError> {
    const END: &str = ".wasm\"";
    let ends: Vec<usize> = code.match_indices(END).map(|(at, _)| at + END.len()).collect();
    for end in ends.into_iter().rev() {
        let Some(start) = code[..end - 1].rfind('"') else {
            continue;
        };
        let (before, file) = (&code[..start], &code[start + 1..end - 1]);
        let is_value = ["(", "= ", "+ ", "return "].iter().any(|sign| before.ends_with(sign));
        if is_value && !file.contains(['/', '\n']) {
            let address = address(file)?;
            code.replace_range(start..end, &format!("$rookery_located({}, {address})", quoted(file)));
        }
    }
    Ok(())
}

/// Removes the use of `fs` with which glue for wasm-bindgen's `nodejs` target reads its `.wasm`. The read is replaced by the expression
/// that `bytes` returns for the file's name. This runs before imports are resolved.
pub(crate) fn without_fs(text: String, bytes: impl FnOnce(&str) -> Result<String, String>) -> Result<String, String> {
    const PATH: &str = "const wasmPath = `${__dirname}/";
    const READ: &str = "require('fs').readFileSync(wasmPath)";
    match text.split_once(PATH).and_then(|(_, rest)| rest.split_once('`')) {
        Some((file, rest)) if rest.contains(READ) => {
            Ok(text.replace(PATH, "const wasmPath = `").replace(READ, &bytes(file)?))
        }
        Some(_) | None => Ok(text),
    }
}
