// Assembles the documentation files for coding assistants from the manual's pages.

import path from "node:path";
import { contents, read, relink, summary } from "./contents.mjs";

const PAGE = "docs/reference/assistants.md";
/** The guides whose pitfalls a coding assistant meets in nearly every game. */
const GUIDES = ["matches", "state", "hidden-state", "inputs", "prediction", "clients", "reconnecting", "matchmaking", "rewards", "testing"];

/** @param {(file: string) => string} address @returns {string} */
export function llmsIndex(address) {
  const sections = contents().map(({ title, entries }) => {
    const lines = entries.map(({ title, file }) => `- [${title}](${address(file)}): ${summary(file)}\n`);
    return `## ${title}\n\n${lines.join("")}`;
  });
  const [, about] = read("README.md").split("\n\n");
  return [
    `# Rookery\n\n${about.replace(/^/gm, "> ")}\n\nTo write a game, begin with [the page for coding assistants](${address(PAGE)}).\n`,
    ...sections,
  ].join("\n");
}

/** @param {string} file @returns {string} */
function traps(file) {
  const text = read(file);
  const list = /^## (?:.* )?[Tt]raps\n\n((?:[- ] .*\n)+)/m.exec(text)?.[1];
  if (!list) throw new Error(`${file} has no list under the heading "Traps"`);
  const title = `### [${text.slice(2, text.indexOf("\n"))}](${path.basename(file)})`;
  return relink(`${title}\n\n${list}`, file, (target) => path.relative(path.dirname(PAGE), target));
}

/** @returns {string} */
function assistantsPage() {
  const example = read("docs/guides/games/state.md").match(/^```ts\n\/\/ \S+\.ts\n.*?^```\n/gms) ?? [];
  return read("docs/site/src/assistants.txt")
    .replace("{example}\n", () => example.join("\n"))
    .replace("{traps}\n", () => GUIDES.map((name) => traps(`docs/guides/games/${name}.md`)).join("\n"));
}

/** The committed files for coding assistants, each with its generator. llms.txt quotes the first. @type {Record<string, () => string>} */
export const FOR_ASSISTANTS = { [PAGE]: assistantsPage, "llms.txt": () => llmsIndex((file) => file) };
