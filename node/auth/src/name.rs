//! The rules for players' names, and when two names count as the same. They follow PRECIS (RFC 8266 for nicknames, RFC
//! 8265 for the accounts to which a name signs in): names keep their case and are compared without it, spaces are plain
//! and single, and all forms of a letter are equal.
//!
//! Two things are allowed beyond that, because people use them in names: emoji sequences, and joiners in all scripts
//! that need them.
#![deny(clippy::disallowed_methods)]

use rookery_rules::names::{TAG_END, fold, is_hidden, is_joiner, is_selector, is_tag, is_visible, spellings};
use serde_json::Value;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::canonical_combining_class;
use unicode_properties::{GeneralCategory, GeneralCategoryGroup, UnicodeEmoji, UnicodeGeneralCategory};

const LEN_MAX: usize = 32;

/// The Unicode combining class of viramas, the signs that remove a letter's vowel. A joiner after one determines how the next letter is
/// written.
const VIRAMA: u8 = 9;

/// Validates and normalizes a name into the form that other players see.
///
/// # Errors
/// What is wrong with it, as a message for the player.
pub fn display(name: &str) -> Result<String, String> {
    // Keyboards of right-to-left scripts insert these marks. They have no effect by themselves.
    let typed = name
        .chars()
        .filter(|c| !matches!(c, '\u{200e}' | '\u{200f}' | '\u{61c}'));
    let is_space = |c: &char| c.general_category() == GeneralCategory::SpaceSeparator;
    let plain: String = typed.map(|c| if is_space(&c) { ' ' } else { c }).nfc().collect();
    let words = plain.trim().split(' ').filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join(" ");
    check_signs(&name)?;
    if !name.chars().any(is_visible) || name.chars().count() > LEN_MAX {
        return Err(format!("name must have 1 to {LEN_MAX} visible characters"));
    }
    Ok(name)
}

/// Normalizes a name that was typed into a search. It removes invisible characters, which pasted text often has and no name does.
///
/// # Errors
/// Why no player can have it.
pub fn sought(typed: &str) -> Result<String, String> {
    let is_kept = |c: &char| is_tag(*c) || is_selector(*c) || !(is_hidden(*c) || matches!(c, '\u{202a}'..='\u{202e}'));
    display(&typed.chars().filter(is_kept).collect::<String>())
}

/// The lookup key of an account's name. Names that count as the same have the same key.
pub fn key(name: &str) -> String {
    fold(name)
}

