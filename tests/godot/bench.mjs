// What `scripts/bench godot` runs: the Godot client draws 200 moving rows. It prints a table, and exits with 1 if a limit is exceeded.
//
// Usage: GODOT=path/to/godot node tests/godot/bench.mjs BINARY EMPTY_DIR SECONDS

import { Node } from "../rig/node.mjs";
import { Game } from "./engine.mjs";

const [ROWS, FRAME_MAX_MS, GROWTH_MAX] = [200, 2, 1.01];
const game = new Game(process.argv[2], process.argv[3]);
const seconds = Number(process.argv[4]);
game.add("crowd.ts", "crowd.ts");
game.add("checks/crowd.gd", "godot/crowd.gd");
await game.engine("--import");
const node = await new Node("node", { binary: game.binary, dir: game.work }).start();
game.rookery("module", "publish", "crowd.ts", "--ops", node.ops);

async function measure(...numbers) {
  const run = game.play("-s", "crowd.gd", "--", `--rookery-url=${node.client}`, ...numbers.map(String));
  await run.ended;
  if (run.complaints.length || !run.report.frames) throw new Error(run.lines.join("\n"));
  return run.report;
}

const busy = await measure(ROWS, 0, Math.min(seconds, 60), "--busy");
const sleeping = await measure(ROWS, 0, Math.min(seconds, 60));
const large = await measure(20, 100, 1);
const report = await measure(ROWS, 0, seconds);
await node.kill();

const cell = ({ mean, p99 }) => `${mean.toFixed(2)} ms, ${p99.toFixed(2)} ms`;
const times = (what, name) => console.log(`| ${what} | ${cell(busy[name])} | ${cell(sleeping[name])} |`);
console.log(`| ${report.nodes} rows: mean, p99 | on a busy core | on one that sleeps between frames |\n| --- | --- | --- |`);
times("receiving, decoding and interpolating, in a frame", "drawing");
times("… in a frame in which a tick arrives", "with_tick");
times("the binders, each of three fields", "binders");
// The first tenth of the run is left out, since buffers still fill in it.
const tenth = Math.ceil(seconds / 10);
const median = (values) => values.toSorted((one, other) => one - other)[values.length >> 1];
const growths = ["memory", "objects"].map((name) => {
  const [early, late] = [median(report[name].slice(tenth, 2 * tenth)), median(report[name].slice(-tenth))];
  console.log(`${name}: ${early} in the second tenth, ${late} in the last`);
  return late / early;
});
console.log(`creating and joining a match with a view of 1 MB: ${large.join_ms} ms`);
process.exit(busy.drawing.mean < FRAME_MAX_MS && Math.max(...growths) < GROWTH_MAX ? 0 : 1);
