//! Patterns for random programs that mix closures with the ways to exit blocks and loops. `programs.rs` explains the `$` placeholders.
//!
//! Blocks redeclare `i`, `k` and `e`. These variables only grow, so each loop ends.

pub(super) const LOOPS: &[&str] = &[
    "$l for (let i = 0; i < 3; i++) { $C $F $F }",
    "$l for (let i = 0, k = fresh(); i++ < 3; ) { $C $F }",
    "$l for (let i = 0; ; i++) { if (i > 2) break; $C $F }",
    "$l for (let i = 0, f = () => i; hold(() => i), i < 3; hold(f), hold(() => i), i++) { $F }",
    "$l for (const e of [fresh(), fresh()]) { $C $F $F }",
    "$l for (let k of brittle()) { $C $F }",
    "$l for (let [k, e = hold(() => k) + risk()] of [[1, 2], [fresh()]]) { $C $F }",
    "$l for (const e in { x: 1, y: 2 }) { $C $F }",
    "{ let n = 0; $l while (n++ < 3) { let k = fresh(); $C $F } }",
    "{ let n = 0; $l do { let k; $C $F k = fresh(); } while (n++ < 2); }",
];
pub(super) const BLOCKS: &[&str] = &[
    "$b { let k = fresh(); $C $F k++; }",
    "{ $C $F let k = fresh(); }",
    "{ let k = fresh(); hold(f); $F function f() { return k++; } }",
    "{ class K { static k = fresh(); static { hold(() => K.k); risk(); } } $F }",
    "if (flip()) { $F } else { const e = fresh(); $C $F }",
    "try { let k = fresh(); $C $F risk(); } catch (error) { caught(error); }",
    "try { $F risk(); } catch (e) { $C $F }",
    "try { let k = fresh(); $C $F } finally { $F }",
    "try { const e = fresh(); $C $X } finally { if (flip()) $X }",
    "try { $F throw [fresh()]; } catch ({ 0: k = 0 }) { $C $F } finally { $F }",
    "$s switch (roll(3)) { case 0: let k = fresh(); $C $F default: $F break; case 1: $C }",
    "say((() => { $p $F $F })());",
    "drain(function* () { $g $F $F }.call(this));",
    "for (const e of function* () { $g try { yield 1; $F } finally { $F } }.call(this)) { $C if (flip()) break; }",
];
pub(super) const CAPTURES: &[&str] = &[
    "hold(() => i);",
    "hold(() => k++);",
    "hold(() => show(e));",
    "hold(() => [i, k, show(e)].join());",
    "hold(() => [i++, k++, show(e)].join());",
];
pub(super) const STEPS: &[&str] = &[
    "if (flip()) $X",
    "if (flip()) $X",
    "if (flip()) $X",
    "if (flip()) $X",
    "$X",
    "$C",
    "$S",
    "say(k++);",
    "recall(2);",
    "{ const [k, e = risk()] = brittle(); $C }",
];
pub(super) const EXITS: &[&str] = &["return k;", "throw fresh();"];
pub(super) const AWAITS: &[&str] = &[
    "say(await k);",
    "k += await Promise.resolve(1);",
    "if (flip()) await Promise.reject(fresh());",
    "$l for await (let k of slow()) { $C $F }",
    "$l for await (const e of frail()) { $C $F }",
    "say(await (async () => { $a $F })());",
    "await drainAsync(async function* () { $h $F }.call(this));",
    "for await (const e of async function* () { $h try { yield 1; $F } finally { say(await 2); } }.call(this)) { $C risk(); }",
];
pub(super) const YIELDS: &[&str] = &[
    "say(yield k);",
    "k += (yield i) ?? 1;",
    "{ const [k, e = yield k] = [fresh()]; $C }",
    "for (const e of [yield, 1]) { $C yield e; }",
    "say(yield* $* () { $n try { yield 1; } finally { $F } }.call(this));",
];
