// Tests the template `arena` on three nodes with a round trip of 150 ms: prediction, lag compensation, and a killed owner.
// Then runs sprites.mjs on the same nodes.
// Usage: node swarm.mjs BINARY EMPTY_DIR OUT_DIR
// With LONG set it checks 3,000 predictions and 30 shots, and then the same shots in a version without lag compensation.

import { appendFileSync } from "node:fs";
import path from "node:path";
import { Cluster } from "../rig/cluster.mjs";
import { Relay } from "../rig/relay.mjs";
import { playSprites } from "./sprites.mjs";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const ROUND_TRIP_MS = 150;
const [PREDICTIONS, SHOTS] = process.env.LONG ? [3000, 30] : [240, 5];
const TSC = path.resolve("clients/typescript/node_modules/.bin/tsc");
/** Code that exposes the page's objects to the test as globals. It is the only change to the template. */
const EXPOSE = "Object.assign(globalThis, { game, match, synced, me, shown: () => scene });\n";

/** In the page: flies in changing directions with a turning gun, until the match has confirmed `count` more predictions. */
async function roam(count) {
  const key = (type, code) => dispatchEvent(new KeyboardEvent(type, { code }));
  const [predictions, mispredictions] = [me.predictions, me.mispredictions];
  const places = new Set();
  for (let turn = 0; me.predictions - predictions < count && turn < count; turn++) {
    const codes = [["KeyD"], ["KeyS", "KeyA"], ["KeyW"], [], ["KeyA"], ["KeyD", "KeyW"], ["KeyS"]][turn % 7];
    for (const code of codes) key("keydown", code);
    dispatchEvent(new PointerEvent("pointermove", { clientX: (turn * 137) % innerWidth, clientY: (turn * 71) % innerHeight }));
    await new Promise((resolve) => setTimeout(resolve, 300));
    for (const code of codes) key("keyup", code);
    const { x, y } = synced.state.ships.get(match.seat);
    places.add(`${x} ${y}`);
  }
  return { predictions: me.predictions - predictions, mispredictions: me.mispredictions - mispredictions, places: places.size };
}

/**
 * In the page: points the mouse at the middle of a bot as it is drawn, and clicks while that bot crosses the line of fire. Returns for
 * each shot whether the match says that it hit that bot. A miss does not count if somebody else has wrecked either ship before it arrived,
 * or if a stall delayed the shot: the match keeps 500 ms of history, and a stalled page fires with an outdated aim.
 */
async function hunt([count, withinMs]) {
  // Units a second. In the round trip alone such a bot flies further than its radius of 20.
  const CROSSING = 160;
  const [FRAME_MS_MAX, ECHO_MS_MAX] = [100, 330];
  const key = (type, code) => dispatchEvent(new KeyboardEvent(type, { code }));
  const results = [];
  const before = new Map();
  let aimed;
  let fired;
  let reload = 0;
  let frames = [];
  const off = synced.on("shots", {
    add({ by, hit, angle }) {
      if (by !== match.seat || !fired) return;
      const isTimely = fired.isSteady && performance.now() - fired.atMs < ECHO_MS_MAX;
      // A corrected prediction can raise `reload` too, for an earlier shot.
      const isAimed = fired.seat && Math.cos(angle - fired.angle) > Math.cos(0.02);
      if (isAimed && (hit === fired.seat || (isTimely && synced.state.ships.get(fired.seat)?.hp > 0))) results.push(hit === fired.seat);
      fired = undefined;
    },
  });
  for (const until = performance.now() + withinMs; results.length < count && performance.now() < until; ) {
    await new Promise(requestAnimationFrame);
    const { ships } = shown();
    const own = ships.get(match.seat);
    frames = [performance.now(), ...frames.slice(0, 2)];
    const isSteady = frames[0] - frames[2] < 2 * FRAME_MS_MAX;
    const predicted = me.state.ships.get(match.seat);
    if (predicted.reload > reload) fired = { ...aimed, isSteady, atMs: frames[0] };
    reload = predicted.reload;
    if (own.hp === 0) fired = undefined;
    const others = [...ships].filter(([seat, { hp }]) => seat !== match.seat && hp > 0).map(([seat, { x, y }]) => {
      const [away, angle, last] = [Math.hypot(x - own.x, y - own.y), Math.atan2(y - own.y, x - own.x), before.get(seat)];
      before.set(seat, { x, y, time: synced.shownTime });
      const across = last && (y - last.y) * Math.cos(angle) - (x - last.x) * Math.sin(angle);
      return { seat, away, angle, crossing: last ? Math.abs((1000 * across) / (synced.shownTime - last.time)) : 0 };
    });
    const isCovered = (one) => others.some(({ seat, away, angle }) => seat !== one.seat && away < one.away + 60 && away * Math.abs(Math.sin(angle - one.angle)) < 60);
    const isStill = Math.hypot(predicted.vx, predicted.vy) < 1;
    aimed = isStill ? others.find((one) => one.away < 480 && one.crossing > CROSSING && one.crossing < 400 && !isCovered(one)) : undefined;
    // Most bots fly around the middle.
    const isAlone = !others.some(({ away }) => away < 480);
    for (const [code, isWanted] of Object.entries({ KeyD: own.x < 1000, KeyA: own.x > 1700, KeyS: own.y < 1000, KeyW: own.y > 1700 })) {
      key(isAlone && isWanted ? "keydown" : "keyup", code);
    }
    key(aimed && !fired && reload === 0 ? "keydown" : "keyup", "Space");
    if (!aimed) continue;
    const [clientX, clientY] = [innerWidth / 2 + 200 * Math.cos(aimed.angle), innerHeight / 2 + 200 * Math.sin(aimed.angle)];
    dispatchEvent(new PointerEvent("pointermove", { clientX, clientY }));
  }
  for (const code of ["KeyW", "KeyA", "KeyS", "KeyD", "Space"]) key("keyup", code);
  off();
  return results;
}

