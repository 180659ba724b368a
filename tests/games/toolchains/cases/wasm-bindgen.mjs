// Test cases for the Rust test crate built with wasm-bindgen, one for each of its usual targets.

import { wasmBindgen } from "../tools.mjs";

export default ["bundler", "web", "nodejs"].map((target) => ({
  name: `wasm-bindgen-${target}`,
  prepare: (dir) => wasmBindgen(dir, "--target", target),
  library: `
    import * as crate from "./pkg/tally.js";
    ${target === "web" ? "await crate.default();" : ""}
    export function begin(check) {
      const [tally, add] = [new crate.Tally((text) => (check(), text.length)), crate.adder(7)];
      return (number) => {
        for (let count = 0; count < 100; count++) tally.keep({ number, count });
        try {
          crate.attempt(() => { throw new Error("caught"); });
        } catch (error) {
          return [tally.add("größe " + number), tally.total, tally.keep(null), add(number), error.message];
        }
      };
    }`,
}));
