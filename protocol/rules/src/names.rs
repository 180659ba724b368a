//! What the names of players and of groups share: which characters nobody sees, and which names count as the same.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

/// The Braille cell without a dot, which looks like a space.
pub(crate) const BLANK: char = '\u{2800}';

/// So many `ss` of a name are also looked for as `ß`. Each doubles the look-ups.
const SHARP_S_MAX: usize = 3;

/// The form that is equal for all names that count as the same: one form of each letter, single spaces, and Unicode's full case folding,
/// which depends on no language. The form of a name's beginning is the beginning of its form.
pub fn fold(name: &str) -> String {
    let seen = name.chars().filter(|c| !is_joiner(*c) && !is_selector(*c));
    let mut folded = String::new();
    for c in seen.nfkc().flat_map(char::to_lowercase) {
        match c {
            // Its capital is `I` in Turkish alone.
            'ı' => folded.push(c),
            BLANK => folded.push(' '),
            _ => folded.extend(c.to_uppercase().flat_map(char::to_lowercase)),
        }
    }
    let folded: String = folded.nfkc().collect();
    folded.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The keys in lower case that have this folded form, itself among them: with `ß` for `ss`, and with `ς` at the ends of words. Releases
/// up to 0.2.0 have stored such keys.
pub fn spellings(folded: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::from([folded.to_owned()]);
    let places: Vec<usize> = folded
        .char_indices()
        .map(|(at, _)| at)
        .filter(|at| folded[*at..].starts_with("ss"))
        .collect();
    for at in places.into_iter().take(SHARP_S_MAX) {
        // `ß` has two bytes too, so the places stay.
        let plain = all.iter().filter(|key| key.get(at..at + 2) == Some("ss"));
        let sharp: Vec<String> = plain.map(|key| format!("{}ß{}", &key[..at], &key[at + 2..])).collect();
        all.extend(sharp);
    }
    let final_sigmas: Vec<String> = all.iter().map(|key| key.replace('σ', "Σ").to_lowercase()).collect();
    all.extend(final_sigmas);
    all
}

/// Ends the tags of a flag.
pub const TAG_END: char = '\u{e007f}';

pub fn is_tag(c: char) -> bool {
    matches!(c, '\u{e0020}'..=TAG_END)
}

/// Zero-width joiner and non-joiner.
pub fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}')
}

/// Selects the shape of the character before it: an emoji in colour, or a variant of a Han character.
pub fn is_selector(c: char) -> bool {
    matches!(c, '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}' | '\u{180b}'..='\u{180d}' | '\u{180f}')
}

/// Characters that are invisible, or look like a space and are none.
pub fn is_hidden(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180e}' | '\u{200b}'
        | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{e0000}'..='\u{e0fff}')
}

pub fn is_visible(c: char) -> bool {
    let is_sign = !matches!(
        c.general_category_group(),
        GeneralCategoryGroup::Mark | GeneralCategoryGroup::Separator
    );
    is_sign && !is_joiner(c) && !is_selector(c) && !is_tag(c) && !is_hidden(c) && c != BLANK
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_is_folded_in_full_and_by_no_language() {
        for (one, other) in [
            ("Straße", "STRASSE"),
            ("ẞ", "ss"),
            ("Οδός", "οδόσ"),
            ("ᾳ", "ΑΙ"),
            ("ſ", "S"),
            ("İ", "i\u{307}"),
        ] {
            assert_eq!(fold(one), fold(other), "{one} {other}");
        }
        for (one, other) in [("ı", "I"), ("İ", "i"), ("ä", "ae")] {
            assert_ne!(fold(one), fold(other), "{one} {other}");
        }
    }

    #[test]
    fn the_spellings_of_a_name_are_few_and_have_its_key_in_lower_case() {
        for name in ["Ana", "Straße", "Maßstab Boss", "Νίκος Σάσσος", "Großes Fußmaß"] {
            let all = spellings(&fold(name));
            assert!(all.contains(&name.to_lowercase()), "{name}: {all:?}");
            assert!(all.iter().all(|key| fold(key) == fold(name)), "{all:?}");
        }
        assert_eq!(spellings("ana").len(), 1);
        assert_eq!(spellings(&"assaσ ".repeat(20)).len(), 16);
    }
}
