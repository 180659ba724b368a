// in-node.mjs STEPS: writes what the steps of the library in the current directory return in Node.js.

import { readFileSync, writeFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

// Loaders for the web fetch a file's URL, which Node.js refuses.
globalThis.fetch = async (url) => new Response(readFileSync(new URL(url)), { headers: { "content-type": "application/wasm" } });

const step = (await import(pathToFileURL("library.mjs"))).begin(() => {});
writeFileSync("expected.json", JSON.stringify(Array.from({ length: Number(process.argv[2]) }, (_, number) => step(number))));
