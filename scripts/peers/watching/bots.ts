// The players: a template's own bots on the whole TypeScript client. Their inputs and pings are timed.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Rookery } from "../../../node/assets/client.js";
import { quantile } from "../game/usage.ts";
import { PlainSocket } from "./line.ts";
import type { Figures } from "./run.ts";

const BOTS = 8;
/** The ping interval. It is not a multiple of the tick or the clip interval, so pings sample all phases of both. */
const PING_EVERY_MS = 97;

const times = { input: [] as number[], ping: [] as number[] };
let failure: unknown;

function timed<Answer>(kind: keyof typeof times, ask: () => Promise<Answer>): Promise<Answer> {
  const [began, answer] = [performance.now(), ask()];
  answer.then(
    () => times[kind].push(performance.now() - began),
    (error) => (failure = error),
  );
  return answer;
}

/** Fills a new match with bots, which are spread over the nodes, and returns its id. */
export async function play(folder: string, module: string, addresses: string[]): Promise<string> {
  const bot = await import(`${folder}/${module}.mjs`);
  let id = "";
  for (let number = 0; number < BOTS; number++) {
    const game = new Rookery(`http://${addresses[number % addresses.length]}`, { WebSocket: PlainSocket });
    await game.guest(`Bot ${number + 1}`);
    id ||= await game.create(module);
    game.quick = async () => {
      const match = await game.join(id);
      const submit = match.submit.bind(match);
      match.submit = (input: object) => timed("input", () => submit(input));
      return match;
    };
    await bot.play(game);
    setInterval(() => timed("ping", () => game.ping()), PING_EVERY_MS);
  }
  return id;
}

export async function measure(ms: number): Promise<Figures> {
  [times.input, times.ping, failure] = [[], [], undefined];
  await sleep(ms);
  assert.ifError(failure);
  const figures: Figures = {};
  for (const [kind, all] of Object.entries(times)) {
    assert(all.length > 0, `no ${kind} of a bot was answered`);
    figures[`${kind}s_per_s`] = (1000 * all.length) / ms;
    for (const percent of [50, 99]) figures[`${kind}_p${percent}_ms`] = quantile(all, percent / 100) as number;
  }
  return figures;
}
