// Measures the memory of three nodes that run 20 mods, before and after many more are published. Also measures a mod's first match on a
// node.

import { join } from "node:path";
import { Cluster } from "../../rig/cluster.mjs";
import { sleep } from "../../rig/waiting.mjs";
import { median } from "../bench/requests.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { readProc } from "../rig/processes.mjs";
import { Site, say } from "../rig/site.mjs";
import { guest, Modder, renamed, UNLIMITED } from "./modders.mjs";

const PLAYED = 20;
const MODS_OF_MODDER = 20;
const FIRST_MATCHES = 9;

/** Time for the allocator to return what publishing has used. */
const SETTLE_MS = 30_000;

const residentMiB = ({ pid }) => Number(/VmRSS:\s*(\d+)/.exec(readProc(pid, "status"))[1]) / 1024;

export async function among({ binary, logs, mods }, { arena }, note) {
  const site = new Site(join(logs, "thousand"));
  const postgres = await new Postgres(site, "postgres").startEmpty();
  const cluster = await Cluster.ofThree({
    dir: site.dir,
    logs: site.logs,
    binary,
    settings: { ...UNLIMITED, "store.url": storeUrl(postgres) },
  });
  site.onClose(() => cluster.kill());
  const { nodes } = await cluster.start();
  const nodeOf = (number) => nodes[number % nodes.length];

  for (let number = 0; number < PLAYED; number++) {
    const mod = await (await Modder.add(nodeOf(number), `played${number}`)).publish(renamed(arena, number));
    const game = await guest(nodeOf(number));
    const match = await game.quick(mod);
    const timer = setInterval(() => match.send({ type: "fly", x: 1, y: 0, aim: 0, fire: true }), 100);
    site.onClose(() => {
      clearInterval(timer);
      game.close();
    });
  }
  await sleep(SETTLE_MS);
  const before = nodes.map(residentMiB);

  const idle = nodes.map(() => []);
  let next = PLAYED;
  const publish = async (node, at) => {
    while (next < mods) {
      const modder = await Modder.add(node, `idle${at}-${next}`);
      for (let count = 0; count < MODS_OF_MODDER && next < mods; count++) idle[at].push(await modder.publish(renamed(arena, next++)));
      say(`thousand: ${next} of ${mods} mods are published`);
    }
  };
  await Promise.all(nodes.map(publish));
  await sleep(SETTLE_MS);
  const after = nodes.map(residentMiB);
  for (const [at, { name }] of nodes.entries()) {
    note(`${mods} mods, of which ${PLAYED} are played: resident memory of ${name} (MiB)`, after[at], { without: before[at], limit: 1.2 });
  }

  const times = [];
  for (let count = 0; count < FIRST_MATCHES && idle[(count + 1) % nodes.length].length > 0; count++) {
    const [game, mod] = [await guest(nodeOf(count)), idle[(count + 1) % nodes.length].pop()];
    const began = performance.now();
    const { id } = await game.quick(mod);
    times.push((performance.now() - began) / 1000);
    if ((await nodes[0].ownerOf(id)) !== nodeOf(count).name) throw new Error(`${mod} has not begun on the node that had never compiled it`);
    game.close();
  }
  note("the first match of a mod that the node has never compiled, median (s)", median(times));
  note(`the slowest of ${times.length} (s)`, Math.max(...times), { limit: 2 });
  site.close();
}
