// Runs the random programs on Node.js: reads `{ prelude, programs }` as JSON, and prints each program's output. Each gets its own context,
// because programs change built-ins.

import { json } from "node:stream/consumers";
import { createContext, runInContext, Script } from "node:vm";

/** @type {{ prelude: string, programs: string[] }} */
const { prelude, programs } = await json(process.stdin);
const shared = new Script(`"use strict"; ${prelude.replace(/^export /gm, "")}`);
const answers = [];
for (const program of programs) {
  const context = createContext();
  shared.runInContext(context);
  answers.push(await runInContext(`"use strict"; play(${program})`, context));
}
console.log(JSON.stringify(answers));
