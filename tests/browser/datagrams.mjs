// Tests the template `arena` over WebTransport on three nodes: packet loss, blocked UDP, a killed owner, a drain and a restart.
// Then tests the loss slider of `rookery dev`.
// Usage: node datagrams.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync } from "node:fs";
import path from "node:path";
import { Cluster } from "../rig/cluster.mjs";
import { DatagramRelay } from "../rig/relay.mjs";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

/** Code that exposes the page's objects to the test as globals. It is the only change to the template. */
const EXPOSE = "Object.assign(globalThis, { game, match, synced, me });\n";
const BACK_WITHIN_MS = 1500;

/** In the page: notes the longest time between two frames, and each change of the link and the transport. */
function watch() {
  let lastMs = performance.now();
  globalThis.seen = { pauseMs: 0, changes: [] };
  synced.subscribe(() => {
    seen.pauseMs = Math.max(seen.pauseMs, performance.now() - lastMs);
    lastMs = performance.now();
  });
  for (const event of ["link", "transport"]) game.on(event, (what) => seen.changes.push(what));
}

/** Waits until the match has confirmed `inputs` more inputs, and returns the page's observations since the last call. */
async function playsOn(page, inputs = 60) {
  const before = await page.evaluate(() => me.predictions);
  await page.waitForFunction((count) => me.predictions >= count, before + inputs, { timeout: 3 * ARRIVE_MS });
  return page.evaluate(() => {
    const before = seen;
    seen = { pauseMs: 0, changes: [] };
    return before;
  });
}

const uses = (page, transport) =>
  page.waitForFunction((wanted) => globalThis.game?.transport === wanted, transport, { timeout: 3 * ARRIVE_MS });

async function metric(node, sample) {
  const lines = (await node.metrics()).split("\n");
  return Number(lines.find((line) => line.startsWith(`${sample} `))?.slice(sample.length));
}

