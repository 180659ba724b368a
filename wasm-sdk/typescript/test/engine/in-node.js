// Usage: `node in-node.js [COUNT]`. Prints the result hashes of each probe's parts in Node.js, for COUNT arguments of each `Math`
// function. Without COUNT it prints expected.json, which has the exact results of Node.js 20 on x86-64. Node.js 26 needs
// `--no-use-std-math-pow` to reproduce them.

import { language } from "./language.js";
import { ARGUMENTS_IN_A_PART, math } from "./math.js";

const parts = Math.ceil(Number(process.argv[2] ?? 1) / ARGUMENTS_IN_A_PART);
const hashes = (probes, length) => Object.entries(probes).map(([name, probe]) => [name, Array.from({ length }, (_, part) => probe(part))]);
const lines = [...hashes(math, parts), ...hashes(language, 1)].map(([name, all]) => `  "${name}": [${all.join(", ")}]`);
console.log(`{\n${lines.join(",\n")}\n}`);
