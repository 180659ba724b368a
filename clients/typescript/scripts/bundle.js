// Makes the client as one minified file: `node scripts/bundle.js [--outfile=FILE] [--banner=TEXT]`.

import { parseArgs } from "node:util";
import { buildSync } from "esbuild";

// Properties that the bundle shortens. None of them may be the name of anything in the public API, on the wire, in stored accounts or in
// the platform. The tests that use test/window.ts run the bundle.
const INTERNAL = `
  account after answer ask asked away call callers connecting current done driver dueAt event feed first forget frameMax hear heard heartbeatMs
  hint hooks host isBusy isHeard isLeaving isOpen isRemoved isSent isWanted kept learn learns lookout lost mayReplace named next nextWake
  openAgain opened phase pinged places prefer probes promote reached read refusal release renew renewing replaced report rest revoke scheme
  sendLeave server session settle socket start step stop swap take tell unasked upcoming users wait wake wasSent what`;

const { values } = parseArgs({ options: { outfile: { type: "string" }, banner: { type: "string" } } });
const { outfile = "dist/rookery.min.js", banner } = values;
buildSync({
  entryPoints: ["src/index.ts"],
  outfile,
  bundle: true,
  minify: true,
  format: "esm",
  // The oldest browsers of docs/clients.md.
  target: ["es2022", "chrome91", "firefox90", "safari15"],
  mangleProps: new RegExp(`^(${INTERNAL.trim().split(/\s+/).join("|")})$`),
  define: { "Number.POSITIVE_INFINITY": "Infinity" },
  tsconfigRaw: { compilerOptions: { useDefineForClassFields: false } },
  banner: banner ? { js: banner } : {},
  logLevel: "warning",
});
