//! Rules shared by player names and group names: which characters are invisible, and which names count as equal.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

/// The Braille cell without a dot, which looks like a space.
pub(crate) const BLANK: char = '\u{2800}';

/// How many occurrences of `ss` in a name are also looked up as `ß`. Each one doubles the number of look-ups.
const SHARP_S_MAX: usize = 3;

/// Normalizes a name so that names which count as the same become equal: one Unicode form of each letter, single spaces, and
/// language-independent full case folding. A prefix of a name folds to a prefix of the folded name.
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

/// Returns the lower-case name keys that fold to `folded`: itself, and its variants with `ß` for `ss` and `ς` at the ends of words.
/// Releases up to 0.2.0 stored such keys.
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

/// The Unicode character that ends the tag sequence of a flag emoji.
pub const TAG_END: char = '\u{e007f}';

pub fn is_tag(c: char) -> bool {
    matches!(c, '\u{e0020}'..=TAG_END)
}

/// Zero-width joiner and non-joiner.
pub fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}')
}

/// Whether `c` is a variation selector, which picks the preceding character's shape, such as a coloured emoji or a Han variant.
pub fn is_selector(c: char) -> bool {
    matches!(c, '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}' | '\u{180b}'..='\u{180d}' | '\u{180f}')
}

/// Whether `c` is invisible, or looks like a space without being one.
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
