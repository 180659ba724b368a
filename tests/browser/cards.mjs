// Tests the template `cards` in a browser, with the commands of its README.
// The page is served by a node behind nginx under a path, and then by `rookery dev --page`.
// Usage: node cards.mjs BINARY EMPTY_DIR OUT_DIR

import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { json } from "node:stream/consumers";
import { freePort } from "../rig/addresses.mjs";
import { Decoder } from "./decoder.mjs";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const ECHO = path.resolve("examples/echo/echo.wasm");
const CARD = /\b(?:[2-9JQKA]|10)[SHCD]\b/g;
const SIZE = { viewport: { width: 440, height: 520 } };
/** A free port that replaces the template's fixed one, which may be in use. */
const studioPort = await freePort();

function shows(within, selector, pattern) {
  const text = async () => (await within.locator(selector).allTextContents()).join("|");
  return eventually(async () => `${pattern} in ${selector}, which has: ${await text()}`, async () => pattern.exec(await text()), ARRIVE_MS);
}

const press = (within, name) => within.getByRole("button", { name, exact: true }).click();
const cardsIn = (within, selector) => within.locator(`${selector} [data-card]`).evaluateAll((cards) => cards.map((card) => card.dataset.card));

/** Access tokens that the test treats as expired, since the real ones last an hour. */
const expired = new Set();

/** A browser tab whose WebSocket traffic the test intercepts. */
class Visitor extends Tab {
  frames = [];
  urls = [];
  /** The token and the player of each session that was opened. */
  sessions = [];
  isStrict = false;
  #socket;

  async open(url) {
    this.page.on("request", (request) => this.urls.push(request.url()));
    // Only React's development build says this, and only that one runs StrictMode's checks.
    this.page.on("console", (line) => (this.isStrict ||= line.text().includes("React DevTools")));
    await this.page.routeWebSocket(/./, (socket) => {
      const server = socket.connectToServer();
      const decoder = new Decoder();
      let token;
      this.#socket = { socket, server };
      this.urls.push(socket.url().replace("ws", "http"));
      socket.onMessage((frame) => {
        if (typeof frame !== "string") return server.send(frame);
        const { resume, ...message } = JSON.parse(frame);
        token ??= message.token;
        // The node refuses a token that it cannot read with the same code as one that has expired.
        server.send(message.type === "session.open" && expired.has(token) ? JSON.stringify({ ...message, token: "expired" }) : frame);
      });
      server.onMessage((frame) => {
        const text = typeof frame === "string" ? frame : JSON.stringify(decoder.values(frame));
        const { type, player } = JSON.parse(text);
        if (type === "session.opened") this.sessions.push({ token, player });
        this.frames.push(text);
        socket.send(frame);
      });
    });
    await this.page.goto(url);
    return this;
  }

