//! Tells the SDK which variables each of the author's files has at its top level (`sdk/constants.ts`), so that saved fields can refer to
//! what these hold, and where the fields of its classes are declared, for errors.

use oxc_semantic::Scoping;

use super::is_top_level;
use super::outline::Outline;
use crate::files::quoted;

/// What is appended to a module. `more` are further properties among its variables, in JavaScript.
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
