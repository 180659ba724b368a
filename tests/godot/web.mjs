// Runs the add-on against a stand-in for a web export: the engine for Linux with the feature `web`, and checks/browser.gd for the browser.
// As in `GodotFS`, a tab's files are a copy that is made when it opens. Only `localStorage` is shared.
//
// Usage: GODOT=path/to/godot [FILTER=words] node tests/godot/web.mjs BINARY EMPTY_DIR

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import tabs from "../clients/cases/tabs.mjs";
import native from "../clients/probes/godot.mjs";
import { REFRESH, SOCKET, wire } from "../clients/rig/front.mjs";
import { Scene } from "../clients/rig/scene.mjs";
import { Node } from "../rig/node.mjs";
import { sleep } from "../rig/waiting.mjs";
import { check, verdict } from "./engine.mjs";

const [binary, work] = process.argv.slice(2, 4).map((path) => resolve(path));
const [project, checks] = [join(work, "project"), join(import.meta.dirname, "checks")];

/** One player's simulated browser, which launches probes (the client programs that the shared test cases drive). */
class Browser {
  keepsLoneSurrogates = false;
  /** @type {"" | "blocked" | "full" | "portal"} What is wrong with the storage of the next tab. */
  fault = "";
  /** @type {string | undefined} The files of the tab that has written to IndexedDB last. */
  files;

  /** @param {{ url: string, store: string, dir: string }} tab */
  launch({ url, store, dir }) {
    const files = mkdtempSync(join(store, "tab-"));
    if (this.files) cpSync(this.files, files, { recursive: true });
    this.files = files;
    const { command, env } = native.launch({ url, store: files, dir });
    const script = { BROWSER_NODE: process.execPath, BROWSER_EVAL: join(checks, "eval.mjs") };
    return { command, env: { ...env, ...script, BROWSER_STORAGE: join(store, "storage.db"), BROWSER_FAULT: this.fault } };
  }

  get accountFiles() {
    return globSync(join(this.files ?? "", "**/rookery/*.json"));
  }
}

/**
 * @param {string} file In the project.
 * @param {(text: string) => string} change
 */
const edit = (file, change) => writeFileSync(join(project, file), change(readFileSync(join(project, file), "utf8")));

function prepare() {
  native.prepare(project);
  cpSync(join(checks, "browser.gd"), join(project, "browser.gd"));
  edit("project.godot", (text) => text.replace("config_version=5", '$&\n_custom_features="web"\naudio/driver/mix_rate.web=44100'));
  const calls = { "JavaScriptBridge.eval(": "eval(", "_peer.close(": "close(_peer, " };
  for (const script of globSync("addons/**/*.gd", { cwd: project }))
    edit(script, (text) =>
      Object.entries(calls).reduce((all, [call, own]) => all.replaceAll(call, `preload("res://browser.gd").${own}`), text),
    );
}

/** @type {Record<string, (scene: Scene, browser: Browser) => Promise<void>>} */
const cases = {
  "two tabs refresh in turn, each with the newest token": tabs["two tabs refresh in turn, each with the newest token"],

  async "a client that leaves the tree closes its socket as browsers allow"(scene) {
    const { probe, player } = await scene.guest();
    await scene.assertKept(probe, player);
  },

  // A browser fails a socket whose frame it refuses, and tells no reason.
  async "sockets that break as soon as the session is open back off"(scene) {
    const { probe } = await scene.guest();
    for (const until = performance.now() + 4000; performance.now() < until; await sleep(20)) {
      if (probe.state.link !== "online") continue;
      probe.state = {};
      scene.front.sever();
    }
    assert.ok(scene.front.count(SOCKET) <= 7, `${scene.front.count(SOCKET)} connections in 4 s`);
    await probe.online();
  },

  async "the file of 0.4.0 is found, and its account moves to the storage"(scene, browser) {
    await scene.front.listen("127.0.0.1");
    const url = `http://127.0.0.1:${scene.front.port}`;
    const { player, access_token, refresh_token } = await (await fetch(`${url}/v1/auth/guest`, { method: "POST", body: "{}" })).json();
    const hash = createHash("sha256").update(`${url} probe`).digest("hex").slice(0, 12);
    browser.files = mkdtempSync(join(work, "released-"));
    const folder = join(browser.files, "godot/app_userdata/Rookery client tests/rookery");
    mkdirSync(folder, { recursive: true });
    writeFileSync(
      join(folder, `127.0.0.1_${scene.front.port} probe ${hash}.json`),
      JSON.stringify({ player, access_token, refresh_token }),
    );
    const [first, second] = [await scene.probe(), await scene.probe()];
    // The third use of the file's token would count as theft.
    for (const tab of [first, first, second]) await scene.assertKept(tab, player);
    assert.deepEqual(browser.accountFiles, []);
  },

  async "two tabs that open at once are one guest"(scene) {
    const both = [await scene.probe(), await scene.probe()];
    const { promise: firstIsIn, resolve: release } = Promise.withResolvers();
    let answers = 0;
    scene.front.deliver = async (answer) => {
      await (++answers === 1 ? both[0].until("both have asked", () => answers === 2) : firstIsIn);
      return wire(answer);
    };
    const signIns = both.map((tab) => tab.do("guest"));
    await Promise.race(signIns).finally(() => release(undefined));
    await Promise.all(signIns);
    assert.equal(await both[0].online(), await both[1].online());
  },

  async "a portal's storage gets only the guest"(scene, browser) {
    browser.fault = "portal";
    const { probe, player } = await scene.guest();
    await probe.do("register", scene.login);
    assert.notEqual(await probe.online(), player);
    const next = await scene.probe();
    assert.equal(await next.do("resume"), true);
    assert.equal(await next.online(), player);
  },

  async "a blocked storage leaves the account in the file"(scene, browser) {
    browser.fault = "blocked";
    const { player } = await scene.guest();
    await scene.assertKept(await scene.probe(), player);
  },

  async "a storage that becomes full keeps no retired token"(scene, browser) {
    const { player } = await scene.guest();
    browser.fault = "full";
    const tab = await scene.probe();
    await scene.assertKept(tab, player);
    const newest = scene.front.issued.at(-1)?.refresh_token;
    await scene.assertKept(await scene.probe(), player);
    assert.equal(JSON.parse(scene.front.seen.findLast(({ path }) => path === REFRESH)?.body ?? "{}").refresh_token, newest);
  },
};

const node = await new Node("node", { binary, dir: work, settings: { "limits.accounts": "1000/s burst 10000" } }).start();
prepare();
/** @param {[string, (scene: Scene, browser: Browser) => Promise<void>]} which */
const play = async ([name, body]) => {
  const browser = new Browser();
  const scene = new Scene(node, browser, project);
  const complaints = () => scene.probes.flatMap(({ log }) => log.filter((line) => /^! .*(ERROR|Error|WARNING)/.test(line)));
  await check(`web: ${name}`, async () => {
    await body(scene, browser).catch((error) => assert.fail([error.message, ...complaints()].join("\n")));
    assert.deepEqual(complaints(), []);
  });
  await scene.end();
};
const chosen = Object.entries(cases).filter(([name]) => name.includes(process.env.FILTER ?? ""));
assert.ok(chosen.length, "no case fits FILTER");
await Promise.all(chosen.map(play));
await node.kill();
verdict();
