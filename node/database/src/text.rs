//! Handles U+0000 in texts. PostgreSQL cannot store it and refuses even to compare with it; SQLite accepts it.
//!
//! Both databases behave alike: a look-up by such a text finds nothing, writing one is refused before it gets here, and
//! in messages for people the character is replaced. Payloads are bytes, not texts, and keep it.

use super::sql::{Arg, Database};

/// Whether both databases can store this text.
pub fn is_storable(text: &str) -> bool {
    !text.contains('\0')
}

/// Replaces U+0000 in a message for people by its visible symbol.
pub fn readable(mut sentence: String) -> String {
    if !is_storable(&sentence) {
        sentence = sentence.replace('\0', "\u{2400}");
    }
    sentence
}

/// Whether a query cannot match any row because one of its texts cannot be stored. SQLite may contain such rows from
/// earlier versions, and finds them.
pub fn finds_nothing(database: &Database, args: &[Arg]) -> bool {
    let is_foreign = |arg: &Arg| matches!(arg, Arg::Text(Some(text)) if !is_storable(text));
    matches!(database, Database::Postgres(_)) && args.iter().any(is_foreign)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sentence_keeps_everything_but_the_character_that_no_database_takes() {
        assert_eq!(
            readable("no \0 here, é and \\u0000 stay".into()),
            "no ␀ here, é and \\u0000 stay"
        );
    }
}
