//! Tells the SDK which variables each of the author's files has at its top level (`sdk/constants.ts`), so that saved fields can refer to
//! what these hold.

use oxc_semantic::Scoping;

use super::is_top_level;
use crate::files::quoted;

/// What is appended to the module `file`. `more` are further properties among its variables, in JavaScript.
pub(super) fn declaration(file: &str, scoping: &Scoping, more: Vec<String>) -> String {
    let variables: Vec<&str> = scoping
        .symbol_ids()
        .filter(|symbol| is_top_level(scoping, *symbol))
        .map(|symbol| scoping.symbol_name(symbol))
        .chain(more.iter().map(String::as_str))
        .collect();
    if variables.is_empty() {
        return String::new();
    }
    format!(
        "\nimport {{ declare as rookery$declare }} from \"rookery:constants.ts\";\nrookery$declare({}, () => ({{ {} }}));\n",
        quoted(file),
        variables.join(", ")
    )
}
