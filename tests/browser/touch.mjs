// Tests the touch controls of the templates that have steering, on a phone's screen.
// Usage: node touch.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

/** For each template: the player's table, and what the match gets while the thumbs are down and after they are lifted. */
const GAMES = {
  realtime: ["racers", '"turn":1,"gas":true', '"turn":0,"gas":false'],
  zone: ["walkers", '"heading":"east"', '{"type":"walk"}'],
  arena: ["ships", '"x":1,"y":0,"aim":0,"fire":true', '"x":0,"y":0,"aim":0,"fire":false'],
  physics: ["runners", '"x":1,"y":0,"kick":true', '"x":0,"y":0,"kick":false'],
};
const PHONE = { viewport: { width: 360, height: 640 }, isMobile: true, hasTouch: true };

/** In the page: whether the field and the text are within the screen. */
function fits({ width, height }) {
  const boxes = [...document.querySelectorAll("body > *")].map((element) => element.getBoundingClientRect());
  return innerWidth === width && boxes.every(({ right, bottom }) => right <= width && bottom <= height);
}

await play("touch.mjs", Tab, 640, async (stage, { first: binary, second: dir, out }) => {
  const shop = new Workshop(binary, dir);
  for (const [game, [table, held, lifted]] of Object.entries(GAMES)) {
    await shop.run(`rookery new ${game} --lang ts --template ${game}`);
    if (game === "physics") await shop.run("cd physics && npm ci --no-audit --no-fund --prefer-offline");
    appendFileSync(path.join(shop.dir, game, "client/main.ts"), `globalThis.own = () => synced.state.${table}.get(match.seat);\n`);
    // Inputs travel packed, so the match sends each one back.
    const logic = path.join(shop.dir, game, "match.ts");
    writeFileSync(logic, readFileSync(logic, "utf8").replace(/^ {2}message\((\w+).*/m, "$& $1.send(from, arguments[2]);"));
    const dev = shop.start(`exec rookery dev ${game} --port 0`);
    const [, url] = await dev.says(/^open (\S+)\/dev/m);
    const { page } = await stage.tab(game, PHONE);
    // The echoes are read from the socket, so they must not go as datagrams.
    await page.addInitScript(() => delete globalThis.WebTransport);
    let sent = "";
    page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (sent += payload)));
    await page.goto(url);
    await page.waitForFunction(() => globalThis.own?.(), null, { timeout: 3 * ARRIVE_MS });
    const screen = await page.context().newCDPSession(page);
    const thumbs = (type, ...xs) => {
      sent = "";
      return screen.send("Input.dispatchTouchEvent", { type, touchPoints: xs.map((x, id) => ({ x, y: 520, id })) });
    };
    const sends = (input) => eventually(() => `${input} in: ${sent.slice(-200)}`, () => sent.includes(input), ARRIVE_MS);

    await stage.check(`${game}: thumbs steer until they are lifted, or the system takes the touch`, async () => {
      const { x } = await page.evaluate(() => own());
      for (const end of ["touchEnd", "touchCancel"]) {
        await thumbs("touchStart", 70, 250);
        await thumbs("touchMove", 140, 340);
        await sends(held);
        if (end === "touchEnd") {
          await page.waitForFunction((before) => own()?.x !== before, x);
          await page.screenshot({ path: path.join(out, `touch-${game}.png`) });
        }
        await thumbs(end);
        await sends(lifted);
      }
    });
    await stage.check(`${game}: the page fits a phone either way up, and its help names no keys`, async () => {
      for (const size of [PHONE.viewport, { width: 640, height: 360 }]) {
        await page.setViewportSize(size);
        await page.waitForFunction(fits, size);
      }
      const help = await page.locator("#help").innerText();
      expect(help.startsWith("Drag"), help);
    });
    await page.close();
    await dev.interrupt();
  }
  await stage.nobodyComplained();
});
