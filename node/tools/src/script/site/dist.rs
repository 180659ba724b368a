//! Writes a web page as static files for a web server. Scripts and style sheets get a hash and `.immutable` in their names, so that
//! browsers may cache them forever and never mix two versions. Other files keep their names, since scripts may compute those.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context;
use ring::digest::{self, SHA256};
use rookery_admin::pages::folder::{HASH_DIGITS, IMMUTABLE};
use rookery_config::text;
use rookery_script::Project;

use super::document::Scripts;
use super::{BOT, DIR, INDEX, MAIN, Site, bundler, is_a, is_source};
use crate::script::{files_below, write};

/// The name of the file that lists the last build's output, one path per line. The next build removes those that it does not write.
const WRITTEN: &str = ".rookery-files";

/// The package manifests and lock files, which are left out of the built page unless a document links to them.
const FOR_TOOLS: [&str; 12] = [
    "package.json",
    "package-lock.json",
    "npm-shrinkwrap.json",
    "yarn.lock",
    "pnpm-lock.yaml",
    "pnpm-workspace.yaml",
    "bun.lock",
    "bun.lockb",
    "deno.json",
    "deno.jsonc",
    "deno.lock",
    "jsconfig.json",
];

const SOURCE_MAP: &str = "//# sourceMappingURL=";

/// Whether the scripts have source maps, which hold the author's files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sources {
    Included,
    LeftOut,
}

/// Maps the old path of each renamed file to its new, hashed name.
type Renamed = BTreeMap<String, String>;

pub(super) fn write_site(site: &Site, out: &Path, sources: Sources) -> anyhow::Result<()> {
    let (scripts, mut renamed) = scripts(site, sources);
    let mut files: BTreeMap<String, Vec<u8>> = scripts.into_iter().map(|(name, code)| (name, code.into())).collect();
    let read = |file: &str| site.read(file).with_context(|| format!("cannot read {DIR}/{file}"));
    let (documents, others): (Vec<_>, Vec<_>) = files_below(&site.dir)?
        .into_iter()
        .partition(|file| is_a(file, &["html"]));
    for sheet in others.iter().filter(|file| is_a(file, &["css"])) {
        let (stem, kind) = sheet.split_at(sheet.len() - ".css".len());
        renamed.insert(
            sheet.clone(),
            format!("{stem}-{}{IMMUTABLE}{kind}", hash([&read(sheet)?[..]])),
        );
    }
    let (mut linked, mut pages) = (BTreeSet::new(), Vec::new());
    for file in documents {
        let html = match site.made.get(&file) {
            Some(html) => html.clone(),
            None => text::read(&site.dir.join(&file)).with_context(|| format!("{DIR}/{file}"))?,
        };
        let html = relink(&file, &html, &renamed, &mut linked);
        pages.push((file, html));
    }
    let mut written = BTreeSet::new();
    for file in others {
        let is_module =
            site.made.contains_key(&file) || site.made.contains_key(&Project::page_file(&format!("{DIR}/{file}")));
        let is_compiled = is_a(&file, &["js", "mjs", "cjs"]) && (is_module || file == format!("{BOT}.js"));
        let is_map = file
            .strip_suffix(".map")
            .is_some_and(|of| is_a(of, &["js", "mjs", "css"]));
        if is_source(&file)
            || is_for_tools(&file) && !linked.contains(&file)
            || is_map && sources == Sources::LeftOut
            || is_compiled && (renamed.contains_key(&file) || !linked.contains(&file))
        {
            continue;
        }
        if let Some(name) = renamed.get(&file).filter(|_| linked.contains(&file)) {
            files.insert(name.clone(), read(&file)?);
        }
        // A style sheet also keeps its name, for `@import` and for scripts.
        write(&out.join(&file), read(&file)?)?;
        written.insert(file);
    }
    for (file, path) in &site.assets {
        if written.insert(file.clone()) {
            eprintln!("the page names {}, which is public as {file}", path.display());
            write(&out.join(file), read(file)?)?;
        }
    }
    // Documents come last: a node may be serving the folder.
    for (file, bytes) in files
        .into_iter()
        .chain(pages.into_iter().map(|(file, html)| (file, html.into())))
    {
        write(&out.join(&file), bytes)?;
        written.insert(file);
    }
    remove_stale(out, &written)
}

/// Whether a file is for package managers, compilers or bundlers. Such files may name private registries.
fn is_for_tools(file: &str) -> bool {
    let name = file.rsplit('/').next().unwrap_or(file);
    FOR_TOOLS.contains(&name) || name.starts_with("tsconfig.") || bundler::is_config(file)
}

fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut context = digest::Context::new(&SHA256);
    for part in parts {
        context.update(&(part.len() as u64).to_le_bytes());
        context.update(part);
    }
    let digest = context.finish();
    digest.as_ref()[..HASH_DIGITS / 2]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

/// Gives the scripts hashed names. Returns the scripts by their new names, and the map of renames. Imports may be cyclic, so the hash of a
/// script with imports depends on all scripts. A script without imports, such as the client library, keeps its name until its code changes.
fn scripts(site: &Site, sources: Sources) -> (BTreeMap<String, String>, Renamed) {
    let made = site.made.iter().filter(|(name, _)| is_a(name, &["js"]));
    let codes: BTreeMap<&str, &str> = made
        .map(|(name, code)| match code.rsplit_once(SOURCE_MAP) {
            Some((code, map)) if sources == Sources::LeftOut && !map.trim_end().contains(['\n', '"', '`']) => {
                (name.as_str(), code)
            }
            Some(_) | None => (name.as_str(), code.as_str()),
        })
        .collect();
    let all = hash(codes.iter().flat_map(|(name, code)| [name.as_bytes(), code.as_bytes()]));
    let mut renamed = Renamed::new();
    for (name, code) in &codes {
        let version = if code.contains("\"./") { &all } else { *code };
        // Only entries keep their names: the others would tell the project's paths.
        let stem = if name.contains('~') {
            "m"
        } else {
            name.trim_end_matches(".js")
        };
        renamed.insert(
            (*name).into(),
            format!("{stem}-{}{IMMUTABLE}.js", hash([name.as_bytes(), version.as_bytes()])),
        );
    }
    let reimport = |piece: &str| {
        let found = piece.strip_prefix("./").and_then(|name| renamed.get(name));
        found.map_or_else(|| piece.to_owned(), |name| format!("./{name}"))
    };
    let scripts = codes.iter().map(|(name, code)| {
        let pieces: Vec<String> = code.split('"').map(reimport).collect();
        (renamed[*name].clone(), pieces.join("\""))
    });
    (scripts.collect(), renamed)
}

/// Rewrites an HTML document's links to the new, hashed names. Adds the old path of everything that may be a link to `linked`.
fn relink(file: &str, html: &str, renamed: &Renamed, linked: &mut BTreeSet<String>) -> String {
    const ENDS: [char; 7] = ['"', '\'', '=', ' ', '>', '?', '\n'];
    let mut result = String::with_capacity(html.len());
    for piece in html.split_inclusive(ENDS) {
        let link = piece.trim_end_matches(ENDS);
        let is_value = result.ends_with(['"', '\'', '=']) && is_a(link, &["js", "mjs", "css"]) && !link.contains("//");
        let path = is_value.then(|| resolved(file, link));
        match path.as_ref().and_then(|path| renamed.get(path)) {
            Some(new) => {
                result.push_str(&link[..link.rfind('/').map_or(0, |at| at + 1)]);
                result.push_str(new.rsplit('/').next().unwrap_or(new));
                result.push_str(&piece[link.len()..]);
            }
            None => result.push_str(piece),
        }
        linked.extend(path);
    }
    result
}

