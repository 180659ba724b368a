// Tests the Windows package under Wine, from `npm create` to Chromium, and what can move between Windows and Linux.
// `scripts/test windows` runs it.
// Usage: node windows.mjs DIR_OF_PACKAGES EMPTY_DIR OUT_DIR

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, play, Tab } from "../browser/stage.mjs";
import { plant, tryEscapes } from "./escapes.mjs";
import { serveRegistry } from "./registry.mjs";
import { inTerminal, onWindows, processes, SLOW_MS, start } from "./wine.mjs";

const ANY_PORTS = ["client", "peer", "ops"].map((listener) => `--listen-${listener}=127.0.0.1:0`);

const get = async (url) => (await fetch(url)).json();

function shows(frames, selector, pattern) {
  const texts = () => Promise.all(frames.map((frame) => frame.locator(selector).textContent()));
  return eventually(
    async () => `${pattern} in ${selector}, which has: ${await texts()}`,
    async () => (await texts()).every((text) => pattern.test(text)),
    SLOW_MS,
  );
}

async function endsWhole(job, processesBefore) {
  const before = processes();
  job.pressCtrlC();
  expect(before.length === processesBefore, before.join("\n"));
  await eventually(
    () => `no process is left, but: ${processes().join("\n")}`,
    () => processes().length === 0,
  );
  expect(!/does not end|stays behind/.test(job.output()), job.output());
  const files = readdirSync(path.join(process.env.WINEPREFIX, "drive_c/users"), { recursive: true });
  expect(!files.some((file) => /rookery-(dev|demo)-/.test(file)), "its directory is left behind");
}

async function commands({ check, home, game, systems: { Windows, Linux }, npm }) {
  await check("npm installs the binary for Windows, in a folder with a space and an umlaut", async () => {
    await inTerminal(home, ["cmd", "/c", "npm", "create", "rookery", "racers"], npm).succeeds();
    expect(String(readdirSync(path.join(game, "node_modules/@rookery"))) === "win32-x64", "there are other binaries");
  });
  await check("new, test and build give the module and the page that they give on Linux", async () => {
    const built = [];
    for (const [name, system] of Object.entries({ Windows, Linux })) {
      const dir = path.join(home, name, "boxes");
      await system.run(home, "new", system.path(dir), "--lang", "ts", "--template", "turn-based");
      expect((await system.run(dir, "test")).includes("3 passed"), `the tests on ${name}`);
      await system.run(home, "build", system.path(dir));
      built.push(`${readdirSync(path.join(dir, "dist"))} ${readFileSync(path.join(dir, "boxes.wasm"), "base64")}`);
    }
    expect(built[0] === built[1], "they differ");
  });
}

async function develop({ stage, check, game, systems, npm, out }) {
  plant(path.join(game, "client"));
  const job = inTerminal(game, ["cmd", "/c", "npm", "run", "dev", "--", "--port", "0", "--no-open"], npm);
  const [, ops, url] = await job.says(/ops=(\S+)\s+open (\S+)\s/);
  const tab = await stage.tab("the view");
  await tab.page.goto(url);
  const players = ["Rook", "Wren"].map((name) => tab.page.frameLocator(`[title=${name}]`));
  const matches = async () => (await get(`http://${ops}/v1/matches`)).matches;
  const save = (old, replacement) => {
    const text = readFileSync(path.join(game, "match.ts"), "utf8").replace(/^\ufeff/, "");
    expect(text.includes(old), `match.ts has no ${old}`);
    writeFileSync(path.join(game, "match.ts"), `\ufeff${text.replace(old, replacement).replace(/\r?\n/g, "\r\n")}`);
    return text.slice(0, text.indexOf(old)).split("\n").length;
  };
  await check("two players race in rookery dev, and one sees the other drive", async () => {
    await shows(players, "#status", /Lap 1 of 3/);
    const [last, other] = /^1. Rook/.test(await players[0].locator("#scores").textContent()) ? [1, 0] : [0, 1];
    await players[last].locator("#field").click();
    await tab.page.keyboard.down("ArrowUp");
    await shows([players[other]], "#scores", [/^1. Rook/, /^1. Wren/][last]);
    await tab.page.keyboard.up("ArrowUp");
  });
  await check("saving match.ts with CRLF and a BOM upgrades the running match", async () => {
    const [[before], saved] = [await matches(), Date.now()];
    save("LAPS = 3", "LAPS = 7");
    await shows(players, "#status", /of 7/);
    console.log(`      on both pages ${Date.now() - saved} ms after the file was saved`);
    const [after] = await matches();
    expect(after.match === before.match && after.digest !== before.digest && after.players === 2, JSON.stringify(after));
    await tab.page.screenshot({ path: path.join(out, "windows.png") });
  });
  await check("a fault in such a file is shown with its line", async () => {
    await shows([tab.page], "#fault", new RegExp(`^match.ts:${save("LAPS = 7", "LAPS = = 7")}:14: Unexpected token`));
  });
  await check("rookery dev serves nothing hidden or outside, also not by Wine's short names", async () => {
    const short = await shortNames(systems.Windows, path.join(game, "client"));
    console.log(`      ${await tryEscapes(new URL(url).port, onWindows(path.join(game, "client")), short)} paths, with ${short}`);
  });
  await tab.page.close();
  tab.forgiveNetwork();
  // npm, the launcher, the command and its node.
  await check("Ctrl-C ends npm run dev and all that it has started", () => endsWhole(job, 4));
  await check("and rookery dev of a component, with its node", async () => {
    const alone = inTerminal(game, [systems.Windows.binary, "dev", "racers.wasm", "--port", "0"]);
    await alone.says(/open http/);
    await endsWhole(alone, 2);
  });
}

