//! Tells the SDK which variables each of the author's files has at its top level (`sdk/constants.ts`), so that saved fields can refer to
//! what these hold.

use oxc_allocator::Allocator;
use oxc_parser::Parser;
use oxc_semantic::SemanticBuilder;
use oxc_span::SourceType;

use crate::ScriptError;
use crate::files::{is_installed, quoted};
use crate::graph::with_deep_stack;
use crate::link::Linked;
use crate::strip::Format;

/// Appends the declaration to each ES module of the author.
pub(crate) fn declare(modules: &mut [Linked]) -> Result<(), ScriptError> {
    with_deep_stack(|| {
        for Linked { name, code, source } in modules {
            let is_module = source
                .as_ref()
                .is_some_and(|source| source.stripped.format == Format::Module);
            if is_module && !is_installed(name) {
                let declaration = declaration(&quoted(name), code);
                code.push_str(&declaration);
            }
        }
        Ok(())
    })
}

/// `file` is the module's name, as a string of JavaScript.
fn declaration(file: &str, code: &str) -> String {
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
