// The projects of examples/tutorial. Each folder holds only the files that its chapter adds or changes.

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "../../rig/waiting.mjs";
import { applyEdit, readChapter } from "./chapter.mjs";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
const TSC = path.join(ROOT, "clients/typescript/node_modules/.bin/tsc");

/** @typedef {Map<string, string>} Files The text of each file, by its path in the project. */

/** Returns the names of the tutorial's chapters in order, such as `1-match`. */
export function chapterNames() {
  const pages = readdirSync(path.join(ROOT, "docs/tutorial")).filter((page) => page !== "README.md");
  return pages.map((page) => path.basename(page, ".md")).sort();
}

/** @param {string} name */
export function pageOf(name) {
  return path.join(ROOT, "docs/tutorial", `${name}.md`);
}

/**
 * @param {string} dir
 * @param {string} file
 * @param {string} text
 */
export function writeFile(dir, file, text) {
  mkdirSync(path.dirname(path.join(dir, file)), { recursive: true });
  writeFileSync(path.join(dir, file), text);
}

/**
 * Writes the project as it is at the end of a chapter.
 * @param {string} name
 * @param {string} dir
 */
export function writeProject(name, dir) {
  for (const [file, text] of projectAfter(name)) writeFile(dir, file, text);
}

/**
 * Checks that a chapter's edits turn the previous chapter's project into this chapter's.
 * @param {string} name
 */
export function checkEdits(name) {
  const names = chapterNames();
  const edited = layered(names.slice(0, names.indexOf(name)));
  for (const edit of readChapter(pageOf(name)).edits) edited.set(edit.file, applyEdit(edit, edited.get(edit.file)));
  const project = projectAfter(name);
  for (const file of new Set([...project.keys(), ...edited.keys()])) {
    const [ofPage, ofProject] = [edited, project].map((files) => files.get(file)?.split("\n") ?? []);
    for (let line = 0; line < Math.max(ofPage.length, ofProject.length); line++) {
      const [page, example] = [ofPage[line], ofProject[line]].map((text) => text ?? "(nothing)");
      expect(page === example, `${file}:${line + 1} differs\nby the page:    ${page}\nin the project: ${example}`);
    }
  }
}

/**
 * @param {import("../../browser/workshop.mjs").Workshop} shop
 * @param {string} name
 */
export async function checkTypes(shop, name) {
  writeProject(name, path.join(shop.dir, name));
  await shop.run(`cd ${name} && rookery sdk && "${TSC}"`);
}

/** @param {string} name */
function projectAfter(name) {
  const names = chapterNames();
  return layered(names.slice(0, names.indexOf(name) + 1));
}

/**
 * @param {string[]} names
 * @returns {Files}
 */
function layered(names) {
  const files = new Map();
  for (const name of names) {
    const dir = path.join(ROOT, "examples/tutorial", name);
    for (const file of readdirSync(dir, { recursive: true, encoding: "utf8" })) {
      if (statSync(path.join(dir, file)).isFile()) files.set(file, readFileSync(path.join(dir, file), "utf8"));
    }
  }
  return files;
}
