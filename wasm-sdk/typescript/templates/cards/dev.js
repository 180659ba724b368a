// Runs Vite, and `rookery dev` with Vite's page, until Ctrl-C.

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import http from "node:http";
import { text } from "node:stream/consumers";
import { createServer } from "vite";

// Stands in for your own service, as long as world.toml names one on this machine.
const [, port] = /"http:\/\/127\.0\.0\.1:(\d+)\/webhooks"/.exec(readFileSync("world.toml", "utf8")) ?? [];
const studio = http.createServer(async (request, response) => {
  console.log(`webhook ${await text(request).catch(String)}`);
  response.end();
});
if (port) studio.listen(port, "127.0.0.1").on("error", (error) => console.warn(`webhooks are not shown: ${error.message}`));

const vite = await (await createServer()).listen();
const words = ["dev", "--page", vite.resolvedUrls.local[0], ...process.argv.slice(2)];
// On Windows npm installs the command as a batch file, which needs a shell, and the console sends Ctrl-C to it too.
const isWindows = process.platform === "win32";
const rookery = isWindows
  ? spawn(`rookery "${words.join('" "')}"`, { stdio: "inherit", shell: true })
  : spawn("rookery", words, { stdio: "inherit" });
rookery.on("exit", (code) => process.exit(code ?? 1));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => isWindows || rookery.kill(signal));
