// Starts the TypeScript client's probe (the program that the shared test cases drive), bundled from the client's sources.

import { execFileSync } from "node:child_process";
import { join } from "node:path";

const client = join(import.meta.dirname, "../../../clients/typescript");

/** @type {import("../rig/probe.mjs").Launcher} */
export default {
  keepsLoneSurrogates: true,
  prepare(dir) {
    const options = ["--bundle", "--platform=node", "--format=esm", "--log-level=warning", `--outfile=${join(dir, "probe.mjs")}`];
    execFileSync(join(client, "node_modules/.bin/esbuild"), [join(client, "test/probe.ts"), ...options]);
  },
  launch: ({ url, store, dir }) => ({
    command: [process.execPath, `--localstorage-file=${join(store, "storage.db")}`, join(dir, "probe.mjs"), url],
  }),
};
