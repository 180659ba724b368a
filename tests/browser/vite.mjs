// Tests a game whose client/ is a Vite project, set up as docs/reference/bundlers.md says.
// It uses the packages of the template `cards`. VITE_VERSIONS="5 6 7" also tries those versions of Vite.
// Usage: node vite.mjs BINARY EMPTY_DIR OUT_DIR

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { freePort } from "../rig/addresses.mjs";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const ofCards = (file) => readFileSync(`wasm-sdk/typescript/templates/cards/${file}`);

const FILES = {
  "match.ts": `import { data, State } from "./shared/state.ts";
    export default class Game {
      static manifest = { name: "game" };
      static schema = State;
      state = State.create({ data });
    }`,
  "shared/state.ts": `import { t } from "rookery";
    import level, { width } from "../levels/first one.tmj" with { type: "json" };
    import rules from "./rules.json" with { type: "json" };
    import rulesText from "./rules.json" with { type: "text" };
    import words from "./words.csv" with {
      type: "text",
    };
    import raw from "./words.csv?raw";
    import { model } from "./models.ts";
    export const State = t.struct({ data: t.text() });
    export const data = JSON.stringify([level, width, rules, rulesText, words, raw, [...model], 'import a from "./a" with { type: "text" }'.length]);`,
  "shared/models.ts": 'export { default as model } from "./model.bin" with { type: "bytes" };',
  "levels/first one.tmj": '\ufeff{"width": 3}',
  "levels/sound.bin": "abc",
  "shared/rules.json": "[1]",
  "shared/words.csv": Buffer.from("\ufeffä;b\r\n", "utf16le"),
  "shared/model.bin": Buffer.from([0, 200, 255]),
  "client/package.json": ofCards("package.json"),
  "client/package-lock.json": ofCards("package-lock.json"),
  "client/tsconfig.json": JSON.stringify({
    extends: "../.rookery/tsconfig.json",
    compilerOptions: { lib: ["es2023", "dom"], types: ["vite/client"], skipLibCheck: true, erasableSyntaxOnly: true, noUnusedLocals: true },
    include: ["src", "vite.config.ts"],
  }),
  "client/index.html": '<!doctype html><link rel="icon" href="data:,"><script type="module" src="/src/main.ts"></script>',
  "client/src/main.ts": `import { Rookery } from "@rookery/client";
    import "@rookery/client/watch";
    import { useMatch } from "@rookery/client/react";
    import { sync } from "@rookery/client/state";
    import { name, server, type Types } from "rookery/game";
    import { data, State } from "../../shared/state.ts";
    const game = new Rookery(server);
    game.guest().then(async () => {
      const { state } = await sync(await game.quick<Types>(name), State);
      const late = await import("../../levels/sound.bin", { with: { type: "bytes" } });
      document.body.textContent = ["page", data, late.default.length, typeof useMatch, "match", state.data].join(" ");
    });`,
};
const CONFIG = `
  import { defineConfig } from "vite";
  import rookery from "../.rookery/vite.mjs";
  export default defineConfig({ plugins: [rookery()] });
`;
const DATA = JSON.stringify([{ width: 3 }, 3, [1], "[1]", "ä;b\n", "ä;b\n", [0, 200, 255], 41]);
const PLAYING = `page ${DATA} 3 function match ${DATA}`;
const VITE = "cd game/client && exec node_modules/.bin/vite";

function shows(within, wanted) {
  const text = () => within.locator("body").textContent();
  return eventually(async () => `${wanted} in: ${await text()}`, async () => (await text()).includes(wanted), 3 * ARRIVE_MS);
}

await play("vite.mjs", Tab, 700, async (stage, { first: binary, second: dir }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  const at = (file) => path.join(shop.dir, "game", file);
  const write = (file, bytes) => {
    mkdirSync(path.dirname(at(file)), { recursive: true });
    writeFileSync(at(file), bytes);
  };
  const serve = async (words) => {
    const job = shop.start(`${VITE} ${words} --port ${await freePort()}`);
    return { job, url: (await job.says(/Local: +(\S+)/))[1] };
  };
  for (const [file, bytes] of Object.entries(FILES)) write(file, bytes);
  await check("`rookery build` leaves the page to Vite, and says so", async () => {
    const said = await shop.run("rookery build game --no-compile");
    expect(said.includes("the page is left to Vite") && !said.includes("has the page") && !existsSync(at("dist")), said);
  });

  await shop.run("cd game/client && npm ci --no-audit --no-fund --prefer-offline");
  const [, view] = await shop.start("exec rookery dev game --port 0").says(/^open (\S+)/m);
  const { page } = await stage.tab("the author");
  const frames = ["Rook", "Wren"].map((name) => page.frameLocator(`[title=${name}]`));
  await page.goto(view);
  await check("the view says how to get the page into it", () => shows(frames[0], "add the plugin"));
  write("client/vite.config.ts", CONFIG);
  await check("the page and its configuration pass the type checker", () => shop.run("cd game/client && node_modules/.bin/tsc"));

  for (const version of ["", ...(process.env.VITE_VERSIONS?.split(" ") ?? [])]) {
    const vite = `Vite ${version}`.trim();
    if (version) await shop.run(`cd game/client && npm install --no-audit --no-fund --legacy-peer-deps vite@${version}`);
    const dev = await serve("dev --base /play/");
    await check(`${vite}: the view finds the page, whose data files are those of the match`, async () => {
      if (version) await page.goto(view);
      for (const frame of frames) await shows(frame, PLAYING);
      expect(!/error|warn|fail/i.test(dev.job.output), dev.job.output);
    });
    await check(`${vite}: the view leads to the timeline, in which the page plays the recording`, async () => {
      await page.goto(await page.getByRole("link", { name: "Timeline" }).evaluate(({ href }) => href));
      await shows(page.frameLocator("iframe"), PLAYING);
    });
    await check(`${vite}: the page plays outside the view too, and follows a saved file`, async () => {
      await page.goto(dev.url);
      await shows(page, PLAYING);
      write("levels/sound.bin", "abcd");
      await shows(page, "4 function");
    });
    await check(`${vite}: the match's code is not served`, async () => {
      const { status } = await fetch(`${dev.url}@fs${at("match.ts")}`);
      expect(status === 403, String(status));
    });
    await page.goto("about:blank");
    await dev.job.interrupt();
    write("levels/sound.bin", FILES["levels/sound.bin"]);
    await check(`${vite}: the built page connects to where it is served`, async () => {
      await shop.run(`${VITE} build`);
      const { job, url } = await serve("preview");
      const [socket] = await Promise.all([page.waitForEvent("websocket"), page.goto(url)]);
      expect(new URL(socket.url()).host === new URL(url).host, socket.url());
      await shows(page, PLAYING);
      await page.goto("about:blank");
      await job.interrupt();
    });
    await check(`${vite}: a build for a deploy refuses the match's code`, async () => {
      write("client/src/main.ts", 'import Game from "../../match.ts"; console.log(Game);');
      const job = shop.start(`export ROOKERY_SERVER_SCRIPT="$(realpath game/match.ts)" && ${VITE} build`);
      expect((await job.ended) !== 0 && job.output.includes("the server's code"), job.output);
      write("client/src/main.ts", FILES["client/src/main.ts"]);
    });
  }
  await stage.nobodyComplained();
  await shop.end();
});
