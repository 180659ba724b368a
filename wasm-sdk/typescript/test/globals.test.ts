// Tests the globals that the SDK supplies. The expected values are those of Node.js, except where a test says that it is specific to a
// match.

import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

test("structuredClone copies every kind, and keeps what is shared", () => {
  const buffer = new Uint8Array([1, 2, 3, 4]).buffer;
  const holes = Object.assign([], { 2: 1, name: "a" });
  const error = new RangeError("a", { cause: holes });
  const value = {
    buffer,
    view: new Uint16Array(buffer, 2, 1),
    data: new DataView(buffer, 1),
    holes,
    error,
    pattern: /a/gi,
    boxed: Object(1n),
  };
  const copy = structuredClone(value);
  assertEqual(copy, value);
  assert(copy.buffer !== buffer && copy.view.buffer === copy.buffer && copy.data.buffer === copy.buffer && copy.data.byteOffset === 1);
  assert(copy.error instanceof RangeError && copy.error.cause === copy.holes && !(0 in copy.holes) && copy.boxed.valueOf() === 1n);
  const map = structuredClone(new Map([[holes, new Set([holes, new Date(5)])]]));
  assert([...map].every(([key, set]) => key !== holes && set.has(key) && Number([...set][1]) === 5));
  assertEqual(Object.keys(structuredClone(JSON.parse('{"__proto__":{"a":1}}'))), ["__proto__"]);
  assertEqual([structuredClone(buffer, { transfer: [buffer] }).byteLength, buffer.byteLength], [4, 0]);
  for (const unfit of [() => {}, Symbol(), new WeakMap(), Promise.resolve(), buffer]) {
    assertThrows(() => structuredClone({ unfit }), "DataCloneError");
  }
});

test("structuredClone copies a long list in a match", () => {
  let list: { next?: object } | undefined = {};
  for (let length = 0; length < 2_000; length++) list = { next: list };
  let length = 0;
  for (list = structuredClone(list).next; list; list = list.next) length++;
  assertEqual(length, 2_000);
});

test("TextDecoder honours its options", () => {
  const bytes = (...values: number[]): Uint8Array => Uint8Array.from(values);
  const marked = bytes(0xef, 0xbb, 0xbf, 0x61);
  assertEqual([new TextDecoder().decode(marked), new TextDecoder(" UTF8", { ignoreBOM: true }).decode(marked.buffer)], ["a", "\ufeffa"]);
  for (const [faulty, faults] of [
    [bytes(0xff), 1],
    [bytes(0xe2, 0x82), 1],
    [bytes(0xc0, 0x80), 2],
    [bytes(0xed, 0xa0, 0xbd, 0xed, 0xb8, 0x80), 6],
  ] as const) {
    assertEqual(new TextDecoder().decode(faulty), "\ufffd".repeat(faults));
    assertThrows(() => new TextDecoder("utf-8", { fatal: true }).decode(faulty), "TypeError");
  }
  const stream = new TextDecoder("utf-8", { fatal: true });
  const parts = Array.from(new TextEncoder().encode("\ufeffé😀\ufeff\ufffd"), (byte) => stream.decode(bytes(byte), { stream: true }));
  assertEqual(parts.join("") + stream.decode(), "é😀\ufeff\ufffd");
  assertEqual(new TextDecoder("utf-16").decode(bytes(0xff, 0xfe, 0x3d, 0xd8, 0, 0xde, 0x61)), "😀\ufffd");
  assertEqual([new TextDecoder("latin1").decode(bytes(0xe9)), new TextDecoder("ascii").encoding], ["é", "windows-1252"]);
  assertThrows(() => new TextDecoder("none"), "RangeError");
});

test("encodeInto writes whole characters", () => {
  const written = [0, 2, 3, 6, 7, 9].map((length) => Object.values(new TextEncoder().encodeInto("aé😀", new Uint8Array(length))));
  assertEqual(written.join(" "), "0,0 1,1 2,3 2,3 4,7 4,7");
});

test("localeCompare sorts as English does", () => {
  const sorted = "_a -a 10 9 a A á Á à ä ab aB Ab æ af b e é f ł m o ö ø ss ß st z Z α я".split(" ");
  assertEqual(
    sorted.toReversed().sort((one, other) => one.localeCompare(other)),
    sorted,
  );
  assertEqual(["a10".localeCompare("a9", "en", { numeric: true }), "a".localeCompare("A", "de", { caseFirst: "upper" })], [1, 1]);
  const levels = (["base", "accent", "case"] as const).map((sensitivity) =>
    ["A", "á"].map((a) => a.localeCompare("a", [], { sensitivity })),
  );
  assertEqual(levels.join(" "), "0,0 0,1 1,0");
  assertEqual(["e\u0301".localeCompare("é"), "a-b".localeCompare("ab", "en", { ignorePunctuation: true })], [0, 0]);
});

test("numbers and dates are written as in American English", () => {
  assertEqual(
    [1234567.8915, -0.0004, 1e21, 12345n, Number.NaN].toLocaleString(),
    "1,234,567.892,-0,1,000,000,000,000,000,000,000,12,345,NaN",
  );
  assertEqual((1234.5).toLocaleString("en-US", { minimumFractionDigits: 2, useGrouping: false }), "1234.50");
  assertEqual((0.256).toLocaleString("en", { style: "percent" }), "26%");
  assertEqual(new Date(Date.UTC(2024, 0, 2, 0, 4, 5)).toLocaleString("en-US", { timeZone: "UTC" }), "1/2/2024, 12:04:05 AM");
});

test("a date is what it was", () => {
  class Day extends Date {}
  assert(new Day(5) instanceof Day && new Date().constructor === Date && typeof Date() === "string" && Date.name === "Date");
});

class Game {
  static manifest = { name: "game" };
  score = 0;
}

test("in a match, crypto draws from its seed", () => {
  const [one, same, other] = [1, 1, 2].map((seed) => new MockHost(Game, { seed }) && crypto.randomUUID());
  assert(one === same && one !== other && /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/.test(String(one)));
  assertThrows(() => crypto.getRandomValues(new Float32Array(1) as never), "TypeMismatchError");
});

test("in a match, all of console writes the log, and so does an argument that needs Intl", () => {
  const { lines } = new MockHost(Game).node;
  console.group("%s has %d%%", "Ana", 5.5, "left");
  console.count();
  console.groupEnd();
  console.assert(true, "unseen");
  console.assert(false, "seen");
  console.table([{ a: 1 }]);
  assertEqual(lines.splice(0), ["Ana has 5% left", "  default: 1", "Assertion failed: seen", "0: {a: 1}"]);
  ["a", "b", "c"].sort((one, other) => one.localeCompare(other, "sv"));
  assert(lines.length === 1 && /globals.test.ts:\d+:\d+: warning: localeCompare ignores the locale sv/.test(lines.join()), lines.join());
});
