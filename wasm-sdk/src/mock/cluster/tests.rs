//! Runs the cases that a node and both mock hosts must answer alike against the Rust mock. `protocol/rules/README.md` in Rookery's
//! repository has their format.

use std::collections::BTreeMap;

use super::*;
use crate::backend::{Call, Error};

fn suite() -> Value {
    parse(&std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../protocol/rules/cases.json")).unwrap())
}

#[test]
fn the_mock_answers_the_shared_cases() {
    let suite = suite();
    let (cluster, mut bound, mut failed) = (Cluster::new(Backend::new()), BTreeMap::new(), Vec::new());
    for (name, rules) in suite["leaderboards"].as_object().unwrap() {
        let definition = Definition::declared(rules).unwrap();
        cluster.0.services.memory().define(name, definition);
    }
    for (name, steps) in Vec::<(String, Vec<(Value, Value)>)>::deserialize(&suite["cases"]).unwrap() {
        for (step, (mut request, expected)) in steps.into_iter().enumerate() {
            cluster.advance(2);
            if let Some(ops) = request.as_array() {
                let ops = Vec::from_iter(ops.iter().flat_map(repeated));
                request = json!({"op": "commit", "key": format!("{name} {step}"), "ops": ops});
            }
            let fill = |json: String, (name, text): (&String, &String)| json.replace(name, text);
            let answer = decode(cluster.serve("match", &bound.iter().fold(request.to_string(), fill)));
            let answer = answer.unwrap_or_else(|failed| json!({"error": failed.code, "index": failed.index}));
            if !fits(&answer, &expected, &mut bound) {
                failed.push(format!("{name}, step {step}: {:.500}", answer.to_string()));
            }
        }
    }
    assert_eq!(failed, [""; 0]);
}

async fn act(ctx: &mut Call, data: Value) -> Result<i64, Error> {
    let (purse, gold) = (ctx.counter(None, "purse").await?, data["gold"].as_i64().unwrap());
    ctx.commit.add(None, "purse", gold);
    if let Some(once) = data["once"].as_str() {
        ctx.commit.once(once);
    }
    match data["ends"].as_str() {
        None => Ok(purse + gold),
        Some("refuse") => Err("no".into()),
        Some(_) => Ok(ctx.counter(None, "").await?),
    }
}

#[test]
fn the_mock_answers_the_shared_cases_of_calls() {
    type Step = (String, String, Value, Value);
    let cluster = Cluster::new(Backend::new().function("act", act).hook("hear", act));
    for (name, steps) in Vec::<(String, Vec<Step>)>::deserialize(&suite()["calls"]).unwrap() {
        for (step, (caller, key, data, expected)) in steps.into_iter().enumerate() {
            let (kind, function) = if caller == "hook" {
                ("hook", "hear")
            } else {
                ("function", "act")
            };
            let mut call = call(kind, function, &caller, (caller == "player").then_some("ana"), data);
            call["key"] = key.into();
            let answer = match cluster.run(call) {
                Ok(data) => json!({ "data": data }),
                Err(CallError::Refused(reason)) => json!({ "refused": reason }),
                Err(CallError::Failed(_)) => json!("failed"),
                Err(CallError::NotFound) => json!("not found"),
            };
            assert_eq!(answer, expected, "{name}, step {step}");
        }
    }
}

fn repeated(op: &Value) -> Vec<Value> {
    let mut op = op.as_object().unwrap().clone();
    let times = op.remove("times").map_or(1, |times| times.as_u64().unwrap());
    let one = |at: u64| parse(&json!(op).to_string().replace('#', &at.to_string()));
    (0..times).map(one).collect()
}

fn fits(answer: &Value, expected: &Value, bound: &mut BTreeMap<String, String>) -> bool {
    match (answer, expected) {
        (Value::String(text), Value::String(name)) if name.starts_with('$') => {
            bound.entry(name.clone()).or_insert(text.clone()) == text
        }
        (Value::Array(items), Value::Array(parts)) => {
            items.len() == parts.len() && items.iter().zip(parts).all(|(item, part)| fits(item, part, bound))
        }
        (_, Value::Object(fields)) => fields.iter().all(|(key, part)| fits(&answer[key], part, bound)),
        _ => answer == expected,
    }
}

#[test]
fn a_function_gets_a_reset_code_and_a_public_read_none() {
    async fn issue(ctx: &mut Call, (): ()) -> Result<String, Error> {
        Ok(ctx
            .reset_code("ana")
            .await
            .map_or_else(|failed| failed.code, |issued| issued.code))
    }
    let cluster = Cluster::new(Backend::new().function("issue", issue));
    assert_eq!(
        cluster.call("ben", "issue", Value::Null),
        Ok(json!("rookery_reset_ana"))
    );
    assert_eq!(cluster.read("issue", &[]), Ok(json!("read_only")));
}

#[test]
fn a_public_read_has_its_query_and_no_player_and_changes_nothing() {
    async fn look(ctx: &mut Call, (): ()) -> Result<(bool, String), Error> {
        let created = ctx.create_match(crate::backend::NewMatch::of("duel")).await;
        Ok((
            ctx.caller() == crate::backend::Caller::Read && ctx.player().is_err(),
            created.unwrap_err().code,
        ))
    }
    async fn give(ctx: &mut Call, query: BTreeMap<String, String>) -> Result<String, Error> {
        if query.contains_key("write") {
            ctx.commit.add(None, "purse", 1);
        }
        Ok(query["to"].clone())
    }
    let cluster = Cluster::new(Backend::new().function("look", look).function("give", give));
    assert_eq!(cluster.read("look", &[]), Ok(json!([true, "read_only"])));
    assert_eq!(cluster.read("give", &[("to", "ana")]), Ok(json!("ana")));
    let written = cluster.read("give", &[("to", "ana"), ("write", "")]);
    assert!(matches!(written, Err(CallError::Failed(why)) if why.contains("no commit")));
    assert_eq!(
        (cluster.counter(None, "purse"), cluster.created_matches().len()),
        (0, 0)
    );
}
