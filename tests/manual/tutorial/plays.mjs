// For each tutorial chapter, performs what it tells the reader to do, and checks what it says the reader will see.

import { eventually, expect } from "../../rig/waiting.mjs";
import { PATIENCE_MS } from "./player.mjs";

/**
 * @typedef {import("./reader.mjs").Reader} Reader
 * @typedef {import("./player.mjs").Player} Player
 * @typedef {import("./player.mjs").Field} Field
 */

/** @type {Record<string, { claim: string, perform: (reader: Reader) => Promise<void> }>} */
export const PLAYS = {
  "1-match": { claim: "one player gets the gem, and the other is too slow", perform: grabTheGem },
  "2-state": { claim: "both players and a latecomer see the same field", perform: shareTheField },
  "3-prediction": { claim: "at a latency of 1 s the own dot moves first, and glides for the other player", perform: steerWithLatency },
  "4-matchmaking": { claim: "the queue pairs the players, and ten points win", perform: queueAndWin },
  "5-rewards": { claim: "the pages show the coins and the leaderboard", perform: earnRewards },
  "6-tests": { claim: "the tests pass, and one fails without the pace", perform: runTests },
  "7-upgrade": { claim: "running matches get new rules and state, in `rookery dev` and on a node", perform: upgradeLive },
  "8-cluster": { claim: "the match survives its owner, and pays once", perform: killTheOwner },
  "9-online": { claim: "a node serves the deployed game, and keeps a match and the coins over a restart", perform: goOnline },
};

const GOAL = 10;
/** Compiling takes seconds, so only the last chapter deploys a compiled module. */
const INTERPRETED = "--no-compile";

/** @param {Reader} reader */
async function grabTheGem(reader) {
  reader.edit();
  const [rook, wren] = await reader.startDev();
  await Promise.all([rook.reads("Rook is here."), wren.reads("Wren is here.")]);
  // Both clicks are made in one task, so that no gem appears between them on a slow machine. Either may arrive first.
  await reader.view.evaluate(() => {
    for (const frame of document.querySelectorAll(".player iframe")) frame.contentDocument.querySelector("button").click();
  });
  await rook.reads("grabs the gem!");
  const [quick, slow] = (await rook.text()).includes("Rook grabs") ? [rook, wren] : [wren, rook];
  await slow.reads(`${quick.name} grabs the gem!`);
  await slow.reads("Too slow.");
  await reader.view.getByRole("button", { name: "Drop the socket" }).first().click();
  await Promise.all([rook.reads("A gem appears."), wren.reads("A gem appears.")]);
  expect(!(await quick.text()).includes("Too slow."), "both players were too slow");
  await reader.picture();
}

/** @param {Reader} reader */
async function shareTheField(reader) {
  await reader.reloading(() => reader.edit());
  await reader.newMatch();
  const [rook, wren] = reader.players;
  await rook.collects(2);
  await settled(rook, wren);
  await reader.picture();
  const late = await reader.visit("Guest");
  await late.sees(
    "three dots, five gems and Rook's score",
    ({ dots, gems }) => dots.Rook?.score >= 2 && dots.Wren && dots.Guest && gems.length === 5,
  );
  await late.frame.page().close();
}

/** @param {Reader} reader */
async function steerWithLatency(reader) {
  await reader.reloading(() => reader.edit());
  await reader.newMatch();
  const [rook, wren] = reader.players;
  const { x } = (await settled(rook, wren)).dots.Rook;
  await reader.view.locator("[name=latency]").first().fill("1000");
  await rook.frame.click("canvas");
  await reader.view.evaluate(watchRook, x);
  let key = x < 240 ? "ArrowRight" : "ArrowLeft";
  await reader.view.keyboard.down(key);
  await rook.sees("the own dot move", ({ dots }) => Math.abs(dots.Rook.x - x) > 60);
  await reader.picture();
  // On a busy machine frames come too late to be blended at times, so Rook goes to and fro until some are.
  const hasGlided = async () => {
    const { atHome, isBetweenSteps } = await reader.view.evaluate(() => seenOfRook);
    if (key === "ArrowRight" ? atHome > 440 : atHome < 40) {
      await reader.view.keyboard.up(key);
      key = key === "ArrowRight" ? "ArrowLeft" : "ArrowRight";
      await reader.view.keyboard.down(key);
    }
    return isBetweenSteps;
  };
  await eventually("Wren sees Rook between two steps", hasGlided, PATIENCE_MS);
  await reader.view.keyboard.up(key);
  expect(await reader.view.evaluate(() => seenOfRook.isAheadAtHome), "Rook's dot did not move on Rook's page before it did on Wren's");
}

