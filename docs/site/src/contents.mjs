// Reads the manual's table of contents from docs/README.md. The site's navigation and llms.txt are generated from it.

import { readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

/**
 * @typedef {{ title: string, file: string }} Entry `file` is a path from the repository's root
 * @typedef {{ title: string, entries: Entry[] }} Section
 */

export const ROOT = path.resolve(fileURLToPath(import.meta.url), "../../../..");

/** @param {string} file @returns {string} */
export const read = (file) => readFileSync(path.join(ROOT, file), "utf8");

/** Each heading below the title, with the pages that its list links to. @returns {Section[]} */
export function contents() {
  const sections = read("docs/README.md").split(/^##+ /m).slice(1);
  return sections
    .map((section) => ({
      title: section.slice(0, section.indexOf("\n")),
      entries: [...section.matchAll(/^(?:-|\d+\.) \[(.*?)\]\((.*?)\)/gm)].map(([, title, link]) => ({
        title,
        file: path.join("docs", link),
      })),
    }))
    .filter(({ entries }) => entries.length > 0);
}

/** A page's first sentence, without links. @param {string} file @returns {string} */
export function summary(file) {
  const paragraphs = read(file).split("\n\n");
  const first = paragraphs.find((paragraph) => /^[^#!<|>]/.test(paragraph) && !paragraph.startsWith("```")) ?? "";
  const plain = first.replace(/\[([^\]]*)\]\([^)]*\)|\*\*/g, "$1").replace(/\s+/g, " ");
  return /^.*?[.?](?= [A-Z`]|\s*$)/.exec(plain)?.[0] ?? plain.trim();
}

/**
 * Rewrites the links of a page that lead into the repository. `to` maps the linked file to its new URL. If it returns nothing, a link
 * becomes plain text and an image is left out.
 * @param {string} text @param {string} page @param {(file: string) => string | undefined} to @returns {string}
 */
export function relink(text, page, to) {
  const codeOrLink = /^ *```.*?^ *```|`[^`\n]*`|(!?)\[((?:`[^`]*`|[^[\]`])*)\]\((?!\w+:)([^)#\s]*)(#[^)\s]*)?\)/gms;
  return text.replace(codeOrLink, (whole, image, words, link, fragment = "") => {
    if (words === undefined) return whole;
    const target = to(link ? path.join(path.dirname(page), link) : page);
    if (target === undefined) return image ? "" : words;
    return `${image}[${words}](${target}${fragment})`;
  });
}
