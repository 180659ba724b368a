// The types of inputs, defaults and sets, from the schema to the page. The compiler checks this file, and nothing runs it.

import { type ClientTypes, type Context, type Infer, type Match, t } from "rookery";
import type { Match as ClientMatch } from "../../../../clients/typescript/src/index.ts";
import { sync } from "../../../../clients/typescript/src/state.ts";
import { MockHost } from "../../sdk/mock.ts";

const State = t.struct({ lives: t.int().default(3).smooth(), ready: t.set(t.enum("a", "b")), hands: t.bySeat(t.set(t.int()).owner()) });
const Inputs = t.tagged({
  play: t.struct({ card: t.int().max(9), times: t.int().default(1).min(1), note: t.optional(t.text().max(9)) }),
  pick: t.struct({ cards: t.set(t.int()).max(3), path: t.list(t.struct({ x: t.double().default(0) })) }),
  pass: t.struct({}),
});
type Types = { input: Infer<typeof Inputs>; data: string };

class Game implements Match<Types> {
  static manifest = { name: "game" };
  static schema = State;
  static inputs = Inputs;
  state = State.create();

  message(_: Context<Types>, _seat: number, input: Types["input"]): void {
    if (input.type === "play") this.state.lives += input.card * input.times;
    if (input.type === "pick") input.cards.has(input.path[0].x);
    // @ts-expect-error: only `play` has it.
    input.card;
  }
}

/** A match class with a static `inputs` field that is not an input schema. */
class Other {
  static manifest = { name: "other" };
  private static inputs = ["left"];
  message(ctx: Context<{ input: number }>): void {
    ctx.send(1, Other.inputs);
  }
}

const host = new MockHost(Game);
host.message(1, { type: "play", card: 1 });
// @ts-expect-error: no such input.
host.message(1, { type: "cheat" });
host.view(1).ready.has("a");
host satisfies MockHost<Game>;
new MockHost(Other).message(1, 7);
// @ts-expect-error: no number.
new MockHost(Other).message(1, "left");
7 satisfies ClientTypes<typeof Other>["input"];
// @ts-expect-error: no number.
t.int().default("3");

declare const match: ClientMatch<ClientTypes<typeof Game>>;
match.on("data", (data) => data satisfies string);
match.send({ type: "pick", cards: [1], path: [{}] });
// @ts-expect-error: JSON has no sets.
match.send({ type: "pick", cards: new Set([1]), path: [] });
const synced = await sync(match, State);
synced.send({ type: "pass" });
// @ts-expect-error: it lacks the card.
synced.send({ type: "play" });
synced.on("ready", { add: (member, key) => [member, key] satisfies ("a" | "b")[] });
// @ts-expect-error: it is read-only.
synced.state.ready.add("a");
