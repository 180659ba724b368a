//! Distinguishes a file from its copies, even from those with the same path and inode in a snapshot or on a cloned machine.

use std::fs::File;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

/// Returns an identifier of this open file on this boot of this machine. It differs for a copy, on another machine and after a reboot. A
/// machine that was cloned with its memory counts as the same one.
pub fn of_file(file: &File, path: &Path) -> Option<String> {
    let metadata = file.metadata().ok()?;
    #[cfg(unix)]
    let place = {
        use std::os::unix::fs::MetadataExt;
        let _ = path;
        (metadata.dev(), metadata.ino())
    };
    #[cfg(not(unix))]
    let place = (path.canonicalize().ok()?, metadata.created().ok()?);
    Some(format!("{} {place:?}", boot()?))
}

/// Identifies the current boot. Linux generates an id; elsewhere it is the boot time in 4 s steps, which setting the clock can change.
fn boot() -> Option<String> {
    if let Ok(id) = crate::linux::read("/proc/sys/kernel/random/boot_id") {
        return Some(id.trim().to_owned());
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH).ok()?;
    Some((now.checked_sub(crate::clock::since_boot())?.as_secs() / 4).to_string())
}
