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
const rookery = spawn("rookery", ["dev", "--page", vite.resolvedUrls.local[0], ...process.argv.slice(2)], { stdio: "inherit" });
rookery.on("exit", (code) => process.exit(code ?? 1));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => rookery.kill(signal));