/**
 * Runs in the dev view, and compares Rook's dot on both pages in each frame.
 * @param {number} startX
 */
function watchRook(startX) {
  globalThis.seenOfRook = { atHome: startX, isAheadAtHome: false, isBetweenSteps: false };
  requestAnimationFrame(function compare() {
    const [atHome, forWren] = [0, 1].map((index) => frames[index].field.dots.Rook.x);
    seenOfRook.atHome = atHome;
    seenOfRook.isAheadAtHome ||= atHome !== startX && forWren === startX;
    seenOfRook.isBetweenSteps ||= !Number.isInteger(forWren);
    requestAnimationFrame(compare);
  });
}

/** @param {Reader} reader */
async function queueAndWin(reader) {
  await reader.stop();
  reader.edit();
  const [rook, wren] = await reader.startDev();
  await win(rook, wren);
  await rook.presses("Enter");
  await rook.reads("Waiting for an opponent");
  await reader.picture();
  await wren.presses("Enter");
  await Promise.all([rook.reads("Ten points win."), wren.reads("Ten points win.")]);
}

/** @param {Reader} reader */
async function earnRewards(reader) {
  await reader.reloading(() => reader.edit());
  await reader.server.says(/stays as it is/);
  const [rook, wren] = reader.players;
  // Pages that are still loading would find their match ended, and be queueing when "New match" reloads them.
  await settled(rook, wren);
  await reader.newMatch();
  await winAndGetPaid(rook, wren);
  await reader.picture();
  const board = await reader.type("rookery leaderboard show");
  expect(board.includes("Rook"), board);
}

/** @param {Reader} reader */
async function runTests(reader) {
  reader.edit();
  const passed = await reader.type("rookery test");
  expect(passed.includes("4 passed, 0 failed"), passed);
  const { code, output } = await reader.testWith("pace: true", "pace: false");
  expect(code !== 0 && output.includes("3 passed, 1 failed") && output.includes("200"), output);
  await reader.pictureOfTerminal(`$ rookery test\n${passed}\n$ rookery test    # with pace: false\n${output}`);
}

/** @param {Reader} reader */
async function upgradeLive(reader) {
  const [rook, wren] = await reader.startDev("rookery dev --config rookery.toml");
  await rook.collects(2);
  const before = await settled(rook, wren);
  await rook.mark();
  reader.edit("Change a rule");
  const withEight = await rook.sees("eight gems in the same match", (field) => field.gems.length === 8 && continues(before, field));
  expect(!(await rook.hasReloaded()), "the page was reloaded for a change of the rules");

  await reader.reloading(() => reader.edit("Change the state"));
  const { dots } = await rook.sees("the same match", (field) => continues(withEight, field));
  await rook.collects(dots.Rook.score + 1);
  await wren.sees("a golden gem", ({ gems }) => gems.some((gem) => gem.isGolden));
  await reader.picture();

  await reader.stop();
  await reader.startNode();
  await reader.type("rookery deploy", INTERPRETED);
  await upgradeOnNode(reader, await reader.visit("Rook"), await reader.visit("Wren"));
}

/**
 * @param {Reader} reader
 * @param {Player} rook
 * @param {Player} wren
 */
async function upgradeOnNode(reader, rook, wren) {
  await rook.collects(1);
  reader.edit("Upgrade on a real server");
  await reader.type("rookery deploy", INTERPRETED);
  const before = await settled(rook, wren);
  expect(before.gems.length === 8, `a deploy alone has changed the match: ${JSON.stringify(before)}`);
  await reader.type("rookery deploy --upgrade", INTERPRETED);
  await rook.sees("twelve gems in the same match", (field) => field.gems.length === 12 && continues(before, field));
  await reader.picture(rook.frame.locator("canvas"), "game");
}

