// Tests the operators' console on three nodes, as a moderator, an author and an operator would use it. Only node-1 requires a token.
// Usage: node console.mjs BINARY EMPTY_DIR OUT_DIR
// With PICTURES set, every page is saved at two widths.

import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import path from "node:path";
import { Cluster } from "../rig/cluster.mjs";
import { ConsoleTab } from "./console/tab.mjs";
import { ARRIVE_MS, eventually, expect, play } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const { Rookery } = await import(`data:text/javascript;base64,${readFileSync("node/assets/client.js", "base64")}`);

const SOURCE = readFileSync(new URL("console/match.ts", import.meta.url), "utf8");
const FAILING_LINE = SOURCE.split("\n").findIndex((line) => line.includes("throw new Error")) + 1;
const MARKUP = "<img src=x onerror=alert(1)>";
const TOKEN = "the token of the console's test";
/** An integer that a double would round, to check that the console keeps it exact. */
const LARGE = "18446744073709551615";

const SETTINGS = {
  "cluster.profile": "lan",
  "limits.match_failures": "2",
  "limits.inputs": "10000/s burst 10000",
  "modules.table.record": "all",
  "modules.table.create": "clients",
  "matches.empty_after": "10m",
  "queues.duel.module": "table",
  "worlds.casino.zones.hall": "table",
};

/** Builds three versions of the game. The last one refuses what was saved after two bets. */
async function build(shop) {
  const versions = [SOURCE, SOURCE.replace("1.0.0", "1.1.0"), SOURCE.replace("1.0.0", "2.0.0").replace("tick() {}", '$& load() { if (this.bets > 1) throw new Error("too old"); }')];
  for (const [index, source] of versions.entries()) {
    writeFileSync(path.join(shop.dir, "match.ts"), source);
    await shop.run(`rookery build match.ts --no-compile --out ${index}.wasm`);
  }
  return versions.map((_, index) => ({ file: path.join(shop.dir, `${index}.wasm`) }));
}

async function guest(node, name) {
  const game = new Rookery(node.url, { learnNodes: false });
  game.on("error", () => {});
  await game.guest(name);
  return game;
}

