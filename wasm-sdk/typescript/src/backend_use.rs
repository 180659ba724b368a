//! Guesses from a script's text whether its match uses the backend. A false positive is costly, since nodes without the backend refuse a
//! module that imports it. A missed use only throws an error that says how to fix it. So only a call on something that is clearly a context
//! counts, and not a game's own `this.commit()`.

use std::collections::BTreeSet;

/// The methods of a context that need the backend.
const METHODS: [&str; 8] = [
    "commit",
    "counter",
    "counters",
    "http",
    "keepRecording",
    "leaderboard",
    "mark",
    "relations",
];

/// The methods of a match whose first parameter is the context.
const CALLS: [&str; 11] = [
    "answer", "join", "leave", "load", "message", "receive", "resync", "signal", "start", "tick", "timer",
];

/// Whether `code` calls a backend method on a context. `code` is one file as the bundler prints it: without comments, and with each method
/// at the start of a line.
pub(crate) fn uses_backend(code: &str) -> bool {
    let parameters = code.lines().filter_map(|line| {
        let (method, parameters) = line.trim_start().trim_start_matches("async ").split_once('(')?;
        let is_call = CALLS.contains(&method) && line.ends_with('{');
        parameters.split(|letter| !is_word(letter)).next().filter(|_| is_call)
    });
    let mut contexts: BTreeSet<&str> = parameters.chain(["ctx", "context"]).collect();
    contexts.remove("");
    METHODS.iter().any(|method| {
        code.match_indices(&format!(".{method}(")).any(|(at, _)| {
            let receiver = code[..at]
                .trim_end_matches('?')
                .rsplit(|letter| !is_word(letter))
                .next();
            receiver.is_some_and(|receiver| contexts.contains(receiver))
        })
    })
}

/// Whether the code waits for any promise.
pub(crate) fn awaits(code: &str) -> bool {
    code.contains("await ") || code.contains(".then(")
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || matches!(letter, '_' | '$')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::to_javascript;

    #[test]
    fn only_a_call_on_a_context_is_a_use() {
        for (members, expected) in [
            ("start(ctx) { ctx.commit('a') }", true),
            ("async join(c: Context, p) { await c.counter(p.id, 'gold') }", true),
            ("pay() { this.#ctx?.leaderboard('wins') } #ctx", true),
            ("pay(context) { context\n.http('studio') }", true),
            (
                "start(ctx) { this.commit(); this.board.leaderboard(); db().commit() }",
                false,
            ),
            ("pay(c) { c.commit() } start() { this.pay(store) }", false),
            ("start(ctx) { /* ctx.commit('a') */ ctx.storage('a').get('b') }", false),
        ] {
            let code = to_javascript("match.ts", &format!("export default class {{ {members} }}")).unwrap();
            assert_eq!(uses_backend(&code), expected, "{members}");
        }
    }
}
