// Copies the manual into the folder that VitePress reads, with its links turned into the site's.

import { cpSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { apiPage, MODULES } from "./api.mjs";
import { llmsIndex } from "./assistants.mjs";
import { contents, ROOT, read, relink, summary } from "./contents.mjs";

export const PAGES = path.join(ROOT, "docs/site/pages");
/** The path at which the site is served, and the base URL of the repository's source files. */
export const { SITE_BASE = "/", SITE_SOURCES } = process.env;

/** The site paths of pages that are kept outside docs/, where Git hosts expect them. @type {Record<string, string>} */
const OUTSIDE = {
  "ARCHITECTURE.md": "internals/architecture.md",
  "CONTRIBUTING.md": "internals/contributing.md",
  "SECURITY.md": "reference/security.md",
  "CHANGELOG.md": "reference/changelog.md",
  "examples/tutorial/README.md": "tutorial/files.md",
  "wasm-sdk/README.md": "reference/rust-sdk.md",
  "examples/languages/README.md": "reference/languages.md",
};
/** @type {Record<string, string>} */
const CRATES = { "wasm-sdk/src/lib.rs": "rookery_sdk", "clients/rust/src/lib.rs": "rookery_client" };

/**
 * Returns the site path of a repository file, or `undefined` if the site does not include it. @param {string} file @returns {string |
 * undefined}
 */
export function place(file) {
  if (file.startsWith("docs/")) return file.slice("docs/".length).replace("README.md", "index.md");
  const module = Object.entries(MODULES).find(([, source]) => source === file);
  return module ? apiPage(module[0]) : OUTSIDE[file];
}

/** @param {string} file @param {string} text */
function write(file, text) {
  mkdirSync(path.dirname(path.join(PAGES, file)), { recursive: true });
  writeFileSync(path.join(PAGES, file), text);
}

/**
 * Publishes a file of deploy/ or of the tutorial on the site as text, and returns its path. Readers copy these files, and may have no
 * clone. @param {string} file @returns {string | undefined}
 */
function attach(file) {
  if (!/^(deploy|examples\/tutorial)\//.test(file) || !statSync(path.join(ROOT, file)).isFile()) return;
  write(`public/${file}.txt`, read(file));
  return `${file}.txt`;
}

/** Lists the tutorial's files for the site, which lacks the folder listings that a Git host provides. @returns {string} */
function listTutorialFiles() {
  const files = readdirSync(path.join(ROOT, "examples/tutorial"), { recursive: true, encoding: "utf8" }).sort();
  const lines = files.map((file) => {
    const attached = file.includes("/") && attach(`examples/tutorial/${file}`);
    return attached ? `- [${file}](../${attached})\n` : "";
  });
  return `\n## The files\n\n${lines.join("")}`;
}

/** @param {boolean} hasRustdoc */
export function writePages(hasRustdoc) {
  rmSync(PAGES, { recursive: true, force: true });
  cpSync(path.join(ROOT, "docs/images"), path.join(PAGES, "images"), { recursive: true });
  cpSync(path.join(ROOT, "node/assets/favicon.svg"), path.join(PAGES, "public/favicon.svg"));
  cpSync(path.join(ROOT, "docs/images/tutorial-game.png"), path.join(PAGES, "public/game.png"));
  const inDocs = readdirSync(path.join(ROOT, "docs"), { recursive: true }).map((file) => `docs/${file}`);
  const files = [...inDocs.filter((file) => file.endsWith(".md") && !file.startsWith("docs/site/")), ...Object.keys(OUTSIDE)];
  const listed = contents().flatMap(({ entries }) => entries.map(({ file }) => file));
  const unlisted = files.filter((file) => file !== "docs/README.md" && !listed.includes(file));
  if (unlisted.length > 0) throw new Error(`docs/README.md does not list ${unlisted.join(", ")}`);

  /** @type {Map<string, string>} */
  const written = new Map();
  for (const file of files) {
    const here = place(file) ?? file;
    const text = relink(read(file), file, (target) => {
      const there = hasRustdoc && CRATES[target] ? `rust/${CRATES[target]}/index.html` : (place(target) ?? attach(target));
      if (there) return `./${path.relative(path.dirname(here), there)}`;
      return SITE_SOURCES && `${SITE_SOURCES}/${target}`;
    })
      .replace(/^<!-- (check|from|run by): .*?-->\n/gms, "")
      .replaceAll("```rust,no_run", "```rust");
    const appendix = file === "examples/tutorial/README.md" ? listTutorialFiles() : "";
    const head = file === "docs/README.md" ? read("docs/site/src/home.yaml") : `description: ${JSON.stringify(summary(file))}\n`;
    write(here, `---\n${head}---\n\n${file === "docs/README.md" ? text.slice(text.indexOf("\n## ")) : text}${appendix}`);
    written.set(file, text);
    // For assistants, which read Markdown. VitePress would take a file that ends in .md for a page.
    write(`public/${here}.txt`, text + appendix);
  }
  write(
    "public/llms.txt",
    llmsIndex((file) => `${SITE_BASE}${place(file)}.txt`),
  );
  const teaching = listed.filter((file) => /^docs\/(tutorial|guides)\//.test(file));
  write("public/llms-full.txt", teaching.map((file) => written.get(file)).join("\n"));
}