/** Returns the 8.3 short names of the hidden files. It asks Wine, which derives them from a hash instead of using names like `ENV~1`. */
async function shortNames(windows, folder) {
  const short = async (file) => {
    const said = await start(folder, ["winepath", "--short", windows.path(path.join(folder, file))]).succeeds();
    return said.trim().split("\\").slice(-file.split("/").length).join("/");
  };
  const names = [await short(".env"), await short(".git/config"), await short("art/.keys.json")];
  expect(
    names.every((name) => name.includes("~")),
    String(names),
  );
  return names;
}

async function demo({ check, home, systems: { Windows }, out }) {
  const port = 20000 + 10 * Math.floor(Math.random() * 1000);
  const job = inTerminal(home, [Windows.binary, "demo", "--port", String(port)]);
  await job.says(/open http/);
  for (const page of ["arena", "village"]) {
    await check(`the demo's ${page} plays across three nodes${page === "village" ? ", and through a killed one" : ""}`, async () => {
      const urls = [port, port + 10].map((one) => `http://127.0.0.1:${one}/`);
      const said = await start(".", [process.execPath, `tests/browser/${page}.mjs`, ...urls, path.join(out, "windows")]).succeeds();
      console.log(
        `      checks of the page: ${said
          .trim()
          .split("\n")
          .at(-1)
          .replace(/ passed.*/, "")}`,
      );
    });
  }
  await check("the killed node returns, and Ctrl-C ends the demo and its nodes", async () => {
    await job.says(/is started again/);
    const isWhole = async () =>
      (await get(`http://127.0.0.1:${port + 2}/v1/cluster`)).nodes.filter((node) => node.state === "ready").length === 3;
    await eventually("three nodes are ready", () => isWhole().catch(() => false), ARRIVE_MS);
    await endsWhole(job, 4);
    await job.succeeds();
  });
}

/** A node with default settings on a data folder, which also serves the game's page. */
async function startNode(system, game, data) {
  const command = [system.binary, "node", "--name", "rook", "--data-dir", system.path(data), "--page-dir", "dist", ...ANY_PORTS];
  const job = (system.isWindows ? inTerminal : start)(game, command, { ROOKERY_MATCHES__RECORD: "all" });
  const [, port, ops] = await job.says(/ready .*client=\S+:(\d+) .*ops=(\S+)\s/);
  return {
    job,
    port,
    ask: (route) => get(`http://${ops}${route}`),
    order: (...words) => system.run(game, ...words, "--ops", `http://${ops}`),
    call: (...words) => system.run(game, "call", "--url", `:${port}`, "--within", "60s", ...words),
    async end() {
      system.isWindows ? job.pressCtrlC() : job.child.kill("SIGINT");
      await job.succeeds();
    },
  };
}