/** Serves an empty page, and below `/ops/` a node's operators' listener. Returns its URL. */
async function proxy(node) {
  const server = createServer((asked, answer) => {
    if (!asked.url.startsWith("/ops/")) return answer.setHeader("content-type", "text/html").end("<!doctype html>");
    const onward = request(`http://${node.ops}${asked.url.slice(4)}`, { method: asked.method, headers: asked.headers });
    onward.on("response", (got) => got.pipe(answer.writeHead(got.statusCode, got.headers))).on("error", () => answer.destroy());
    asked.pipe(onward);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}/`;
}

await play("console.mjs", ConsoleTab, 800, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  const cluster = await Cluster.ofThree({ binary: path.resolve(binary), dir: shop.dir, settings: SETTINGS });
  const [one, two, three] = cluster.nodes;
  one.settings["ops.token"] = TOKEN;
  const [[v1, v2, v3]] = await Promise.all([build(shop), cluster.start()]);
  const live = async () => (await two.ask("GET", "matches")).matches;
  const tab = await stage.tab("root");
  const { page } = tab;
  const faults = [];
  const inspect = async (name, wanted, selector) => {
    await tab.shows(wanted, selector);
    faults.push(...(await tab.inspect(name, out)));
  };

  await check("a node with a token asks for it, and says when it is wrong", async () => {
    await page.goto(`http://${one.ops}/console`);
    await page.getByLabel("Token").fill("another");
    await page.keyboard.press("Enter");
    await inspect("sign-in", /not.*token/);
    tab.forgiveRefusal(401);
    await tab.open(`http://${one.ops}/console/`, TOKEN);
  });
  await tab.go("modules");
  await tab.act("Publish", { Component: v1 });

  const [rook, troll] = [await guest(one, "Rook"), await guest(two, `Jay ${MARKUP}`)];
  const seated = async (name) => {
    const { match } = await two.ask("POST", "matches", { module: "table", name });
    await rook.join(match);
    await troll.join(match);
    await rook.request("match.send", { match, data: { bet: 20, says: "I raise" } });
    const events = async () => (await two.ask("GET", `matches/${match}`)).usage.events;
    const before = await events();
    await eventually("a tick comes between the bets", async () => (await events()) > before);
    await troll.request("match.send", { match, data: { bet: 35, says: MARKUP } });
    return match;
  };
  const final = await seated("final");
  const semifinal = await seated("semifinal");
  // Failures count against the match only once the inputs of all its players fail.
  for (const game of [troll, rook, troll]) await game.request("match.send", { match: semifinal, data: { fails: `no such card: ${MARKUP}` } }).catch(() => {});
  await eventually("the match fails", async () => (await two.ask("GET", `matches/${semifinal}`)).record);
  for (const [game, line] of [[rook, "Good game"], [troll, `Cheap gold at ${MARKUP}`]]) await (await game.channel("room:lobby")).say(line);
  await troll.request("storage.put", { collection: "profile", key: "motto", value: { [MARKUP]: MARKUP } });
  await troll.request("function.call", { module: "table", function: "win", data: MARKUP });
  const trollId = (await two.ask("GET", "players?query=Jay")).players[0].player;

  await check("a live match shows its state as each seat sees it, its seats, its label and its log", async () => {
    await tab.go("matches");
    await inspect("matches", new RegExp(`final\\s+table\\s+says: <img src=x.*\\s\\d+ (s|min)\\s`, "s"));
    await tab.follow("final");
    await inspect("match", "Longest call");
    await tab.follow("State");
    await tab.shows(/701.*702/s);
    await page.getByLabel("As seen by").selectOption({ index: 1 });
    await eventually("one card is hidden", async () => (await tab.text()).match(/70[12]/g)?.length === 1);
    await inspect("match-state", MARKUP);
    await tab.follow("Players");
    await inspect("match-players", new RegExp(`Jay <img.*says\\s+<img`, "s"));
    await tab.follow("Log");
    await inspect("match-log", `bets 35: ${MARKUP}`);
  });

  await check("a recording that the node has forgotten is replaced once, and not for each request", async () => {
    const recording = async (query = "") => (await two.ask("GET", `timelines/${final}/outline${query}`)).recording;
    const first = await recording("?recording=forgotten");
    await eventually("the match goes on", async () => (await recording()) !== first);
    expect((await recording("?recording=forgotten")) === first, "it is another one");
  });

  await check("the focus and what was typed outlast live updates, and a hidden tab asks nothing", async () => {
    await tab.go("matches");
    await page.getByLabel("Module").pressSequentially("ta");
    await two.ask("POST", "matches", { module: "table", name: "late" });
    await tab.shows("late");
    await page.keyboard.type("ble");
    expect((await page.getByLabel("Module").inputValue()) === "table", "the field has lost the focus or its text");
    const asked = await page.evaluate(async () => {
      Object.defineProperty(document, "hidden", { value: true, configurable: true });
      const [real, urls] = [fetch, []];
      globalThis.fetch = (url, options) => urls.push(String(url)) && real(url, options);
      await new Promise((resolve) => setTimeout(resolve, 2500));
      globalThis.fetch = real;
      delete document.hidden;
      return urls;
    });
    expect(asked.length === 0, asked.join(" "));
  });

  await check("a failed match is found, and stepped through by keys to the author's line", async () => {
    await tab.follow("Over");
    await inspect("matches-over", `no such card: ${MARKUP}`);
    await tab.follow("semifinal");
    await inspect("match-failed", `match.ts:${FAILING_LINE}:`);
    await tab.follow("Timeline");
    await tab.shows(/\d failures.*no game's page/s);
    await page.getByLabel("Skip ticks").check();
    await page.keyboard.press("Home");
    await tab.shows("Event 1: start");
    await page.locator(".events button", { hasText: "I raise" }).click();
    await tab.shows("bets 20: I raise");
    await page.keyboard.press("ArrowRight");
    await inspect("timeline", /bets 35: <img.*pot\s+20\s+55.*bets\s+1\s+2/s);
    await page.keyboard.press("ArrowRight");
    await inspect("timeline-failure", new RegExp(`no such card: <img.*match.ts:${FAILING_LINE}:`, "s"));
  });

  await check("a long match that has ended is listed as recorded, and stepped through from its end to its start", async () => {
    const match = await seated("marathon");
    for (let round = 0; round < 22; round++) {
      await Promise.all(Array.from({ length: 100 }, () => rook.request("match.send", { match, data: { bet: 1, says: "again" } })));
    }
    await rook.request("match.send", { match, data: { bet: 1, says: "the last word" } });
    await eventually("all bets are made", async () => (await two.ask("GET", `matches/${match}`)).label.says === "the last word");
    await two.ask("POST", `matches/${match}/end`, {});
    await eventually("the match is over", async () => (await two.ask("GET", `matches/${match}`)).record?.recorded);
    await tab.go("matches?tab=recorded");
    await inspect("matches-recorded", /marathon\s+table\s+ended.*KiB/s);
    await tab.follow("marathon");
    await tab.follow("Timeline");
    await page.getByLabel("Skip ticks").check();
    await page.locator(".events button", { hasText: "the last word" }).click();
    await tab.shows(/bets 1: the last word.*bets\s+2,?202\s+2,?203/s);
    await page.keyboard.press("Home");
    await tab.shows("Event 1: start");
    await page.locator(".events button", { hasText: "I raise" }).click();
    await tab.shows("bets 20: I raise");
  });

  await check("content and stored values are edited without rounding, and a change in between is not overwritten", async () => {
    await tab.go("content");
    await tab.act("New value", { Collection: "items", Key: "sword", Value: `{"id": ${LARGE}, "name": "${MARKUP}"}` });
    await inspect("content-value", `{"id":${LARGE},"name":"${MARKUP}"}`);
    await tab.begin("Edit", { Value: '"mine"' });
    await fetch(`http://${two.ops}/v1/content/items/sword`, { method: "PUT", body: "theirs" });
    await page.locator("dialog .primary").click();
    await inspect("dialog", /version/, "dialog [role=alert]");
    tab.forgiveRefusal(409);
    await page.keyboard.press("Escape");
    expect((await two.ask("GET", "content/items/sword")).value === "theirs", "the other change is lost");

    await tab.go(`players/${trollId}?tab=storage`);
    await inspect("player-storage", MARKUP, "main table");
    await tab.act("Edit", { Value: `[${LARGE}]` });
    await tab.shows(`[${LARGE}]`);
  });

  const moderator = await stage.tab("moderator");
  await check("a new token has the buttons of its classes, and no others", async () => {
    await tab.go("operators");
    await tab.act("New token", { Name: "support", "moderate:": true });
    await moderator.open(`http://${one.ops}/console/`, await tab.text(".secret"));
    await page.keyboard.press("Escape");
    await inspect("operators", "support");
    await moderator.go(`players/${trollId}`);
    await moderator.button("Ban").waitFor();
    expect(!/Erase|Export|Operators/.test(await moderator.text("#console")), "it is offered what it may not do");
  });

  await check("a board shows its scores", async () => {
    await tab.go("boards/table/winnings");
    await inspect("board", `Jay ${MARKUP}`);
  });

  await check("a player is found by name, read, and banned, and loses their session on another node", async () => {
    await moderator.go("players");
    await moderator.page.getByRole("searchbox").fill("jay");
    await moderator.page.keyboard.press("Enter");
    await moderator.shows(/Found(?!.*Rook).*Jay/s);
    await moderator.follow(`Jay ${MARKUP}`);
    await moderator.shows(/Sessions.*node-2/s);
    await moderator.follow("Chat");
    await moderator.shows(`Cheap gold at ${MARKUP}`);
    await moderator.follow("room:lobby");
    await moderator.shows(/Rook\s+Good game.*Cheap gold/s);
    expect(troll.link === "online", `the player is ${troll.link}`);
    await moderator.act("Ban", { Reason: `Sells gold ${MARKUP}` });
    await eventually(() => `the player is dropped, and not ${troll.link}`, () => troll.link === "offline");
    await moderator.shows(/offline.*Banned until .*, by support/s);
    await moderator.page.close();
  });

  await check("a version is rolled out in stages and back, and one that fails stops at its first match", async () => {
    const rollOut = async (version, result) => {
      await tab.act(`Roll out ${version}`, { Seconds: "0" });
      await tab.shows(new RegExp(`Roll-out of ${version}.*${result}`, "s"));
      return [...new Set((await live()).map((match) => match.version))].join();
    };
    await tab.go("modules/table");
    await tab.act("Publish", { Component: v2 });
    expect((await rollOut("1.1.0", "Done. 3 upgraded")) === "1.1.0", "not all matches run the new version");
    await tab.act("Roll back");
    expect((await rollOut("1.0.0", "Done. 3 upgraded")) === "1.0.0", "not all matches run the old version");
    await tab.act("Publish", { Component: v3 });
    expect((await rollOut("2.0.0", "Stopped. 0 upgraded, 1 failed.* 2 left")) === "1.0.0", "a match runs the bad version");
    await inspect("module", "too old");
    tab.forgiveRefusal(409);
    await tab.button("Dismiss").click();
  });

  await check("the other pages show their data", async () => {
    const pages = [
      ["players", "players", `Jay ${MARKUP}`],
      ["player", `players/${trollId}`, `Sells gold ${MARKUP}`],
      ["player-chat", `players/${trollId}?tab=chat`, `Cheap gold at ${MARKUP}`],
      ["conversation", `players/${trollId}?tab=chat&channel=room:lobby`, "Good game"],
      ["player-ledger", `players/${trollId}?tab=ledger&namespace=table&name=gold`, /\+250\s+250\s+<img/],
      ["player-scores", `players/${trollId}?tab=scores`, "table/winnings"],
      ["modules", "modules", "3 on other versions"],
      ["queues", "queues", "duel"],
      ["worlds", "worlds", "hall"],
      ["content", "content", "items"],
      ["content-keys", "content/items", "sword"],
      ["boards", "boards", "winnings"],
      ["board-after-ban", "boards/table/winnings", "No scores."],
      ["jobs", "jobs", MARKUP],
      ["job", `jobs/${(await two.ask("GET", "jobs?state=failed")).jobs[0].id}`, `"${MARKUP}"`],
      ["schedules", "jobs?tab=schedules", "0 3 * * *"],
      ["audit", "audit", /support\s+PUT \S+\/ban.*Sells gold <img/s],
      ["cluster", "cluster", "Busy cores"],
    ];
    for (const [name, place, wanted] of pages) {
      await tab.go(place);
      await inspect(name, wanted);
    }
  });

  const front = await proxy(three);
  await check("a page of another origin changes nothing, with a token in another tab or without any", async () => {
    const stranger = await page.context().newPage();
    await stranger.goto(front);
    const statuses = [];
    stranger.on("response", (answer) => answer.url().endsWith("/end") && statuses.push(answer.status()));
    for (const { ops } of [one, two]) {
      await stranger.evaluate(async (url) => {
        await fetch(url, { method: "POST", mode: "no-cors", credentials: "include", body: "{}" }).catch(() => {});
        document.body.append(Object.assign(document.createElement("form"), { action: url, method: "POST" }));
      }, `http://${ops}/v1/matches/${final}/end`);
      await Promise.all([stranger.waitForURL(/\/end$/), stranger.evaluate(() => document.forms[0].submit())]);
      await stranger.goto(front);
    }
    await stranger.close();
    expect(statuses.length >= 2 && statuses.every((status) => [401, 403].includes(status)), `the answers were ${statuses}`);
    expect((await two.ask("GET", `matches/${final}`)).status === "running", "the match was ended");
  });

  const moves = (await two.ask("GET", `matches/${final}`)).owner === three.name ? 2 : 1;
  const doomed = await stage.tab("behind a proxy");
  await check("the console works under a proxy's prefix, and moves a match", async () => {
    await doomed.open(`${front}ops/console`);
    await doomed.go(`matches/${final}`);
    if (moves === 2) await two.ask("POST", `matches/${final}/move`, {});
    await doomed.shows(/Node\s+node-[12]/);
    await doomed.begin("Move");
    await doomed.page.locator("dialog select").selectOption(three.name);
    await doomed.page.locator("dialog .primary").click();
    await doomed.shows(/Node\s+node-3\s+Backup\s+node-/);
  });

  await check("when a node is killed its matches are seen to move, the cluster says so, and so does its own console", async () => {
    await tab.go("matches");
    await tab.shows(/^final\s.*node-3\s+node-/m);
    const handOvers = async () => (await two.ask("GET", `timelines/${final}/outline`)).landmark_counts.owner;
    await eventually("the moves are landmarks", async () => (await handOvers()) === moves, ARRIVE_MS);
    await three.kill();
    await tab.shows(/^final\s.*node-[12] from node-3/m);
    await eventually("the take-over is a landmark", async () => (await handOvers()) === moves + 1, ARRIVE_MS);
    await tab.go("cluster");
    await inspect("cluster-trouble", /What is wrong.*node-3/s);
    await doomed.shows("node-3, which serves this console, does not answer");
    await doomed.page.close();
    doomed.forgiveNetwork();
  });

  await check("a player is exported and erased, and a match ended", async () => {
    await tab.go(`players/${trollId}`);
    const [file] = await Promise.all([page.waitForEvent("download"), tab.button("Export").click()]);
    expect(JSON.parse(readFileSync(await file.path(), "utf8")).player === trollId, "the export is of somebody else");
    await tab.act("Erase", { confirm: "erase" });
    await tab.shows(/newest first(?!.*Jay).*Rook/s);
    const clip = await (await fetch(`http://${two.ops}/v1/timelines/${final}/clip`)).json();
    expect(clip.data === undefined ? /erased/.test(clip.message) : !atob(clip.data).includes(trollId), `a clip: ${JSON.stringify(clip)}`);
    await tab.go(`matches/${final}`);
    await tab.act("End");
    await tab.shows("ended", ".title");
  });

  await check("on no page does markup become an element, axe find something serious, or a phone scroll sideways", () =>
    expect(faults.length === 0, faults.join("\n")));
  await stage.nobodyComplained();
  await cluster.kill();
});
