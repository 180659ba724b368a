// Tests integers in JSON that are too large for a JavaScript number.

import type { Script } from "rookery";
import { assertEqual, MockBackend, MockHost, test } from "rookery/testing";

const ORDER = '{ "order": 9007199254740993 }\n';
const WARNING = "the integer 9007199254740993 in JSON is rounded to 9007199254740992";

const exact = (json: string): unknown =>
  JSON.parse(json, (key, value, context?: { source: string }) => (key === "order" ? context?.source : value));
const firstWords = (lines: readonly string[]): string[] => lines.map((line) => line.split(",")[0]);

const script = {
  hooks: { data: (_, data) => data, exact: (ctx) => [ctx.body, exact(ctx.body)], plain: (ctx, data) => [ctx.body, data] },
  functions: { ask: async (ctx) => JSON.parse((await ctx.http("store")).body) },
} satisfies Script;

test("a hook gets the digits of an integer that a number would round", () => {
  const backend = new MockBackend(script);
  assertEqual(backend.call("exact", undefined, { body: ORDER }), [ORDER, { order: "9007199254740993" }]);
  assertEqual(backend.call("plain", undefined, { body: "a=1" }), ["a=1", "a=1"]);
  assertEqual(backend.call("plain", { a: 1 }), ['{"a":1}', { a: 1 }]);
  const body = "[9007199254740993, -18446744073709551615, 9007199254740992, 1e300, 7]";
  assertEqual(backend.call("data", undefined, { body }), ["9007199254740993", "-18446744073709551615", 2 ** 53, 1e300, 7]);
  assertEqual(backend.lines, []);
});

test("a script's own JSON.parse warns", () => {
  const backend = new MockBackend(script);
  backend.endpoint("store", () => ({ body: ORDER }));
  backend.call("ask");
  assertEqual(firstWords(backend.lines), [WARNING]);
});

test("a match is warned once, and not of numbers that lose no digit", () => {
  const host = new MockHost(
    class {
      static manifest = { name: "game" };
      message = (_: unknown, __: unknown, json: unknown) => JSON.parse(json as string, (_key, value) => value);
    },
  );
  const seat = host.join("Rook");
  host.message(seat, `[${2 ** 53}, ${-(2 ** 60)}, 1e300, 9007199254740993.5, "9007199254740993"]`);
  assertEqual(host.node.lines, []);
  for (const json of [ORDER, "-9007199254740995"]) host.message(seat, json);
  assertEqual(firstWords(host.node.lines), [WARNING]);
});
