//! The engine reads plain inputs of `static inputs` itself. The SDK's check is the reference: it gets every input that ends in a space.

use super::*;

/// Replies with its input's entries, and with whether the SDK has checked it: that calls `Array.isArray`.
const GAME: &str = "import { t } from 'rookery';
export default class Game {
  static manifest = { name: 'game' };
  static inputs = t.tagged({
    say: t.struct({ text: t.text() }),
    stop: t.struct({}),
    fly: t.struct({ x: t.double(), on: t.bool() }),
    pick: t.struct({ n: t.int().min(-5).max(51).default(7), how: t.enum(['a', 'b\"', '']) }),
  });
  start() { const { isArray } = Array; Array.isArray = (value) => (this.isChecked = true, isArray(value)); }
  message(ctx, from, input, n) {
    const entries = Object.entries(input).map(([key, value]) => `${key} ${typeof value} ${Object.is(value, -0) ? '-0' : value}`);
    ctx.send(from, [entries, !!this.isChecked]);
    delete input.type, input.more = n, this.isChecked = false;
  }
}";

#[test]
fn a_plain_input_is_what_the_check_would_make_of_it_and_every_other_is_left_to_that() {
    let fly = |x| format!(r#"{{"type":"fly","x":{x},"on":true}}"#);
    let pick = |n| format!(r#"{{"how":"a","n":{n},"type":"pick"}}"#);
    let split = str::split_whitespace;
    let plain = split(r#"{"type":"stop"} {"on":false,"type":"fly","x":1} {"type":"pick","n":0,"how":""}"#)
        .map(String::from)
        .chain(split("0 -0 -0.0 0.1 999999999 -0.30000000000000004 0.0000012345678901234567").map(fly))
        .chain(split("-5 51 -0 3.0").map(pick));
    let others = r#"{} { {" {"type" {"type": {"type":"stop" {"type":"stop",} {"type":"stop"}} {"type":stop} {"type":"go"} []
        {"type":"stop","a":1} {"type":"stop","type":"stop"} {"type":"st\u006fp"} {"type":"say","text":"a"} {"type":"pick","how":"a"}
        {"type":"fly","x":1,"x":2} {"type":"fly","x":1,"on":1} {"type":"fly","x":1,"on":"true"} {"type":"pick","n":1,"how":"b\""}"#;
    let others = (split(others).map(String::from))
        .chain(split(r#"01 1. .5 - --1 1-1 1.2.3 1e3 0x1 4294967297 null true "1" [1]"#).map(fly))
        .chain(split("-6 52 0.5").map(pick));
    let mut stage = started(&module(GAME), 1);
    let mut reply = |input: &str| {
        // This clears what an input that was dropped has left.
        stage.send(1, br#"{"type":"stop"}"#);
        stage.send(1, input.as_bytes());
        assert!(stage.last.failure.is_none(), "{input}");
        stage.result()
    };
    for input in plain {
        let checked = reply(&format!("{input} "));
        assert_eq!(reply(&input).replace(",false]", ",true]"), checked, "{input}");
        assert!(reply(&input).ends_with(",false]"), "{input}");
    }
    for input in others {
        assert_eq!(reply(&input), reply(&format!("{input} ")), "{input}");
    }
}
