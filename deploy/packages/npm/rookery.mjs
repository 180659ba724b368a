#!/usr/bin/env node
// The command of the npm package `rookery`: it runs the binary that the package for this platform carries.

import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { constants } from "node:os";

const isWindows = process.platform === "win32";

/** @returns {string} */
function binary() {
  const platform = `${process.platform}-${process.arch}`;
  try {
    return createRequire(import.meta.url).resolve(`@rookery/${platform}/rookery${isWindows ? ".exe" : ""}`);
  } catch {
    console.error(`rookery: @rookery/${platform} is not installed. There are binaries for Linux and macOS, and for Windows on x64.`);
    console.error("If this is one of them, remove node_modules and package-lock.json, and install again without --omit=optional.");
    process.exit(1);
  }
}

// In a group of its own, so that it gets signals only from here. npm repeats them, which a node takes for one stop. On Windows the
// console tells the child itself, and `kill` would end it at once. There this process only has to stay until the child has ended.
const child = spawn(binary(), process.argv.slice(2), { stdio: "inherit", detached: !isWindows });
for (const signal of /** @type {const} */ (["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGBREAK"])) {
  process.on(signal, () => {
    if (!isWindows) child.kill(signal);
  });
}
child.on("error", (error) => {
  console.error(`rookery: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : code));
