// Reads `{ prelude, programs }` as JSON, and prints what each program says. Each has a context of its own, because programs change built-ins.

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
