// Builds match.js into a WebAssembly component: `node build.js [OUT]`. All engine features that need WASI are off, because a node has no
// WASI.
import { readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { componentize } from '@bytecodealliance/componentize-js';

const out = process.argv[2] ?? 'conformance.wasm';
const here = (path) => fileURLToPath(new URL(path, import.meta.url));
const { component } = await componentize({
  sourcePath: here('match.js'),
  witWorld: await readFile(process.env.ROOKERY_WIT ?? here('../../../wasm-sdk/wit/match.wit'), 'utf8'),
  worldName: 'match-logic',
  disableFeatures: ['random', 'stdio', 'clocks', 'http', 'fetch-event'],
});
await writeFile(out, component);
console.log(`${out} ${component.length} bytes`);
