use tempfile::TempDir;

use super::*;
use crate::script::write;

type Files<'a> = &'a [(&'a str, &'a str)];

const OWN_PAGE: Files<'_> = &[
    ("client/index.html", "<script type=module src='./main.ts'></script>"),
    ("client/main.ts", ""),
];
const VITE_PAGE: Files<'_> = &[
    (
        "client/index.html",
        "<script type=module src=\"/src/main.ts\"></script>",
    ),
    ("client/src/main.ts", ""),
];
const HAS_VITE: &str = "\u{feff}{\"devDependencies\": {\"vite\": \"8\"}}";

/// Creates a project with the files of `page` and `more`. A file in `more` replaces one of the same name in `page`.
fn project(page: Files<'_>, more: Files<'_>) -> (TempDir, Script) {
    let dir = tempfile::tempdir().unwrap();
    for (file, text) in [&[("match.ts", "")], page, more].concat() {
        write(&dir.path().join(file), text).unwrap();
    }
    let script = Script::at(dir.path()).unwrap();
    (dir, script)
}

fn build(script: &Script) -> anyhow::Result<Site> {
    Site::build(script, &mut script.sources(), &[MAIN], "game", "0")
}

fn owner(page: Files<'_>, more: Files<'_>) -> &'static str {
    Bundler::of_page(&project(page, more).1).map_or("rookery", |bundler| bundler.name)
}

