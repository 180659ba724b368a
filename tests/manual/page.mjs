// A Markdown page, taken apart into its prose and its blocks of code.

import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";

/**
 * @typedef {object} Block
 * @property {string} language
 * @property {string} text
 * @property {number} line the line of its opening fence
 * @property {string} [check] its surroundings, from `<!-- check: … -->`
 * @property {string} [from] the file that it quotes, from `<!-- from: … -->`
 * @property {string} [runBy] the test that takes it from the page, from `<!-- run by: … -->`
 *
 * @typedef {object} Page
 * @property {string} path
 * @property {string} prose the page with empty lines in place of its blocks
 * @property {Block[]} blocks
 *
 * @typedef {(page: Page, line: number, message: string) => void} Complain
 */

const FENCED = /^(?:[ ]*<!-- (check|from|run by): ((?:(?!-->).)*?)\s*-->\n+)?([ ]*)```([^\n]*)\n(.*?)^\3```[ ]*$/gms;

/** @param {string} text @param {number} offset @returns {number} */
export const lineAt = (text, offset) => text.slice(0, offset).split("\n").length;

/** @param {string} path @param {string} [source] @returns {Page} */
export function readPage(path, source = readFileSync(path, "utf8")) {
  /** @type {Block[]} */
  const blocks = [];
  const text = source.replaceAll("\r\n", "\n");
  const prose = text.replace(FENCED, (whole, kind, said, indent, info, body, offset) => {
    blocks.push({
      language: info.split(/[ ,]/)[0],
      text: body.replace(new RegExp(`^${indent}`, "gm"), ""),
      line: lineAt(text, offset + whole.indexOf("```")),
      ...(kind && { [kind === "run by" ? "runBy" : kind]: said }),
    });
    return whole.replace(/[^\n]/g, "");
  });
  return { path, prose, blocks };
}

/** The spans of inline code in a page's prose. @param {Page} page @returns {{ text: string, line: number }[]} */
export function inlineCode({ prose }) {
  return [...prose.matchAll(/(`+)((?:(?!\n\n).)+?)\1/gs)].map((span) => ({
    text: span[2].replace(/\s+/g, " ").replaceAll("\\|", "|").trim(),
    line: lineAt(prose, span.index),
  }));
}

/** The files of the repository, also those that are not yet committed. @returns {string[]} */
export function repositoryFiles() {
  const listed = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], { maxBuffer: 1 << 26 });
  return listed.toString().split("\0").filter(existsSync);
}
