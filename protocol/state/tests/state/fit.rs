//! Tests which mods are compatible with the web page of their base game.

use rookery_state::fit::misfit;

const STATE: &str = r#"{"tables":[
    {"key":"none","fields":[{"path":["phase"],"type":"enum","values":["lobby","race"]},{"path":["clock","ends"],"type":"double"}]},
    {"parent":0,"path":["ships"],"key":"seat","see":{"near":{"x":0,"y":1,"radius":900}},"fields":[
        {"path":["x"],"type":"fixed","scale":16,"smooth":true},{"path":["y"],"type":"float"},{"path":["hp"],"type":"int"},
        {"path":["name"],"type":"text","optional":true}]},
    {"parent":1,"path":["charges"],"key":"none","see":{"owner":{"table":1}},"fields":[{"path":[],"type":"int"}]},
    {"parent":0,"path":["flags"],"key":"int","fields":[{"path":[],"type":"bool","values":["set"]}]},
    {"parent":0,"path":["grid"],"key":"index"},{"parent":4,"key":"index","fields":[{"path":[],"type":"bytes"}]}]}"#;

const INPUTS: &str = r#"[{"type":"fly","fields":[
    {"name":"x","kind":"number","min":-1,"max":1},{"name":"gear","kind":"int","min":0,"max":5,"optional":true},
    {"name":"gun","kind":"struct","fields":[{"name":"mode","kind":"enum","values":["beam","bomb"]}]}]},{"type":7,"fields":[]}]"#;

fn extra(state: &str, inputs: &str) -> Vec<(String, String)> {
    let pairs = [("state", state), ("packed-inputs", inputs)];
    let given = pairs.into_iter().filter(|(_, text)| !text.is_empty());
    given.map(|(key, text)| (key.into(), text.into())).collect()
}

/// Applies these text replacements to the base game's schemas to make a mod. Returns why the mod is incompatible, or `None`.
#[track_caller]
fn edited(edits: &[(&str, &str)]) -> Option<String> {
    let (mut state, mut inputs) = (STATE.to_owned(), INPUTS.to_owned());
    for (old, new) in edits {
        assert_eq!(state.matches(old).count() + inputs.matches(old).count(), 1, "{old}");
        (state, inputs) = (state.replace(old, new), inputs.replace(old, new));
    }
    misfit(&extra(STATE, INPUTS), &extra(&state, &inputs))
}

