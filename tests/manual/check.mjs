// Checks the manual: its links, the names that it uses, its blocks of code and its size. CONTRIBUTING.md has the rules for authors.
//
//     node tests/manual/check.mjs --binary PATH [PAGE...]

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { parseArgs } from "node:util";
import { blockFault } from "./blocks.mjs";
import { checkFilesNamedIn, checkLinks, checkPagesNamedIn } from "./links.mjs";
import { Names } from "./names.mjs";
import { readPage, repositoryFiles } from "./page.mjs";
import { checkScripts } from "./scripts.mjs";

const MAPS = ["ARCHITECTURE.md", "CONTRIBUTING.md", "README.md"];
/** The most words of each page below a path. Code counts. */
const WORDS_MAX = { "docs/guides/": 2500, "docs/reference/benchmarks.md": 2000 };

const { values, positionals } = parseArgs({ options: { binary: { type: "string" } }, allowPositionals: true });
if (!values.binary) {
  console.error("usage: node tests/manual/check.mjs --binary PATH [PAGE...]");
  process.exit(64);
}
const binary = path.resolve(values.binary);
const chosen = positionals.map((page) => path.resolve(page));
process.chdir(path.join(import.meta.dirname, "../.."));

const files = repositoryFiles();
// Templates are pages of other people's projects, and the frame of the protocol's page stands elsewhere than that page.
const all = files.filter((file) => /\.md$|^llms\.txt$/.test(file) && !/^examples\/templates\/|^protocol\/tests\//.test(file));
const pages = (chosen.length > 0 ? chosen.map((page) => path.relative(".", page)) : all).map((page) => readPage(page));
const manual = pages.filter((page) => /^docs\/|^(README|clients\/typescript\/README)\.md$/.test(page.path));

/** @type {Set<string>} */
const faulty = new Set();
/** @type {import("./page.mjs").Complain} */
const complain = (page, line, message) => {
  faulty.add(page.path);
  console.log(`FAIL  ${page.path}:${line}: ${message}`);
};

/** Prints how many items a check covered, and complains if that is suspiciously few. @param {string} what @param {number[]} counts */
function report(what, counts) {
  const sum = counts.reduce((sum, count) => sum + count, 0);
  console.log(`checked ${sum} ${what}`);
  if (sum <= 50 && chosen.length === 0) complain(pages[0], 0, `only ${sum} ${what} were found`);
}

/** @param {string} file @returns {number} */
const words = (file) => readFileSync(file, "utf8").match(/\S+/g)?.length ?? 0;

const folder = mkdtempSync(path.join(tmpdir(), "rookery-manual-"));
try {
  const names = new Names(files);
  report(
    "links",
    pages.map((page) => checkLinks(page, complain)),
  );
  report(
    "names of files",
    pages.filter((page) => MAPS.includes(page.path)).map((page) => checkFilesNamedIn(page, files, complain)),
  );
  report(
    "commands and names",
    manual.map((page) => names.check(page, complain)),
  );
  for (const page of manual) {
    for (const block of page.blocks) {
      const fault = blockFault(block, page.path, binary, folder);
      if (fault) complain(page, block.line, fault);
    }
    for (const [start, most] of Object.entries(WORDS_MAX)) {
      if (page.path.startsWith(start) && words(page.path) > most) complain(page, 1, `it has more than ${most} words`);
    }
  }
  report("scripts", [
    checkScripts(
      manual.filter((page) => !page.path.startsWith("docs/tutorial/")),
      binary,
      folder,
      complain,
    ),
  ]);
  if (chosen.length === 0) {
    // Kept databases and the tests of upgrades name the pages of released versions.
    const sources = files.filter(
      (file) => !/^(docs|tests\/kept|tests\/fuzz\/corpus)\/|\.(wasm|png)$|upgrade\/(frames|comparison)\.rs$/.test(file),
    );
    report(
      "pages named in sources",
      sources.map((file) => checkPagesNamedIn(file, complain)),
    );
  }
} finally {
  rmSync(folder, { recursive: true });
}
console.log(`${pages.filter((page) => !faulty.has(page.path)).length} passed, ${faulty.size} failed`);
process.exit(faulty.size > 0 ? 1 : 0);
