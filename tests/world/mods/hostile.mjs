// Measures what players of `arena` and of a well-behaved mod experience, with and without twenty greedy modders on their node.

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { adopt, Node } from "../../rig/node.mjs";
import { sleep } from "../../rig/waiting.mjs";
import { median } from "../bench/requests.mjs";
import { command } from "../rig/games.mjs";
import { Site, say } from "../rig/site.mjs";
import { guest, Modder, renamed, UNLIMITED } from "./modders.mjs";

const MODDERS = 20;
const TICK_HZ = 30;
const SETTLE_MS = 10_000;

/** Has a modder publish, call and play as much as they can, until `isOn` is false. */
async function hog(modder, mod, component, isOn) {
  const game = await guest(modder.node);
  const repeat = async (work) => {
    while (isOn()) await Promise.all([work().catch(() => {}), sleep(250)]);
  };
  let match;
  await Promise.all([
    repeat(async () => {
      match ??= await game.quick(mod);
      for (const end of ["ended", "failed", "lost"]) match.on(end, () => (match = undefined));
      await sleep(1000);
    }),
    ...["multiply", "loop", "read"].map((name) => repeat(() => game.request("function.call", { module: mod, function: name }))),
    repeat(() => modder.ask("PUT", "/modules", renamed(component, Math.floor(Math.random() * 1e9))).then(() => sleep(1000))),
  ]);
  game.close();
}

/** Fills a modder's quotas that the greedy mod would reach only after many minutes. */
async function fill({ modder, mod }, component) {
  const { node } = modder;
  const put = (key) => ({ op: "put", owner: null, collection: "full", key, value: "x".repeat(60_000) });
  for (let count = 0; count < 1120; count++) await node.ask("POST", `commits/${mod}`, { ops: [put(`${count}`)] });
  const game = await guest(node);
  for (let count = 0; count < 2; count++) await game.request("function.call", { module: mod, function: "postpone" }).catch(() => {});
  game.close();
  for (let number = 0; !(await modder.ask("PUT", "/modules", renamed(component, number))).code; number++);
  await modder.ask("PUT", "/modules", Buffer.alloc(9 << 20)).catch(() => {});
  while ((await modder.ask("PUT", "/modules", "no module")).code !== "rate_limited");
}

async function feel(node, mod, seconds) {
  const script = fileURLToPath(new URL("players.mjs", import.meta.url));
  const child = adopt(spawn(process.execPath, [script, node.url, mod, seconds], { stdio: ["ignore", "pipe", "inherit"] }));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value);
  const { good } = await next();
  const ticks = async () => [(await node.ask("GET", `matches/${good}`)).label.ticks, performance.now()];
  const [before] = [await ticks(), await next()];
  const after = await ticks();
  const felt = await next();
  for (const id of felt.ids) await node.ask("POST", `matches/${id}/end`, {});
  return { ...felt, goodHz: (1000 * (after[0] - before[0])) / (after[1] - before[1]) };
}

export async function beside({ binary, logs, rounds, seconds }, { project, arena, greedy, counting }, note) {
  const site = new Site(join(logs, "hostile"));
  const node = new Node("node-1", { dir: site.dir, logs: site.logs, binary, settings: UNLIMITED });
  site.onClose(() => node.kill());
  await node.start();
  await node.ask("PUT", "modules", arena);
  const good = await (await Modder.add(node, "good")).publish(counting);
  const hogs = [];
  for (let number = 1; number <= MODDERS; number++) {
    const modder = await Modder.add(node, `hog${number}`);
    hogs.push({ modder, mod: await modder.publish(greedy) });
  }
  const suspend = (suspended) => Promise.all(hogs.map(({ modder }) => node.ask("POST", `mods/${modder.name}/suspension`, { suspended })));

  const [quiet, loud] = [[], []];
  let [deployMs, stopMs] = [0, 0];
  for (let round = 1; round <= rounds; round++) {
    say(`hostile: round ${round} of ${rounds}`);
    quiet.push(await feel(node, good, seconds));
    await suspend(false);
    if (round === rounds) for (const it of hogs) await fill(it, greedy);
    let isOn = true;
    const hogging = hogs.map(({ modder, mod }) => hog(modder, mod, greedy, () => isOn));
    await sleep(SETTLE_MS);
    loud.push(await feel(node, good, seconds));
    if (round === rounds) {
      const began = performance.now();
      await command(binary, "deploy", project, "--no-page", "--ops", node.opsUrl);
      deployMs = performance.now() - began;
    }
    isOn = false;
    const began = performance.now();
    await suspend(true);
    while ((await node.ask("GET", "matches")).matches.some(({ module }) => module.startsWith("hog"))) await sleep(100);
    stopMs = Math.max(stopMs, performance.now() - began);
    await Promise.all(hogging);
    say(JSON.stringify([quiet.at(-1), loud.at(-1)].map(({ ids, ...figures }) => figures)));
  }

  const all = (turns, key) => turns.map((turn) => turn[key]);
  const compare = (what, key, limit) => note(what, Math.max(...all(loud, key)), { without: median(all(quiet, key)), limit });
  compare("20 greedy modders: an input of `arena` is applied, p99 (ms)", "inputMs", 1.3);
  compare("a ping of its players, p99 (ms)", "pingMs");
  note(
    "their inputs and pings that failed or had no answer",
    loud.reduce((sum, turn) => sum + turn.lost, 0),
    { limit: 0 },
  );
  compare("an input of the well-behaved mod is applied, p99 (ms)", "goodMs");
  note(`its ticks a second in the worst round, of ${TICK_HZ}`, Math.min(...loud.map((turn) => turn.goodHz)), {
    limit: 0.98 * TICK_HZ,
    isLeast: true,
  });
  note("`rookery deploy` of the game, with its build (s)", deployMs / 1000);
  note("from a suspension of all to the end of their matches (s)", stopMs / 1000, { limit: 5 });
  const details = await Promise.all(hogs.map(({ modder }) => node.ask("GET", `mods/${modder.name}`)));
  const reached = Object.groupBy(
    details.flatMap(({ quotas }) => quotas.filter(({ reached }) => reached)),
    ({ quota }) => quota,
  );
  note(
    "modders who reached each quota",
    Object.entries(reached)
      .map(([quota, all]) => `${quota} ${all.length}`)
      .join(", "),
  );
  site.close();
}
