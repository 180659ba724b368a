// Parses the command-line options of the programs in tests/world: the shared ones, which scripts/tools/world describes, and each program's
// own.

import { statSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";

export function refuse(why) {
  console.error(`${basename(process.argv[1], ".mjs")}: ${why}; see --help`);
  process.exit(64);
}

function program(option, path) {
  const file = path && statSync(path, { throwIfNoEntry: false });
  return file?.isFile() && file.mode & 0o111 ? resolve(path) : refuse(`--${option}: ${path} is no program`);
}

function readSeeds(text = "") {
  const [, first, last = first] = /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(text) ?? refuse("say --seed N, or --seeds A..B");
  if (Number(first) > Number(last)) refuse(`--seeds ${text}: the first seed is above the last`);
  return { first: Number(first), last: Number(last) };
}

/**
 * `numbers` has the default and the range of each. `parts` are the names that `--only` takes. A program that `hasTable` in a page takes
 * `--write`, unless one of its `flags`, `folders`, `files` or `programs` is given. `programs` name other binaries. `check` may refuse a
 * combination. With `--check` it only refuses wrong options, before anything is built.
 */
export function readOptions({ numbers = {}, flags = [], folders = [], programs = [], files = [], parts, isSeeded, hasTable, check }) {
  const typed = (type, names) => names.map((name) => [name, { type }]);
  const texts = ["binary", "released", "logs", ...Object.keys(numbers), ...(parts ? ["only"] : []), ...(isSeeded ? ["seed", "seeds"] : [])];
  const switches = ["check", ...(hasTable ? ["write"] : []), ...flags];
  const known = [...typed("string", [...texts, ...folders, ...programs, ...files]), ...typed("boolean", switches)];
  let given;
  try {
    given = parseArgs({ options: Object.fromEntries(known) }).values;
  } catch (error) {
    refuse(error.message);
  }
  const options = { ...given, ...(isSeeded && readSeeds(given.seeds ?? given.seed)), only: given.only?.split(",") ?? parts };
  for (const [name, [usual, low, high]] of Object.entries(numbers)) {
    const value = Number(given[name] ?? usual);
    options[name] =
      Number.isInteger(value) && value >= low && value <= high ? value : refuse(`--${name} is a whole number from ${low} to ${high}`);
  }
  for (const name of folders.filter((name) => name in given)) {
    const isFolder = statSync(given[name], { throwIfNoEntry: false })?.isDirectory();
    options[name] = isFolder ? resolve(given[name]) : refuse(`--${name}: ${given[name]} is no directory`);
  }
  for (const name of programs.filter((name) => name in given)) options[name] = program(name, given[name]);
  for (const name of files.filter((name) => name in given)) {
    const isFile = statSync(given[name], { throwIfNoEntry: false })?.isFile();
    options[name] = isFile ? resolve(given[name]) : refuse(`--${name}: ${given[name]} is no file`);
  }
  if (options.only?.some((part) => !parts.includes(part))) refuse(`--only takes ${parts.join(", ")}`);
  for (const name of ["only", ...flags, ...folders, ...files, ...programs]) {
    if (given.write && given[name]) refuse(`--write does not go with --${name}`);
  }
  check?.(options);
  if (given.check) process.exit();

  const { ROOKERY_BIN, ROOKERY_RELEASED } = process.env;
  const released = () => program("released", given.released ?? join(ROOKERY_RELEASED ?? "", "rookery"));
  const binary = program("binary", given.binary ?? ROOKERY_BIN);
  return { ...options, released, binary, logs: resolve(given.logs ?? refuse("say --logs DIR")) };
}
