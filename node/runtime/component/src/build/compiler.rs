//! Finds a Rust compiler that can build a guest: it has the target's standard library, and is new enough for the SDK.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::bail;
use rookery_platform::paths;

use super::TARGET;

/// Returns the compiler in `GUEST_RUSTC`, the user's own, or the one that scripts/wasm-target keeps in the cache. `needed` is the SDK's
/// `rust-version`.
pub(super) fn guest_rustc(needed: Option<&str>) -> anyhow::Result<PathBuf> {
    let own = PathBuf::from(std::env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    let cached = paths::cache_dir().map(|cache| cache.join("rookery/wasm-target/bin/rustc"));
    let others: Vec<PathBuf> = [Some(own), cached].into_iter().flatten().collect();
    choose(std::env::var_os("GUEST_RUSTC").map(PathBuf::from), &others, needed)
}

fn choose(named: Option<PathBuf>, others: &[PathBuf], needed: Option<&str>) -> anyhow::Result<PathBuf> {
    if let Some(rustc) = named {
        match fault_of(&rustc, needed) {
            Some(fault) => bail!(
                "GUEST_RUSTC is {}, which {fault}: name another compiler, or unset it",
                rustc.display()
            ),
            None => return Ok(rustc),
        }
    }
    let mut faults = String::new();
    for rustc in others.iter().filter(|rustc| sysroot(rustc).is_some()) {
        match fault_of(rustc, needed) {
            Some(fault) => faults += &format!("\n  {} {fault}", rustc.display()),
            None => return Ok(rustc.clone()),
        }
    }
    bail!(
        "no Rust compiler here can build for {TARGET}.{faults}\n\
         With rustup:    rustup update && rustup target add {TARGET}\n\
         On Debian:      eval \"$(scripts/wasm-target)\"   (in a clone of Rookery)\n\
         Or set GUEST_RUSTC to a rustc that has it."
    )
}

fn fault_of(rustc: &Path, needed: Option<&str>) -> Option<String> {
    let numbers =
        |version: &str| -> Vec<u32> { version.split(['.', '-']).map_while(|part| part.parse().ok()).collect() };
    let about = answer(rustc, &["-vV"]).unwrap_or_default();
    match (about.lines().find_map(|line| line.strip_prefix("release: ")), needed) {
        (Some(version), Some(needed)) if numbers(version) < numbers(needed) => {
            Some(format!("is Rust {version}, but the SDK needs {needed}"))
        }
        _ => (!has_target(rustc)).then(|| format!("has no {TARGET}")),
    }
}

pub(super) fn sysroot(rustc: &Path) -> Option<PathBuf> {
    answer(rustc, &["--print", "sysroot"]).map(|path| path.trim_end().into())
}

fn has_target(rustc: &Path) -> bool {
    let libraries =
        sysroot(rustc).and_then(|sysroot| sysroot.join("lib/rustlib").join(TARGET).join("lib").read_dir().ok());
    let mut files = libraries.into_iter().flatten().flatten();
    files.any(|file| file.file_name().to_string_lossy().starts_with("libstd-"))
}

fn answer(rustc: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new(rustc).args(arguments).stdin(Stdio::null()).output().ok()?;
    String::from_utf8(output.stdout)
        .ok()
        .filter(|_| output.status.success())
}

#[cfg(test)]
mod tests;
