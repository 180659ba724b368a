// Follows the links and pictures of all pages in unpacked packages.
// Usage: node links.mjs DIR

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { checkLinks } from "../manual/links.mjs";
import { readPage } from "../manual/page.mjs";

process.chdir(process.argv[2]);
/** @type {string[]} */
const broken = [];
let followed = 0;
for (const file of readdirSync(".", { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".md"))) {
  followed += checkLinks(readPage(file), (_, line, why) => broken.push(`${file}:${line}: ${why}`));
}
console.log([...broken, `${broken.length} of ${followed} links are broken`].join("\n"));
assert(followed > 0 && broken.length === 0);