await play("datagrams.mjs", Tab, 300, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  await shop.run("rookery new swarm --template arena");
  appendFileSync(path.join(shop.dir, "swarm/client/main.ts"), EXPOSE);
  await shop.run("rookery build swarm");
  const udp = { loss: 0 };
  const settings = { "node.page_dir": path.join(shop.dir, "swarm/dist") };
  const cluster = await Cluster.ofThree({ binary: path.resolve(binary), dir: shop.dir, settings });
  const { nodes } = cluster;
  for (const node of nodes) {
    // The node takes datagrams on the UDP port with the number of its operators' TCP port.
    const relay = await DatagramRelay.open(node.ops, () => ({ link: udp }));
    node.settings = { "listen.datagrams": node.ops, "advertise.datagrams": relay.address };
  }
  await cluster.start();
  await shop.run(`rookery module publish swarm/swarm.wasm --ops ${nodes[0].ops}`);
  const { page } = await stage.tab("Rook", { viewport: { width: 400, height: 300 } });
  await page.goto(`http://${nodes[0].client}/?name=Rook`);
  await page.waitForFunction(() => globalThis.synced?.state.pilots.size > 30, null, { timeout: 3 * ARRIVE_MS });
  const seat = () => page.evaluate(() => `${match.id} ${match.seat}`);
  const [first, id] = [await seat(), await page.evaluate(() => match.id)];
  const nodeNamed = (wanted) => nodes.find(({ name }) => name === wanted);
  const ownNode = async () => nodeNamed(await page.evaluate(() => game.node));
  const shown = async () => (await ownNode()).ask("GET", `matches/${id}`);
  const followsOwner = () =>
    eventually("the page is on the owner", async () => (await shown()).owner === (await ownNode()).name, 9 * ARRIVE_MS);
  await page.evaluate(watch);

  await check("the template `arena` plays over datagrams, on the owner of its match", async () => {
    await followsOwner();
    await uses(page, "datagrams");
    await playsOn(page);
    const node = await ownNode();
    expect((await metric(node, 'rookery_sessions_by_transport{transport="datagrams"}')) === 1, "the node does not count it");
    for (const direction of ["in", "out"]) {
      await eventually(
        `datagrams go ${direction}`,
        async () => (await metric(node, `rookery_datagrams_total{direction="${direction}"}`)) > 30,
      );
    }
  });
  await stage.nobodyComplained();
  await check("it plays on while a tenth of the packets is lost", async () => {
    udp.loss = 0.1;
    const { pauseMs, changes } = await playsOn(page, 150);
    console.log(`      the state stood still for ${Math.round(pauseMs)} ms at most`);
    expect(!changes.includes("retrying"), String(changes));
    expect((await metric(await ownNode(), 'rookery_datagrams_lost_total{direction="in"}')) > 0, "the node has seen no loss");
    udp.loss = 0;
  });
  await check("when UDP is blocked it plays on within 1.5 s, on the same socket", async () => {
    await uses(page, "datagrams");
    await playsOn(page, 10);
    udp.loss = 1;
    await uses(page, "websocket");
    const { pauseMs, changes } = await playsOn(page);
    console.log(`      the state stood still for ${Math.round(pauseMs)} ms`);
    expect(pauseMs < BACK_WITHIN_MS && String(changes) === "websocket", `${pauseMs} ms, ${changes}`);
  });
  await check("then its owner is killed, and it plays on in the same seat", async () => {
    const { owner } = await eventually("the match has a backup", async () => ((now) => now.backup && now)(await shown()), ARRIVE_MS);
    await nodeNamed(owner).kill();
    await page.waitForFunction((gone) => game.link === "online" && game.node !== gone, owner, { timeout: 3 * ARRIVE_MS });
    const { pauseMs, changes } = await playsOn(page);
    console.log(`      the state stood still for ${Math.round(pauseMs)} ms`);
    expect((await seat()) === first && !changes.includes("datagrams"), `${await seat()}, ${changes}`);
  });
  await check("UDP is open again, its node is drained, and it plays over the next node's datagrams", async () => {
    udp.loss = 0;
    await (await ownNode()).drain();
    await uses(page, "datagrams");
    await playsOn(page);
    expect((await seat()) === first, await seat());
  });
  await check("the last node stops, the page shows a pause, and after the start it plays over datagrams again", async () => {
    await cluster.drain();
    await page.locator("#link", { hasText: "paused" }).waitFor();
    await page.waitForEvent("requestfailed", (request) => request.url().includes("/v1/auth/"));
    await page.screenshot({ path: path.join(out, "paused.png") });
    await cluster.start();
    await page.locator("#link").waitFor({ state: "hidden" });
    await uses(page, "datagrams");
    await playsOn(page);
    expect((await seat()) === first, await seat());
    expect((await page.evaluate(() => game.current())).seats[0].match === id, "`current` lacks the seat");
  });
  await page.close();
  await cluster.kill();

  await check("the loss slider of `rookery dev` drops datagrams, and the game goes on", async () => {
    const [, ops, url] = await shop.start("cd swarm && exec rookery dev --port 0").says(/ops=(\S+)\n(?:.*\n)*?open (\S+)/);
    const view = await stage.tab("the view", { viewport: { width: 900, height: 600 } });
    await view.page.goto(url);
    const card = view.page.locator("main section", { has: view.page.locator("iframe") }).first();
    const frame = await (await card.locator("iframe").elementHandle()).contentFrame();
    await uses(frame, "datagrams");
    await frame.evaluate(watch);
    const node = { metrics: async () => (await fetch(`http://${ops}/metrics`)).text() };
    const lost = () => metric(node, 'rookery_datagrams_lost_total{direction="in"}');
    const before = await lost();
    await card.locator("[name=loss]").fill("20");
    await eventually("the node misses datagrams", async () => (await lost()) > before + 10, 3 * ARRIVE_MS);
    await playsOn(frame, 30);
    await card.locator(".traffic", { hasText: "datagrams" }).waitFor();
    await card.locator(".published", { hasText: "pilots" }).waitFor({ state: "attached" });
    await view.page.screenshot({ path: path.join(out, "datagrams.png") });
    expect(view.complaints.length === 0, view.complaints.join("\n"));
  });
  await shop.end();
});
