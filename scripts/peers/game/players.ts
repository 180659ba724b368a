// The players of `scripts/bench game`. They play one game on one server and print its figures as a line of JSON. They fail instead when
// a decoded copy of the state is wrong, when the game is not really played, or when an input never shows.
//
// To load a node for a profile, let the benchmark start both:
//
//     scripts/bench game --binaries DIR --with script --only arena --rooms 3 --rounds 1 --seconds 30
//
// That also leaves this program in ~/.cache/rookery/bench-peers/node, beside its Node.js in node_modules/node-linux-*/bin:
//
//     node players.js rookery|colyseus GAME --url URL --pid PID [--ops URL] [--rooms N] [--seats N] [--warmup S] [--seconds S]
//
// GAME is realtime, arena or physics, published under that name, or a scenario of guests.ts. The node needs a raised `limits.accounts`.
// For a cluster, repeat --url, --pid and --ops for each node.

import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import { countAll, TIMED, time } from "./guests.ts";
import type { Figures } from "./meter.ts";
import { TEMPLATES } from "./pilots.ts";
import type { Run } from "./seats.ts";
import { playTemplate } from "./templates.ts";

const [one, many] = [{ type: "string" }, { type: "string", multiple: true }] as const;
const options = { url: many, pid: many, ops: many, rooms: one, seats: one, warmup: one, seconds: one };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [server, game] = positionals;
assert(values.url && values.pid, "--url and --pid are needed");

const run: Run = {
  server,
  urls: values.url,
  pids: values.pid,
  ops: values.ops ?? [],
  rooms: Number(values.rooms) || undefined,
  seats: Number(values.seats) || undefined,
  warmupMs: Number(values.warmup ?? 3) * 1000,
  measuredMs: Number(values.seconds ?? 4) * 1000,
};

function play(): Promise<Figures> {
  if (game === "bytes") return countAll({ ...run, rooms: undefined });
  if (game in TEMPLATES) return playTemplate(run, game);
  assert(game in TIMED, `there is no game ${game}`);
  return time(run, TIMED[game]);
}

console.log(JSON.stringify(await play()));
process.exit(0);
