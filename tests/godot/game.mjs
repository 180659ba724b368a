// Plays a short game of the template of `rookery new --client godot` under `rookery dev`, as its README says to play it.
//
// Usage: GODOT=path/to/godot node tests/godot/game.mjs BINARY EMPTY_DIR

import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { check, eventually, expect, Game, verdict, WAIT_MS } from "./engine.mjs";

const game = new Game(process.argv[2], process.argv[3]);
game.add("crowd.ts", "crowd.ts");
game.add("checks/crowd.gd", "godot/crowd.gd");
const [url] = await Promise.all([game.dev(".", "crowd.ts"), game.audit()]);

await check("the steps are the same in both languages, and a difference is named", async () => {
  const compare = () => game.engine("-s", "tests/same_steps.gd");
  const same = await compare();
  expect(same.code === 0 && same.said.includes("All 3000 steps"), same.said);
  game.edit("godot/driving.gd", "else 0.82", "else 0.83");
  const other = await compare();
  game.edit("godot/driving.gd", "else 0.83", "else 0.82");
  expect(other.code === 1 && /Step \d+: "v?[xy]" is .* in GDScript/.test(other.said), other.said);
});

const players = [game.play("--", url), game.play("--", url)];
const [ana, ben] = players;

await check("two instances are two players in one race, and each draws both cars with their names", async () => {
  for (const player of players) await player.until("two cars", ({ cars, state }) => Object.keys(cars).length === 2 && !state.countdown);
  expect(ana.report.player !== ben.report.player && ana.report.match === ben.report.match, "they are one player, or in two matches");
  for (const [seat, { name }] of Object.entries(ana.report.state.racers)) expect(ben.report.cars[seat].name === name, `no car of ${name}`);
});

await check("a key moves the own car, and both draw it at rest where the match has it", async () => {
  const { seat, cars } = ana.report;
  await ana.order("gas");
  await ben.until("the car has moved", (report) => report.cars[seat].x > cars[seat].x + 60);
  await ana.order("coast");
  const isAtRest = ({ cars, state: { racers } }) => !racers[seat].vx && cars[seat].x === racers[seat].x && cars[seat].y === racers[seat].y;
  for (const player of players) await player.until("the car is at rest", isAtRest);
  expect(ana.report.predictions > 10 && ana.report.wrong === 0, `${ana.report.wrong} of ${ana.report.predictions} predictions are wrong`);
});

await check("a new field reaches the classes and the running game", async () => {
  game.edit("shared/state.ts", "laps: t.int(),", "laps: t.int(), rain: t.bool(),");
  await eventually("the class has it", () => readFileSync(join(game.project, "game_state.gd"), "utf8").includes("var rain: bool"), WAIT_MS);
  await ana.until("the state has it", ({ state, cars }) => state.rain === false && Object.keys(cars).length === 2);
});

await check("the games quit without an error or a leak", () => Promise.all(players.map((player) => player.quit())));

const crowd = game.play("-s", "crowd.gd", "--", url, "20", "100", "4");
await crowd.ended;

await check("a view of 1 MB arrives whole", () => {
  const pages = Array.from({ length: 100 }, (_, page) => `${page}:`.padEnd(10_000, "abcdefg")).join("");
  expect(!crowd.complaints.length, crowd.complaints.join("\n"));
  expect(crowd.report.pages === createHash("sha256").update(pages).digest("hex"), JSON.stringify(crowd.report));
});

await check("the match finds a row where the player has drawn it", () => {
  const { count, seen, now } = crowd.report.aim;
  // An input has the shown time in whole milliseconds, in which a bird flies 0.18.
  expect(count >= 2 && seen !== null && seen < 0.2 && now > 2, JSON.stringify(crowd.report.aim));
});

verdict();
