// Reads the report of `rookery load game --json`, and prints what a bot costs. It fails unless all bots have played.

import assert from "node:assert/strict";
import { text } from "node:stream/consumers";

const { players, why, ran_out: ranOut, figures } = JSON.parse(await text(process.stdin));
const hasPlayed = figures.seated === players && figures.bytes_up_per_player > 0 && Object.keys(figures.failures).length === 0;
assert(hasPlayed && ranOut !== "inputs", `the bots have not played: ${why} ${JSON.stringify(figures)}`);
console.log(JSON.stringify({ bot_ms: (figures.generator.cpu * 1000) / players, up_per_s: figures.bytes_up_per_player }));
