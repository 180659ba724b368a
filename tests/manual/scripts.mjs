// Type-checks the pages' TypeScript and JavaScript against the declarations that the binary gives its users, and runs their tests.
// Each page is a project. A block that begins with a file's name is that file; any other is a module of its own.

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";

/** @typedef {import("./page.mjs").Page} Page */
/** @typedef {import("./page.mjs").Block} Block */
/** @typedef {{ page: Page, block: Block, linesBefore: number }} Origin */

/** The packages that examples import are among the site's. */
const MODULES = path.join(import.meta.dirname, "../../docs/site/node_modules");
const TSC = path.join(import.meta.dirname, "../../clients/typescript/node_modules/.bin/tsc");

/** Declarations that a code fragment in the manual may use without declaring them. A block that is a whole file may not. */
const GIVEN = {
  game: 'declare const game: import("@rookery/client").Rookery;',
  match: 'declare const match: import("@rookery/client").Match<any>;',
  synced: 'declare const synced: import("@rookery/client/state").SyncedState<any, any>;',
  ctx: 'declare const ctx: import("rookery").Context;',
  t: 'import { t } from "rookery";',
  Context: 'import type { Context } from "rookery";',
  Player: 'import type { Player } from "rookery";',
  Seat: 'import type { Seat } from "rookery";',
};

/** @param {Block} block @returns {boolean} */
export const isScript = ({ language }) => ["ts", "tsx", "js"].includes(language);

/** @param {Block} block @returns {string | undefined} */
export const fileOf = ({ text }) => /^\/\/ ([\w./-]+\.(?:tsx?|m?js))\n/.exec(text)?.[1];

/** @param {Block} block @returns {{ text: string, linesBefore: number }} */
function moduleOf({ text, check = "" }) {
  const [before, after = ""] = check.split("…");
  const whole = `${before}\n${text}${after}\nexport {};\n`;
  /** @param {string} name */
  const declares = (name) =>
    new RegExp(`^(export )?(const|let|class) ${name}\\b|(declare const|; const) ${name}\\b|import [^;]*\\b${name}\\b[^;]* from`, "m").test(
      whole,
    );
  const given = Object.entries(GIVEN).flatMap(([name, declaration]) => (declares(name) ? [] : declaration));
  return { text: given.join(" ") + whole, linesBefore: before.split("\n").length };
}

/** Writes a page's project, and notes where each file comes from. @param {Page} page @param {string} root @param {Map<string, Origin>} origins */
function writeProject(page, root, origins) {
  const project = page.path.replace(/\.md$/, "").replaceAll("/", "-");
  const blocks = page.blocks.filter((block) => isScript(block) && !block.from);
  const named = blocks.map(fileOf);
  /** @param {string} name @param {string} text */
  const write = (name, text) => {
    const file = path.join(root, project, name);
    mkdirSync(path.dirname(file), { recursive: true });
    const game = `./${path.relative(path.dirname(file), path.join(root, project, "rookery-game.ts"))}`;
    writeFileSync(file, text.replaceAll('"rookery/game"', JSON.stringify(game)));
  };
  for (const [index, block] of blocks.entries()) {
    const isWhole = named[index] && named.indexOf(named[index]) === index && !block.check;
    const name = isWhole ? named[index] : `line-${block.line}.${block.language === "js" ? "untyped.ts" : block.language}`;
    const { text, linesBefore } = isWhole ? { text: block.text, linesBefore: 0 } : moduleOf(block);
    write(name, text);
    origins.set(path.join(project, name), { page, block, linesBefore });
  }
  const game = readFileSync(path.join(root, ".rookery/game.ts"), "utf8").replace("./sdk/", "../.rookery/sdk/");
  write("rookery-game.ts", named.includes("match.ts") ? game.replace("../match.ts", "./match.ts") : game);
}

/**
 * Type-checks the pages' script blocks and runs their tests. Returns how many blocks it has checked.
 * @param {Page[]} pages @param {string} binary @param {string} root an empty folder @param {import("./page.mjs").Complain} complain
 */
export function checkScripts(pages, binary, root, complain) {
  writeFileSync(path.join(root, "match.ts"), 'export default class Game { static manifest = { name: "game" }; }\n');
  execFileSync(binary, ["sdk", "match.ts"], { cwd: root, stdio: "pipe" });
  symlinkSync(MODULES, path.join(root, "node_modules"));
  /** @type {Map<string, Origin>} */
  const origins = new Map();
  for (const page of pages) writeProject(page, root, origins);
  if (origins.size === 0) return 0;

  const compilerOptions = { types: ["node"], jsx: "react-jsx", checkJs: true, moduleDetection: "force", skipLibCheck: true };
  writeFileSync(
    path.join(root, "tsconfig.json"),
    JSON.stringify({ extends: "./.rookery/tsconfig.json", compilerOptions, files: [...origins.keys()] }),
  );
  const compiled = spawnSync(TSC, ["--pretty", "false"], { cwd: root, encoding: "utf8" });
  const errors = [...(compiled.stdout ?? "").matchAll(/^(.+)\((\d+),\d+\): error TS(\d+): (.*(?:\n .*)*)/gm)];
  if (compiled.status !== 0 && errors.length === 0) throw new Error(`tsc failed: ${compiled.error ?? compiled.stdout + compiled.stderr}`);
  for (const [whole, file, line, code, message] of errors) {
    const origin = origins.get(file);
    // The errors 70xx are about missing annotations, which JavaScript cannot have.
    if (origin?.block.language === "js" && code.startsWith("70")) continue;
    if (origin) complain(origin.page, origin.block.line + Number(line) - origin.linesBefore, message);
    else complain(pages[0], 0, whole);
  }

  for (const [file, { page, block }] of origins) {
    if (!file.endsWith(".test.ts")) continue;
    const { status, stdout, stderr } = spawnSync(binary, ["test", file], { cwd: root, encoding: "utf8" });
    if (status !== 0) complain(page, block.line, `the test fails:\n${stdout}${stderr}`);
  }
  return origins.size;
}
