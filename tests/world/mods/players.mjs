// Plays `arena` and a well-behaved mod of it in a process of its own, and prints the players' measurements as JSON.
//
//     node players.mjs URL MOD SECONDS

import { sleep } from "../../rig/waiting.mjs";
import { guest, NAME } from "./modders.mjs";

const [url, mod, seconds] = process.argv.slice(2);
const [MATCHES, SEATS, STEP_MS, WARMUP_MS] = [4, 8, 1000 / 30, 2000];

let isMeasuring = false;

async function play(module, matches) {
  const felt = { inputs: [], pings: [], lost: 0, ids: [] };
  for (let count = 0; count < matches; count++) {
    let id;
    for (let seat = 0; seat < SEATS; seat++) {
      const game = await guest(url);
      id ??= (await game.request("match.create", { module })).match;
      await game.join(id);
      const timed = async (times, type, fields) => {
        const [began, counts] = [performance.now(), isMeasuring];
        felt.lost += counts;
        const answer = await game.request(type, fields).catch((error) => error);
        if (!counts || answer instanceof Error) return;
        times.push(performance.now() - began);
        felt.lost--;
      };
      const data = () => ({ type: "fly", x: Math.round(Math.random() * 2 - 1), y: 0, aim: Math.random(), fire: true });
      const match = id;
      // Fewer inputs than steps, at times that drift through the tick.
      setInterval(() => timed(felt.inputs, "match.send", { match, data: data() }), 2.1 * STEP_MS + seat);
      setInterval(() => timed(felt.pings, "session.ping", {}), 200 + seat);
    }
    felt.ids.push(id);
  }
  return felt;
}

const [game, good] = [await play(NAME, MATCHES), await play(mod, 1)];
await sleep(WARMUP_MS);
console.log(JSON.stringify({ good: good.ids[0] }));
isMeasuring = true;
await sleep(1000 * seconds);
isMeasuring = false;
console.log("{}");
await sleep(1000);
const p99 = (times) => times.toSorted((a, b) => a - b)[Math.ceil(times.length * 0.99) - 1];
console.log(
  JSON.stringify({
    inputMs: p99(game.inputs),
    pingMs: p99(game.pings),
    lost: game.lost,
    goodMs: p99(good.inputs),
    ids: [...game.ids, ...good.ids],
  }),
);
process.exit();
