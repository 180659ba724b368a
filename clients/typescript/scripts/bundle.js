// Bundles the client, `/state`, `/backend` and `/watch` into one minified file each: `node scripts/bundle.js [--outfile=FILE]
// [--state=FILE] [--backend=FILE] [--watch=FILE] [--banner=TEXT]`. `--msgpack=FILE` also bundles the client's MessagePack codec, for the
// page of `rookery dev`.

import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { buildSync } from "esbuild";
import { minify_sync } from "terser";

// Properties that the bundle shortens. None of them may be the name of anything in the public API, on the wire, in stored accounts, in
// src/port.ts or in the platform. The tests that use test/window.ts run the bundle.
const INTERNAL = `
  account adopt after answer ask asked authorized callers cancel clock connecting done drained driver dueAt end enterAt entrances epoch
  event feed first forget frame frameMax heard heartbeatMs hint hooks host how isBusy isHeard isLeaving isOpen isParked isPaused isRemoved
  isSent isWanted kept learn learns lookout lost mayReplace named next nextWake noticeSleep offset openAgain opened park pauses phase
  pinged places prefer probes promote reachable reached read receiver refusal release renamed renew renewing replaced report rest revoke
  run scheme sendLeave sentAt server session settle socket start step stop take tell unasked upcoming users wait wake wasSent what`;

const text = { type: "string" };
const { values } = parseArgs({ options: { outfile: text, state: text, backend: text, watch: text, msgpack: text, banner: text } });
const { outfile = "dist/rookery.min.js", state = "dist/rookery-state.min.js", backend = "dist/rookery-backend.min.js", banner } = values;
const options = {
  bundle: true,
  minify: true,
  format: "esm",
  // The oldest browsers of docs/reference/clients.md.
  target: ["es2022", "chrome91", "firefox90", "safari15"],
  define: { "Number.POSITIVE_INFINITY": "Infinity" },
  tsconfigRaw: { compilerOptions: { useDefineForClassFields: false } },
  banner: banner ? { js: banner } : {},
  logLevel: "warning",
};
const mangleProps = new RegExp(`^(${INTERNAL.trim().split(/\s+/).join("|")})$`);
buildSync({ ...options, entryPoints: ["src/index.ts"], outfile, mangleProps });
// Every page loads the client itself, and Terser takes another 3% off its gzipped size.
const further = { module: true, ecma: 2020, compress: { passes: 2 }, format: { preamble: banner, ascii_only: true } };
writeFileSync(outfile, `${minify_sync(readFileSync(outfile, "utf8"), further).code}\n`);
buildSync({ ...options, entryPoints: ["src/state.ts"], outfile: state });
buildSync({ ...options, entryPoints: ["src/backend.ts"], outfile: backend });
buildSync({ ...options, entryPoints: ["src/watch.ts"], outfile: values.watch ?? "dist/rookery-watch.min.js" });
if (values.msgpack) buildSync({ ...options, entryPoints: ["src/msgpack.ts"], outfile: values.msgpack });