/** In the page: fires once, and says how often that shot was added to the drawing, and whether that was before the match had sent it. */
async function fireOnce() {
  const until = async (isDone) => {
    for (const endMs = performance.now() + 20000; !isDone() && performance.now() < endMs; ) await new Promise(requestAnimationFrame);
  };
  const hasOwn = ({ shots }) => [...shots.values()].some(({ by }) => by === match.seat);
  const added = [];
  let wasSent = false;
  const offs = [
    synced.onShown("shots", { add: ({ by }) => by === match.seat && added.push(wasSent ? "late" : "early") }),
    synced.on("shots", { add: ({ by }) => (wasSent ||= by === match.seat) }),
  ];
  dispatchEvent(new KeyboardEvent("keydown", { code: "Space" }));
  await until(() => added.length > 0);
  dispatchEvent(new KeyboardEvent("keyup", { code: "Space" }));
  await until(() => wasSent && !hasOwn(synced.state) && !hasOwn(shown()));
  for (const off of offs) off();
  return { added, wasSent };
}

await play("swarm.mjs", Tab, 450, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  await shop.run("rookery new swarm --template arena");
  await check("the template `arena` passes its tests and the type checker", async () => {
    const said = await shop.run(`cd swarm && rookery test && ${TSC}`);
    expect(said.includes("6 passed"), said);
  });
  appendFileSync(path.join(shop.dir, "swarm/client/main.ts"), EXPOSE);
  await shop.run("rookery build swarm");
  const pageDir = path.join(shop.dir, "swarm/dist");
  const cluster = await Cluster.startThree({ binary: path.resolve(binary), dir: shop.dir, settings: { "node.page_dir": pageDir } });
  const { nodes } = cluster;
  const [gateway, other] = nodes;
  await shop.run(`rookery module publish swarm/swarm.wasm --ops ${gateway.ops}`);

  const url = `${(await Relay.open(gateway.client, { rttMs: ROUND_TRIP_MS })).url}/`;
  const { page } = await stage.tab("Rook", { viewport: { width: 800, height: 450 }, hasTouch: true });
  const sockets = [];
  page.on("websocket", (socket) => sockets.push(socket.url()));
  await page.goto(`${url}?name=Rook`);
  await page.waitForFunction(() => globalThis.synced?.state.pilots.size > 30, null, { timeout: 3 * ARRIVE_MS });
  const id = await page.evaluate(() => match.id);
  const show = () => gateway.ask("GET", `matches/${id}`);
  // The owner is to be killed, and the player's connection is to stay as slow as it is.
  await gateway.handOver(id, other);

  await check("of about 200 entities a player is sent those nearby, and only their own ship's charges", async () => {
    const seen = await page.evaluate(() => {
      const { ships, orbs } = synced.state;
      const own = ships.get(match.seat);
      const away = [...ships.values(), ...orbs.values()].map(({ x, y }) => Math.hypot(x - own.x, y - own.y));
      const charged = [...ships].filter(([, { charges }]) => charges !== undefined).map(([seat]) => seat);
      return { count: away.length, farthest: Math.max(...away), charged, seat: match.seat };
    });
    expect(seen.count > 10 && seen.farthest <= 990 && String(seen.charged) === String(seen.seat), JSON.stringify(seen));
  });
  await check("under 0.1 % of the predictions of an undisturbed ship are wrong", async () => {
    const pingMs = await page.evaluate(() => game.ping());
    expect(pingMs >= ROUND_TRIP_MS - 2, `the round trip takes only ${pingMs} ms`);
    const { predictions, mispredictions, places } = await page.evaluate(roam, PREDICTIONS);
    console.log(`      ${mispredictions} of ${predictions}, at a round trip of ${Math.round(pingMs)} ms`);
    expect(predictions >= PREDICTIONS && places > 15 && mispredictions < predictions / 1000, `seen at ${places} places`);
  });
  await check("the player's own shot is drawn before the match has sent it, and once", async () => {
    const { added, wasSent } = await page.evaluate(fireOnce);
    expect(wasSent && String(added) === "early", JSON.stringify({ added, wasSent }));
  });
  await check("one thumb flies the ship, and the other fires", async () => {
    const touch = await page.context().newCDPSession(page);
    const thumbs = (type, ...points) => touch.send("Input.dispatchTouchEvent", { type, touchPoints: points.map(([x, y], id) => ({ x, y, id })) });
    await thumbs("touchStart", [200, 300], [600, 300]);
    await thumbs("touchMove", [260, 300], [600, 360]);
    const ship = () => page.evaluate(() => synced.state.ships.get(match.seat));
    const obeys = ({ vx, angle, isShielded }) => vx > 5 && Math.abs(angle - Math.PI / 2) < 0.01 && !isShielded;
    await eventually(async () => JSON.stringify(await ship()), async () => obeys(await ship())).finally(() => thumbs("touchEnd"));
  });
  const shoot = async () => {
    const results = await page.evaluate(hunt, [SHOTS, 2 * ARRIVE_MS + SHOTS * 4000]);
    const hits = results.filter(Boolean).length;
    console.log(`      ${hits} of ${results.length} hit`);
    expect(results.length === SHOTS, "too few bots came by");
    return hits;
  };
  await check("every shot at a crossing ship, as it is drawn, hits it", async () => {
    expect((await shoot()) === SHOTS, "some missed");
    await page.screenshot({ path: path.join(out, "swarm.png") });
  });
  await check("the game goes on when its owner is killed, with the same pilots", async () => {
    const { owner } = await eventually("the match has a backup", async () => ((shown) => shown.backup && shown)(await show()), ARRIVE_MS);
    const pilots = () => page.evaluate(() => JSON.stringify([match.id, match.seat, [...synced.state.pilots].map(([seat, { name }]) => [seat, name])]));
    const before = await pilots();
    await page.evaluate(() => {
      let lastMs = performance.now();
      globalThis.pauseMs = 0;
      synced.subscribe(() => ([pauseMs, lastMs] = [Math.max(pauseMs, performance.now() - lastMs), performance.now()]));
    });
    await page.keyboard.down("KeyD");
    await nodes.find(({ name }) => name === owner).kill();
    await eventually("another node owns the match", async () => ![owner, undefined].includes((await show().catch(() => ({}))).owner), ARRIVE_MS);
    await page.keyboard.up("KeyD");
    const { predictions, places } = await page.evaluate(roam, 90);
    expect(predictions >= 90 && places > 2, `${predictions} inputs were confirmed, at ${places} places`);
    expect((await pilots()) === before, `${before} became ${await pilots()}`);
    console.log(`      the state stood still for ${Math.round(await page.evaluate(() => pauseMs))} ms`);
  });
  if (process.env.LONG) {
    await check("without lag compensation most such shots miss", async () => {
      shop.edit("swarm/match.ts", 'ctx.asSeen("ships", seat)', "this.state.ships.get(seat)");
      await shop.run(`rookery module publish swarm/match.ts --ops ${gateway.ops} && rookery match upgrade ${id} --ops ${gateway.ops}`);
      expect((await shoot()) < SHOTS / 4, "too many hit");
    });
  }
  await check("every socket took the slow way", () => {
    expect(sockets.length > 0 && sockets.every((socket) => socket.replace("ws", "http").startsWith(url)), String(sockets));
  });
  await page.close();
  await gateway.ask("POST", `matches/${id}/end`, {});
  await cluster.start();
  await playSprites(stage, shop, cluster, pageDir);
  await stage.nobodyComplained();
  await cluster.kill();
});
