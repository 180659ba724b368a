//! Handles the files that code names as `new URL("file", import.meta.url)`. `strip` replaces each such literal with a call of a function. A
//! build then defines that function, which returns the file's address in a page or in a match.

use std::path::PathBuf;

use percent_encoding::percent_decode_str;

use crate::files::{Files, has_extension, is_installed, joined, parent, real};

/// The name of the generated function that returns a file's address. It takes the index of a [`FileUrl`] among those of its module.
pub(crate) const FUNCTION: &str = "$rookery_url";

#[derive(Debug)]
pub(crate) struct FileUrl {
    pub(crate) literal: String,
    /// The offset of the literal in the module's file.
    pub(crate) at: usize,
}

impl FileUrl {
    /// Creates the reference to a file from the literal in `new URL(…)`. `None` for a directory, and for an address that is not relative.
    pub(crate) fn new(literal: String, at: usize) -> Option<Self> {
        let url = Self { literal, at };
        let (path, _) = url.parts();
        let is_dir = matches!(path.rsplit('/').next(), Some("" | "." | ".."));
        (!is_dir && !path.starts_with('/') && !path.contains(':')).then_some(url)
    }

    /// Splits the literal into its path and the rest, which is its query and fragment.
    pub(crate) fn parts(&self) -> (&str, &str) {
        self.literal
            .split_at(self.literal.find(['?', '#']).unwrap_or(self.literal.len()))
    }

    /// Finds the file that this URL names, relative to `module`. Returns its path and its size.
    pub(crate) fn find(&self, files: &mut Files, module: &str) -> Result<(PathBuf, u64), String> {
        let relative = percent_decode_str(self.parts().0)
            .decode_utf8_lossy()
            .replace('\\', "/");
        let from = files.path(module);
        let paths = [&from, &real(&from)].map(|from| joined(parent(from), &relative));
        for path in &paths {
            if let Some((_, len)) = files.look_for(path)
                && files.is_open_to(module, path)
            {
                return Ok((path.clone(), len));
            }
        }
        Err(format!("there is no file {}", files.name(&paths[0])))
    }
}

/// Whether a page must omit a file even though a module names it. For example, code for Node.js may name `.env` or a node's database.
pub(crate) fn is_private(file: &str) -> bool {
    let is_private = |part: &str| part == "rookery-data" || part.starts_with('.') && part != "..";
    !is_installed(file) && file.split('/').any(is_private)
}

/// Whether a page gets this file as a compiled module, as for a worker, and not as an asset. That applies to the author's TypeScript files,
/// which no browser runs.
pub(crate) fn is_compiled(file: &str) -> bool {
    has_extension(file, &["ts", "mts"]) && !is_installed(file)
}

/// Inserts the definition of [`FUNCTION`] into the first line of linked code. `addresses` are JavaScript string expressions.
pub(crate) fn define(code: &mut String, addresses: &[String]) {
    if !addresses.is_empty() {
        let addresses = addresses.join(", ");
        code.insert_str(
            0,
            &format!("function {FUNCTION}(index) {{ return [{addresses}][index]; }} "),
        );
    }
}
