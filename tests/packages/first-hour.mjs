// Tests an author's first hour: from the npm packages alone to a game in two windows, and the next steps. Times are only printed.
// Usage: node first-hour.mjs DIR_OF_PACKAGES EMPTY_DIR OUT_DIR

import { readdirSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, play, Tab } from "../browser/stage.mjs";
import { Author } from "./author.mjs";
import { serveRegistry } from "./registry.mjs";

const TSC = path.resolve("clients/typescript/node_modules/.bin/tsc");

function shows(within, selector, pattern) {
  const text = () => within.locator(selector).textContent();
  return eventually(
    async () => `${pattern} in ${selector}, which has: ${await text()}`,
    async () => pattern.test(await text()),
    ARRIVE_MS,
  );
}

/** Runs a line that ends with `rookery dev`, and opens its view. */
async function develop({ stage, author, out }, line) {
  const job = author.start(`${line} --port 0`);
  const [, ops, url] = await job.says(/ops=(\S+)\nopen (\S+)/);
  const tab = await stage.tab(line);
  const { page } = tab;
  await page.goto(url);
  const [rook, wren] = ["Rook", "Wren"].map((name) => page.frameLocator(`[title=${name}]`));
  const both = (selector, pattern) => Promise.all([rook, wren].map((player) => shows(player, selector, pattern)));
  const press = (name) => page.getByRole("button", { name }).first().click();
  const matches = async () => (await (await fetch(`http://${ops}/v1/matches`)).json()).matches;
  const picture = (name) => page.screenshot({ path: path.join(out, `${name}.png`) });
  const end = async () => {
    await page.close();
    job.interrupt();
    await job.ended;
    expect(!readdirSync(author.home).some((name) => name.startsWith("rookery-dev-")), "its directory is left behind");
  };
  await both("#scores", /Rook.*Wren|Wren.*Rook/);
  return { job, url, tab, page, rook, wren, both, press, matches, picture, end };
}

async function racers(scene) {
  const { author } = scene;
  const { check } = scene.stage;
  const began = Date.now();
  const view = await develop(scene, "npm create rookery racers && cd racers && npx rookery dev");
  const { page, wren, rook, both, press, job } = view;
  const [{ match }] = await view.matches();
  await check("two windows are two players, and one sees the other drive", async () => {
    await both("#status", /Lap 1 of 3/);
    const [last, other, name] = /^1. Rook/.test(await rook.locator("#scores").textContent()) ? [wren, rook, "Wren"] : [rook, wren, "Rook"];
    await last.locator("#field").click();
    await page.keyboard.down("ArrowUp");
    await shows(other, "#scores", new RegExp(`^1. ${name}`));
    await page.keyboard.up("ArrowUp");
    console.log(`      playing ${(Date.now() - began) / 1000} s after npm create`);
  });
  await check("a change of match.ts is live in the running match", async () => {
    const saved = Date.now();
    author.edit("racers/match.ts", "LAPS = 3", "LAPS = 7");
    await both("#status", /of 7/);
    console.log(`      on both pages ${Date.now() - saved} ms after the file was saved`);
  });
  await check("bots join and overtake", async () => {
    await press("Add a bot");
    await press("Add a bot");
    await both("#scores", /^1. Bot.*2. Bot/);
    await view.picture("racers");
  });
  await check("a fault of syntax is shown with its line", async () => {
    const line = author.edit("racers/match.ts", "LAPS = 7", "LAPS = = 8");
    await shows(page, "#fault", new RegExp(`^match.ts:${line}:14: Unexpected token`));
    author.edit("racers/match.ts", "= = 8", "= 8");
    await both("#status", /of 8/);
    await shows(page, "#fault", /^$/);
  });
  const fault = "if (this.state.racers.size > 1) throw new Error('<b>boom</b>');";
  await check("a version whose tick throws is refused with file and line, and the match plays on", async () => {
    const line = author.edit("racers/match.ts", "this.state.laps", `${fault} this.state.laps`);
    await shows(page, "#log", new RegExp(`failed on a copy of the match.*Error: <b>boom</b>\\n +at tick \\(match.ts:${line}:`));
    author.edit("racers/match.ts", fault, "const LAPS = 11;");
    await both("#status", /of 11/);
    await press("Remove the bots");
    await both("#scores", /^(?!.*Bot)/);
  });
  await check("a player with latency and loss comes back from a dropped socket", async () => {
    await page.locator("[name=latency]").first().fill("600");
    await page.locator("[name=loss]").first().fill("5");
    await press("Drop the socket");
    await rook.locator("#link").waitFor({ state: "visible" });
    expect(await wren.locator("#link").isHidden(), "the other player is cut off too");
    await rook.locator("#link").waitFor({ state: "hidden" });
    await page.locator("[name=latency]").first().fill("0");
  });
  await check("a change of the page reloads it, with the same two players in the same match", async () => {
    author.edit("racers/client/main.ts", "`Lap ", "`Round ");
    await both("#status", /Round/);
    const now = await view.matches();
    expect(now.length === 1 && now[0].match === match && now[0].players === 2, JSON.stringify(now));
  });
  await check("only the view itself can ask for a new match", async () => {
    const { status } = await fetch(`${view.url}/restart`, { method: "POST", headers: { origin: "http://example.net" } });
    expect(status === 403, String(status));
    await press("New match");
    await eventually("a new match", async () => (await view.matches()).some((one) => one.match !== match && one.players === 2));
  });
  await check("a tick that throws a hundred times is shown with file and line, and the match plays on", async () => {
    const line = author.edit("racers/match.ts", "const LAPS = 11;", fault.replace("boom", "bang"));
    await job.says(/failed on a copy of the match.*bang/);
    // A new match starts on the version that the running one has refused.
    await press("New match");
    const place = `Error: <b>bang</b>\\n    at tick \\(match.ts:${line}:\\d+\\)`;
    await job.says(new RegExp(place));
    await shows(page, "#log", new RegExp(`${place} \\(\\d{3} times`));
    await view.picture("racers-throws");
    author.edit("racers/match.ts", fault.replace("boom", "bang"), "const LAPS = 9;");
    await both("#status", /of 9/);
  });
  await check("Ctrl-C leaves nothing behind", view.end);
}

