// Test cases for tally.c built with Emscripten: as an ES module and as CommonJS, with and without optimisation.

import { join } from "node:path";
import { emcc, here } from "../tools.mjs";

const BUILDS = {
  module: ["-o", "tally.mjs"],
  "module-o": ["-O", "-o", "tally.mjs"],
  commonjs: ["-sMODULARIZE", "-o", "tally.js"],
  "commonjs-o3": ["-O3", "-sMODULARIZE", "-o", "tally.js"],
  script: ["-o", "tally.js"],
};

const INITIALIZED = "new Promise((done) => (imported.onRuntimeInitialized = () => done(imported)))";

export default Object.entries(BUILDS).map(([name, words]) => ({
  name: `emscripten-${name}`,
  prepare: (dir) => emcc(dir, join(here, "tally.c"), ...words),
  library: `
    import imported from "./${words.at(-1)}";
    const tally = await ${name === "script" ? INITIALIZED : "imported()"};
    export function begin(check) {
      tally.weigh = (text) => (check(), text.length);
      return (number) => tally._add(number);
    }`,
}));
