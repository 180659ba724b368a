//! Tests which files of npm packages an import resolves to. Tests that run them are in
//! `node/runtime/src/matches/machine/scripts/packages.rs`.

use std::fs;
use std::os::unix::fs::symlink;

use super::{bundle, project};
use crate::{Cache, Project};

/// The names of the files in a bundle.
fn names(bundle: &[u8]) -> Vec<String> {
    let number = |at: usize| u32::from_le_bytes(bundle[4 * at..][..4].try_into().unwrap()) as usize;
    let name = |index| bundle[number(1 + 5 * index)..].split(|byte| *byte == 0).next().unwrap();
    let names = (0..number(0)).map(|index| String::from_utf8(name(index).into()).unwrap());
    names
        .filter(|name| !name.starts_with("rookery:") && name != "match.ts" && !name.contains('?'))
        .collect()
}

/// Bundles a `match.ts` that consists of `line`, with a package whose `package.json` is `manifest`. Returns the bundled files' names, or
/// the first line of the error.
fn resolved(line: &str, manifest: &str) -> String {
    let files =
        ["a.js", "b.js", "index.js", "lib/a.js", "lib/index.js", "a.node"].map(|file| format!("node_modules/p/{file}"));
    let mut files: Vec<(&str, &str)> = files.iter().map(|file| (file.as_str(), "")).collect();
    files.extend([("match.ts", line), ("node_modules/p/package.json", manifest)]);
    match bundle(&files) {
        Ok(bundle) => names(&bundle).join(" ").replace("node_modules/p/", ""),
        Err(error) => error
            .to_string()
            .lines()
            .next()
            .unwrap()
            .split_once(": ")
            .unwrap()
            .1
            .into(),
    }
}

