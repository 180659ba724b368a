// Runs Vite, and `rookery dev` with Vite's page, until Ctrl-C.

import { spawn } from "node:child_process";
import { createServer } from "vite";

const vite = await (await createServer()).listen();
const rookery = spawn("rookery", ["dev", "--page", vite.resolvedUrls.local[0], ...process.argv.slice(2)], { stdio: "inherit" });
rookery.on("exit", (code) => process.exit(code ?? 1));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => rookery.kill(signal));
