//! Tests that no source text overflows the parser's stack, and that ordinary code is not rejected as too deeply nested.

use super::bundle;

/// Patterns for generating deeply nested code: the statement's prefix, the part that is repeated, the innermost part, and what closes each
/// repetition.
const NESTS: [[&str; 4]; 41] = [
    ["", "(", "a", ")"],
    ["", "[\")\",", "a", "]"],
    ["", "[/*]*/", "a", "]"],
    ["", "[/[/\\]]]/,", "a", "]"],
    ["", "[a/1,'/]',", "a", "]"],
    ["", "{if(a)/}/;", "a", "}"],
    ["", "[`]`,", "a", "]"],
    ["", "[//]\n", "a", "]"],
    ["", "`${", "a", "}`"],
    ["", "function f(){", "", "}"],
    ["", "namespace a{", "", "}"],
    ["", "!", "a", ""],
    ["", "- ", "a", ""],
    ["", "typeof\n", "a", ""],
    ["", "await ", "a", ""],
    ["", "new ", "a", ""],
    ["", "a=", "a", ""],
    ["", "a=\n", "a", ""],
    ["", "a**", "a", ""],
    ["", "a?a:", "a", ""],
    ["", "_=>", "0", ""],
    ["", "<a>", "a", ""],
    ["", "if(a)\n", "a", ""],
    ["", "if(a)a,a;else ", "a", ""],
    ["", "do ", "a", ";while(a)"],
    ["", "for(;;)", "a", ""],
    ["(", "class extends ", "a", "{}"],
    ["", "a+", "a", ""],
    ["", "a||", "a", ""],
    ["", "", "a", ".a"],
    ["", "", "a", "?.a"],
    ["", "", "a", "()"],
    ["", "", "a", "``"],
    ["", "", "a", "!"],
    ["", "", "a", " as a"],
    ["type T=", "A<a,", "a", ">"],
    ["type T=", "keyof ", "a", ""],
    ["type T=", "", "a", "[]"],
    ["type T=", "()=>", "a", ""],
    ["/", "(", "a", ")"],
    ["", "[{}/1,'/]',", "a", "]"],
];

fn nest([start, open, middle, close]: [&str; 4], depth: usize) -> String {
    let end = match start {
        "(" => ")",
        "/" => "/",
        _ => "",
    };
    format!("{start}{}{middle}{}{end}", open.repeat(depth), close.repeat(depth))
}

#[test]
fn every_kind_of_nesting_is_built_when_it_is_shallow_and_refused_with_its_place_when_it_is_deep() {
    for kind in NESTS {
        bundle(&[("match.ts", &nest(kind, 50))]).unwrap_or_else(|error| panic!("{kind:?}: {error}"));
        let error = bundle(&[("match.ts", &nest(kind, 220_000))]).unwrap_err().to_string();
        let is_named = error.contains("brackets are open") || error.contains("nested too deeply");
        assert!(error.starts_with("match.ts:") && is_named, "{kind:?}: {error}");
    }
}

#[test]
fn the_stack_holds_the_deepest_text_that_is_let_through() {
    // Those that need the most stack for their charge.
    for (kind, depth) in [
        (NESTS[0], 2_000),
        (NESTS[11], 39_900),
        (NESTS[27], 199_000),
        (NESTS[29], 199_000),
    ] {
        bundle(&[("match.ts", &nest(kind, depth))]).unwrap_or_else(|error| panic!("{kind:?}: {error}"));
    }
}

#[test]
fn brackets_in_strings_and_long_flat_code_are_no_nesting() {
    let open = "([{".repeat(2_001);
    for text in [
        format!("'{open}'; \"\\\"{open}\"; `{open}${{1}}{open}`; /* {open} */ // {open}"),
        format!("x = /{}/; if (x) /{0}/;", "\\(".repeat(2_001)),
        "a = b < c\n".repeat(5_000),
        "if (a < b) {}".repeat(5_000),
        format!("[{}]", "-1 << 2, '(', ".repeat(5_000)),
    ] {
        bundle(&[("match.ts", &text)]).unwrap_or_else(|error| panic!("{error}"));
    }
}
