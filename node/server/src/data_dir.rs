//! Creates `node.data_dir`, and closes an existing one to other users. The database's files are closed where they are opened.
//!
//! Invariant: a folder that also holds somebody's other files, such as `.`, keeps its mode. Only the node's own entries in it are closed.

use std::io;
use std::path::Path;

use anyhow::Context;
use rookery_config::ENGINES_DIR;
use rookery_platform::ownership::{Directory, create_private_directory, make_private};

/// The names of what a node keeps in its folder.
const OWN: [&str; 10] = [
    "auth.key",
    "compressed",
    "pages",
    "players-wait",
    "published",
    "recordings",
    "rookery.db",
    "rookery.db-shm",
    "rookery.db-wal",
    "rookery.lock",
];
/// The extensions of the files that are named after a node.
const OWN_EXTENSIONS: [&str; 2] = ["life", "not_parked"];
/// The folders of compiled code.
const CODE: [&str; 3] = [ENGINES_DIR, "mods", "modules"];

pub(super) fn prepare(dir: &Path) -> anyhow::Result<()> {
    if let Ok(dir) = std::path::absolute(dir) {
        tracing::info!(dir = %dir.display(), is_new = !dir.exists(), "the node keeps its data here (--data-dir)");
    }
    create_private_directory(dir).with_context(|| cannot_create(dir))?;
    // Some file systems have no modes, such as a folder that a virtual machine shares with its host.
    if let Err(error) = close(dir) {
        tracing::warn!(dir = %dir.display(), %error, "cannot close node.data_dir to other users");
    }
    Ok(())
}

pub(super) fn cannot_create(dir: &Path) -> String {
    format!("cannot create {} (node.data_dir)", dir.display())
}

fn close(dir: &Path) -> io::Result<()> {
    let mut is_shared = false;
    for entry in dir.read_dir()? {
        let path = entry?.path();
        let is_named = |names: &[&str]| names.iter().any(|name| path.ends_with(name));
        if is_named(&CODE) {
            // The cache must still find that others could write here, and discard its code.
            if path.is_dir() && Directory::create(&path).is_ok() {
                make_private(&path)?;
            }
        } else if is_named(&OWN)
            || path
                .extension()
                .is_some_and(|it| OWN_EXTENSIONS.iter().any(|own| it == *own))
        {
            make_private(&path)?;
        } else {
            is_shared = true;
        }
    }
    if is_shared { Ok(()) } else { make_private(dir) }
}