#[test]
fn a_mod_may_add_show_and_take_more_than_its_base() {
    assert_eq!(edited(&[]), None);
    for edit in [
        (r#"{"path":["hp"]"#, r#"{"path":["team"],"type":"text"},{"path":["hp"]"#),
        (
            r#""bytes"}]}"#,
            r#""bytes"}]},{"parent":1,"path":["hand"],"key":"index","see":{"owner":{"table":1}}}"#,
        ),
        (r#""scale":16"#, r#""scale":4"#),
        (r#""radius":900"#, r#""radius":300,"max":9"#),
        (r#""see":{"owner":{"table":1}},"#, ""),
        (r#"["lobby","race"]"#, r#"["race"]"#),
        (r#""text","optional":true"#, r#""enum","values":["ana"]"#),
        (r#""min":-1"#, r#""min":-2"#),
        (r#""kind":"int""#, r#""kind":"number""#),
        (r#""bomb""#, r#""mine","bomb""#),
        (r#"{"name":"x","kind":"number","min":-1,"max":1},"#, ""),
        (
            r#""fields":[]}"#,
            r#""fields":[{"name":"loud","kind":"bool","optional":true}]},{"type":"honk","fields":[]}"#,
        ),
    ] {
        assert_eq!(edited(&[edit]), None, "{edit:?}");
    }
    let in_its_row = (
        r#"{"path":["hp"]"#,
        r#"{"path":["charges"],"type":"int"},{"path":["hp"]"#,
    );
    assert_eq!(edited(&[(r#"["charges"]"#, r#"["other"]"#), in_its_row]), None);
}

#[test]
fn a_state_that_the_page_would_misread_is_named_with_both_types() {
    let check = |old, new, sentence: &str| assert_eq!(edited(&[(old, new)]).as_deref(), Some(sentence));
    let hp = r#"["hp"],"type":"int""#;
    for (new, found) in [
        (r#"["hp"],"type":"float""#, "float"),
        (r#"["hp"],"type":"int","smooth":true"#, "smooth int"),
        (r#"["hp"],"type":"int","optional":true"#, "optional int"),
        (r#"["hp","now"],"type":"int""#, "a struct"),
        (r#"["health"],"type":"int""#, "missing"),
    ] {
        check(
            hp,
            new,
            &format!("`state.ships[].hp` is int in the game, but {found} in the mod"),
        );
    }
    check(
        r#""bytes""#,
        r#""text""#,
        "`state.grid[][]` is bytes in the game, but text in the mod",
    );
    check(
        r#"["grid"],"key":"index""#,
        r#"["grid"],"key":"text""#,
        "`state.grid` is a list in the game, but a map by text in the mod",
    );
    check(
        r#","values":["set"]"#,
        "",
        "`state.flags` is a set of int in the game, but a map by int in the mod",
    );
    check(
        r#""race""#,
        r#""race","\u001b""#,
        r#"`state.phase` is an enum without "\u{1b}" in the game, but has it in the mod"#,
    );
}

#[test]
fn a_mod_hides_nothing_that_its_base_shows() {
    assert_eq!(
        edited(&[(r#"{"near":{"x":0,"y":1,"radius":900}}"#, r#"{"owner":{"table":1}}"#)]).unwrap(),
        "`state.ships` is seen by the seats nearby in the game, but by the seat in the key of `state.ships` in the mod"
    );
    assert_eq!(
        edited(&[(r#"{"table":1}"#, r#"{"table":1,"field":2}"#)]).unwrap(),
        "`state.ships[].charges` is seen by the seat in the key of `state.ships` in the game, but by the seat in `state.ships[].hp` in the mod"
    );
    let moved = |old, table: &str| {
        edited(&[
            (old, r#"["old"]"#),
            (r#""bytes"}]}"#, &format!(r#""bytes"}}]}},{table}"#)),
        ])
    };
    let own_hp =
        r#"{"parent":1,"path":["hp"],"key":"none","see":{"owner":{"table":1}},"fields":[{"path":[],"type":"int"}]}"#;
    assert_eq!(
        moved(r#"["hp"]"#, own_hp).unwrap(),
        "`state.ships[].hp` is seen by everyone in the game, but by the seat in the key of `state.ships` in the mod"
    );
    let clock = r#"{"parent":0,"path":["clock"],"key":"none","fields":[{"path":["ends"],"type":"double"}]}"#;
    assert_eq!(
        moved(r#"["clock","ends"]"#, clock).unwrap(),
        "`state.clock` is always there in the game, but optional in the mod"
    );
}

#[test]
fn an_input_that_the_mod_would_drop_is_named_with_both_types() {
    let check = |old, new, place, base, own| {
        let sentence = format!("`{place}` is {base} in the game, but {own} in the mod");
        assert_eq!(edited(&[(old, new)]), Some(sentence));
    };
    let (x, thrust) = ("input(fly).x", "a number from -1 to 1");
    check(r#""max":1"#, r#""max":0.5"#, x, thrust, "a number from -1 to 0.5");
    check(r#""min":-1,"max":1"#, r#""min":0"#, x, thrust, "a number from 0");
    check(r#""number""#, r#""int""#, x, thrust, "a whole number from -1 to 1");
    check(r#""number""#, r#""bool""#, x, thrust, "a bool");
    check(r#"5,"optional":true"#, "5", "input(fly).gear", "optional", "required");
    check(
        r#","bomb""#,
        "",
        "input(fly).gun.mode",
        "an enum with \"bomb\"",
        "one without it",
    );
    check(
        "[]}",
        r#"[{"name":"loud","kind":"bool"}]}"#,
        "input(7).loud",
        "missing",
        "required as a bool",
    );
    assert!(
        edited(&[(r#""fly""#, r#""run""#)])
            .unwrap()
            .starts_with("`input(fly)` is an input of the game, but")
    );
}

#[test]
fn a_mod_needs_the_schemas_that_its_base_has_and_no_others() {
    let base = extra(STATE, INPUTS);
    assert_eq!(misfit(&[], &base), None);
    assert_eq!(misfit(&extra(STATE, ""), &extra(STATE, "")), None);
    let field = |json: &str| extra("", &format!(r#"[{{"type":"a","fields":[{{"name":"n",{json}}}]}}]"#));
    let numbered = field(r#""kind":"enum","values":[1,5]"#);
    assert_eq!(misfit(&numbered, &field(r#""kind":"int""#)), None);
    assert!(misfit(&numbered, &field(r#""kind":"int","max":4"#)).is_some());
    assert!(misfit(&base, &extra("", INPUTS)).unwrap().ends_with("the mod has none"));
    assert!(misfit(&base, &extra(STATE, "")).unwrap().starts_with("`input(fly)`"));
    assert!(misfit(&base, &extra("{}", INPUTS)).unwrap().contains("not valid"));
    assert!(misfit(&base, &extra(STATE, "{}")).unwrap().contains("not valid"));
    // A node takes the last value of a key.
    assert!(misfit(&base, &[base.clone(), extra("", "[]")].concat()).is_some());
}
