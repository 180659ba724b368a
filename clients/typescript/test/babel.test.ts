// Tests the client after Babel's loose mode, which game engines such as Cocos Creator apply. That mode assumes that everything spread is
// an array. Babel 8 has no such mode, so package.json stays with Babel 7.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Browser, FakeStorage, PLACE, SCRIPT } from "./window.js";

const babel: { transform(code: string, options: object): { code: string } } = createRequire(import.meta.url)("@babel/standalone");

test("the client plays and resumes when it is compiled for ES5 in loose mode", async () => {
  const browser = new Browser();
  browser.script = babel.transform(SCRIPT, { presets: [["env", { loose: true }]], sourceType: "script", compact: true }).code;
  const game = new (browser.window(new FakeStorage()).Rookery)(PLACE);
  await browser.done(game.guest("Ana"));
  const match = await browser.done(game.join("m"));
  const heard: unknown[] = [];
  match.on("data", (data) => heard.push(data));
  await browser.done(match.send(1));
  assert.deepEqual(match.state.entries(), [["name", "m"]]);
  browser.cluster.cut();
  await browser.done(match.send(2));
  assert.deepEqual([heard, browser.warnings], [["welcome", 1, 2], []]);
});

test("the sources copy collections by Array.from, and spread no iterator", () => {
  const spread = /\[\.\.\.[^,[\]]*\]|\.\.\.new |\.\.\.[\w.#]+\.(keys|values|entries)\(\)/;
  const files = readdirSync("src", { recursive: true, encoding: "utf8" }).filter((file) => file.endsWith(".ts"));
  assert.ok(files.length > 30);
  for (const file of files) assert.equal(spread.exec(readFileSync(`src/${file}`, "utf8"))?.[0], undefined, file);
});
