use super::*;

#[test]
fn what_windows_would_resolve_elsewhere_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("a~1.js"), "").unwrap();
    let anywhere = ["", "/a", "a/", "a//b", "..", "a/../..", "./a"];
    let on_windows = [
        r"..\secret",
        r"a\..\..\secret",
        r"\\host\share",
        "C:/secret",
        "C:secret",
        "index.html::$DATA",
        "a:stream",
        "a.",
        "a ",
        ".. /secret",
        "a./b",
        "nul",
        "a/CON",
        "Aux.js",
        "con .tar.gz",
        "COM1",
        "lpt².txt",
        "conin$",
        "ENV~1",
        "SECR~ABC.TXT",
        "GIT~1/config",
        "a*",
        "a?",
        "a<",
        "a\0",
    ];
    for path in anywhere.iter().chain(&on_windows) {
        assert_eq!(below_by(true, dir.path(), path), None, "{path}");
        assert_eq!(
            below_by(false, dir.path(), path).is_some(),
            on_windows.contains(path),
            "{path}"
        );
    }
    let honest = [
        "art/a b ü.png",
        "console.js",
        "com.js",
        "com10.js",
        "a.con",
        "a~1.js",
        "vendors~main.chunk.js",
        ".well-known/a",
    ];
    for path in honest {
        let found = below_by(true, dir.path(), path).unwrap();
        assert_eq!(relative(dir.path(), &found).as_deref(), Some(path));
    }
}

#[test]
fn a_path_loses_its_verbatim_prefix_only_if_it_means_the_same_without() {
    for (path, expected) in [
        (r"\\?\C:\My Game ü\match.ts", Some(r"C:\My Game ü\match.ts")),
        (r"\\?\C:\", Some(r"C:\")),
        (r"\\?\UNC\wsl$\Debian\game", Some(r"\\wsl$\Debian\game")),
        (r"\\?\C:\game.\match.ts", None),
        (r"\\?\C:\game\aux.ts", None),
        (r"\\?\Volume{1}\game", None),
        (r"C:\game", None),
    ] {
        assert_eq!(without_verbatim_prefix(path).as_deref(), expected, "{path}");
    }
}

#[test]
fn a_real_path_is_absolute_and_fits_into_a_url() {
    let dir = tempfile::tempdir().unwrap();
    let game = dir.path().join("My Game ü");
    std::fs::create_dir(&game).unwrap();
    let found = real(&game.join("..").join("My Game ü")).unwrap();
    assert_eq!(found, real(dir.path()).unwrap().join("My Game ü"));
    let text = found.to_str().unwrap();
    assert!(found.is_absolute() && !text.contains('?'), "{text}");
    assert_eq!(of_url(&format!("/{}", text.trim_start_matches('/'))), found);
}
