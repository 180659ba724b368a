//! Tells the SDK which variables each of the author's files has at its top level (`sdk/constants.ts`), so that saved fields can refer to
//! what these hold.

use oxc_allocator::Allocator;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use oxc_span::SourceType;

/// Returns the lines to append to a module of JavaScript. `file` is its name, as a string of JavaScript.
pub(crate) fn declaration(file: &str, code: &str) -> String {
    let allocator = Allocator::default();
    let program = Parser::new(&allocator, code, SourceType::mjs()).parse().program;
    let scoping = SemanticBuilder::new().build(&program).semantic.into_scoping();
    let variables: Vec<&str> = scoping
        .symbol_ids()
        .filter(|symbol| scoping.symbol_scope_id(*symbol) == scoping.root_scope_id())
        .map(|symbol| scoping.symbol_name(symbol))
        .collect();
    if variables.is_empty() {
        return String::new();
    }
    format!(
        "\nimport {{ declare as rookery$declare }} from \"rookery:constants.ts\";\nrookery$declare({file}, () => ({{ {} }}));\n",
        variables.join(", ")
    )
}
