// A process of `rookery load game`, which runs bots in Node.js: `node --preserve-symlinks crowd.js SLOW_MS WAIT_MS URL…`.
//
// Each line of the standard input is the number of bots to have, and is answered with a line of JSON. Between the end of a measurement and
// its last answers, the number is followed by the word `closing`. When the input ends, the bots leave. `node/tools/src/script/bots.rs`
// writes the folder that this runs in, and `node/load/src/game/crowd.rs` gives the orders.

import { performance } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { format } from "node:util";
import { Bot } from "./bot.ts";
import { sort } from "./faults.ts";
import { ownTimers, unowned } from "./owners.ts";
import { outstanding, setClosing } from "./requests.ts";
import { SERVERS } from "./settings.ts";
import { tally } from "./tally.ts";

/** The most bots that are being loaded and signed in at once. */
const STARTING_MAX = 8;
/** The period of the timer that starts one more bot if needed, and measures the event loop's lag. */
const BEAT_MS = 10;
const PING_EVERY_MS = 100;
/** How long the process waits before it exits, so that the last frames get written. */
const LEAVE_MS = 100;
/** The most lines of the bots' own logging that are shown. Thousands of bots that log would bury the progress output. */
const LOG_LINES_MAX = 10;

let bots: Bot[] = [];
let [wanted, starting, pinged, logged] = [0, 0, 0, 0];
let beatAt = performance.now();

function resize(size: number): Promise<unknown> {
  if (size === wanted) return Promise.resolve();
  wanted = size;
  // Bots that did not get in begin anew. Of the others the newest leave, so that the remaining matches stay full.
  const staying = new Set(bots.filter((bot) => bot.isOnline).slice(0, size));
  const leaving = bots.filter((bot) => !staying.has(bot));
  bots = [...staying];
  return Promise.all(leaving.map((bot) => bot.stop()));
}

function beat(): void {
  const now = performance.now();
  // A long stall counts for each beat that it has swallowed.
  let late = now - beatAt - BEAT_MS;
  do {
    tally.lag.add(late);
    late -= BEAT_MS;
  } while (late > 0);
  beatAt = now;
  if (bots.length >= wanted || starting >= STARTING_MAX || tally.fault) return;
  const bot = new Bot(SERVERS[bots.length % SERVERS.length]);
  bots.push(bot);
  starting += 1;
  void bot.start().then(() => (starting -= 1));
}

function report(): void {
  const { user, system } = process.cpuUsage();
  const online = bots.filter((bot) => bot.isOnline).map((bot) => bot.seats);
  const figures = {
    online: online.length,
    seated: online.filter((seats) => seats.isSeated).length,
    asking: online.filter((seats) => seats.hasAsked).length,
    queued: online.filter((seats) => seats.hasQueued && !seats.isSeated).length,
    arriving: online.filter((seats) => seats.isArriving).length,
    overdue: online.filter((seats) => seats.isOverdue).length,
    cpu_s: (user + system) / 1e6,
    busy_s: performance.eventLoopUtilization().active / 1000,
  };
  process.stdout.write(`${JSON.stringify({ ...tally, ...figures, ...outstanding() })}\n`);
}

function log(...values: unknown[]): void {
  logged += 1;
  // What a bot logs may come from other players.
  if (logged <= LOG_LINES_MAX) process.stderr.write(`bot: ${format(...values).replace(/(?!\n)\p{Cc}/gu, " ")}\n`);
  else if (logged === LOG_LINES_MAX + 1) process.stderr.write("bot: further lines are not shown\n");
}

ownTimers();
// Its other methods write through these.
Object.assign(console, { log, debug: log, info: log, warn: log, error: log, dir: log });
process.on("uncaughtException", (error) => sort(error, "elsewhere"));
process.on("unhandledRejection", (error) => sort(error, "elsewhere"));
unowned.setInterval(beat, BEAT_MS);
unowned.setInterval(() => void bots[pinged++ % bots.length]?.ping(), PING_EVERY_MS);
for await (const line of createInterface({ input: process.stdin })) {
  const [size, phase] = line.split(" ");
  setClosing(phase === "closing");
  await resize(Number(size));
  report();
}
await resize(0);
unowned.setTimeout(() => process.exit(), LEAVE_MS);
