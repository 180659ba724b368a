// Bundles the players and the server of Colyseus, with the templates and Rapier, into the folder that has their packages.
//
//     node bundle.ts FOLDER

import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import type { Plugin } from "esbuild";

const outdir = resolve(process.argv[2]);
const { build } = createRequire(`${outdir}/`)("esbuild") as typeof import("esbuild");

/** A bundler plugin that loads Rapier's WebAssembly, which Rapier's package leaves to the bundler. */
const rapier: Plugin = {
  name: "rapier",
  setup: ({ onLoad }) =>
    onLoad({ filter: /rapier_wasm2d\.js$/ }, ({ path }) => ({
      contents: `
        import { readFileSync } from "node:fs";
        import * as glue from "./rapier_wasm2d_bg.js";
        const module = new WebAssembly.Module(readFileSync(${JSON.stringify(path.replace(/\.js$/, "_bg.wasm"))}));
        glue.__wbg_set_wasm(new WebAssembly.Instance(module, { "./rapier_wasm2d_bg.js": glue }).exports);
        export * from "./rapier_wasm2d_bg.js";`,
    })),
};

await build({
  absWorkingDir: import.meta.dirname,
  entryPoints: ["players.ts", "colyseus.ts"],
  outdir,
  bundle: true,
  format: "esm",
  platform: "node",
  mainFields: ["module", "main"],
  tsconfigRaw: {},
  alias: { rookery: "../../../wasm-sdk/typescript/sdk/index.ts" },
  external: ["ws", "@colyseus/*"],
  nodePaths: [join(outdir, "node_modules")],
  plugins: [rapier],
  logLevel: "warning",
});