/// The lookup key that version 0.2.0 stored for a name. Such accounts may still be in the database.
fn lower_case_key(name: &str) -> String {
    let is_seen = |c: &char| !is_joiner(*c) && !is_selector(*c);
    let one_form: String = name.chars().filter(is_seen).nfkc().collect();
    let one_form: String = one_form.to_lowercase().nfkc().collect();
    one_form.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The keys under which the account of this name may be stored, the most likely one first. Earlier versions stored
/// names in the form in which they were typed, so an exact match comes first.
pub fn keys(name: &str) -> Vec<String> {
    let as_typed = name.trim().to_lowercase();
    let (composed, decomposed) = (as_typed.nfc().collect(), as_typed.nfd().collect());
    let mut keys: Vec<String> = Vec::new();
    let likely = [as_typed, key(name), lower_case_key(name), composed, decomposed];
    for key in likely.into_iter().chain(spellings(&key(name))) {
        if !keys.contains(&key) {
            keys.push(key);
        }
    }
    keys
}

/// Picks a public name from a token's standard claims. OpenID's `name` is the person's real name, so only their handle is taken, and only if
/// it does not give the real name away.
pub(super) fn of_token(claims: &Value) -> Option<String> {
    let text = |claim: &str| claims[claim].as_str();
    let last_name = text("name").and_then(|name| name.split_whitespace().skip(1).last());
    let private = [text("email"), text("phone_number"), text("family_name"), last_name];
    claimed(&[text("preferred_username")], &private)
}

/// Picks a public name from a provider's claims: the first valid one that reveals no e-mail address or telephone number, which many issuers
/// put there, and contains none of the texts in `private`.
pub(super) fn claimed(claims: &[Option<&str>], private: &[Option<&str>]) -> Option<String> {
    let is_private = |claim: &str| {
        let claim = fold(claim);
        let is_address = |word: &str| {
            word.split_once('@')
                .is_some_and(|(user, host)| !user.is_empty() && host.trim_end_matches('.').contains('.'))
        };
        let is_number = claim.chars().filter(char::is_ascii_digit).count() >= 7
            && claim.starts_with('+')
            && !claim.contains(char::is_alphabetic);
        let mut known = private
            .iter()
            .flatten()
            .map(|known| fold(known))
            .filter(|known| !known.is_empty());
        claim.split(' ').any(is_address) || is_number || known.any(|known| claim.contains(&known))
    };
    let mut claims = claims.iter().copied().flatten();
    claims
        .find(|claim| !is_private(claim) && display(claim).is_ok())
        .map(str::to_owned)
}

/// The forms in which a password may have been typed when it was set. Keyboards differ in how they encode accents.
pub(super) fn passwords(typed: &str) -> Vec<String> {
    let mut forms = vec![typed.to_owned()];
    for form in [typed.nfc().collect(), typed.nfd().collect::<String>()] {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

fn check_signs(name: &str) -> Result<(), String> {
    let mut before = None;
    for c in name.chars() {
        let has_place = match c {
            _ if is_joiner(c) => before.is_some_and(may_be_joined),
            _ if is_selector(c) => before.is_some_and(|c| c != ' ' && !is_selector(c)),
            // The flags of England, Scotland and Wales consist of a black flag and these characters.
            _ if is_tag(c) => before.is_some_and(|before| before == '🏴' || (is_tag(before) && before != TAG_END)),
            _ if c.is_control() || matches!(c, '\u{2028}' | '\u{2029}') => {
                return Err("name must be one line without control characters".into());
            }
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                return Err("name must not have characters that turn the direction of the text".into());
            }
            _ => !is_hidden(c),
        };
        let ends_tag = before.is_some_and(|before| is_tag(before) && before != TAG_END) && !is_tag(c);
        if !has_place || ends_tag {
            return Err(hidden(c));
        }
        before = Some(c);
    }
    match before {
        Some(c) if is_tag(c) && c != TAG_END => Err(hidden(c)),
        Some(_) | None => Ok(()),
    }
}

fn hidden(c: char) -> String {
    format!(
        "name must have only visible characters, and U+{:04X} is none here",
        u32::from(c)
    )
}

/// Whether a joiner after this character is visible: in scripts whose letters join, and between emoji.
fn may_be_joined(before: char) -> bool {
    let joins = matches!(before, '\u{600}'..='\u{dff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{18af}'
        | '\u{fb50}'..='\u{fdff}' | '\u{fe70}'..='\u{fefc}');
    let is_written = matches!(
        before.general_category_group(),
        GeneralCategoryGroup::Letter | GeneralCategoryGroup::Mark
    );
    let is_emoji = !before.is_ascii() && (before.is_emoji_char() || is_selector(before) || before == TAG_END);
    (joins && is_written) || is_emoji || canonical_combining_class(before) == VIRAMA
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_are_taken_as_people_of_all_scripts_write_them() {
        let check = |name: &str, expected: &str| assert_eq!(display(name).as_deref(), Ok(expected), "{name:?}");
        check("Ana", "Ana");
        check("  Ana   Zoe\u{308} 🦀 \n", "Ana Zoë 🦀");
        check("Ana\u{a0}Lee\u{3000}Kim", "Ana Lee Kim");
        check("\u{200f}דנה\u{200e}", "דנה");
        for name in [
            // A family, a heart in colour, a skin tone, a flag, Scotland, a keycap, a pirate flag.
            "👩\u{200d}👩\u{200d}👧",
            "❤\u{fe0f}",
            "👋🏽",
            "🇫🇷",
            "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}",
            "1\u{fe0f}\u{20e3}",
            "🏴\u{200d}☠\u{fe0f}",
            // Persian, Hindi, Bengali and Sinhala with their joiners, Japanese with a variant of a character.
            "علی\u{200c}رضا",
            "राज\u{94d}\u{200d}य",
            "র\u{200d}\u{9cd}যাব",
            "ශ\u{dca}\u{200d}රී",
            "葛\u{e0100}城",
            &"ü".repeat(32),
            &"u\u{308}".repeat(32),
        ] {
            assert_eq!(display(name), Ok(name.nfc().collect()), "{name:?}");
        }
    }

    #[test]
    fn what_nobody_sees_is_refused_with_its_reason() {
        let check = |name: &str, reason: &str| {
            let problem = display(name).expect_err(name);
            assert!(problem.contains(reason), "{name:?}: {problem}");
        };
        for name in [
            "",
            "   ",
            "\u{a0}",
            "\u{308}",
            "\u{2800}",
            &"x".repeat(33),
            &"u\u{308}".repeat(33),
        ] {
            check(name, "1 to 32 visible characters");
        }
        for name in ["a\nb", "a\tb", "a\0", "a\u{2028}b"] {
            check(name, "control characters");
        }
        for name in ["a\u{202e}b", "\u{2066}a"] {
            check(name, "direction");
        }
        check("a\u{200b}b", "U+200B");
        check("a\u{200d}b", "U+200D");
        check("\u{200c}علی", "U+200C");
        check("\u{3164}", "U+3164");
        check("a\u{ad}b", "U+00AD");
        check("a\u{e0061}", "U+E0061");
        check("🏴\u{e0067}\u{e0062}", "U+E0062");
    }

    #[test]
    fn names_that_look_the_same_are_one() {
        let check = |one: &str, other: &str, are_one: bool| {
            assert_eq!(key(one) == key(other), are_one, "{one:?} {other:?}");
            assert_eq!(keys(one).contains(&key(other)), are_one, "{one:?} {other:?}");
        };
        check("Zoë", "zoe\u{308}", true);
        check("ZOË", "zoë ", true);
        check("Ａｎａ", "ana", true);
        check("Ana  Lee", "ana\u{a0}lee", true);
        check("❤\u{fe0f}", "❤", true);
        check("علی\u{200c}رضا", "علیرضا", true);
        check("Straße", "STRASSE", true);
        check("Ana\u{2800}", "ana", true);
        check("Zoë", "Zoe", false);
        check("🇫🇷", "🇩🇪", false);
        // The form that an earlier version stored comes first.
        assert_eq!(keys("Zoe\u{308}"), ["zoe\u{308}", "zoë"]);
        assert_eq!(keys("Zoë"), ["zoë", "zoe\u{308}"]);
        assert_eq!(keys("Ana"), ["ana"]);
    }

    proptest! {
        #[test]
        fn a_name_that_is_shown_is_taken_as_it_stands(name in ".{0,40}") {
            if let Ok(shown) = display(&name) {
                prop_assert_eq!(display(&shown), Ok(shown.clone()));
                prop_assert_eq!(key(&shown), key(&key(&shown)));
                prop_assert!(!key(&shown).is_empty());
            }
        }
    }
}
