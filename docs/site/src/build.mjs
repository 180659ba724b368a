// Builds the site: `build.mjs OUT [--rustdoc]`.

import path from "node:path";
import { build } from "vitepress";
import { writeApi } from "./api.mjs";
import { ROOT } from "./contents.mjs";
import { PAGES, writePages } from "./pages.mjs";

try {
  writePages(process.argv.includes("--rustdoc"));
  await writeApi(PAGES);
  await build(path.join(ROOT, "docs/site"), { outDir: path.resolve(process.argv[2]) });
} catch (error) {
  console.error(`FAIL  site: ${error instanceof Error ? error.message : error}`);
  process.exit(1);
}