/// Resolves a link in `file` to a path within the page.
fn resolved(file: &str, link: &str) -> String {
    let mut parts: Vec<&str> = if link.starts_with('/') {
        Vec::new()
    } else {
        file.split('/').collect()
    };
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// Lists the files in `out` that the last build wrote. Without a list, they are older builds' `m~*` and the accompanying `main.js`.
fn written_before(out: &Path) -> anyhow::Result<Vec<String>> {
    let list = std::fs::read_to_string(out.join(WRITTEN)).ok();
    let listed: Option<BTreeSet<&str>> = list.as_deref().map(|list| list.lines().collect());
    let mut files = files_below(out)?;
    let has_modules = files.iter().any(|file| file.starts_with("m~"));
    files.retain(|file| match &listed {
        Some(listed) => listed.contains(file.as_str()),
        None => file.starts_with("m~") || has_modules && *file == format!("{MAIN}.js"),
    });
    Ok(files)
}

/// Whether `out` holds a page from another build tool: it loads scripts, and Rookery's last build wrote none of them.
pub(super) fn has_foreign_page(out: &Path) -> bool {
    let scripts = Scripts::of(&text::read(&out.join(INDEX)).unwrap_or_default()).local;
    let is_loaded = |file: &String| scripts.iter().any(|link| Path::new(&link.file).ends_with(file));
    let has_loaded = |files: anyhow::Result<Vec<String>>| files.is_ok_and(|files| files.iter().any(is_loaded));
    has_loaded(files_below(out)) && !has_loaded(written_before(out))
}

/// Removes what earlier builds wrote and this one did not, because that may hold sources.
fn remove_stale(out: &Path, written: &BTreeSet<String>) -> anyhow::Result<()> {
    for file in written_before(out)?.into_iter().filter(|file| !written.contains(file)) {
        let path = out.join(file);
        std::fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
    }
    write(
        &out.join(WRITTEN),
        written.iter().map(|file| format!("{file}\n")).collect::<String>(),
    )
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::script::Script;

    fn project() -> TempDir {
        let dir = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("match.ts", ""),
            (
                "client/index.html",
                "<link href=style.css><script src='./main.ts'></script><p>style.css",
            ),
            (
                "client/help/index.html",
                "<link href=\"../style.css?v=1\"><script src=\"../plain.js\"></script>",
            ),
            ("client/style.css", "p { color: red }"),
            (
                "client/main.ts",
                "// secret\nimport '@rookery/client'; import { b } from './ring.js'; export const a = () => b;",
            ),
            (
                "client/ring.js",
                "// secret\nimport { a } from './main.ts'; export const b = () => a;",
            ),
            ("client/bot.js", "// secret"),
            ("client/plain.js", "plain()"),
            ("client/plain.js.map", "secret"),
            ("client/level.map", "####"),
        ] {
            write(&dir.path().join(file), text).unwrap();
        }
        dir
    }

    fn built(dir: &TempDir, sources: Sources) -> BTreeMap<String, String> {
        let (script, out) = (Script::at(dir.path()).unwrap(), dir.path().join("dist"));
        let site = Site::build(&script, &mut script.sources(), &[MAIN], "game", "0").unwrap();
        write_site(&site, &out, sources).unwrap();
        let read = |file: String| (file.clone(), std::fs::read_to_string(out.join(file)).unwrap());
        files_below(&out).unwrap().into_iter().map(read).collect()
    }

    fn named<'a>(files: &'a BTreeMap<String, String>, start: &str) -> Vec<&'a String> {
        files.keys().filter(|file| file.starts_with(start)).collect()
    }

    #[test]
    fn every_link_and_import_names_a_hashed_file_that_is_there() {
        let files = built(&project(), Sources::LeftOut);
        let (main, style) = (named(&files, "main-")[0], named(&files, "style-")[0]);
        assert_eq!(
            files["index.html"],
            format!("<link href={style}><script src='./{main}'></script><p>style.css")
        );
        assert_eq!(
            files["help/index.html"],
            format!("<link href=\"../{style}?v=1\"><script src=\"../plain.js\"></script>")
        );
        let imports: Vec<_> = files.values().flat_map(|text| text.split("\"./m").skip(1)).collect();
        assert_eq!(imports.len(), 4);
        for import in imports {
            assert!(
                files.contains_key(&format!("m{}", import.split('"').next().unwrap())),
                "{import}"
            );
        }
        assert!(files.contains_key("plain.js") && files.contains_key("level.map"));
    }

    #[test]
    fn a_name_never_means_two_contents_and_the_library_keeps_its_own() {
        let dir = project();
        let before = built(&dir, Sources::LeftOut);
        assert_eq!(built(&dir, Sources::LeftOut), before);
        write(&dir.path().join("client/ring.js"), "export const b = 2;").unwrap();
        let after = built(&dir, Sources::LeftOut);
        assert_ne!(named(&after, "main-"), named(&before, "main-"));
        let kept: Vec<_> = named(&after, "m")
            .into_iter()
            .filter(|file| before.contains_key(*file))
            .collect();
        assert!(kept.len() == 1 && after[kept[0]].contains("session.open"), "{kept:?}");
        assert_eq!(after[kept[0]], before[kept[0]]);
    }

    #[test]
    fn sources_are_there_only_when_asked_for_whatever_was_built_before() {
        let dir = project();
        for file in ["m~client~main.ts.js", "main.js"] {
            write(&dir.path().join("dist").join(file), "secret").unwrap();
        }
        write(&dir.path().join("dist/CNAME"), "play.example").unwrap();
        assert!(
            built(&dir, Sources::Included)
                .values()
                .any(|text| text.contains(SOURCE_MAP))
        );
        let files = built(&dir, Sources::LeftOut);
        for (file, text) in &files {
            assert!(
                !text.contains(SOURCE_MAP) && !text.contains("secret") && !file.contains("ring"),
                "{file}"
            );
        }
        assert!(files.contains_key("CNAME"));
    }
}
