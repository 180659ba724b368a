// Starts the Rust client's probe (the program that the shared test cases drive). `cargo build -p rookery-client --example probe` builds
// it, and `ROOKERY_PROBE` overrides its path.

import { accessSync } from "node:fs";
import { join, resolve } from "node:path";

const target = resolve(import.meta.dirname, "../../..", process.env.CARGO_TARGET_DIR ?? "target");
const program = process.env.ROOKERY_PROBE ?? join(target, "debug/examples/probe");

/** @type {import("../rig/probe.mjs").Launcher} */
export default {
  keepsLoneSurrogates: false,
  prepare: () => accessSync(program),
  launch: ({ url, store }) => ({ command: [program, url, join(store, "account.json")] }),
};