async function moves({ check, home, game, systems }, from, to) {
  const [source, target, data] = [systems[from], systems[to], path.join(home, `data of ${from}`)];
  const recording = path.join(home, `${from}.recording`);
  const replay = async (system, ...words) =>
    (await system.run(home, "match", "replay", system.path(recording), "--state", ...words)).trim();
  let node = await startNode(source, game, data);
  await node.order("module", "publish", "racers.wasm");
  const guest = await fetch(`http://127.0.0.1:${node.port}/v1/auth/guest`, { method: "POST" }).then((response) => response.json());
  const asGuest = ["--token", guest.access_token];
  const drive = Array(40).fill('match.send id=null match=$match data={"type":"drive","turn":0.37,"gas":true}');
  const steps = ["storage.put collection=notes key=a value=Grüße", "match.quick module=racers", 'wait:"countdown":0', ...drive];
  const [, match] = /"match":"(\w+)"/.exec(await node.call(...asGuest, "--listen", "2s", ...steps));
  await node.order("match", "export", match, "--out", source.path(recording));

  await check(`a recording of ${from} replays on ${to} to the same state and hash`, async () => {
    const [there, here] = [await replay(source), await replay(target)];
    expect(here === there, `${there}\n${here}`);
    // At the end the player has left.
    const before = ["--until", String(/events (\d+)$/.exec(here)[1] - 20)];
    const driving = await replay(target, ...before);
    expect(/"angle": (?!0\.0\b)-?\d/.test(driving) && driving === (await replay(source, ...before)), driving);
    console.log(`      ${here.split("\n").at(-1)}`);
  });
  await check(`a node on ${from} serves nothing hidden or outside`, async () => {
    const dist = path.join(game, "dist");
    console.log(`      ${await tryEscapes(node.port, source.path(dist), await shortNames(systems.Windows, dist))} paths`);
  });
  if (source.isWindows) {
    await check("its log has colours, and a match of 60 ticks a second has them", async () => {
      expect(node.job.raw.includes("\x1b[32m"), node.job.raw);
      const rules = readFileSync(path.join(game, "match.ts"), "utf8").replace("= = 7", "= 7");
      writeFileSync(path.join(game, "fast.ts"), rules.replace('"racers"', '"fast"').replace("tickHz: STEP_HZ", "tickHz: 60"));
      await node.order("module", "publish", "fast.ts");
      const player = node.call("--listen", "8s", "match.quick module=fast");
      const rate = async () => {
        const fast = (await node.ask("/v1/matches")).matches.find(({ module }) => module === "fast");
        const budgets = fast && (await node.ask(`/v1/matches/${fast.match}`)).usage?.budgets;
        return budgets?.find(({ name }) => name === "ticks_per_second")?.used >= 59;
      };
      await eventually("60 ticks a second", rate, ARRIVE_MS);
      await player;
    });
  }
  await node.order("match", "end", match);
  await eventually("the match is over", async () => (await node.ask(`/v1/matches/${match}`)).status === "ended");
  await node.order("match", "export", match, "--out", source.path(recording));
  const [modules, replayed] = [await node.ask("/v1/modules"), await replay(source)];
  await node.end();

  await check(`a data folder of ${from} opens on ${to}, with its key, players, values, modules and recordings`, async () => {
    cpSync(data, `${data} moved`, { recursive: true });
    node = await startNode(target, game, `${data} moved`);
    const said = await node.call(...asGuest, "storage.get collection=notes key=a", "match.create module=racers");
    expect(said.includes(guest.player) && said.includes("Grüße"), said);
    const digests = (list) => String(JSON.stringify(list).match(/[0-9a-f]{64}/g));
    expect(digests(await node.ask("/v1/modules")) === digests(modules), "the modules differ");
    await node.order("match", "export", match, "--out", target.path(recording));
    expect((await replay(target)) === replayed, "the recording differs");
    expect(!/WARN(?!.*open_files)|ERROR/.test(node.job.output()), node.job.output());
  });
  await node.end();
}

await play("windows.mjs", Tab, 760, async (stage, { first: packages, second: work, out }) => {
  const home = path.join(work, "My Game ü");
  const game = path.join(home, "racers");
  mkdirSync(home);
  const linux = readdirSync(path.join(packages, "npm")).find((file) => file.includes("-linux-"));
  execFileSync("tar", ["-xzf", path.join(packages, "npm", linux), "-C", work, "package/rookery"]);
  const system = (isWindows, binary) => ({
    isWindows,
    binary,
    path: isWindows ? onWindows : String,
    run: (cwd, ...words) => start(cwd, [...(isWindows ? ["wine"] : []), binary, ...words]).succeeds(),
  });
  const systems = {
    Windows: system(true, path.join(game, "node_modules/@rookery/win32-x64/rookery.exe")),
    Linux: system(false, path.join(work, "package/rookery")),
  };
  const registry = await serveRegistry(path.join(packages, "npm"));
  const npm = { npm_config_registry: registry, npm_config_noproxy: "127.0.0.1", npm_config_yes: "true", npm_config_progress: "false" };
  const scene = { stage, check: stage.check, home, game, systems, npm, out };

  await commands(scene);
  await systems.Windows.run(game, "build");
  plant(path.join(game, "dist"));
  const parts = [develop, demo, () => moves(scene, "Windows", "Linux"), () => moves(scene, "Linux", "Windows")];
  for (const part of parts) await part(scene).catch((error) => stage.broke(error));
  await stage.check("what a release tries on Windows passes: a killed node of rookery dev, and the paths", async () => {
    await inTerminal(".", ["node", "tests/packages/installed.mjs", onWindows(packages)]).succeeds();
    await eventually(
      () => `no process is left, but: ${processes().join("\n")}`,
      () => processes().length === 0,
    );
  });
  await stage.nobodyComplained();
});
