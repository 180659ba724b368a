// Tests the inputs of input-cases.json against their schema. wasm-sdk/tests/input_schema.rs checks the same declaration in Rust against
// the same file.

import "./second-sdk.ts";
import { t } from "rookery";
import { assertEqual, MockHost, test } from "rookery/testing";
import { declareInputs } from "../sdk/input-schema.ts";
import type { Type } from "../sdk/schema.ts";
import { cases, schema } from "./input-cases.json";

const Spot = t.struct({ x: t.fixed(1 / 16).min(-1), y: t.angle(8) });

const Inputs = t.tagged({
  7: t.struct({ way: t.optional(t.enum("up", "süd")), note: t.optional(t.text().min(1).max(3)) }),
  stop: t.struct({}),
  say: t.struct({ text: t.text() }),
  pick: t.struct({ n: t.int().min(-5).max(51).default(7), card: t.int().min(0).max(255), isLast: t.bool() }),
  aim: t.struct({
    at: t.optional(Spot),
    push: t.float().min(-1).max(0.5).rounded(),
    far: t.fixed(0.01).min(1e-7).max(99).rounded(),
    turn: t.angle(8).rounded(),
    free: t.double(),
  }),
  go: Spot,
  build: t.struct({
    path: t.list(t.int().min(0).max(9)).max(3),
    tags: t.set(t.text()).min(2),
    bids: t.bySeat(t.int()),
    blob: t.bytes(),
    next: t.optional(t.tagged({ wait: t.struct({ ms: t.int() }) })),
  }),
  odd: t.struct({ valueOf: t.bool() }),
});

class Echo {
  static manifest = { name: "echo" };
  static inputs = Inputs;
  got: unknown;

  message(_ctx: unknown, _from: number, input: unknown) {
    const plain = (_: string, value: unknown) =>
      value instanceof Map ? Object.fromEntries(value) : value instanceof Set || value instanceof Uint8Array ? [...value] : value;
    this.got = JSON.parse(JSON.stringify(input, plain));
  }
}

test("the schema is the text that the Rust SDK writes", () => {
  const variants = (Inputs as unknown as Type).parts.variants ?? [];
  assertEqual(declareInputs(variants.map(([tag, type]) => [tag === "7" ? 7 : tag, type]))[0], schema);
});

test("each input gives the value or the misfit that it gives in Rust", () => {
  for (const [sent, outcome] of cases) {
    const host = new MockHost(Echo);
    host.message(host.join("Rook"), sent as never);
    assertEqual(host.game.got ?? host.misfits[0], outcome);
  }
});
