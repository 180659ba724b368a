//! Tests that path aliases and configurations resolve as in `tsc` and `oxc_resolver`, and the errors for imports that do not resolve.

use std::os::unix::fs::symlink;

use super::project;
use crate::resolve::{Resolver, Verb};

/// Returns the file that an import in `src/main.ts` resolves to, or the error. In a file's text, `@a` and `@b` stand for compiler options
/// that map the alias `~/*` to the directory `a` or `b`.
fn resolved(specifier: &str, files: &[(&str, &str)]) -> String {
    let options = |dir: &str| format!(r#""compilerOptions": {{"paths": {{"~/*": ["${{configDir}}/{dir}/*"]}}}}"#);
    let texts = files
        .iter()
        .map(|(_, text)| text.replace("@a", &options("a")).replace("@b", &options("b")));
    let texts: Vec<String> = texts.collect();
    let files = files.iter().zip(&texts).map(|((name, _), text)| (*name, text.as_str()));
    let (_dir, mut project) = project(&files.chain([("a/x.ts", ""), ("b/x.ts", "")]).collect::<Vec<_>>());
    let from = project.path("src/main.ts");
    match Resolver::new(&mut project.files, vec!["browser"], "a page").resolve(&from, specifier, Verb::Import) {
        Ok(file) => project.files.name(&file.unwrap()),
        Err(why) => why,
    }
}

#[test]
fn a_source_wins_over_what_was_compiled_from_it_except_in_an_installed_package() {
    for (specifier, wanted, other) in [
        ("./rules.js", "src/rules.ts", "src/rules.js"),
        ("./rules.js", "src/rules.tsx", "src/rules.js"),
        ("./rules.jsx", "src/rules.tsx", "src/rules.jsx"),
        ("./rules.mjs", "src/rules.mts", "src/rules.mjs"),
        ("./rules.cjs", "src/rules.cts", "src/rules.cjs"),
        ("./rules.mjs", "src/rules.mjs", "src/rules.ts"),
        ("./rules", "src/rules.ts", "src/rules.js"),
        ("./rules", "src/rules.tsx", "src/rules.js"),
        ("./rules", "src/rules.ts", "src/rules"),
        ("./rules.json", "src/rules.json", "src/rules.json.ts"),
        ("~/rules.js", "a/rules.ts", "a/rules.js"),
        ("p/rules.js", "node_modules/p/rules.js", "node_modules/p/rules.ts"),
    ] {
        let files = [(wanted, ""), (other, ""), ("tsconfig.json", "{@a}")];
        assert_eq!(resolved(specifier, &files), wanted, "{specifier}");
    }
}

#[test]
fn extends_finds_the_file_that_tsc_finds() {
    for (extends, manifest) in [
        (r#""p/game""#, r#"{"exports": {"./game": "./c/b.json"}}"#),
        (r#""p/b""#, r#"{"exports": {"./*": "./c/*.json"}}"#),
        (r#""p""#, r#"{"exports": "./c/b.json"}"#),
        (
            r#""p""#,
            r#"{"exports": {"import": "./tsconfig.json", "browser": "./tsconfig.json", "types": "./c/b.json"}}"#,
        ),
        (
            r#""p""#,
            r#"{"exports": {"require": "./index.js", "default": ["./gone.json", "./c/b.json"]}}"#,
        ),
        (r#""p""#, r#"{"main": "index.js", "tsconfig": "c/b"}"#),
        (r#"["p", "p/c/b"]"#, "{}"),
        (r##""#base""##, "{}"),
        (r#"".\\node_modules\\p\\c\\b.json""#, "{}"),
        // Only compilers before version 5 find this one.
        (r#""p/c/b.json""#, r#"{"exports": "./index.js"}"#),
    ] {
        let config = format!(r#"{{"extends": {extends}}}"#);
        let files = [
            ("tsconfig.json", config.as_str()),
            ("package.json", r##"{"imports": {"#base": "p/c/b.json"}}"##),
            ("node_modules/p/package.json", manifest),
            ("node_modules/p/index.js", ""),
            ("node_modules/p/tsconfig.json", "{@a}"),
            ("node_modules/p/c/b.json", "{@b}"),
        ];
        assert_eq!(resolved("~/x", &files), "b/x.ts", "{extends} {manifest}");
    }
}

#[test]
fn a_file_has_the_aliases_of_the_configuration_that_lists_it() {
    let both = r#"{"files": [], "references": [{"path": "./one.json"}, {"path": "./two.json"}]}"#;
    let first = r#"{@a, "references": [{"path": "./one.json"}]}"#;
    for (root, one, two) in [
        (
            both,
            r#"{@a, "include": ["vite.config.ts"]}"#,
            r#"{@b, "include": ["src"]}"#,
        ),
        (
            both,
            r#"{@a, "include": ["src/**/*.test.ts", "*"]}"#,
            r#"{@b, "include": ["**/ma?n.*"]}"#,
        ),
        (
            both,
            r#"{@a, "exclude": ["src"]}"#,
            r#"{@b, "files": ["src/main.ts"], "exclude": ["src"]}"#,
        ),
        (
            first,
            r#"{@b, "extends": "./two", "files": []}"#,
            r#"{"include": ["src"]}"#,
        ),
        (
            first,
            r#"{"references": [{"path": "."}, {"path": "two.json"}]}"#,
            "{@b}",
        ),
    ] {
        let files = [("tsconfig.json", root), ("one.json", one), ("two.json", two)];
        assert_eq!(resolved("~/x", &files), "b/x.ts", "{files:?}");
    }
    let inner = r#"{"include": ["test"], "compilerOptions": {"paths": {"~/*": ["../b/*"]}}}"#;
    let above = [("tsconfig.json", "{@a}"), ("src/tsconfig.json", inner)];
    assert_eq!(resolved("~/x", &above), "b/x.ts");
}

#[test]
fn the_options_for_paths_mean_what_they_mean_to_tsc() {
    for (specifier, options) in [
        ("./x", r#""rootDirs": ["src", "b"]"#),
        ("~/x", r#""baseUrl": null, "paths": {"~/*": ["./b/*"]}"#),
        ("~/x", r#""paths": {"~/*": ["..\\b\\*"]}"#),
        ("~/x.ts", r#""paths": {"~/*": ["../b/*"], "~/*.ts": ["./*"]}"#),
    ] {
        let config = format!(r#"{{"extends": "./base", "compilerOptions": {{{options}}}}}"#);
        let files = [
            ("tsconfig.json", config.as_str()),
            ("base.json", r#"{"compilerOptions": {"baseUrl": "a"}}"#),
        ];
        assert_eq!(resolved(specifier, &files), "b/x.ts", "{options}");
    }
}

#[test]
fn older_forms_of_packages_resolve_as_in_bundlers() {
    for (specifier, manifest) in [
        ("p/dist/index.js", r#"{"exports": {"./dist/": "./lib/"}}"#),
        (
            "p",
            r#"{"main": "gone.js", "browser": {"./gone.js": "./lib/index.js"}}"#,
        ),
        ("p/lib/", "{}"),
    ] {
        let files = [
            ("node_modules/p/package.json", manifest),
            ("node_modules/p/lib.js", ""),
            ("node_modules/p/lib/index.js", ""),
        ];
        assert_eq!(resolved(specifier, &files), "node_modules/p/lib/index.js");
    }
}

#[test]
fn an_alias_is_not_taken_for_a_package() {
    for (specifier, config, expected) in [
        ("~/x", "{}", "no `paths` of a tsconfig.json has it"),
        ("@/x", "{}", "names no package"),
        ("$lib", "{}", "names no package"),
        (
            "~/y",
            "{@b}",
            "there is no file b/y, which \"~/y\" means by the `paths` of tsconfig.json",
        ),
        ("~/x", r#"{"extends": "p"}"#, "it extends \"p\", which is not there"),
        ("rules", "{}", "write \"./rules\""),
    ] {
        let why = resolved(specifier, &[("tsconfig.json", config), ("src/rules.ts", "")]);
        assert!(why.contains(expected) && !why.contains("npm install"), "{why}");
    }
}

#[test]
fn a_file_is_one_module_whichever_links_lead_to_it() {
    let (dir, mut project) = project(&[("main.ts", "import './link/a'; import './lib/a';"), ("lib/a.ts", "")]);
    symlink("lib", dir.path().join("link")).unwrap();
    let page = project.page(&[("main.js".into(), "main.ts".into())], &[]).unwrap();
    assert_eq!(page.keys().filter(|name| name.ends_with("a.ts.js")).count(), 1);
}
