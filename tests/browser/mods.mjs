// Tests a mod whose texts contain HTML. A player starts it from the page of the template `arena`.
// An operator then suspends it in the console.
// Usage: node mods.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync } from "node:fs";
import path from "node:path";
import { Node } from "../rig/node.mjs";
import { ConsoleTab } from "./console/tab.mjs";
import { ARRIVE_MS, expect, play } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";
const TEXTS = { title: `Flags ${MARKUP}`, author: `<b>Ana</b> \u05d0\u05e0\u05d4`, description: `${MARKUP} ${"W".repeat(400)}` };

await play("mods.mjs", ConsoleTab, 480, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  const node = await new Node("node", { binary: path.resolve(binary), dir: shop.dir, settings: { "mods.base": "arena" } }).start();
  await shop.run("rookery new arena --template arena");
  appendFileSync(path.join(shop.dir, "arena/client/main.ts"), "Object.assign(globalThis, { match, synced });\n");
  await shop.run(`cd arena && rookery deploy --ops ${node.opsUrl}`);
  const { token } = await node.ask("POST", "operators", { name: "ana", classes: ["mod"] });
  await shop.run("rookery new ctf --template arena && rm -r ctf/client");
  // The mod has no quick play, and sends what the game never does.
  shop.edit("ctf/match.ts", 'name: "ctf",', `$& ...${JSON.stringify(TEXTS)}, quickPlay: false,`);
  shop.edit("ctf/match.ts", "this.launch(ctx, seat);", "$& ctx.send(seat, null);");
  await shop.run(`cd ctf && rookery deploy --ops ${node.opsUrl} --token ${token}`);

  const player = await stage.tab("the player", { viewport: { width: 720, height: 480 } });
  const { page } = player;
  page.setDefaultTimeout(ARRIVE_MS);
  const plays = (module) =>
    page.waitForFunction((module) => globalThis.synced?.state.ships.has(match.seat) && match.module === module, module);

  await check("the page of `arena` lists a mod with its markup as text, and plays it", async () => {
    await page.goto(node.url);
    await page.getByRole("button", { name: "Mods" }).click();
    await player.shows(TEXTS.title, "#mods");
    await page.screenshot({ path: path.join(out, "mods-list.png") });
    expect((await page.locator("#mods :is(img, b)").count()) === 0, "a text has become an element");
    expect(await page.locator("#mods").evaluate((list) => list.scrollWidth <= list.clientWidth), "the list scrolls sideways");
    await page.getByRole("link", { name: TEXTS.title }).click();
    await plays("ana.ctf");
    expect(page.url().endsWith("/?mod=ana.ctf"), `the address is ${page.url()}`);
    expect((await page.getByRole("link", { name: /watch|Replay/ }).count()) === 0, "the page offers links that the server refuses");
    await page.screenshot({ path: path.join(out, "mods-played.png") });
  });

  await check("the console suspends the mod, whose player is told and goes back to the game", async () => {
    const operator = await stage.tab("the operator");
    await operator.open(`${node.opsUrl}/console/`);
    await operator.go("mods/ana");
    await operator.shows(TEXTS.title);
    await operator.act("Suspend", { Reason: MARKUP });
    await operator.shows(/suspended\s+<img/);
    await player.shows("This mod's match has ended", "#status");
    await stage.nobodyComplained();
    await page.reload();
    await player.shows("ana.ctf is suspended", "#status");
    const faults = await operator.inspect("modder", out);
    expect(faults.length === 0, faults.join("\n"));
    await page.getByRole("link", { name: "Back to the game" }).click();
    await plays("arena");
    expect(await page.getByRole("button", { name: "Mods" }).isHidden(), "the page offers an empty list");
  });
  await node.kill();
});
