// Tests a match's timeline with its embedded game view, for `arena` in `rookery dev` and deployed behind a proxy.
// Also tests what the embedded frame cannot access.
// Usage: node timeline.mjs BINARY EMPTY_DIR OUT_DIR
// With PICTURES set, the timelines are saved at two widths, and that of `physics` too.

import { once } from "node:events";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import path from "node:path";
import { ConsoleTab } from "./console/tab.mjs";
import { ARRIVE_MS, eventually, expect, play } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const EXPOSE = "Object.assign(globalThis, { match, synced });\n";

const soon = (what, probe) => eventually(what, probe, ARRIVE_MS);

async function ask(ops, route, body) {
  const answer = await fetch(`http://${ops}/v1/${route}`, body && { method: "POST", body: JSON.stringify(body) });
  const value = await answer.json();
  expect(answer.ok, `${route}: ${value.message}`);
  return value;
}

/**
 * Starts a proxy that serves the players' and the operators' listeners from one origin, the latter under `/ops/`. It records each
 * response.
 */
async function proxy(client, ops) {
  const answers = [];
  const server = createServer((asked, answer) => {
    const to = asked.url.startsWith("/ops/") ? ops + asked.url.slice(4) : client + asked.url;
    const onward = request(`http://${to}`, { method: asked.method, headers: asked.headers }, (got) => {
      answers.push({ url: asked.url, status: got.statusCode });
      got.pipe(answer.writeHead(got.statusCode, got.headers));
    });
    asked.pipe(onward.on("error", () => answer.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { origin: `http://127.0.0.1:${server.address().port}`, answers };
}

/** Runs in the embedded frame. Tries to access the console's storage and token and these URLs, and returns those that it could reach. */
async function reachable({ api, others, socket }) {
  const event = (target, name) => new Promise((resolve, reject) => Object.assign(target, { [name]: resolve, onerror: reject }));
  const tries = {
    "the console's storage": () => parent.sessionStorage,
    "the token": () => sessionStorage.getItem("rookery.operator").length,
    "a live match": () => event(new WebSocket(socket), "onopen"),
    ...Object.fromEntries([`${api}/matches?framed`, ...others].map((url) => [url, async () => (await fetch(url)).json()])),
  };
  // The page cannot read the answers to these, but the proxy can.
  await fetch(`${api}/matches?framed`, { method: "POST", mode: "no-cors", body: '{"module":"arena"}' }).catch(() => {});
  await event(Object.assign(new Image(), { src: `${api}/players?framed` }), "onload").catch(() => {});
  const results = await Promise.allSettled(Object.values(tries).map(async (attempt) => attempt()));
  return Object.keys(tries).filter((_, index) => results[index].status === "fulfilled");
}

await play("timeline.mjs", ConsoleTab, 800, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  const tab = await stage.tab("the author");
  const { page } = tab;
  page.setDefaultTimeout(ARRIVE_MS);
  const frame = () => page.frames()[1];
  const chosen = async () => Number(await page.getByRole("slider").inputValue());
  const picture = () => frame()?.evaluate(() => ({ at: match.time, seat: match.seat, isLoading: match.isLoading })).catch(() => {});
  const pictureIs = (wanted) =>
    soon(async () => `${JSON.stringify([wanted, await picture()])}\n${await tab.text()}`, async () => {
      const seen = await picture();
      return seen && !seen.isLoading && Object.keys(wanted).every((key) => seen[key] === wanted[key]);
    });
  const inspect = async (name) => {
    await page.locator(".step[aria-busy=false]").waitFor();
    const faults = await tab.inspect(name, out);
    expect(faults.length === 0, faults.join("\n"));
  };
  /**
   * Records a match by playing with a key held. Each callback of `turns` runs after 40 more inputs. Then ends the match and returns its
   * id.
   */
  const record = async (url, ops, ...turns) => {
    await page.goto(`${url}/?name=Rook`);
    const id = await soon("the page plays", () => page.evaluate(() => globalThis.match?.id));
    await page.keyboard.down("d");
    const inputs = async () => (await ask(ops, `timelines/${id}/outline`).catch(() => {}))?.kinds.message ?? 0;
    for (const turn of [...turns, () => page.goto("about:blank")]) {
      const wanted = (await inputs()) + 40;
      await soon("inputs are recorded", async () => (await page.waitForTimeout(500), (await inputs()) > wanted));
      await turn(id);
    }
    await page.keyboard.up("d");
    await ask(ops, `matches/${id}/end`, {});
    await soon("the match is over", async () => (await ask(ops, `matches/${id}`)).record);
    return id;
  };
  const develop = async (name, options = "") => {
    appendFileSync(path.join(shop.dir, name, "client/main.ts"), EXPOSE);
    const job = shop.start(`exec rookery dev ${name} --port 0 ${options}`);
    const [, client, ops, view] = await job.says(/client=(\S+) .* ops=(\S+)\nopen (\S+)\/dev/);
    return { job, client, ops, view };
  };
  /** Asserts that the embedded frame can reach none of `targets`. Discards the errors that the browser logs for the blocked attempts. */
  const confined = async (targets) => {
    const { length } = tab.complaints;
    const reached = await frame().evaluate(reachable, targets);
    await page.goto("about:blank");
    tab.complaints.length = length;
    expect(reached.length === 0, `the frame reaches ${reached}`);
  };

  await shop.run("rookery new arena --template arena");
  shop.edit("arena/match.ts", "  state = State.create();", '$&\n  blob = "ab".repeat(5000);');
  shop.edit("arena/match.ts", "this.state.pilots.set(seat,", 'if (name === "Nova 2") ctx.mark("<img src=x> is here");\n$&');
  const dev = await develop("arena", "--nodes 2");
  const upgrade = async (id) => {
    const { digest } = await ask(dev.ops, `matches/${id}`);
    shop.edit("arena/match.ts", "DAMAGE = 20", "DAMAGE = 25");
    await soon("the match is upgraded", async () => (await ask(dev.ops, `matches/${id}`)).digest !== digest);
  };
  const id = await record(dev.view, dev.ops, (id) => ask(dev.ops, `matches/${id}/move`, {}), upgrade);
  const search = async (query) => (await ask(dev.ops, `timelines/${id}/search?${query}`)).events;
  const input = (await search('text="x":1,&limit=5')).at(-1);
  await page.goto(`${dev.view}/dev/console#/matches/${id}/timeline?event=${input.event}`);

  await check("the project's page shows the chosen event, from a seat or as the audience", async () => {
    await pictureIs({ at: input.at_ms, seat: input.seat });
    await inspect("timeline-arena");
    await page.getByLabel("View of").selectOption("0");
    await pictureIs({ at: input.at_ms, seat: 0 });
    await page.getByLabel("View of").selectOption("");
  });

  await check("a paced input shows what the next tick syncs, and a long value is folded", async () => {
    await tab.shows(new RegExp(`synced by the next tick.*\\sships\\.${input.seat}\\.`, "s"));
    expect(!(await tab.text()).includes("ab".repeat(200)), "the value is shown whole");
    await tab.button("Show all 10,002 characters").click();
    await tab.shows("ab".repeat(5000));
    await tab.button("Fold").click();
  });

  await check("the chosen event follows the picture while it plays, and choosing one pauses it", async () => {
    await page.getByLabel("Speed").selectOption("0.25");
    await tab.button("Play").click();
    await soon("the event follows", async () => (await chosen()) > input.event + 5);
    await tab.button("Pause").click();
    await soon("both stop at one event", async () => (await search(`limit=1&at=${Math.floor((await picture()).at)}`))[0].event === (await chosen()));
    await page.keyboard.press("p");
    await tab.shows("Pause to see");
    await page.keyboard.press("Home");
    await tab.shows("Event 1: start");
    await pictureIs({ at: (await search("limit=1"))[0].at_ms });
  });

  await check("Home does not wait for the replay of the last event", async () => {
    const isLate = (url) => /\/\d{3,}$/.test(url.pathname);
    const held = [];
    await page.route(isLate, (route) => held.push(route));
    await page.keyboard.press("End");
    await soon("the last event is asked for", () => held.length);
    await page.keyboard.press("Home");
    await page.locator(".events button").nth(1).filter({ hasText: /^2\D/ }).click();
    await tab.shows("Event 2:");
    await page.unroute(isLate);
  });

  await check("the bar leads to the join, the mark, the move and the upgrade", async () => {
    const landmarks = { "1 join": "Rook joined", "1 mark": "<img src=x> is here", "1 move or take-over": "was moved", "1 upgrade": "upgraded to" };
    for (const [name, text] of Object.entries(landmarks)) {
      await tab.button(name).click();
      await tab.shows(text, ".landmarks");
    }
  });

  await check("ticks and paced inputs are skipped, and events are found by text, kind and seat", async () => {
    await page.keyboard.press("Home");
    await page.getByLabel("Skip ticks").check();
    await tab.shows(/^(?!.*\n(tick|message)\n).*\njoin\n/s, ".events");
    await page.getByLabel("Skip ticks").uncheck();
    await page.getByLabel("Kind").selectOption("join");
    await page.getByRole("searchbox").pressSequentially("rookfp");
    await tab.shows("No event passes");
    await page.getByRole("searchbox").fill("rook");
    await page.locator(".sieve").getByLabel("Seat").selectOption(String(input.seat));
    await page.locator(".events[aria-busy=false] button", { hasText: "join" }).click();
    await tab.shows(/Event \d+: join/);
  });

  await check("in `rookery dev` the frame reaches neither the console, nor a node, nor the view", () =>
    confined({ api: `http://${dev.ops}/v1`, others: ["/dev/state", `${dev.view}/dev/state`], socket: `ws://${dev.client}/v1/ws` }));
  await dev.job.interrupt();

  const listen = ["client", "peer", "ops"].map((name) => `--listen-${name} 127.0.0.1:0`).join(" ");
  const [, client, ops] = await shop.start(`ROOKERY_MATCHES__RECORD=all exec rookery node ${listen}`).says(/client=(\S+) .* ops=(\S+)/);
  await shop.run(`cd arena && rookery deploy --ops http://${ops}`);
  const deployed = await record(`http://${client}`, ops);
  const { origin, answers } = await proxy(client, ops);
  const timeline = `${origin}/ops/console/#/matches/${deployed}/timeline`;

  await check("the deployed page plays through the operators' listener alone, under a prefix", async () => {
    await page.goto(timeline);
    await page.evaluate(() => sessionStorage.setItem("rookery.operator", "a token"));
    await pictureIs({ at: (await ask(ops, `timelines/${deployed}/outline`)).end });
    const stray = answers.filter(({ url }) => !url.startsWith("/ops/"));
    expect(stray.length === 0, JSON.stringify(stray));
  });

  await check("a refused clip is explained, and the page can be loaded again", async () => {
    await page.route(/\/clip\?/, (route) => route.fulfill({ status: 409, json: { code: "match.closed", message: "it has diverged" } }));
    await page.reload();
    await tab.shows("It has diverged");
    await page.keyboard.press("Home");
    await tab.shows(/It has diverged.*Event 1: start/s);
    await page.unrouteAll();
    await tab.button("Load the page again").click();
    await pictureIs({ at: (await ask(ops, `timelines/${deployed}?limit=1`)).events[0].at_ms });
    tab.complaints = tab.complaints.filter((line) => !/status of 409|it has diverged/.test(line));
  });

  await check("whatever the frame asks for, it gets a clip of this recording", async () => {
    const read = { rookery: "timeline", type: "read", id: -1, match: id, recording: "x", seat: "1&recording=x", cursor: "/../odd&seat=1#" };
    await frame().evaluate((message) => parent.postMessage(message, "*"), read);
    const { url } = await soon("it is read", () => answers.find(({ url }) => url.includes("odd")));
    const { recording } = await ask(ops, `timelines/${deployed}/outline`);
    expect(url === `/ops/v1/timelines/${deployed}/clip?recording=${recording}&seat=0&from=0&until=0&cursor=${encodeURIComponent(read.cursor)}`, url);
  });

  await check("the frame reaches no token, no match and no API, though that needs no token and has its origin", async () => {
    await confined({ api: `${origin}/ops/v1`, others: [`http://${ops}/v1/matches`], socket: `ws://${client}/v1/ws` });
    const statuses = answers.filter(({ url }) => url.endsWith("?framed")).map(({ status }) => status);
    expect(statuses.join() === "403,403,403", `the answers were ${statuses}`);
  });

  mkdirSync(path.join(shop.dir, "plain"));
  writeFileSync(path.join(shop.dir, "plain/index.html"), '<!doctype html><link rel="icon" href="data:,"><script>localStorage.getItem("a")</script>');
  await shop.run(`rookery deploy --page plain --ops http://${ops}`);
  await check("a page that does not answer is explained, and has no origin in a tab of its own either", async () => {
    await page.goto(timeline);
    await tab.shows(/does not answer.*@rookery\/client\/watch.*Event \d+:/s);
    for (const place of ["console/page/", "console/page/index.html", "index.html"]) {
      const other = await page.context().newPage();
      await other.goto(`http://${ops}/${place}`);
      expect((await other.evaluate(() => globalThis.origin)) === "null", `${place} has the console's origin`);
      await other.close();
    }
  });

  if (process.env.PICTURES) {
    await shop.run("rookery new ball --template physics && cd ball && npm ci --no-audit --no-fund --prefer-offline");
    const { view, ops } = await develop("ball");
    const id = await record(view, ops, () => {});
    const { event, at_ms } = (await ask(ops, `timelines/${id}/search?text="x":1&limit=30`)).events.at(-1);
    await page.goto(`http://${ops}/console/#/matches/${id}/timeline?event=${event}`);
    await check("`physics` has its picture", () => pictureIs({ at: at_ms }).then(() => inspect("timeline-physics")));
  }
  await stage.nobodyComplained();
  await shop.end();
});
