//! The form in which a mod is stored: its component behind the name of its modder. A mod's digest is that of the whole.
//!
//! So two modders may publish the same component.

use bytes::Bytes;
use rookery_protocol::mods::is_modder_name;

const MAGIC: &[u8] = b"rookery-mod\0";

pub fn seal(modder: &str, component: &[u8]) -> Bytes {
    [MAGIC, modder.as_bytes(), b"\0", component].concat().into()
}

/// Splits a stored mod into the modder's name and the component. `None` if the bytes are not a mod, such as one of the game's own modules.
pub fn open(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let mut parts = bytes.strip_prefix(MAGIC)?.splitn(2, |byte| *byte == 0);
    let modder = str::from_utf8(parts.next()?).ok().filter(|name| is_modder_name(name))?;
    Some((modder, parts.next()?))
}
