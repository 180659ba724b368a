// Checks that clients send a User-Agent header. Firewalls, such as AWS WAF with its core rules, block requests without one.

import assert from "node:assert/strict";

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  async "every request and socket has a User-Agent"(scene) {
    const { probe, player } = await scene.guest();
    await probe.do("credentials");
    await scene.assertKept(probe, player);
    const without = scene.front.seen.filter(({ userAgent }) => !userAgent).map(({ path }) => path);
    assert.deepEqual(without, []);
  },
};
