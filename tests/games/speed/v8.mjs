// Answers as the program `messages` does, with a workload in this Node.js: node v8.mjs WORKLOAD_FILE STEPS

import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const begin = (await import(pathToFileURL(process.argv[2]))).default;
const steps = Number(process.argv[3]);

/** With the threads of the collector and the compiler, which share the core. */
function cpuUs() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

// V8 compiles what has run often, on threads of its own, and again when a game comes to a new phase. For planck that takes seconds. So the
// very game that is measured is played over and over, until it has not become faster for a while.
const SETTLED_US = 2_000_000;
for (let best = Infinity, improvedAt = cpuUs(); cpuUs() - improvedAt < SETTLED_US; ) {
  const [began, step] = [cpuUs(), begin()];
  for (let count = 0; count < steps; count++) step();
  const took = cpuUs() - began;
  if (took < 0.9 * best) [best, improvedAt] = [took, cpuUs()];
}

const step = begin();
console.log("{}");
for await (const _ of createInterface({ input: process.stdin })) {
  const began = cpuUs();
  const result = step();
  const us = cpuUs() - began;
  console.log(JSON.stringify({ us, outputs: [JSON.stringify(result)] }));
}
