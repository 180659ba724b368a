// Prints how large the client is for a browser, and fails when it is too large.

import { readFileSync } from "node:fs";
import { gzipSync } from "node:zlib";

const BUNDLES = [
  ["@rookery/client", "dist/rookery.min.js", 24_000],
  ["@rookery/client/state", "dist/rookery-state.min.js", 26_000],
  ["@rookery/client/backend", "dist/rookery-backend.min.js", 3_500],
  ["@rookery/client/watch", "dist/rookery-watch.min.js", 10_000],
];
for (const [name, file, max] of BUNDLES) {
  const bundle = readFileSync(file);
  const size = gzipSync(bundle, { level: 9 }).length;
  console.log(`${name}: ${bundle.length} bytes minified, ${size} bytes gzipped (at most ${max})`);
  if (size > max) process.exitCode = 1;
}