  async drop() {
    for (const side of Object.values(this.#socket)) await side.close({ code: 4000 });
  }

  calls(name) {
    return this.urls.filter((url) => url.endsWith(`/v1/auth/${name}`)).length;
  }
}

/** Makes one move for whoever has the turn, and waits until all pages show it. Returns false between rounds. */
async function move(players, watchers = []) {
  const pages = [...players, ...watchers];
  const looks = () => Promise.all(pages.map(async (one) => String(await one.locator(".seat > small").allTextContents())));
  const [before] = await looks();
  const turns = await Promise.all(players.map((one) => one.locator(".hand.active").count()));
  const mover = players[turns.indexOf(1)];
  if (!mover) return false;
  const fitting = mover.locator(".hand button:enabled");
  if (await fitting.count()) {
    const [card] = await cardsIn(mover, ".hand button:enabled");
    await fitting.first().dispatchEvent("click");
    if (card.startsWith("8")) await press(mover, "Name hearts");
  } else await mover.locator("button.back").dispatchEvent("click");
  await eventually("all pages show the move", async () => (await looks()).every((look) => look !== before));
  return true;
}

async function online({ stage, shop, out }) {
  const { check } = stage;
  await check("the README's commands install, test, check and build it", async () => {
    await shop.run("rookery new eights --template cards && cd eights && npm install --no-audit --no-fund --prefer-offline");
    shop.edit("eights/world.toml", ":7790", `:${studioPort}`);
    const said = await shop.run("cd eights && npm test && npm run check && npm run build -- --base /game/");
    expect(said.includes("10 passed"), said);
    const assets = readdirSync(path.join(shop.dir, "eights/dist/assets"));
    expect(assets.length > 0 && assets.every((file) => /-[0-9a-f]{16}\.immutable\.(js|css)$/.test(file)), String(assets));
  });
  const webhooks = [];
  const studio = createServer(async (request, response) => {
    webhooks.push(await json(request));
    response.setHeader("connection", "close").end();
  });
  studio.listen(studioPort, "127.0.0.1").unref();
  const { url, ops } = await shop.behindNginx("eights/dist", "--config eights/world.toml --page-fallback index.html");
  await shop.run(`rookery module publish eights/eights.wasm --ops ${ops}`);
  await check("the production build plays under nginx's path, and its script is cached for good", async () => {
    const { page } = await stage.tab("production", SIZE);
    const script = page.waitForResponse(/\.js$/);
    await page.goto(url.slice(0, -1));
    expect((await script).headers()["cache-control"].includes("immutable"), "the script is revalidated");
    await page.getByLabel("Room code").waitFor();
    await page.getByLabel("Room code").fill("AAAA-AAAA");
    await press(page, "Join");
    await shows(page, "[role=status]", /no room with this code/);
    expect(page.url() === `${url}play/AAAAAAAA`, page.url());
    await page.reload();
    await shows(page, "[role=status]", /no room with this code/);
    await page.goBack();
    await page.getByLabel("Room code").waitFor();
    await page.close();
  });
  await shop.run("cd eights && NODE_ENV=development npx vite build --base /game/");

  const visit = async (name, room = "") => (await stage.tab(name, SIZE, Visitor)).open(`${url}${room}?name=${name}`);
  const [rook, wren] = [await visit("Rook"), await visit("Wren")];
  let owl;
  let code;
  /** The tab that holds the seat of the player Rook. `rooks` lists all of Rook's tabs. */
  let seated = rook;
  const rooks = [rook];
  const players = () => [seated.page, wren.page];

  // Each tab may know the cards that were on the pile, and those that its player held. Any other card in a frame is a leak.
  const known = { pile: new Set(), rook: new Set(), wren: new Set() };
  let searched = 0;
  async function searchFrames() {
    const [top, ofRook, ofWren] = await Promise.all([cardsIn(owl.page, ".pile"), ...players().map((page) => cardsIn(page, ".hand"))]);
    expect(top.length === 1 && !ofRook.some((card) => ofWren.includes(card)), `pile ${top}, hands ${ofRook} and ${ofWren}`);
    for (const [name, cards] of Object.entries({ pile: top, rook: ofRook, wren: ofWren })) for (const card of cards) known[name].add(card);
    for (const [tab, own] of [...rooks.map((tab) => [tab, known.rook]), [wren, known.wren], [owl, new Set()]]) {
      for (const frame of tab.frames.splice(0)) {
        // Tokens are random text.
        const cards = frame.replace(/"resume_token":"[^"]*"/, "").match(CARD) ?? [];
        const leaked = cards.filter((card) => !own.has(card) && !known.pile.has(card));
        expect(leaked.length === 0, `${tab.name} was sent ${leaked} in ${frame}`);
        searched += cards.length;
      }
    }
  }
  async function deal(button) {
    await press(seated.page, button);
    for (const page of [...players(), owl.page]) await shows(page, ".seat > small", /ready/);
    if (known.pile.size > 0) await searchFrames();
    for (const cards of Object.values(known)) cards.clear();
    await press(wren.page, button);
    for (const page of [...players(), owl.page]) await shows(page, ".seat > small", /5 cards.*5 cards/);
    await searchFrames();
  }
  async function moves(count) {
    for (let made = 0; made < count && (await move(players(), [owl.page])); made++) await searchFrames();
  }

  await check("under StrictMode one player opens a room, one joins by its code, and one watches", async () => {
    await press(rook.page, "Open a private room");
    [code] = await shows(rook.page, ".code", /^\w{8}$/);
    await wren.page.getByLabel("Room code").fill(` ${code.toLowerCase().replace(/..../, "$&-")}`);
    await press(wren.page, "Join");
    owl = await visit("Owl", `watch/${code}`);
    await shows(owl.page, ".seat strong", /Rook.*Wren/);
    await shows(wren.page, "footer", /1 watching/);
    const { matches } = await (await fetch(`http://${ops}/v1/matches`)).json();
    expect(matches.length === 1, JSON.stringify(matches));
    expect([rook, wren, owl].every((tab) => tab.isStrict && tab.calls("guest") === 1), "no development build, or a second account");
  });
  await check("cards are dealt, and everybody sees the turn's time run", async () => {
    await deal("Ready");
    await Promise.all([...players(), owl.page].map((page) => shows(page, "[role=timer]", /^1\d s/)));
    await moves(2);
  });
  await check("two tabs of one player keep the account and the hand across a renewal of tokens", async () => {
    const [{ token, player }] = rook.sessions;
    const hand = String(await cardsIn(rook.page, ".hand"));
    const hasHand = (tab) => eventually(`${tab.name} has the hand`, async () => String(await cardsIn(tab.page, ".hand")) === hand);
    expired.add(token);
    // With a server on this machine the client tells tabs apart by a lock. Without that lock they are one player, as they are online.
    await rook.page.context().addInitScript(() => {
      const request = navigator.locks.request.bind(navigator.locks);
      navigator.locks.request = (name, ...rest) => request(name.includes(" slot ") ? crypto.randomUUID() : name, ...rest);
    });
    const second = await stage.take("Rook's second tab", await rook.page.context().newPage(), Visitor).open(rook.page.url());
    rooks.push(second);
    await hasHand(second);
    await shows(rook.page, "[role=status]", /another tab/);
    expect(second.calls("refresh") === 1, `${second.calls("refresh")} renewals`);
    // The first tab still holds the tokens that the second has used up.
    await rook.drop();
    await eventually("the first tab is back", () => rook.sessions.length === 2, ARRIVE_MS);
    await press(rook.page, "Play here");
    await hasHand(rook);
    await moves(2);
    await second.page.reload();
    await shows(rook.page, "[role=status]", /another tab/);
    await second.page.locator(".hand [data-card]").first().waitFor();
    seated = second;
    const sessions = rooks.flatMap((tab) => tab.sessions);
    expect(sessions.every((one) => one.player === player) && rook.calls("guest") + second.calls("guest") === 1, JSON.stringify(sessions));
    await picture(stage, [second, wren, owl], path.join(out, "cards.png"));
  });
  await check("a round is played to its end and a rematch begins, and no frame has held another's card", async () => {
    await moves(Infinity);
    for (const page of [...players(), owl.page]) await shows(page, "[role=status]", /^(Rook|Wren) wins!/);
    await deal("Rematch");
    await moves(2);
    await shows(owl.page, ".seat > small", /1 won/);
    expect(searched > 50, `only ${searched} cards were found in frames`);
    console.log(`      ${searched} cards in frames, each of the pile or of the receiver's own hand`);
  });
  await check("rounds change the ratings and the boards, pay gold for the shop, and send a webhook each", async () => {
    await wren.page.getByRole("link", { name: "Leave" }).click();
    await shows(seated.page, "[role=status]", /^Rook wins!/);
    await eventually(() => `two webhooks: ${JSON.stringify(webhooks)}`, () => webhooks.length === 2, ARRIVE_MS);
    expect(webhooks.every(({ type }) => type === "round.won") && webhooks[1].data.winner === rook.sessions[0].player, JSON.stringify(webhooks));
    const [rating] = await shows(seated.page, "[title=Rating]", /^10\d\d$/);
    await seated.page.getByRole("link", { name: "Leave" }).click();
    await shows(seated.page, "[aria-label=Rating] li", new RegExp(`^1 Rook ${rating}\\|2 Wren ${2000 - rating}$`));
    const [, wins] = await shows(seated.page, "[aria-label^=Wins] .own", /Rook (\d)/);
    await press(seated.page, "night");
    await shows(seated.page, "[role=alert]", /^Not enough gold/);
    await press(seated.page, "blue");
    await shows(seated.page, "[aria-label=Shop] h2", new RegExp(`^Shop ${10 * wins - 10} gold`));
    await seated.page.screenshot({ path: path.join(out, "cards-lobby.png"), fullPage: true });
  });
  await check("a player changes their name, and anybody can read the best players", async () => {
    wren.page.once("dialog", (dialog) => dialog.accept("Jenny"));
    await press(wren.page, "Rename");
    await shows(wren.page, "[aria-label=Rating] .own", /Jenny/);
    await wren.page.reload();
    await shows(wren.page, ".panel p", /You play as Jenny/);
    const best = await (await fetch(`${url}v1/reads/best`)).json();
    expect(String(best.map(({ name }) => name)) === "Rook,Jenny", JSON.stringify(best));
  });
  await check("the lobby's list shows a table that opens, and leads to it", async () => {
    await shows(wren.page, "[aria-label=Tables]", /Nobody is playing/);
    await seated.page.getByRole("link", { name: "Quick game" }).click();
    await shows(wren.page, "[aria-label=Tables] li", /^Rook 1\/4 Join$/);
    await wren.page.screenshot({ path: path.join(out, "cards-tables.png"), fullPage: true });
    await wren.page.getByRole("link", { name: "Join" }).click();
    await shows(seated.page, ".seat strong", /Rook.*Jenny/);
    for (const page of players()) await page.getByRole("link", { name: "Leave" }).click();
  });
  await check("the queue seats both for a ranked game, with their ratings and the back that was bought", async () => {
    for (const page of players()) await page.getByRole("link", { name: "Ranked game" }).click();
    for (const page of players()) await press(page, "Ready");
    await wren.page.locator(".seat", { hasText: "Rook" }).locator(".back.blue").first().waitFor();
    await shows(wren.page, "[title=Rating]", /^(10\d\d\|9\d\d|9\d\d\|10\d\d)$/);
  });
  studio.close();
  await check("every request and socket went through nginx's path", async () => {
    const astray = [...rooks, wren, owl].flatMap((tab) => tab.urls).filter((one) => !one.startsWith(url));
    expect(astray.length === 0, String(astray));
  });
  for (const tab of [...rooks, wren, owl]) await tab?.page.close();

  await check("the page of `rookery build` finds its node under the path too", async () => {
    await shop.run("rookery new boxes --lang ts --template turn-based && rookery build boxes && rm -r eights/dist && ln -s ../boxes/dist eights/dist");
    await shop.run(`rookery module publish boxes/boxes.wasm --ops ${ops}`);
    const { page } = await stage.tab("boxes");
    await page.goto(url);
    await shows(page, "#status", /Waiting for a second player/);
    await page.close();
  });
}

/** Saves screenshots of the tabs side by side in one image file. */
async function picture(stage, tabs, file) {
  const { width, height } = SIZE.viewport;
  const { page } = await stage.tab("picture", { viewport: { width: tabs.length * (width + 4) - 4, height } });
  const shots = await Promise.all(tabs.map((tab) => tab.page.screenshot({ animations: "disabled" })));
  const images = shots.map((shot) => `<img src="data:image/png;base64,${shot.toString("base64")}">`);
  await page.setContent(`<body style="display: flex; gap: 4px; margin: 0; background: #0b2a24">${images.join("")}`);
  await page.screenshot({ path: file });
  await page.close();
}

async function developing({ stage, shop, out }) {
  const { check } = stage;
  const job = shop.start(`cd eights && npm run dev -- . ../ticks.ts '${ECHO}' --port 0`);
  const [, client, ops, url] = await job.says(/client=(\S+) .* ops=(\S+)\nopen (\S+)/);
  const { page } = await stage.tab("the view", { colorScheme: "dark", viewport: { width: 1280, height: 860 } });
  await page.goto(url);
  const frames = ["Rook", "Wren"].map((name) => page.frameLocator(`[title=${name}]`));
  const cards = ["Rook", "Wren"].map((name) => page.locator(".player", { has: page.locator(`[title=${name}]`) }));
  const inFrame = (index, run) => frames[index].locator("body").evaluate(run);

  await check("`rookery dev` runs several modules, and prints short digests", async () => {
    for (const name of ["eights", "ticks", "echo"]) await job.says(new RegExp(`^${name} \\S+ [0-9a-f]{12} is live`, "m"));
    await shows(page, ".module h2", /^eights\|ticks\|echo$/);
  });
  await check("Vite's page is two players in the view, each with a storage of its own", async () => {
    for (const frame of frames) await frame.getByRole("link", { name: "Quick game" }).click({ timeout: ARRIVE_MS });
    for (const frame of frames) await press(frame, "Ready");
    await shows(frames[0], ".seat > small", /5 cards.*5 cards/);
    await shows(frames[1], ".seat strong", /Wren you/);
    await inFrame(0, () => (localStorage.level = "7"));
    await inFrame(1, () => sessionStorage.clear());
    const levels = await Promise.all([0, 1].map((index) => inFrame(index, () => ({ ...localStorage }).level)));
    expect(levels[0] === "7" && levels[1] === undefined, String(levels));
  });
  await check("the view shows each player's state and bytes a second", async () => {
    for (const [index, frame] of frames.entries()) {
      const hand = await cardsIn(frame, ".hand");
      const [, shown] = await shows(cards[index], ".value summary", /"hand":(\[".*?\])/);
      expect(String(JSON.parse(shown).sort()) === String(hand.sort()), `${shown} for ${hand}`);
      // Nothing is sent while a player thinks.
      await eventually("the view shows traffic", async () => {
        await inFrame(index, async () => (await import("/src/game.ts")).game.ping());
        return /↓ [1-9][\d.]* k?B\/s/.test(await cards[index].locator(".traffic").textContent());
      });
    }
  });
  await check("the view shows the time of a tick against its period", async () => {
    await inFrame(0, async () => void (await (await import("/src/game.ts")).game.quick("ticks")));
    await shows(page.locator(".module", { hasText: "ticks a second" }), "output", /^[\d.]+ of 50 ms\|[\d.]+ of \d+ ms$/);
    await move(frames);
    await page.screenshot({ path: path.join(out, "dev-page.png") });
  });
  await check("the view shows the synced state as the server and as a seat sees it, and the rows of each table", async () => {
    await shows(page, "#synced pre", /(?:"hand":\["[^]*){2}/);
    await shows(page, "#synced td", /\|players\|2\|[1-9]/);
    await page.locator("#synced [name=seat]").selectOption("2");
    await shows(page, "#synced pre", /players\/1 .*"hand":\[\].*\nplayers\/2 .*"hand":\["/);
  });
  await check("latency and loss hold back one player's frames, and not the other's", async () => {
    const ping = (index) => inFrame(index, async () => (await import("/src/game.ts")).game.ping());
    await cards[0].locator("[name=latency]").fill("1000");
    const [slow, quick] = await Promise.all([ping(0), ping(1)]);
    expect(slow >= 990 && quick < slow, `${slow} and ${quick} ms`);
    await cards[0].locator("[name=latency]").fill("0");
    await cards[0].locator("[name=loss]").fill("30");
    await eventually("a frame is lost and sent again", async () => (await ping(0)) >= 200);
    await cards[0].locator("[name=loss]").fill("0");
  });
  await check("a change of the rules and one of the page arrive in the running match", async () => {
    const hand = String(await cardsIn(frames[0], ".hand"));
    await inFrame(0, () => (window.wasHere = true));
    shop.edit("eights/src/Table.tsx", "} won", "} victories");
    await shows(frames[0], ".seat > small", /victories/);
    expect(await inFrame(0, () => window.wasHere), "the page was loaded again");
    expect(String(await cardsIn(frames[0], ".hand")) === hand, "the hand has changed");
    shop.edit("eights/match.ts", "TURN_SECONDS = 20", "TURN_SECONDS = 90");
    await job.says(/^eights .* is live; 1 matches upgraded/m);
    await move(frames);
    await shows(cards[1], ".value summary", /"seconds":90/);
    const { matches } = await (await fetch(`http://${ops}/v1/matches?module=eights`)).json();
    expect(matches.length === 1 && matches[0].players === 2, JSON.stringify(matches));
  });
  await check("the webhook of a round is printed", async () => {
    await frames[1].getByRole("link", { name: "Leave" }).click();
    await job.says(/^webhook .*"round.won"/m);
  });
  for (const [whose, at] of [["view", url], ["node", `http://${client}/dev`]]) {
    await check(`the ${whose}'s playground makes a match of the module that is chosen, and seats a player`, async () => {
      const panel = page.locator("#playground");
      if (at === url) await panel.locator("summary").click();
      else await page.goto(at);
      await panel.getByLabel("Module").selectOption("ticks");
      await press(panel, "New match");
      const id = await eventually("a match", () => page.locator("body").getAttribute("data-match"));
      const { module } = await (await fetch(`http://${ops}/v1/matches/${id}`)).json();
      expect(module === "ticks", module);
      await press(panel, "Add a player");
      await shows(panel, ".feed li", /joined seat 1/);
      await page.screenshot({ path: path.join(out, `dev-playground-${whose}.png`), fullPage: true });
    });
  }
  await page.close();
  await check("Ctrl-C ends Vite and the node", async () => {
    await job.interrupt();
    expect(!(await fetch(`http://${ops}/healthz`).catch(() => false)), "the node still answers");
  });
}

await play("cards.mjs", Tab, 800, async (stage, { first: binary, second: dir, out }) => {
  const shop = new Workshop(binary, dir);
  const ticks = 'export default class { static manifest = { name: "ticks", tickHz: 20 }; tick() { for (let i = 0; i < 2e4; i++); } }';
  await shop.run(`echo '${ticks}' > ticks.ts`);
  for (const part of [online, developing]) {
    await part({ stage, shop, out }).catch((error) => stage.broke(error));
    await shop.end();
  }
  await stage.nobodyComplained();
});
