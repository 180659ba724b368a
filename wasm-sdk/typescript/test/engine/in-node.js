// node in-node.js [ARGUMENTS]: prints the hashes of each probe's parts, for so many arguments of each function of `Math`.
// Without a number it prints expected.json, which has the bits of Node.js 20 on x86-64. Node.js 26 needs `--no-use-std-math-pow` for those.

import { language } from "./language.js";
import { ARGUMENTS_IN_A_PART, math } from "./math.js";

const parts = Math.ceil(Number(process.argv[2] ?? 1) / ARGUMENTS_IN_A_PART);
const hashes = (probes, length) => Object.entries(probes).map(([name, probe]) => [name, Array.from({ length }, (_, part) => probe(part))]);
const lines = [...hashes(math, parts), ...hashes(language, 1)].map(([name, all]) => `  "${name}": [${all.join(", ")}]`);
console.log(`{\n${lines.join(",\n")}\n}`);
