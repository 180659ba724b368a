// tally.c by Emscripten, as a module and as CommonJS, with and without optimisation.

import { join } from "node:path";
import { emcc, here } from "../tools.mjs";

const BUILDS = {
  module: ["-o", "tally.mjs"],
  "module-o": ["-O", "-o", "tally.mjs"],
  commonjs: ["-sMODULARIZE", "-o", "tally.js"],
  "commonjs-o3": ["-O3", "-sMODULARIZE", "-o", "tally.js"],
};

export default Object.entries(BUILDS).map(([name, words]) => ({
  name: `emscripten-${name}`,
  prepare: (dir) => emcc(dir, join(here, "tally.c"), ...words),
  library: `
    import factory from "./${words.at(-1)}";
    const tally = await factory();
    export function begin(check) {
      tally.weigh = (text) => (check(), text.length);
      return (number) => tally._add(number);
    }`,
}));
