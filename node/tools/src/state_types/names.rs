//! Turns a schema's names into identifiers that are valid in C#, Rust and TypeScript. GDScript spells them in ASCII.
//!
//! Invariant: names that differ in a letter of any script get identifiers that do not depend on their order, so that a new field cannot
//! give an identifier another meaning.

use std::collections::BTreeSet;

use unicode_normalization::UnicodeNormalization;
use unicode_properties::{GeneralCategory, GeneralCategoryGroup, UnicodeGeneralCategory};

/// Returns the part of a name that its identifier is made from: its ASCII characters, if they include a letter and distinguish it from the
/// `others`, or else the whole name. A character that no identifier can contain, such as an emoji, becomes its code point.
pub(crate) fn spelled<'a>(name: &str, others: impl IntoIterator<Item = &'a String>) -> String {
    let ascii = |name: &str| name.replace(|c: char| !c.is_ascii(), " ");
    let own = pascal_case(&ascii(name));
    let mut others = others.into_iter().filter(|other| *other != name);
    if name.is_ascii() || own.contains(char::is_alphabetic) && others.all(|other| pascal_case(&ascii(other)) != own) {
        return ascii(name);
    }
    let spell = |c: char| match c.is_ascii() || is_in_word(c) {
        true => c.to_string(),
        false => format!(" u{:x} ", u32::from(c)),
    };
    name.nfkc().map(spell).collect()
}

/// Whether a character may appear in a generated identifier. C# accepts no character above U+FFFF, and Rust does not accept U+2E2F.
fn is_in_word(c: char) -> bool {
    let is_further = matches!(
        c.general_category(),
        GeneralCategory::DecimalNumber | GeneralCategory::NonspacingMark | GeneralCategory::SpacingMark
    );
    (is_letter(c) || is_further) && c <= '\u{ffff}' && c != '\u{2e2f}'
}

fn is_letter(c: char) -> bool {
    c.general_category_group() == GeneralCategoryGroup::Letter
}

/// The runs of letters and digits in a name.
pub(super) fn words(name: &str) -> impl Iterator<Item = &str> {
    name.split(|c: char| !is_in_word(c)).filter(|word| !word.is_empty())
}

pub(crate) fn pascal_case(name: &str) -> String {
    let mut pascal = String::new();
    for mut word in words(name).map(str::chars) {
        pascal.extend(word.next().into_iter().flat_map(char::to_uppercase).chain(word));
    }
    pascal
}

/// Puts a prefix before a name that does not begin with a letter.
pub(crate) fn identifier(name: &str, prefix: &str) -> String {
    match name.starts_with(is_letter) {
        true => name.to_owned(),
        false => format!("{prefix}{name}"),
    }
}

/// Reserves `name` in `taken` and returns it, with a number appended if it is already in use.
pub(crate) fn unique(taken: &mut BTreeSet<String>, name: &str) -> String {
    let numbered = (taken.len() + 1..).map(|number| format!("{name}{number}"));
    let mut names = [name.to_owned(), format!("{name}2")].into_iter().chain(numbered);
    names
        .find(|name| taken.insert(name.clone()))
        .expect("there is no end of numbers")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_any_script_get_identifiers_of_their_own() {
        let names = [
            "名前",
            "体力",
            "魔力",
            "здоровье",
            "hp体",
            "hp力",
            "🔥",
            "größe",
            "top_speed",
        ]
        .map(String::from);
        let identifiers = names
            .each_ref()
            .map(|name| identifier(&pascal_case(&spelled(name, &names)), "Field"));
        assert_eq!(
            identifiers,
            [
                "名前",
                "体力",
                "魔力",
                "Здоровье",
                "Hp体",
                "Hp力",
                "U1f525",
                "GrE",
                "TopSpeed"
            ]
        );
    }
}
