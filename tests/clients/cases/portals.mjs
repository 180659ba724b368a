// Client test cases in which a captive portal or a firewall answers instead of the node.

import assert from "node:assert/strict";
import { sleep } from "../../rig/waiting.mjs";
import { REFRESH, SOCKET } from "../rig/front.mjs";

/** @typedef {import("../rig/front.mjs").Answer} Answer */
/** @typedef {import("../rig/scene.mjs").Scene} Scene */

/** @type {(status: number) => Answer} */
const page = (status) => ({ status, headers: { "content-type": "text/html" }, body: "<!doctype html><h1>Accept our terms</h1>" });
/** @type {(status: number, value: unknown) => Answer} */
const json = (status, value) => ({ status, headers: { "content-type": "application/json" }, body: JSON.stringify(value) });
/** @type {(status: number) => Answer} */
const redirect = (status) => ({ status, headers: { location: "/portal" }, body: "" });

/** @type {Record<string, Answer>} */
const PORTALS = {
  "200 with HTML": page(200),
  "200 with JSON that is no account": json(200, { captive: true, "user-portal-url": "/portal" }),
  "200 with null": json(200, null),
  "200 with fields of other types": json(200, { player: 7, access_token: true, refresh_token: {}, credentials: "none" }),
  "302 to a page": redirect(302),
  "307 to a page": redirect(307),
  "401 with HTML": page(401),
  "401 with JSON": json(401, { code: 401, message: "Unauthorized" }),
  "403 with HTML": page(403),
  "403 with a code of its own": json(403, { code: "ACCESS_DENIED", message: "Accept our terms" }),
  "511 with HTML": page(511),
};

/**
 * Makes a captive portal answer the requests for one path, or all. Returns the function that lets them pass again.
 * @param {Scene} scene
 * @param {Answer} answer
 * @param {string} [only]
 */
function capture({ front }, answer, only) {
  let isCaptive = true;
  // The portal's page stays, since a client may still be on its way there.
  front.intercept = (path) => (path === "/portal" ? page(200) : isCaptive && (only ?? path) === path ? answer : undefined);
  return () => {
    isCaptive = false;
  };
}

/**
 * @param {import("../rig/probe.mjs").Report} answer
 * @param {string} what
 */
const assertUnreached = (answer, what) =>
  assert.match(answer.error ?? "success", /^(network|internal)$/, `${what}: ${JSON.stringify(answer)}`);

/**
 * Builds a case in which a guest returns with an expired access token, and each kind of captive portal in turn intercepts `path` once.
 * @param {string} path
 */
const passing = (path) => async (/** @type {Scene} */ scene) => {
  const { front } = scene;
  const { probe, player } = await scene.guest();
  for (const [kind, answer] of Object.entries(PORTALS)) {
    const [before, release] = [front.count(path), capture(scene, answer, path)];
    front.expireTokens();
    assert.equal(await probe.do("resume"), true, `the store has an account before ${kind}`);
    await probe.until(`${kind} is met`, () => front.count(path) > before);
    release();
    assert.equal(await probe.online(), player, kind);
  }
  await scene.assertKept(probe, player);
};

/**
 * Builds a case in which a captive portal intercepts `path` for some seconds. The client must back off, and then recover.
 * @param {string} path
 */
const lasting = (path) => async (/** @type {Scene} */ scene) => {
  const { front } = scene;
  const { probe, player } = await scene.guest();
  const release = capture(scene, page(200), path);
  front.expireTokens();
  await probe.do("resume");
  await probe.until("the portal is met", () => front.count(path) > (path === SOCKET ? 1 : 0));
  await sleep(3000);
  assert.ok(front.count(path) <= 8, `${front.count(path)} attempts in 3 s`);
  release();
  assert.equal(await probe.online(), player);
};

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "no portal passes for a new account"(scene) {
    const probe = await scene.probe();
    for (const [kind, answer] of Object.entries(PORTALS)) {
      capture(scene, answer);
      for (const order of ["guest", "register", "login"]) assertUnreached(await probe.ask(order, scene.login), `${order} behind ${kind}`);
      assert.equal(await probe.do("resume"), false, `${kind} has left an account`);
    }
  },

  async "account calls fail behind a portal, and the stored account stays"(scene) {
    const { login, front } = scene;
    const { probe, player } = await scene.guest();
    const fields = { ...login, current: login.password, code: "a code" };
    for (const [kind, answer] of Object.entries(PORTALS)) {
      const [before, release] = [front.seen.length, capture(scene, answer)];
      for (const order of ["credentials", "changePassword", "removePassword", "resetPassword", "register", "login"])
        assertUnreached(await probe.ask(order, fields), `${order} behind ${kind}`);
      assert.ok(front.seen.length - before <= 24, `${front.seen.length - before} requests behind ${kind}`);
      release();
      await scene.assertKept(probe, player);
    }
  },

  "a portal that answers a refresh costs no account": passing(REFRESH),
  "a portal that answers the handshake costs no account": passing(SOCKET),
  "refreshes back off behind a portal": lasting(REFRESH),
  "sockets back off behind a portal": lasting(SOCKET),
};
