// For `scripts/bench physics`. With a folder it writes there the project whose steps are measured. Without one it answers as the program
// `messages` does, with the same steps in this Node.js: node steps.mjs PACKAGE [FOLDER]

import { createInterface } from "node:readline";
import { inNode, writeProject } from "./libraries.mjs";
import { newRows } from "./rows.js";

/** V8 compiles what has run often, so another scene comes first. */
const WARM_UP_STEPS = 1_500;

const [name, dir] = process.argv.slice(2);
if (dir) {
  writeProject(dir, name, 'measured("steps", Scene, library)');
} else {
  const [other, rows] = [await inNode(name), newRows()];
  for (let step = 0; step < WARM_UP_STEPS; step++) other.step(rows);
  const scene = await inNode(name);
  console.log("{}");
  for await (const _ of createInterface({ input: process.stdin })) {
    const began = process.cpuUsage();
    scene.step(rows);
    const { user, system } = process.cpuUsage(began);
    console.log(JSON.stringify({ us: user + system, outputs: [JSON.stringify(rows[50].x)] }));
  }
}
