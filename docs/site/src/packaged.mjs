// Copies pages into a package, so that none of their links and pictures is broken there. A link leads to the package's own copy of its
// target, else into the repository at REPOSITORY_URL. Without that variable it becomes plain text, and a picture is left out.
// Usage: node packaged.mjs DIR PATH[=NAME]...    PATH is a file or folder of the repository, and NAME its place in DIR

import { execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT, read, relink } from "./contents.mjs";

const [dir, ...wanted] = process.argv.slice(2);
const { REPOSITORY_URL } = process.env;
const commit = REPOSITORY_URL && execFileSync("git", ["rev-parse", "HEAD"], { cwd: ROOT, encoding: "utf8" }).trim();

/** @param {string} file @returns {boolean} */
const isFolder = (file) => statSync(path.join(ROOT, file)).isDirectory();

/** @type {[file: string, place: string][]} */
const copies = wanted.flatMap((argument) => {
  const [file, place = file] = argument.split("=");
  const below = isFolder(file) ? readdirSync(path.join(ROOT, file), { recursive: true, encoding: "utf8" }) : [];
  // The site's generator is no part of the manual.
  const names = ["", ...below].filter((name) => !/^docs\/site(\/|$)/.test(path.join(file, name)));
  return names.map((name) => [path.join(file, name), path.join(place, name)]);
});
const places = new Map(copies);

/** @param {string} from @param {string} target @returns {string | undefined} */
function link(from, target) {
  const place = places.get(target);
  if (place) return path.relative(path.dirname(from), place) || ".";
  if (REPOSITORY_URL) return `${REPOSITORY_URL}/${target.startsWith("docs/images/") ? "raw" : "blob"}/${commit}/${target}`;
}

for (const [file, place] of copies.filter(([file]) => !isFolder(file))) {
  const copy = path.join(dir, place);
  mkdirSync(path.dirname(copy), { recursive: true });
  if (file.endsWith(".md")) writeFileSync(copy, relink(read(file), file, link.bind(null, place)));
  else copyFileSync(path.join(ROOT, file), copy);
}
