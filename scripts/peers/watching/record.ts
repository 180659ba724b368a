// The step `record` of `scripts/bench replays`. The arguments are a folder, the seconds to record, and the templates.
//
// The folder gets the database, the bots, and at last matches.json.

import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { startChild } from "./child.ts";
import type { Bots } from "./meter.ts";
import { eventually, games, publish, say, scratch, singleNode, words } from "./run.ts";

export interface Recorded {
  game: string;
  match: string;
  bytes: number;
}

const [folder, seconds, ...templates] = words;
const node = singleNode("node-record", `${scratch}/recorded`);

async function record(game: string): Promise<Recorded> {
  cpSync(`${games}/${game}.mjs`, `${folder}/${game}.mjs`);
  const bots: Bots = startChild("./bots.ts", "normal");
  const match = await bots("play", games, game, [node.client]);
  const { inputs_per_s } = await bots("measure", 1000 * Number(seconds));
  await node.ask("POST", `matches/${match}/end`, {});
  await eventually("the match is over", async () => (await node.ask("GET", `records?module=${game}`)).records.length > 0);
  const { recorded, gaps, last } = await eventually("the timeline is there", () => node.ask("GET", `timelines/${match}?limit=1`));
  assert(recorded && !recorded.stopped && !gaps?.length, `${game} is not recorded whole: ${JSON.stringify({ recorded, gaps })}`);
  say(`${game}: ${inputs_per_s.toFixed(0)} inputs a second, ${last} events, ${recorded.bytes} bytes`);
  return { game, match, bytes: recorded.bytes };
}

await node.start();
for (const game of templates) publish(node, game);
say(`recording for ${seconds} s`);
const matches = await Promise.all(templates.map(record));
await node.drain();
cpSync(`${scratch}/recorded`, `${folder}/database`, { recursive: true });
writeFileSync(`${folder}/matches.json`, JSON.stringify(matches));
process.exit();