#[test]
fn a_page_that_needs_another_bundler_is_left_to_it() {
    let at_root = ("vite.config.ts", "export default { root: 'client' }");
    for sign in [
        ("client/package.json", HAS_VITE),
        ("package.json", HAS_VITE),
        ("client/vite.config.mjs", ""),
        at_root,
    ] {
        assert_eq!(owner(VITE_PAGE, &[sign]), "Vite", "{sign:?}");
    }
    for file in [
        at_root,
        ("client/vite.config.ts", ""),
        ("client/public/ball.png", ""),
        ("client/main.ts", "import './a.css';"),
        ("client/main.ts", "import './a.tsx';"),
        ("client/main.ts", "import './a.png';"),
        ("client/main.ts", "alert(import.meta.env.DEV);"),
        ("vite.config.ts", "import rookery from './.rookery/vite.mjs';"),
    ] {
        let more = [
            ("client/package.json", HAS_VITE),
            ("client/a.css", ""),
            ("client/a.tsx", ""),
            ("client/a.png", ""),
            file,
        ];
        assert_eq!(owner(OWN_PAGE, &more), "Vite", "{file:?}");
    }
    let plain = [
        ("client/index.html", "<script src=app.js></script>"),
        ("client/app.js", ""),
    ];
    let parcel = ("package.json", r#"{"scripts": {"dev": "parcel client/index.html"}}"#);
    assert_eq!(owner(&plain, &[parcel]), "Parcel");
    let webpack = [("webpack.prod.js", "entry: './client/src'")];
    assert_eq!(owner(&plain[..1], &webpack), "webpack");
    assert_eq!(owner(&[("client/index.html", "<div>")], &webpack), "webpack");
    assert_eq!(owner(&[], &[("client/next.config.ts", "")]), "Next.js");
    assert_eq!(owner(&[("index.html", "")], &[("package.json", HAS_VITE)]), "Vite");
}

#[test]
fn a_page_that_works_without_the_projects_bundler_stays_ours() {
    assert_eq!(owner(OWN_PAGE, &[("client/package.json", HAS_VITE)]), "rookery");
    let bundled = [
        ("client/index.html", "<script src=out.js></script>"),
        ("client/out.js", ""),
    ];
    assert_eq!(owner(&bundled, &[("client/webpack.config.js", "")]), "rookery");
    for typo in ["= =", "import './mian.ts';"] {
        assert_eq!(
            owner(OWN_PAGE, &[("client/package.json", HAS_VITE), ("client/main.ts", typo)]),
            "rookery"
        );
    }
    // A bundler that is only there for tests must not hide the page's error.
    let for_tests = ("vite.config.ts", "alias: { '@rookery/client': '' }");
    assert_eq!(owner(OWN_PAGE, &[for_tests, ("client/main.ts", "= =")]), "rookery");
    let of_vitest = ("client/vite.config.ts", "export default { test: {} }");
    assert_eq!(owner(OWN_PAGE, &[of_vitest]), "rookery");
}

#[test]
fn a_page_whose_script_cannot_run_is_an_error() {
    let error = |page, more| build(&project(page, more).1).unwrap_err().to_string();
    assert!(error(VITE_PAGE, &[]).contains("index.html:1: src/main.ts is not compiled"));
    assert!(error(&OWN_PAGE[..1], &[]).contains("there is no client/main.ts"));
    let plain = [("client/index.html", "\n<script src=app.js></script>")];
    assert!(error(&plain, &[]).contains("index.html:2: there is no client/app.js"));
    assert!(error(&plain, &[("client/app.js", "import {} from '@rookery/client'")]).contains("not compiled"));
}

#[test]
fn a_page_may_have_scripts_that_only_its_web_server_has() {
    let html = "<script src=/config.js></script><script src=/game/lib.js></script><script src=main.ts?v=1></script>";
    let (_dir, script) = project(OWN_PAGE, &[("client/index.html", html), ("client/lib.js", "")]);
    let site = build(&script).unwrap();
    assert_eq!(site.made[INDEX], html.replace(".ts", ".js"));
    assert_eq!(
        site.check_scripts().unwrap(),
        ["client/index.html:1: there is no client/config.js"]
    );
}

#[test]
fn the_files_of_tools_are_not_copied() {
    let files = [
        "package.json",
        "package-lock.json",
        "yarn.lock",
        "lib/pnpm-lock.yaml",
        "tsconfig.app.json",
        "vite.config.js",
        "manifest.json",
    ];
    let (dir, script) = project(OWN_PAGE, &[]);
    for file in files {
        write(&dir.path().join(DIR).join(file), "{}").unwrap();
    }
    let out = dir.path().join("dist");
    build(&script).unwrap().write(&out).unwrap();
    for file in files {
        assert_eq!(out.join(file).exists(), file == "manifest.json", "{file}");
    }
}

#[test]
fn a_bundle_that_is_named_like_a_configuration_is_copied() {
    let page = [("client/index.html", "<script src=webpack.runtime.js></script>")];
    let (dir, script) = project(
        &page,
        &[("client/webpack.runtime.js", ""), ("client/js/webpack.chunk.js", "")],
    );
    let out = dir.path().join("dist");
    build(&script).unwrap().write(&out).unwrap();
    assert!(out.join("webpack.runtime.js").exists() && out.join("js/webpack.chunk.js").exists());
}

#[test]
fn the_output_of_another_bundler_is_told_from_ours() {
    let (dir, script) = project(OWN_PAGE, &[("webpack.config.js", ""), ("dist/main.js", "")]);
    let out = dir.path().join("dist");
    build(&script).unwrap().write(&out).unwrap();
    assert!(out.join("main.js").exists() && Bundler::of_output(&script, &out).is_none());
    write(&out.join(INDEX), "<script defer src=main.js></script>").unwrap();
    assert!(Bundler::of_output(&script, &out).is_some());
}

#[test]
fn nothing_hidden_or_outside_of_the_page_is_served() {
    let dir = tempfile::tempdir().unwrap();
    for file in ["match.ts", "client/index.html", "client/art/a b.png", "client/.env"] {
        write(&dir.path().join(file), "<script src='./main.ts'>").unwrap();
    }
    write(&dir.path().join("client/main.ts"), "").unwrap();
    let script = Script::at(dir.path()).unwrap();
    let site = Site::build(&script, &mut script.sources(), &[MAIN], "game", "0").unwrap();
    assert_eq!(site.read(INDEX).unwrap(), b"<script src='./main.js'>");
    assert!(site.read("art/a b.png").is_some());
    for path in [
        "../match.ts",
        "art/../../match.ts",
        ".env",
        "art",
        dir.path().join("match.ts").to_str().unwrap(),
    ] {
        assert_eq!(site.read(path), None, "{path}");
    }
}
