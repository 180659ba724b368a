//! The rules for the names of groups, and when two names count as the same.

use rookery_protocol::GroupId;
use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory};

use super::change::GroupRow;
use crate::names::{self, BLANK, fold, is_visible, spellings};

/// The most characters of a name.
const LEN_MAX: usize = 64;

/// The most members of a group, unless its founder says otherwise.
const MEMBERS: u32 = 100;

/// The largest group. Each change of a group reads all its members.
const MEMBERS_MAX: u32 = 1_000;

/// Why a group cannot be as it was asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadGroup {
    #[error("name: 1 to {LEN_MAX} characters, none of them a control character or invisible")]
    Name,
    #[error("max_members: 1 to {MEMBERS_MAX}")]
    MaxMembers,
}

impl GroupRow {
    /// A closed group. Its name keeps its case, and gets plain and single spaces.
    pub fn new(id: GroupId, name: &str, max_members: Option<u32>) -> Result<Self, BadGroup> {
        let name = single_spaces(&name.nfc().collect::<String>());
        let is_hidden = |c: char| {
            let category = c.general_category();
            let is_unseen =
                matches!(category, GeneralCategory::Control | GeneralCategory::Format) || names::is_hidden(c);
            (is_unseen || c == BLANK) && !is_modifier(c) && !names::is_selector(c)
        };
        if !name.contains(|c| is_visible(c) && !is_modifier(c)) {
            return Err(BadGroup::Name);
        }
        // Every release stores the key in lower case, wherever all namesakes find it.
        let lower_case = Self::key_of(&name);
        let folded = fold(&lower_case);
        let name_key = spellings(&folded).take(&lower_case).unwrap_or(folded);
        // A character can stand for 18 others in a key, and PostgreSQL indexes at most 2,704 bytes.
        if name.chars().count() > LEN_MAX || name.contains(is_hidden) || !(1..=1_024).contains(&name_key.len()) {
            return Err(BadGroup::Name);
        }
        let max_members = max_members.unwrap_or(MEMBERS);
        if !(1..=MEMBERS_MAX).contains(&max_members) {
            return Err(BadGroup::MaxMembers);
        }
        Ok(Self {
            id,
            name,
            name_key,
            open: false,
            max_members,
        })
    }

    /// A name in lower case, and with one form of each letter. Names count as the same if [`fold`] makes these equal.
    pub fn key_of(name: &str) -> String {
        let one_form: String = name.chars().filter(|c| !is_modifier(*c)).nfkc().collect();
        single_spaces(&one_form.to_lowercase().nfkc().collect::<String>())
    }
}

/// Joiners, selectors, tags and marks of direction, which scripts and emoji need and nobody sees.
fn is_modifier(c: char) -> bool {
    matches!(c, '\u{200c}'..='\u{200f}' | '\u{fe00}'..='\u{fe0f}' | '\u{e0020}'..='\u{e007f}')
}

fn single_spaces(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(name: &str) -> Result<GroupRow, BadGroup> {
        GroupRow::new(GroupId::from_u128(1), name, None)
    }

    #[test]
    fn names_that_look_alike_count_as_the_same() {
        let first = group("  Café\u{a0} Knights ").unwrap();
        assert_eq!(first.name, "Café Knights");
        for name in ["CAFÉ knights", "Cafe\u{301} Knights", "Ｃafé Kni\u{200d}ghts"] {
            assert_eq!(group(name).unwrap().name_key, first.name_key, "{name:?}");
        }
        assert_ne!(group("Cafe Knights").unwrap().name_key, first.name_key);
    }

    #[test]
    fn a_name_is_short_and_visible() {
        for name in [
            "",
            "  ",
            "a\0b",
            "a\u{202e}b",
            "\u{200d}",
            "\u{3164}",
            "Owls\u{3164}",
            "Owls\u{2800}",
            "Ow\u{34f}ls",
            "\u{308}",
            &"ä".repeat(65),
            &"\u{fdfa}".repeat(64),
        ] {
            assert_eq!(group(name), Err(BadGroup::Name), "{name:?}");
        }
        assert!(group(&"🦀".repeat(64)).is_ok() && group("👩\u{200d}🚀").is_ok());
    }
}
