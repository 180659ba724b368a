// Regenerates the committed files that are derived from the manual's pages. With --check it only reports which are out of date.

import { existsSync, writeFileSync } from "node:fs";
import path from "node:path";
import { FOR_ASSISTANTS } from "./assistants.mjs";
import { CHARTS } from "./charts.mjs";
import { ROOT, read } from "./contents.mjs";

for (const [file, make] of Object.entries({ ...FOR_ASSISTANTS, ...CHARTS })) {
  try {
    if (!process.argv.includes("--check")) writeFileSync(path.join(ROOT, file), make());
    else if (!existsSync(path.join(ROOT, file)) || read(file) !== make()) throw new Error("it is out of date: run scripts/site --write");
  } catch (error) {
    console.error(`FAIL  ${file}: ${error instanceof Error ? error.message : error}`);
    process.exitCode = 1;
  }
}
