//! The rules for the names of groups, and when two names count as the same.

use rookery_protocol::GroupId;
use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategory, UnicodeGeneralCategory};

use super::change::GroupRow;
use crate::names::{self, BLANK, fold, is_visible, spellings};

/// The maximum length of a group's name, in characters.
const LEN_MAX: usize = 64;

/// The default member limit of a group, used if its creator sets none.
const MEMBERS: u32 = 100;

/// The highest member limit that a group may have. It is bounded because each change to a group reads all its members.
const MEMBERS_MAX: u32 = 1_000;

/// Why the settings requested for a new group are invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadGroup {
    #[error("name: 1 to {LEN_MAX} characters, none of them a control character or invisible")]
    Name,
    #[error("max_members: 1 to {MEMBERS_MAX}")]
    MaxMembers,
}

impl GroupRow {
    /// Validates the settings and creates a closed group. The name keeps its case, and its whitespace is collapsed to single plain spaces.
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

    /// Returns a group name's key: lower case and Unicode-normalized. Two names count as the same if [`fold`] makes their keys equal.
    pub fn key_of(name: &str) -> String {
        let one_form: String = name.chars().filter(|c| !is_modifier(*c)).nfkc().collect();
        single_spaces(&one_form.to_lowercase().nfkc().collect::<String>())
    }
}

/// Whether `c` is an invisible character that writing systems and emoji need: a joiner, variation selector, tag or direction mark.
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
