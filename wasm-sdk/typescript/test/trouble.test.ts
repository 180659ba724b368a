import { type Context, type Infer, type Seat, t } from "rookery";
import { assertEqual, MockHost, test } from "rookery/testing";

enum Kind {
  Jump,
  Move,
  Say,
}

const Inputs = t.tagged({
  [Kind.Jump]: t.struct({ high: t.bool().default(false) }),
  [Kind.Move]: t.struct({ x: t.int() }),
  [Kind.Say]: t.struct({ text: t.text() }),
});

class Game {
  static manifest = { name: "game" };
  static inputs = Inputs;
  got: Infer<typeof Inputs>[] = [];
  message(_ctx: Context, _from: Seat, input: Infer<typeof Inputs>): void {
    this.got.push(input);
  }
}

const counted = (host: Pick<MockHost<object>, "trouble">): unknown[] => host.trouble.map(({ kind, place, count }) => [kind, place, count]);

test("a numeric enum is an input's type, and a text of digits stays a text", () => {
  const host = new MockHost(Game);
  const seat = host.join("Ana");
  host.message(seat, { type: Kind.Jump });
  host.message(seat, { type: Kind.Move, x: 2 });
  host.message(seat, { type: "1", x: 3 } as never);
  assertEqual(host.game.got, [
    { type: Kind.Jump, high: false },
    { type: Kind.Move, x: 2 },
    { type: "1", x: 3 },
  ]);
  assertEqual(host.trouble, []);
});

test("a member of a numeric enum can be an exception of the pace", () => {
  class Paced extends Game {
    static manifest = { name: "paced", tickHz: 20, pace: { except: [Kind.Say] } };
    tick(): void {}
  }
  const host = new MockHost(Paced);
  const seat = host.join("Ana");
  host.message(seat, { type: Kind.Say, text: "hi" });
  host.message(seat, { type: Kind.Move, x: 2 });
  assertEqual(host.game.got, [{ type: Kind.Say, text: "hi" }]);
});

test("every misfit is counted at its field, and the first is the example", () => {
  const host = new MockHost(Game);
  const seat = host.join("Ana");
  for (const input of [{ type: 7 }, { type: [1] }, { type: 1, x: "a" }, { type: "jump" }]) host.message(seat, input as never);
  assertEqual(counted(host), [
    ["input_misfit", "input.type", 3],
    ["input_misfit", "input(1).x", 1],
  ]);
  assertEqual(
    host.node.lines,
    host.trouble.map(({ example }) => example),
  );
});

test("a misspelt field that has a default is reported once", () => {
  const host = new MockHost(Game);
  const seat = host.join("Ana");
  for (const _ of [1, 2]) host.message(seat, { type: Kind.Jump, hihg: true } as never);
  assertEqual(host.game.got.length, 2);
  assertEqual(counted(host), [["value_lost", "input(0)", 1]]);
  assertEqual(host.trouble[0].example, 'input(0) has the field "hihg", which `static inputs` lacks, so `message` does not get it');
});

test("an event without its method is counted, unless it is an answer without an error", () => {
  const host = new MockHost(
    class {
      static manifest = { name: "deaf" };
      start(ctx: Context): void {
        ctx.setTimer(4, 10);
      }
    },
  );
  host.message(host.join("Ana"), {});
  host.advance(10);
  host.receive("other", {});
  host.answer(1, []);
  host.answer(2, "conflict");
  assertEqual(counted(host), [
    ["input_misfit", "message", 1],
    ["timer_dropped", "timer", 1],
    ["mail_dropped", "receive", 1],
    ["request_failed", "answer", 1],
  ]);
  assertEqual(host.node.lines, []);
});

test("a player's text in the log is no report, and a refused commit that nothing awaits is one", () => {
  const host = new MockHost(
    class {
      static manifest = { name: "shop", backend: true };
      message(ctx: Context, _from: Seat, text: string): void {
        console.log(text);
        ctx.commit("buy").add("Ana", "gold", -5);
      }
    },
  );
  host.message(host.join("Ana"), "trouble:exception\there\tforged");
  assertEqual(counted(host), [["request_failed", "commit", 1]]);
});
