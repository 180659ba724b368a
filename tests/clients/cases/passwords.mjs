// Client test cases for the whole life cycle of a password, with two devices of one player.

import assert from "node:assert/strict";
import { REFRESH, SOCKET } from "../rig/front.mjs";

/** @typedef {import("../rig/probe.mjs").Probe} Probe */
/** @typedef {import("../rig/scene.mjs").Scene} Scene */

/**
 * Waits until the server has signed a client out, and checks that its stored account cannot sign in again.
 * @param {Probe} probe
 */
async function assertSignedOut(probe) {
  await probe.until("the device is signed out", () => probe.state.link === "offline");
  assert.equal(probe.state.why, "unauthenticated");
  if (await probe.do("resume")) await assert.rejects(probe.online(), /given up with unauthenticated/);
  assert.equal(await probe.do("resume"), false, "a revoked account is forgotten");
}

/**
 * Builds a case in which a seated player signs in again during a session, and then changes the password. That session must stay online.
 * @param {"guest" | "register"} first How the session is opened.
 * @param {(own: Probe, scene: Scene) => Promise<unknown>} signInAgain
 */
const playsOn = (first, signInAgain) => async (/** @type {Scene} */ scene) => {
  const [own, other] = [await scene.probe(), await scene.probe("other")];
  await own.do(first, scene.login);
  const player = await own.online();
  await own.do("join");
  await signInAgain(own, scene);
  await other.do("login", scene.login);
  await other.online();

  await own.do("changePassword", { current: scene.login.password, password: "the second password" });
  // The node closes all revoked sessions in one go.
  await assertSignedOut(other);
  await own.do("send", { data: { text: "still here" } });
  await own.until("the match answers", () => own.data.length || own.state.link === "offline");
  assert.deepEqual([own.state.link, own.data], ["online", ["still here"]]);
  await scene.assertKept(own, player);
};

/** @param {Scene} scene */
async function logInElsewhere(scene) {
  const tab = await scene.probe();
  await tab.do("login", scene.login);
  await tab.online();
}

/** @type {import("../rig/scene.mjs").Cases} */
export default {
  "the changer of a password plays on after a claim": playsOn("guest", (own, { login }) => own.do("claim", login)),
  "the changer of a password plays on after a login": playsOn("register", (own, { login }) => own.do("loginAgain", login)),
  "the changer of a password plays on after another tab's login": playsOn("register", (_, scene) => logInElsewhere(scene)),
  "the changer of a password plays on after another tab's login, with an expired token": playsOn("register", async (_, scene) => {
    await logInElsewhere(scene);
    scene.front.expireTokens();
  }),

  async "the limit on guesses is told at once, and any other limit is waited for"(scene) {
    const { front, login } = scene;
    const { probe } = await scene.guest();
    const fields = { ...login, current: login.password, code: "a code" };
    for (const order of ["claim", "changePassword", "removePassword", "resetPassword", "login"]) {
      for (const reason of ["guesses", undefined]) {
        const refusals = [{ code: "rate_limited", details: { reason, retry_ms: 1 } }];
        front.intercept = (path) => {
          if (path === SOCKET) return undefined;
          const body = JSON.stringify({ message: "no", ...(refusals.shift() ?? { code: "forbidden" }) });
          return { status: 429, headers: { "content-type": "application/json" }, body };
        };
        assert.equal((await probe.ask(order, fields)).error, reason ? "rate_limited" : "forbidden", `${order} after ${reason}`);
      }
    }
  },

  async "a password is changed, reset by a code that works once, and removed"(scene) {
    const { front, node } = scene;
    const { name, password: first } = scene.login;
    const [second, third] = ["the second password", "the third password"];
    const [own, other] = [await scene.probe(), await scene.probe("other")];
    await own.do("register", { name, password: first });
    const player = await own.online();
    await other.do("login", { name, password: first });
    await Promise.all([other.online(), own.do("join")]);

    assert.equal((await own.ask("changePassword", { current: "a wrong guess", password: second })).error, "forbidden");
    await own.do("changePassword", { current: first, password: second });
    await assertSignedOut(other);
    const sockets = front.count(SOCKET);
    await own.do("send", { data: { text: "still here" } });
    await own.until("the changer plays on", () => own.data.length);
    assert.equal(front.count(SOCKET), sockets);
    assert.equal((await other.ask("login", { name, password: first })).error, "unauthenticated");

    const { code } = await node.ask("POST", `players/${player}/password-reset`, {});
    await other.do("resetPassword", { code, password: third });
    await assertSignedOut(own);
    await own.do("login", { name, password: third });
    assert.equal(await own.online(), player);
    const refreshes = front.count(REFRESH);
    assert.equal((await own.ask("resetPassword", { code, password: second })).error, "unauthenticated");
    assert.equal(front.count(REFRESH), refreshes, "a refused code renews no token");
    await scene.assertKept(own, player);

    assert.equal((await own.ask("removePassword", { current: third })).error, "account.conflict");
    const headers = { authorization: `Bearer ${front.issued.at(-1)?.access_token}` };
    await fetch(`http://127.0.0.1:${front.port}/v1/auth/link`, { method: "POST", headers, body: JSON.stringify({ device: name }) });
    await own.do("removePassword", { current: third });
    assert.equal((await other.ask("login", { name, password: third })).error, "unauthenticated");
    assert.equal(front.count("/v1/auth/guest"), 0, "nobody has become a guest");
  },
};
