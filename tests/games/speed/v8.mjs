// Answers as the program `messages` does, with a workload in this Node.js: node v8.mjs WORKLOAD_FILE

import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const begin = (await import(pathToFileURL(process.argv[2]))).default;
// V8 compiles what has run often, so another game of the kind comes first.
const WARM_UP_MS = process.execArgv.includes("--jitless") ? 0 : 1500;
for (const other = begin(), until = performance.now() + WARM_UP_MS; performance.now() < until; ) other();
const step = begin();
console.log("{}");
for await (const _ of createInterface({ input: process.stdin })) {
  const began = process.hrtime.bigint();
  const result = step();
  const us = Number(process.hrtime.bigint() - began) / 1000;
  console.log(JSON.stringify({ us, outputs: [JSON.stringify(result)] }));
}