#[test]
fn a_package_is_entered_as_its_manifest_says() {
    let (import, require) = ("import 'p';", "require('p');");
    let dual = r#"{"exports": {"types": "./x", "node": "./x", "require": "./a.js", "import": {"default": "./b.js"}}}"#;
    let patterns =
        r#"{"exports": {"./*": "./*.js", "./in/*": "./lib/*.js", "./in/b": null, "./up": "./../../match.ts"}}"#;
    for (line, manifest, expected) in [
        (import, "{}", "index.js"),
        (import, "\u{feff}{\"main\": \"lib\"}", "lib/index.js"),
        (import, r#"{"main": "gone"}"#, "index.js"),
        (import, r#"{"main": "a", "module": "b.js"}"#, "b.js"),
        (require, r#"{"main": "a", "module": "b.js"}"#, "a.js"),
        (import, r#"{"module": "b.js", "browser": "a.js"}"#, "a.js"),
        (import, r#"{"main": "a.js", "browser": {"./a": "./b.js"}}"#, "b.js"),
        (import, r#"{"browser": {"./index.js": false}}"#, ""),
        (import, r#"{"main": "a.js", "exports": "./b.js"}"#, "b.js"),
        (import, dual, "b.js"),
        (require, dual, "a.js"),
        (
            import,
            r#"{"exports": {"worker": "./b.js", "browser": "./a.js"}}"#,
            "b.js",
        ),
        (
            import,
            r#"{"exports": {"default": "./b.js", "browser": "./a.js"}}"#,
            "b.js",
        ),
        (
            import,
            r#"{"exports": {".": [{"development": "./a.js"}, {"production": "./b.js"}]}}"#,
            "b.js",
        ),
        ("import 'p/lib/a';", "{}", "lib/a.js"),
        ("import 'p/package.json';", "{}", "package.json"),
        ("import 'p/a';", patterns, "a.js"),
        ("import 'p/in/a';", patterns, "lib/a.js"),
        ("import 'p/in/b';", patterns, "the package p does not export \"./in/b\""),
        (
            "import 'p/up';",
            patterns,
            "node_modules/p/package.json names ./../../match.ts, which is no file of that package; is it built?",
        ),
        (import, patterns, "the package p does not export \".\""),
        (
            import,
            r#"{"exports": {"node": "./a.js"}}"#,
            "the package p exports \".\" only under the conditions node, and a match meets none",
        ),
        ("import 'p/c';", "{}", "the package p has no file ./c"),
        (
            "import 'p/a.node';",
            "{}",
            "node_modules/p/a.node is an addon for Node.js, which a match cannot load",
        ),
        (
            "import '@s/q/a';",
            "{}",
            "the package @s/q is not installed; try `npm install @s/q`",
        ),
        (
            import,
            "{",
            "node_modules/p/package.json is not JSON: EOF while parsing an object at line 1 column 1",
        ),
    ] {
        assert_eq!(resolved(line, manifest), expected, "{line} {manifest}");
    }
}

#[test]
fn a_package_that_needs_node_is_named_with_the_imports_that_lead_there() {
    let error = bundle(&[
        ("match.ts", "import './rules';"),
        ("rules.ts", "\nimport 'outer';"),
        ("node_modules/outer/index.js", "require('events');\n\nrequire('inner');"),
        ("node_modules/events/index.js", ""),
        ("node_modules/inner/index.js", "const fs = require('fs');"),
    ]);
    assert_eq!(
        error.unwrap_err().to_string(),
        "node_modules/inner/index.js:1:20: \"fs\" is a module of Node.js, which a match does not have\n    \
         const fs = require('fs');\n                       ^\n  \
         imported at node_modules/outer/index.js:3:9\n  imported at rules.ts:2:8"
    );
}

#[test]
fn aliases_come_from_the_nearest_tsconfig_and_what_it_extends_or_refers_to() {
    let config = "// Saved by hand.\n{ \"extends\": [\"./.rookery/gone.json\", \"base/tsconfig\"], /* , */ \"references\": [{ \"path\": \"app.json\" },], }";
    let base = r#"{"compilerOptions": {"paths": {"@/*": ["${configDir}/gone/*", "${configDir}/src/*"], "@/deep/*": ["./*"]}}}"#;
    let made = bundle(&[
        (
            "match.ts",
            "import '@/a'; import '@/deep/b'; import 'c'; import '#d'; import 'own/e'; import '@/f';",
        ),
        ("tsconfig.json", config),
        ("node_modules/base/tsconfig.json", base),
        ("app.json", r#"{"compilerOptions": {"baseUrl": "src"}}"#),
        (
            "package.json",
            r##"{"name": "own", "imports": {"#d": {"node": "./x", "default": "./d.js"}}, "exports": {"./e": "./e.ts"}}"##,
        ),
        ("src/a.ts", ""),
        ("node_modules/base/b.js", "import '@/f';"),
        ("node_modules/@/f/index.js", ""),
        ("src/c.ts", ""),
        ("src/f.ts", ""),
        ("d.ts", ""),
        ("e.ts", ""),
    ]);
    let expected = "src/a.ts node_modules/base/b.js src/c.ts d.ts e.ts src/f.ts node_modules/@/f/index.js";
    assert_eq!(names(&made.unwrap()).join(" "), expected);
    let circle = bundle(&[
        ("match.ts", "import 'a';"),
        ("tsconfig.json", r#"{"extends": "./tsconfig"}"#),
    ]);
    assert!(circle.unwrap_err().to_string().contains("tsconfig.json extends itself"));
}

#[test]
fn a_workspace_of_pnpm_has_each_package_once_and_the_same_bundle_wherever_it_lies() {
    let store = "node_modules/.pnpm";
    let build = || {
        let (dir, _) = project(&[
            (
                "game/match.ts",
                "import '@our/rules'; import '../rules/index.ts'; import 'a';",
            ),
            ("rules/package.json", r#"{"exports": "./index.ts"}"#),
            ("rules/index.ts", "import 'a'; import 'b';"),
            (&format!("{store}/a@1/node_modules/a/index.js"), "require('b');"),
            (&format!("{store}/b@1/node_modules/b/index.js"), ""),
            (&format!("{store}/b@2/node_modules/b/index.js"), ""),
        ]);
        for (link, target) in [
            ("game/node_modules/@our/rules", "rules"),
            ("game/node_modules/a", &format!("{store}/a@1/node_modules/a")),
            ("rules/node_modules/a", &format!("{store}/a@1/node_modules/a")),
            ("rules/node_modules/b", &format!("{store}/b@2/node_modules/b")),
            (
                &format!("{store}/a@1/node_modules/b"),
                &format!("{store}/b@1/node_modules/b"),
            ),
            ("shortcut", "game"),
        ] {
            let link = dir.path().join(link);
            fs::create_dir_all(link.parent().unwrap()).unwrap();
            symlink(dir.path().join(target), link).unwrap();
        }
        Project::new(dir.path().join("shortcut"), read)
            .match_logic("match.ts")
            .unwrap()
    };
    let made = build();
    assert_eq!(
        names(&made).join(" ").replace(store, "…"),
        "../rules/index.ts ../…/a@1/node_modules/a/index.js ../…/b@2/node_modules/b/index.js ../…/b@1/node_modules/b/index.js"
    );
    assert!(made == build());
}

fn read(path: &std::path::Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| error.to_string())
}

#[test]
fn an_installation_is_noticed_and_the_cache_changes_no_bundle() {
    static CACHE: Cache = Cache::new();
    let (dir, mut first) = project(&[("match.ts", "import { a } from 'p'; a;"), ("node_modules/.keep", "")]);
    assert!(first.match_logic("match.ts").is_err() && !first.has_changed());
    fs::create_dir(dir.path().join("node_modules/p")).unwrap();
    for text in [
        "exports.a = 1;",
        "exports.a = 2;",
        "export const a = 2;",
        "export const a = 2;",
    ] {
        fs::write(dir.path().join("node_modules/p/index.js"), text).unwrap();
        assert!(first.has_changed());
        let [mut fresh, cached] = [(); 2].map(|()| Project::new(dir.path(), read));
        assert!(fresh.match_logic("match.ts").unwrap() == cached.with_cache(&CACHE).match_logic("match.ts").unwrap());
    }
}

#[test]
fn a_page_has_the_build_of_a_package_for_its_environment_under_names_that_can_be_written() {
    let long = format!("{0}/{0}.js", "x".repeat(200));
    let index =
        format!("module.exports = process.env.NODE_ENV === 'production' ? require('./small') : require('./{long}');");
    let files = [
        ("main.ts", "import p from 'p'; p(import('./later'));"),
        ("later.ts", ""),
        ("node_modules/p/index.js", &index),
        ("node_modules/p/small.js", "exports.isSmall = 1;"),
        (&format!("node_modules/p/{long}"), "exports.isLarge = 1;"),
    ];
    for is_development in [false, true] {
        let (_dir, project) = project(&files);
        let mut project = if is_development {
            project.for_development()
        } else {
            project
        };
        let page = project.page(&[("main.js".into(), "main.ts".into())], &[]).unwrap();
        let has = |text: &str| page.values().any(|code| code.contains(text));
        assert_eq!((has("isLarge"), has("isSmall")), (is_development, !is_development));
        assert!(has("import(\"./m~later.ts.js\")") && page.keys().all(|name| name.len() < 230));
    }
}
