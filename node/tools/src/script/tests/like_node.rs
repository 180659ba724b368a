//! Tests that the script engine, compiled and interpreted, gives the same results as Node.js. wasm-sdk/typescript/test/engine has the
//! probes and the hashes that Node.js gave.

use std::collections::BTreeMap;
use std::process::Command;

use super::*;

/// Returns the hashes of Node.js's results, by default the stored ones. With `ROOKERY_MATH=1000000`, it runs the `node` on the path, with
/// that many arguments for each function of `Math`.
fn hashes_of_node(dir: &Path) -> BTreeMap<String, Vec<i32>> {
    let json = match std::env::var("ROOKERY_MATH") {
        Ok(count) => {
            let mut node = Command::new("node");
            // The flag gives `pow` the bits of V8 11, which scripts have.
            node.arg("--no-use-std-math-pow");
            let output = node.arg(dir.join("in-node.js")).arg(count).output();
            output.expect("Node.js is installed").stdout
        }
        Err(_) => std::fs::read(dir.join("expected.json")).unwrap(),
    };
    serde_json::from_slice(&json).unwrap()
}

fn hash(module: &Module, probe: &str, part: usize) -> Value {
    let limits = Limits {
        call_cpu_us: 20_000_000,
        ..Limits::default()
    };
    let player = json!({"id": "p", "name": "Ana"});
    let call =
        json!({"kind": "function", "name": "probe", "caller": "player", "player": player, "data": [probe, part]});
    let turn = Run::new(module, limits, 1, 0).unwrap().begin(&call.to_string());
    only_request(turn).1["data"].take()
}

#[test]
fn math_and_the_language_give_the_results_of_node() {
    let (engine, dir) = (engine().unwrap(), Path::new(SCRIPTS).join("test/engine"));
    let (script, expected) = (Script::at(&dir.join("probes.js")).unwrap(), hashes_of_node(&dir));
    let mut wrong = Vec::new();
    for mode in [Mode::Compiled, Mode::Interpreted] {
        let component = script.component_in(mode, &engine, &mut script.sources()).unwrap();
        let module = engine.compile(&component).unwrap();
        for (probe, parts) in &expected {
            let differs = |part: &usize| hash(&module, probe, *part) != parts[*part];
            let first = (0..parts.len()).find(differs);
            wrong.extend(first.map(|part| format!("{mode:?}: {probe}, part {part}")));
        }
    }
    assert!(expected.len() > 50 && wrong.is_empty(), "{wrong:#?}");
}
