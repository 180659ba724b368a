// Follows the tutorial as a reader would. The edits of each chapter must give its project in examples/tutorial, that project must pass the
// type checker, and the game must do in a browser what the chapter says.
//
//   node tests/manual/tutorial.mjs --binary PATH [--pictures DIR]
//
// It needs Chromium, and `npm ci` in tests/browser and clients/typescript. --pictures saves the screenshots that docs/images has.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { play, Tab } from "../browser/stage.mjs";
import { Workshop } from "../browser/workshop.mjs";
import { readChapter } from "./tutorial/chapter.mjs";
import { PLAYS } from "./tutorial/plays.mjs";
import { chapterNames, checkEdits, checkTypes, pageOf, writeProject } from "./tutorial/project.mjs";
import { Reader } from "./tutorial/reader.mjs";

/** @typedef {import("./tutorial/reader.mjs").Stage} Stage */

const { binary, pictures } = parseArgs({ options: { binary: { type: "string" }, pictures: { type: "string" } } }).values;
if (!binary) {
  console.error("usage: node tests/manual/tutorial.mjs --binary PATH [--pictures DIR]");
  process.exit(64);
}
const dir = mkdtempSync(path.join(tmpdir(), "rookery-tutorial-"));
const shop = new Workshop(binary, dir);
process.on("exit", () => rmSync(dir, { recursive: true, force: true }));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => shop.end().then(() => process.exit(1)));

// `play` takes its arguments from the command line, and makes the directory that the third one names.
process.argv.splice(2, Infinity, binary, dir, pictures ?? dir);
await play("tutorial.mjs", Tab, 760, (stage) => follow(stage).finally(() => shop.end()));

/** @param {Stage} stage */
async function follow(stage) {
  const names = chapterNames();
  for (const name of names) {
    if (!(await holds(stage, name, `its edits give examples/tutorial/${name}`, () => checkEdits(name)))) return;
  }
  // Much of a chapter is waiting, so two readers share the work. The second one begins with the project that the first one ends with.
  const [first, second] = [new Reader(stage, shop, "first", pictures), new Reader(stage, shop, "second", pictures)];
  const half = names.indexOf("7-upgrade");
  writeProject(names[half - 1], path.join(dir, "second"));
  await Promise.all([readThrough(stage, first, names.slice(0, half)), readThrough(stage, second, names.slice(half))]);
}

/**
 * Checks the tutorial's chapters in order. It stops at the first failure, since each chapter builds on the one before.
 * @param {Stage} stage
 * @param {Reader} reader
 * @param {string[]} names
 */
async function readThrough(stage, reader, names) {
  let typesChecked = checkTypes(shop, names[0]);
  for (const [index, name] of names.entries()) {
    if (!(await holds(stage, name, "its project passes the type checker", () => typesChecked))) break;
    // The next chapter's types are checked while this one is played, and a failure is reported in its turn.
    if (names[index + 1]) typesChecked = checkTypes(shop, names[index + 1]);
    typesChecked.catch(() => {});
    const { claim, perform } = PLAYS[name];
    if (!(await holds(stage, name, claim, () => reader.read(name, readChapter(pageOf(name)), perform)))) break;
  }
  await reader.stop();
}

/**
 * Runs `body` as a check labelled with the tutorial page and `claim`, and returns whether it has passed.
 * @param {Stage} stage
 * @param {string} name
 * @param {string} claim
 * @param {() => unknown} body
 */
async function holds(stage, name, claim, body) {
  let hasPassed = false;
  await stage.check(`docs/tutorial/${name}.md: ${claim}`, async () => {
    await body();
    hasPassed = true;
  });
  return hasPassed;
}
