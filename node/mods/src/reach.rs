//! The table that decides what a mod may do: one row for each import of the WIT files, and for each request and operation of the backend.
//!
//! Whatever has no row is refused. A test compares the rows with the WIT files and the reference of requests.

#![deny(clippy::disallowed_methods)]

use std::fmt;
use std::str::FromStr;

use self::Reach::{Endpoint, Free, Granted, Never, Own, OwnUnless};

/// What a mod may access through one import or operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// Unrestricted, as for any module. The operation stays within the match, or within the mod's namespace, which no other module shares.
    Free,
    /// Restricted to the mod's own things: named players must have joined it, names get its prefix, and matches must be its own.
    Own,
    /// Restricted like `Own`, but with the grant the mod may also address other matches whose manifest says `accepts: "any"`.
    OwnUnless(Grant),
    /// Allowed only with the grant, and then restricted like `Own`.
    Granted(Grant),
    /// Allowed only for an HTTP endpoint whose `modules` setting lists the mod.
    Endpoint,
    Never,
}

/// Mods' permissions for each import and operation. Imports with no effect outside the match are `Free`, and are not looked up.
pub(crate) const TABLE: &[(&str, Reach)] = &[
    ("room.send", Free),
    ("room.publish", Free),
    ("room.kick", Free),
    ("room.add-bot", Free),
    ("room.set-joinable", Free),
    ("room.set-label", Free),
    ("room.finish", Free),
    ("clock.now", Free),
    ("clock.unix", Free),
    ("clock.set-timer", Free),
    ("clock.cancel-timer", Free),
    ("random.bits", Free),
    ("random.below", Free),
    ("random.unit", Free),
    ("log.write", Free),
    ("tables.put", Free),
    ("tables.seen-at", Free),
    ("tables.past", Free),
    // Only a queue that the operator has configured for the mod sends it players.
    ("backfill.open", Free),
    ("backfill.close", Free),
    ("mail.tell", OwnUnless(Grant::Mail)),
    ("mail.transfer", OwnUnless(Grant::Mail)),
    ("mail.say", Granted(Grant::Chat)),
    ("mail.claim", Own),
    ("mail.release", Own),
    ("storage.read", Free),
    ("storage.write", Own),
    ("storage.scan", Free),
    ("content.read", Granted(Grant::Content)),
    // It carries the requests below.
    ("requests.ask", Free),
    ("get", Free),
    ("scan", Free),
    ("content", Granted(Grant::Content)),
    ("counter", Free),
    ("counters", Free),
    ("scores", Free),
    // Its view `friends` counts as `relations`.
    ("leaderboard", Free),
    ("relations", Granted(Grant::Relations)),
    ("http", Endpoint),
    ("create_match", Own),
    // A code gives its holder the whole account.
    ("reset_code", Never),
    ("mark", Free),
    // A kept recording would outlast those of the game.
    ("keep_recording", Never),
    // They carry the operations below.
    ("commit", Free),
    ("return", Free),
    ("refuse", Free),
    // A page of a leaderboard shows the names of its owners.
    ("put", Own),
    ("delete", Free),
    ("add", Own),
    ("submit", Own),
    ("notify", Granted(Grant::Notify)),
    ("relate", Granted(Grant::Relate)),
    ("job", Free),
    ("webhook", Endpoint),
    ("signal", Own),
];

/// Looks up a mod's permission for an import or an operation. One that is not in the table is never allowed.
pub(crate) fn of(row: &str) -> Reach {
    let found = TABLE.iter().find(|(name, _)| *name == row);
    found.map_or(Never, |(_, reach)| *reach)
}

macro_rules! grants {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A permission that an operator can give to a modder's mods.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Grant {
            $($(#[$doc])* $variant,)*
        }

        impl Grant {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

grants! {
    /// The mod may read all shared content.
    Content = "content",
    /// The mod may write to any chat channel that a match of the game may write to.
    Chat = "chat",
    /// The mod may read the friends, blocks and groups of its players, and the members of any group.
    Relations = "relations",
    /// The mod may change the relations of its players.
    Relate = "relate",
    Notify = "notify",
    /// The mod may send mail and transfer players to matches that accept any module.
    Mail = "mail",
    /// The mod's matches may be recorded and replayed, and the modder may read the recordings.
    Recordings = "recordings",
    /// The mod's matches may have an audience. The copies that run for the audience are not charged to the quotas.
    Audience = "audience",
    /// The mod's matches get the backups and saves that its manifest asks for. These are not charged to the quotas.
    Durability = "durability",
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Grant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL
            .iter()
            .find(|grant| grant.as_str().eq_ignore_ascii_case(text.trim()));
        let names = || Vec::from_iter(Self::ALL.iter().map(|grant| grant.as_str())).join(", ");
        found
            .copied()
            .ok_or_else(|| format!("`{text}` is no grant; there are {}", names()))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn read(path: &str) -> String {
        std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
    }

    /// Collects the imports in all WIT files, as `interface.function`.
    fn imports() -> BTreeSet<String> {
        let (mut found, mut interface) = (BTreeSet::new(), None);
        for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../wasm-sdk/wit")).unwrap() {
            for line in std::fs::read_to_string(file.unwrap().path()).unwrap().lines() {
                match (line.strip_prefix("interface "), line.trim().split_once(": func(")) {
                    (Some(rest), _) => interface = rest.split(' ').next().map(str::to_owned),
                    _ if line.starts_with("world ") => interface = None,
                    (None, Some((name, _))) => found.extend(interface.as_ref().map(|of| format!("{of}.{name}"))),
                    (None, None) => {}
                }
            }
        }
        found
    }

    /// Collects the names of the backend's requests and operations, from the source code that parses their `op` field.
    fn operations() -> BTreeSet<String> {
        let sources = ["requests", "commit", "recording"].map(|file| read(&format!("protocol/rules/src/{file}.rs")));
        let arms = sources.iter().flat_map(|source| source.lines()).filter_map(|line| {
            match line.contains("matches!(&*op::op_of") {
                true => Some(line),
                false => Some(line.split_once(" => ")?.0),
            }
        });
        let quoted = arms.flat_map(|pattern| pattern.split('"').skip(1).step_by(2));
        quoted.map(str::to_owned).collect()
    }

    #[test]
    fn every_import_and_operation_has_one_row_and_nothing_else_has() {
        let rows: BTreeSet<String> = TABLE.iter().map(|(name, _)| (*name).to_owned()).collect();
        assert_eq!(rows.len(), TABLE.len(), "a row stands twice");
        assert_eq!(rows, &imports() | &operations());
        assert_eq!(of("mint"), Never);
    }

    #[test]
    fn the_reference_names_every_row_that_is_not_free_and_every_grant() {
        let page = read("docs/reference/mods.md");
        let rows = TABLE.iter().filter(|(_, reach)| *reach != Free).map(|(name, _)| *name);
        for name in rows.chain(Grant::ALL.iter().map(|grant| grant.as_str())) {
            assert!(page.contains(&format!("`{name}`")), "{name}");
        }
    }
}
