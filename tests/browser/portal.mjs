// Tests the template `realtime` on a mock game portal: in a frame from another origin, below a path, with and without storage, and
// with a Content Security Policy that allows only the node.
// It signs in with the code blocks of docs/guides/games/platforms.md, and mocks of the platforms' SDKs.
// Usage: node portal.mjs BINARY EMPTY_DIR OUT_DIR

import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import path from "node:path";
import { ARRIVE_MS, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const GUIDE = readFileSync(new URL("../../docs/guides/games/platforms.md", import.meta.url), "utf8");
const MADE = JSON.parse(readFileSync(new URL("../keys/platforms.json", import.meta.url), "utf8"));
/** @type {Record<string, string>} */
const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css" };

/**
 * The guide's first block of this language below a heading.
 * @param {string} heading
 * @param {string} language
 * @returns {string}
 */
const block = (heading, language) => GUIDE.split(`\n## ${heading}\n`)[1].split(`\`\`\`${language}\n`)[1].split("```")[0];

/**
 * @param {string} bot
 * @returns {string}
 */
function initData(bot) {
  const fields = { auth_date: String(Math.floor(Date.now() / 1000)), user: '{"id":7,"first_name":"Real","username":"zoe_t"}' };
  const key = createHmac("sha256", "WebAppData").update(bot).digest();
  const hash = createHmac("sha256", key).update(`auth_date=${fields.auth_date}\nuser=${fields.user}`).digest("hex");
  return String(new URLSearchParams({ ...fields, hash }));
}

/**
 * Serves a page that frames the files of `dist`. The frame's sandbox makes storage throw, as a browser that blocks it does. With `?stored`
 * the frame has storage, and another origin.
 * @param {string} dist
 * @param {string} node
 * @returns {Promise<string>}
 */
async function portal(dist, node) {
  const policy = `default-src 'self' 'unsafe-inline' data: http://${node} ws://${node}`;
  /** @type {import("node:http").RequestListener} */
  const serve = async (asked, answer) => {
    const { pathname, search } = new URL(asked.url ?? "", "http://portal");
    const source = search.startsWith("?stored") ? `src="${games}` : 'sandbox="allow-scripts" src="';
    const frame = `<link rel="icon" href="data:,"><iframe ${source}/html/7/index.html${search}"></iframe>`;
    if (pathname === "/") return answer.setHeader("content-type", "text/html").end(frame);
    const file = await readFile(path.join(dist, pathname.replace("/html/7/", ""))).catch(() => undefined);
    const headers = { "content-security-policy": policy, "access-control-allow-origin": "*" };
    const status = file && pathname.startsWith("/html/7/") ? 200 : 404;
    answer.writeHead(status, { ...headers, "content-type": TYPES[path.extname(pathname)] ?? "text/plain" }).end(file);
  };
  // Both origins are one site, since a private window gives no storage to another site's frame.
  const listen = async () => {
    const server = createServer(serve);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${server.address().port}`;
  };
  const games = await listen();
  return `${await listen()}/`;
}

await play("portal.mjs", Tab, 480, async (stage, { first: binary, second: dir }) => {
  const shop = new Workshop(binary, dir);
  const key = `key = ${JSON.stringify(MADE.public.pkcs1)}\n`;
  writeFileSync(path.join(shop.dir, "node.toml"), block("CrazyGames", "toml") + key + block("Telegram", "toml"));
  const listen = ["client", "peer", "ops"].map((name) => `--listen-${name} 127.0.0.1:0`).join(" ");
  const [, node, ops] = await shop.start(`exec rookery node --config node.toml ${listen}`).says(/client=(\S+) .* ops=(\S+)/);

  await shop.run("rookery new race --lang ts --template realtime");
  const [imports, crazyGames] = block("CrazyGames", "ts").split("\n\n");
  const signIn = `const way = location.search.split("-").at(-1)?.replace("?", "");
    // A long frame of an engine, which begins just after the client has asked for its lock.
    const request = navigator.locks.request.bind(navigator.locks);
    navigator.locks.request = (...asked) => {
      const answer = request(...asked);
      navigator.locks.request = request;
      for (const until = performance.now() + (way === "blocked" ? 1200 : 0); performance.now() < until; );
      return answer;
    };
    const getUser = async () => (way === "crazygames" ? { username: "RustyCake.ZU9H" } : null);
    const user = { isUserAccountAvailable: true, getUser, getUserToken: async () => "${MADE.crazygames.good}" };
    const CrazyGames = { SDK: { init: async () => {}, user } };
    const Telegram = { WebApp: { initData: "${initData(block("Telegram", "toml").split('"')[1])}" } };
    const game = new Rookery(server, { learnNodes: false });
    game.on("error", ({ code }) => code === "not_stored" || console.error(code));
    if (way === "telegram") { ${block("Telegram", "ts")} } else { ${crazyGames} }
    document.body.dataset.player = game.player + " " + game.name;
    // These visits take no seat, which would keep the player's old name.
    if (location.search.startsWith("?stored")) await new Promise(() => {});`;
  shop.edit("race/client/main.ts", "const game = await signIn();", signIn);
  shop.edit("race/client/main.ts", "import { name,", `${imports}\nimport { Rookery } from "@rookery/client";\nimport { name, server,`);
  await shop.run(`rookery build race --no-compile --server http://${node} && rookery module publish race/race.wasm --ops ${ops}`);
  const url = await portal(path.join(shop.dir, "race/dist"), node);

  const { page: first } = await stage.tab("a visitor");
  /** Opens the game with storage, and returns the player's id and name. */
  const visit = async (way, page = first) => {
    await page.goto(`${url}?stored-${way}`);
    const body = page.frameLocator("iframe").locator("body[data-player]");
    return String(await body.getAttribute("data-player", { timeout: ARRIVE_MS })).split(" ");
  };
  const [guest] = await visit("guest");
  await stage.check("a guest stays the same player through a reload that is blocked for 1.2 s, and a closed tab", async () => {
    expect((await visit("blocked"))[0] === guest, "another player after the reload");
    await first.goto("about:blank");
    const { page } = stage.take("a later tab", await first.context().newPage());
    expect((await visit("guest", page))[0] === guest, "another player in the next tab");
    await page.close();
  });
  await stage.check("a guest who logs in at CrazyGames keeps their account, and the next visitor does not get it", async () => {
    const linked = await visit("crazygames");
    expect(String(linked) === `${guest},RustyCake.ZU9H`, `${guest} has become ${linked}`);
    expect((await visit("guest"))[0] !== guest, "the next visitor has the linked account");
    expect((await visit("crazygames"))[0] === guest, "the player has not got their account back");
    // The link of the second guest was refused.
    for (const tab of stage.tabs) tab.complaints = tab.complaints.filter((line) => !line.includes("409"));
  });
  await first.close();

  for (const [way, who, name] of [
    ["guest", "a guest", /guest/i],
    ["crazygames", "a player of CrazyGames", "RustyCake.ZU9H"],
    ["telegram", "a player of Telegram", "zoe_t"],
  ]) {
    await stage.check(`${who} plays in a portal's frame without storage`, async () => {
      const { page } = await stage.tab(who);
      await page.goto(`${url}?${way}`);
      await page.frameLocator("iframe").locator("#scores").getByText(name).waitFor({ timeout: ARRIVE_MS });
      await page.close();
    });
  }
  await shop.end();
  await stage.nobodyComplained();
});