async function boxes(scene) {
  const view = await develop(scene, "npm create rookery boxes -- --template turn-based && cd boxes && npx rookery dev --nodes 3");
  const move = async (free) => {
    const choices = [view.rook, view.wren].map((player) => player.locator("rect[tabindex]"));
    const turn = async () => choices[(await Promise.all(choices.map((lines) => lines.count()))).indexOf(free)];
    await (await eventually(`somebody chooses among ${free} lines`, turn, ARRIVE_MS)).first().click();
  };
  await scene.stage.check("a game of turns goes on when its node is killed, and the node returns", async () => {
    for (let free = 40; free > 34; free--) await move(free);
    await shows(view.page, "#nodes", /backup of 1/);
    await view.page.locator(".node", { hasText: "owner of 1" }).getByRole("button").click();
    await shows(view.page, "#nodes", /down/);
    for (let free = 34; free > 26; free--) await move(free);
    await shows(view.page, "#nodes", /^(?!.*down).*owner of 1/);
    await view.picture("boxes");
  });
  await view.end();
  view.tab.forgiveNetwork();
}

async function gems(scene) {
  const view = await develop(scene, "npm create rookery gems -- --template zone && cd gems && npx rookery dev");
  await scene.stage.check("in the world a player walks to the next zone, a bot finds gems, and the shop gives no credit", async () => {
    await view.press("Add a bot");
    await view.rook.locator("#field").click();
    await view.page.keyboard.down("ArrowRight");
    await shows(view.rook, "#status", /meadow/);
    await view.page.keyboard.up("ArrowRight");
    await shows(view.rook, "#scores", /^(?!.*Wren).*Bot 1: gem/);
    await view.wren.locator("#buy").click();
    await shows(view.wren, "#status", /A sword costs/);
    await shows(view.wren, "#gold", /20 gold/);
    await view.picture("gems");
  });
  await view.end();
}

async function commands({ stage: { check }, author }) {
  for (const game of ["racers", "boxes", "gems"]) {
    await check(`${game} passes its tests and the type checker, and builds`, async () => {
      const said = await author.run(`cd ${game} && npm test && ${TSC} && npx rookery build --server https://play.example.net`);
      const files = readdirSync(path.join(author.home, game, "dist"));
      const isBuilt =
        files.some((file) => /^main-[0-9a-f]{16}\.immutable\.js$/.test(file)) && !files.some((file) => /match|\.ts\b/.test(file));
      expect(said.includes(`${{ racers: 3, boxes: 4, gems: 8 }[game]} passed`) && isBuilt, `${said} ${files}`);
    });
  }
  await check("a test that fails, and an input of the wrong type, are found", async () => {
    const line = author.edit("boxes/match.test.ts", ").turn, second", ").turn, 99");
    expect((await author.run("cd boxes && npm test", 1)).includes(`match.test.ts:${line}:`), "the test's line is not named");
    author.edit("boxes/client/main.ts", "line: cell }", "lime: cell }");
    expect((await author.run(`cd boxes && ! ${TSC}`)).includes("'lime'"), "the client does not have the match's types");
  });
  await check("Node.js can import a schema", async () => {
    author.write("gems/schema.mjs", 'import { t } from "rookery"; console.log(t.struct({ phase: t.enum("lobby") }).create().phase);');
    expect((await author.run("cd gems && node schema.mjs")).includes("lobby"), "it has no default");
  });
  await check("`rookery/vite` gives the plugin, also in a fresh clone", async () => {
    rmSync(path.join(author.home, "racers/.rookery"), { recursive: true });
    author.write("racers/client/plugin.mjs", 'import rookery from "rookery/vite"; console.log((await rookery()).map(({ name }) => name));');
    expect((await author.run("cd racers/client && node plugin.mjs")).includes("rookery:data"), "it has no plugins");
  });
  await check("the scripts of the docs pass the check, and make the same module as Windows saves them", async () => {
    const page = "docs/guides/games/matches.md";
    const blocks = [...readFileSync(page, "utf8").matchAll(/^```ts\n(\/\/ (\S+)\n.*?)^```/gms)];
    for (const [, text, file] of blocks) author.write(`gems/docs/${file}`, text);
    const checked = () => author.run("cd gems && node_modules/.bin/rookery module check docs/match.ts");
    const clean = await checked();
    await author.run(`cd gems && ${TSC} && npm test`);
    author.write("gems/docs/match.ts", Buffer.from(`\ufeff${blocks[0][1].replaceAll("\n", "\r\n")}`, "utf16le"));
    expect((await checked()) === clean, page);
  });
}

await play("first-hour.mjs", Tab, 760, async (stage, { first: packages, second: work, out }) => {
  const author = new Author(path.join(work, "home"), await serveRegistry(packages));
  for (const part of [racers, boxes, gems, commands]) await part({ stage, author, out }).catch((error) => stage.broke(error));
  await stage.nobodyComplained();
});
