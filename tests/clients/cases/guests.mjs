// Client test cases in which a guest meets other accounts, and a server that has forgotten them.

import assert from "node:assert/strict";
import { REFRESH } from "../rig/front.mjs";

/** @typedef {import("../rig/probe.mjs").Probe} Probe */

/**
 * Restarts the game with a sign-in, and returns the player.
 * @param {Probe} probe
 * @param {string} order
 * @param {object} [fields]
 */
async function start(probe, order, fields) {
  await probe.do(order, fields);
  return probe.online();
}

/**
 * @param {number} status
 * @param {object} body
 */
const json = (status, body) => ({ status, headers: { "content-type": "application/json" }, body: JSON.stringify(body) });

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "a guest and an account with a password are stored side by side, each until its logout"(scene) {
    const { probe, player: guest } = await scene.guest();
    const registered = await start(probe, "register", scene.login);
    scene.front.expireTokens();
    assert.equal(await start(probe, "guest"), guest, "the account has not replaced the guest");
    assert.equal(await start(probe, "resume"), registered, "the guest has not replaced the account");
    await probe.do("logout");
    assert.equal(await start(probe, "resume"), guest, "the account's logout leaves the guest");
    await probe.do("logout");
    assert.equal(await probe.do("resume"), false);
  },

  async "a guest who has linked a provider is no guest"(scene) {
    const { probe, player } = await scene.guest();
    const credentials = [{ kind: "provider", provider: "portal", subject: "7", created_at: 1 }];
    scene.front.intercept = (path) => (path === "/v1/auth/link" ? json(200, { credentials }) : undefined);
    await probe.do("link");
    assert.notEqual(await start(probe, "guest"), player, "the next visitor is another player");
    await scene.assertKept(probe, player);
  },

  async "a guest comes back after the server has run on another database"(scene) {
    const { front } = scene;
    const { probe, player } = await scene.guest();
    const [ofFirst] = String(front.issued[0].refresh_token).split(".");
    for (const knowsFirst of [false, true]) {
      front.expireTokens();
      front.intercept = (path) => {
        const isKnown = path !== REFRESH || front.seen.at(-1)?.body.includes(ofFirst) === knowsFirst;
        return isKnown ? undefined : json(401, { code: "unauthenticated", message: "the token has expired", details: {} });
      };
      const now = await start(probe, "guest");
      if (knowsFirst) assert.equal(now, player);
    }
  },
};
