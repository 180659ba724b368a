// Reads a page of the tutorial: the edits that it asks for, and the commands that it shows.

import { readFileSync } from "node:fs";

/**
 * @typedef {object} Edit A code block that begins with the name of a file.
 * @property {string} file
 * @property {string} verb The last bold word before the block, in lower case: create, replace or edit.
 * @property {boolean} isDiff
 * @property {string[]} lines With the first one, which names the file.
 * @property {string} section The heading above it.
 * @property {number} line Where it begins in the page.
 */

/** @typedef {{ edits: Edit[], commands: string[] }} Chapter */

const FILE_NAME = /^(?:\/\/|#|<!--) ([\w/.-]+\.\w+)(?: -->)?$/;
/** The languages whose code blocks tests/manual/check.mjs checks. Any other block in the tutorial must be an edit. */
const CHECKED_ELSEWHERE = ["sh", "toml", "text"];

/**
 * @param {string} page
 * @returns {Chapter}
 */
export function readChapter(page) {
  const text = readFileSync(page, "utf8");
  /** @type {Chapter} */
  const chapter = { edits: [], commands: [] };
  let proseFrom = 0;
  for (const { 0: block, 1: language, 2: body, index } of text.matchAll(/^ *```(\w*)\n([\s\S]*?)\n *```$/gm)) {
    const lines = body.split("\n");
    const line = text.slice(0, index).split("\n").length;
    const file = FILE_NAME.exec(lines[0])?.[1];
    if (file) {
      const verb = lastMatch(text.slice(proseFrom, index), /\*\*(create|replace|edit)\*\*/gi).toLowerCase();
      const section = lastMatch(text.slice(0, index), /^## (.*)$/gm);
      chapter.edits.push({ file, verb, isDiff: language === "diff", lines, section, line });
    } else if (!CHECKED_ELSEWHERE.includes(language)) {
      throw new Error(`the block in line ${line} does not begin with the name of a file`);
    }
    if (language === "sh") chapter.commands.push(...lines);
    proseFrom = index + block.length;
  }
  return chapter;
}

/**
 * Returns the file as a reader has it after the edit.
 * @param {Edit} edit
 * @param {string | undefined} before
 */
export function applyEdit({ file, verb, isDiff, lines, line }, before) {
  const where = `the block of ${file} in line ${line}`;
  const expected = isDiff ? "edit" : before === undefined ? "create" : "replace";
  if (verb !== expected) throw new Error(`the text before ${where} must say **${expected}**`);
  if (!isDiff) return `${lines.join("\n")}\n`;
  if (before === undefined) throw new Error(`${where} edits a file that does not exist`);
  const hunks = lines.slice(1).join("\n").split("\n@@\n");
  return hunks.reduce((text, hunk) => applyHunk(text, hunk.split("\n"), where), before);
}

/**
 * Applies a diff hunk to `text`. A hunk has no line numbers, so its old lines must occur in the file exactly once.
 * @param {string} text
 * @param {string[]} hunk
 * @param {string} where
 */
function applyHunk(text, hunk, where) {
  const stray = hunk.find((line) => /^[^ +-]/.test(line));
  if (stray) throw new Error(`${where} has a line without a space, + or - in front: ${stray}`);
  /** @param {string} sign */
  const without = (sign) => `\n${hunk.flatMap((line) => (line.startsWith(sign) ? [] : `${line.slice(1)}\n`)).join("")}`;
  const parts = text.split(without("+"));
  if (parts.length !== 2) throw new Error(`${where} fits in ${parts.length - 1} places, and not in one:${without("+")}`);
  return parts.join(without("-"));
}

/**
 * @param {string} text
 * @param {RegExp} pattern
 */
function lastMatch(text, pattern) {
  return [...text.matchAll(pattern)].at(-1)?.[1] ?? "";
}
