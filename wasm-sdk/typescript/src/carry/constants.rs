//! Generates the code that tells the SDK which top-level variables each of the author's files has (`sdk/constants.ts`), so that saved
//! fields can refer to their values. It also passes where the fields of the file's classes are declared, for error messages.

use oxc_semantic::Scoping;

use super::is_top_level;
use super::outline::Outline;
use crate::files::quoted;

/// Returns the code to append to a module, which registers its top-level variables with the SDK. `more` are extra properties to register
/// with them, as JavaScript source.
pub(super) fn declaration(outline: &Outline, scoping: &Scoping, more: Vec<String>) -> String {
    let variables: Vec<&str> = scoping
        .symbol_ids()
        .filter(|symbol| is_top_level(scoping, *symbol))
        .map(|symbol| scoping.symbol_name(symbol))
        .chain(more.iter().map(String::as_str))
        .collect();
    let mut fields = String::new();
    for unit in &outline.units {
        let class = unit.variable.as_deref().unwrap_or("default");
        for (field, (line, column)) in &unit.fields {
            fields += &format!("{class}.{field} {line}:{column}\n");
        }
    }
    if variables.is_empty() && fields.is_empty() {
        return String::new();
    }
    format!(
        "\nimport {{ declare as rookery$declare }} from \"rookery:constants.ts\";\nrookery$declare({}, () => ({{ {} }}), {});\n",
        quoted(&outline.file),
        variables.join(", "),
        quoted(&fields)
    )
}
