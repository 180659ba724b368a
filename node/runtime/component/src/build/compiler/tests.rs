//! Tests which Rust compiler `rookery build` and scripts/wasm-target choose, using mock compilers that only report their versions.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::*;

const OLD: &str = "1.85.0";
/// A Rust version that is newer than the SDK requires, but sorts before it when compared as text.
const NEW: &str = "1.200.0-nightly";

fn program(path: &Path, body: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

fn library_in(root: &Path) -> PathBuf {
    root.join("lib/rustlib").join(TARGET).join("lib/libstd-0123.rlib")
}

/// Creates a mock `rustc` of this version below `root`, with the WebAssembly target installed.
fn rustc_in(root: &Path, version: &str) -> PathBuf {
    let (rustc, sysroot) = (root.join("bin/rustc"), root.display());
    program(
        &rustc,
        &format!("[ $1 = -vV ] && echo 'release: {version}' || echo '{sysroot}'"),
    );
    fs::create_dir_all(library_in(root).parent().unwrap()).unwrap();
    fs::write(library_in(root), "").unwrap();
    rustc
}

#[test]
fn a_build_takes_the_first_compiler_that_the_sdk_accepts_and_names_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let [old, bare, new] =
        [("old", OLD), ("bare", NEW), ("new", NEW)].map(|(name, version)| rustc_in(&dir.path().join(name), version));
    // `rustup target remove` leaves the empty directory behind.
    fs::remove_file(library_in(&dir.path().join("bare"))).unwrap();
    let all = ["/no/such/rustc".into(), old.clone(), bare, new.clone()];
    assert_eq!(choose(None, &all, Some("1.96")).unwrap(), new);
    assert_eq!(choose(None, &all, Some("1.85")).unwrap(), old);
    let refused = choose(None, &all[..3], Some("1.96")).unwrap_err().to_string();
    for words in [
        "old/bin/rustc is Rust 1.85.0, but the SDK needs 1.96",
        "bare/bin/rustc has no wasm32",
        "rustup update",
    ] {
        assert!(refused.contains(words), "{refused}");
    }
    let refused = choose(Some(old), &all, Some("1.96")).unwrap_err().to_string();
    assert!(
        refused.starts_with("GUEST_RUSTC is") && refused.contains("needs 1.96"),
        "{refused}"
    );
}

/// Runs scripts/wasm-target with compilers of these versions in `GUEST_RUSTC`, on the path, in the cache and in Debian's lists. Returns the
/// folder of the compiler that it chooses, or else its error output. No package can be fetched.
fn reported([named, own, cached, offered]: [&str; 4]) -> Result<String, String> {
    let dir = tempfile::tempdir().unwrap();
    let (root, cache) = (dir.path(), dir.path().join("rookery/wasm-target"));
    rustc_in(&root.join("own"), own);
    rustc_in(&cache, cached);
    fs::write(cache.join("recipe"), "2\n").unwrap();
    fs::create_dir_all(cache.join("lib/rustlib/src/rust/library")).unwrap();
    let bin = root.join("own/bin");
    program(
        &bin.join("apt-cache"),
        &format!("echo 'Version: {offered}+dfsg1-1'; echo rustc-web"),
    );
    for tool in ["apt-get", "dpkg-deb", "rustup"] {
        program(&bin.join(tool), "exit 1");
    }
    let output = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/wasm-target"))
        .env("GUEST_RUSTC", rustc_in(&root.join("named"), named))
        .env("PATH", format!("{}:{}", bin.display(), std::env::var("PATH").unwrap()))
        .env("XDG_CACHE_HOME", root)
        .output()
        .unwrap();
    let printed = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.status.success(), !printed.is_empty());
    let folder = printed.rsplit('/').nth(2).map(str::to_owned);
    folder.ok_or_else(|| String::from_utf8(output.stderr).unwrap())
}

#[test]
fn the_script_reports_no_compiler_that_the_sdk_refuses() {
    assert_eq!(reported([NEW; 4]).unwrap(), "named");
    assert_eq!(reported([OLD, NEW, NEW, NEW]).unwrap(), "own");
    assert_eq!(reported([OLD, OLD, NEW, NEW]).unwrap(), "wasm-target");
    let again = reported([OLD, OLD, OLD, "1.200.0"]).unwrap_err();
    assert!(
        again.contains("wasm-target/bin/rustc is Rust 1.85.0") && again.contains("fetching rustc-web"),
        "{again}"
    );
    let stale = reported([OLD; 4]).unwrap_err();
    assert!(
        stale.contains("lists offer Rust 1.85.0") && stale.contains("rustup update"),
        "{stale}"
    );
}
