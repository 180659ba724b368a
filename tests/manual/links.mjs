// Checks that links between pages resolve, and that the files and pages named in texts exist.

import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { anchor } from "../../docs/site/src/anchor.mjs";
import { inlineCode, lineAt, readPage } from "./page.mjs";

/** @typedef {import("./page.mjs").Page} Page */
/** @typedef {import("./page.mjs").Complain} Complain */

/** @type {Map<string, Set<string>>} */
const known = new Map();

/** @param {string} file @returns {Set<string>} */
function anchors(file) {
  const found = known.get(file) ?? new Set();
  if (known.has(file)) return found;
  for (const [, heading] of readPage(file).prose.matchAll(/^#+ (.*)$/gm)) {
    const name = anchor(heading.replace(/\]\([^)]*\)/g, ""));
    let times = 0;
    while (found.has(times ? `${name}-${times}` : name)) times += 1;
    found.add(times ? `${name}-${times}` : name);
  }
  known.set(file, found);
  return found;
}

/** @param {string} file @param {string | undefined} fragment @returns {string | undefined} */
function fault(file, fragment) {
  if (!existsSync(file)) return "no such file";
  if (fragment && file.endsWith(".md") && !anchors(file).has(fragment)) return "no such heading";
}

/** Checks a page's relative links, and returns their number. @param {Page} page @param {Complain} complain @returns {number} */
export function checkLinks(page, complain) {
  const links = [...page.prose.matchAll(/\]\(([^) ]+)/g)].filter(([, link]) => !/^(\w+:\/\/|mailto:)/.test(link));
  for (const { 1: link, index } of links) {
    const [file, fragment] = link.split("#");
    const why = fault(file ? path.join(path.dirname(page.path), file) : page.path, fragment);
    if (why) complain(page, lineAt(page.prose, index), `the link ${link} is broken: ${why}`);
  }
  return links.length;
}

/**
 * Checks that the pages that a file's messages, templates or comments name by path exist. @param {string} file @param {Complain} complain
 * @returns {number}
 */
export function checkPagesNamedIn(file, complain) {
  const prose = readFileSync(file, "utf8");
  const named = [...prose.matchAll(/(?<![\w/])(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)];
  for (const { 0: name, 1: page, 2: fragment, index } of named) {
    const why = fault(page, fragment);
    if (why) complain({ path: file, prose, blocks: [] }, lineAt(prose, index), `${name}: ${why}`);
  }
  return named.length;
}

/**
 * Checks that the files and folders that a page names exist. A name is a path or the end of one, such as `owner/room.rs`.
 * @param {Page} page @param {string[]} files @param {Complain} complain @returns {number}
 */
export function checkFilesNamedIn(page, files, complain) {
  const names = inlineCode(page).filter(({ text }) => {
    const isPath = text.includes("/") && !/[ *<{($:]/.test(text);
    const isFile = /^\S*\.(rs|md|wit|txt)$/.test(text);
    // Routes begin with a slash; what tests and commands write is not there yet.
    return (isPath || isFile) && !/^\/|^target\/|\/findings/.test(text);
  });
  for (const { text, line } of names) {
    const name = text.replace(/\/+$/, "");
    if (!files.some((file) => `/${file}/`.includes(`/${name}/`))) complain(page, line, `there is no file ${text}`);
  }
  return names.length;
}
