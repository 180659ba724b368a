// Ten players in one match of the module `mirror`, for scripts/chaos. They play through the nodes that the arguments name until standard
// input ends. The program fails if a message is lost, duplicated or refused, or if the application is notified of any failure.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Rookery } from "../src/index.js";

const urls = process.argv.slice(2);
const games = Array.from({ length: 10 }, (_, chair) => new Rookery(urls[chair % urls.length] ?? ""));
await Promise.all(games.map((game) => game.guest()));
const id = (await games[0]?.create("mirror")) ?? "";
const seats = await Promise.all(games.map((game) => game.join<{ data: { all: [number, number] } }>(id)));

let longest = 0;
let heard = 0;
for (const game of games) game.on("link", (state) => assert.notEqual(state, "offline"));
for (const seat of seats) {
  const last = seats.map(() => 0);
  let before = performance.now();
  seat.on("reset", () => assert.fail("reset"));
  seat.on("over", (why) => assert.fail(why));
  seat.on("data", ({ all: [chair, line] }) => {
    assert.equal(line - 1, last[chair]);
    last[chair] = line;
    heard++;
    longest = Math.max(longest, performance.now() - before);
    before = performance.now();
  });
}
console.log("playing");

process.stdin.resume();
const sent: Promise<void>[] = [];
for (let line = 1; !process.stdin.readableEnded; line++) {
  sent.push(...seats.map((seat, chair) => seat.send({ all: [chair, line] })));
  await sleep(100);
}
await Promise.all(sent);
while (heard < sent.length * seats.length) await sleep(50);
console.log(`ten more players of the TypeScript client saw no error, and ${Math.round(longest)} ms of silence at most`);
process.exit(0);