/** @param {Reader} reader */
async function killTheOwner(reader) {
  await reader.stop();
  reader.edit();
  const [rook, wren] = await reader.startDev();
  await rook.collects(1);
  const before = await settled(rook, wren);
  await Promise.all([rook.reads("Connected to node-"), wren.reads("Connected to node-")]);
  await reader.view.locator(".node", { hasText: "backup of 1" }).waitFor();
  const [status, matches] = [await reader.type("rookery status"), await reader.type("rookery match list")];
  expect(status.includes("node-3") && matches.includes(await rook.matchId()), status + matches);

  const owner = reader.view.locator(".node", { hasText: "owner of 1" });
  const [killed] = (await owner.innerText()).split(":");
  await owner.getByRole("button", { name: "Kill this node" }).click();
  await reader.view.locator(".node", { hasText: `${killed}: down` }).waitFor();
  // Only a match that runs again can award a point.
  const { dots } = await rook.collects(before.dots.Rook.score + 1);
  expect(matches.includes(await rook.matchId()), "Rook is in another match");
  expect(dots.Wren.x === before.dots.Wren.x && dots.Wren.y === before.dots.Wren.y, "Wren's dot is not where it was");
  await reader.picture();
  await winAndGetPaid(rook, wren);
}

/** @param {Reader} reader */
async function goOnline(reader) {
  await reader.stop();
  reader.edit();
  const restart = await reader.startNode();
  await reader.type("rookery deploy");
  const ada = await reader.visit("Ada");
  const bob = await reader.visit("Bob");
  await ada.collects(2);
  await restart();
  const coins = await winAndGetPaid(ada, bob);
  await reader.picture(ada.frame.page());
  await restart();
  // Without its tab's storage, the page is like one that was closed and opened again.
  await ada.frame.evaluate(() => sessionStorage.clear());
  await ada.frame.page().reload();
  await ada.reads(coins);
  await ada.reads("1. Ada: 1");
}

/**
 * Waits until two players see both dots and the same field, so that no move is under way.
 * @param {Player} one
 * @param {Player} other
 * @returns {Promise<Field>}
 */
function settled(one, other) {
  /** @param {Player} player */
  const look = (player) => player.sees("both dots and gems", ({ dots, gems }) => dots[one.name] && dots[other.name] && gems.length > 0);
  const probe = async () => {
    const [first, second] = [await look(one), await look(other)];
    return continues(first, second) && continues(second, first) && first;
  };
  return eventually(`${one.name} and ${other.name} see the same field`, probe, PATIENCE_MS);
}

/**
 * Whether a field has the dots, points and gems of an earlier one. A gem that has appeared on a dot may be collected without a move.
 * @param {Field} before
 * @param {Field} after
 */
function continues(before, after) {
  /** @type {(one: { x: number, y: number }, other: { x: number, y: number }) => number} */
  const distance = (one, other) => Math.hypot(one.x - other.x, one.y - other.y);
  const dots = Object.entries(before.dots);
  const lying = before.gems.filter((gem) => dots.every(([, dot]) => distance(dot, gem) >= 24));
  return (
    dots.every(([name, dot]) => after.dots[name]?.score >= dot.score && distance(dot, after.dots[name]) < 0.01) &&
    lying.every((gem) => after.gems.some((other) => distance(gem, other) === 0))
  );
}

/**
 * @param {Player} winner
 * @param {Player} loser
 */
async function win(winner, loser) {
  await winner.collects(GOAL);
  await Promise.all([winner, loser].map((player) => player.reads(`${winner.name} wins!`)));
}

/**
 * Lets `winner` win a round, and checks the leaderboard and the coins. Both players must have no coins or wins yet. Returns the line that
 * shows the winner's coins.
 * @param {Player} winner
 * @param {Player} loser
 */
async function winAndGetPaid(winner, loser) {
  await win(winner, loser);
  const lines = [];
  for (const player of [winner, loser]) {
    await player.reads(`1. ${winner.name}: 1`);
    const [line, coins] = /Your coins: (\d+)/.exec(await player.text());
    await player.sees(`a score of ${coins}, as many as the coins`, ({ dots }) => dots[player.name].score === Number(coins));
    lines.push(line);
  }
  return lines[0];
}
