// What `scripts/bench saving` runs: the CPU time of `rookery dev` and its nodes from a saved match.ts until a running match plays it.
// Usage: node saving.mjs SAVES NODES,NODES... BINARY [OTHER_BINARY]. It prints a table, and exits with 1 if BINARY misses the limit.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";

/** How many times the CPU time of a plain script the template `physics` may need. */
const RATIO_MAX = 2;

/** What a save leaves to do, such as a new image for the backup, counts for this long after it is live. */
const SETTLE_MS = 500;

/** The unit of the times in /proc. */
const CLOCK_TICK_MS = 10;

const [saves, sizes, binaries] = [Number(process.argv[2]), process.argv[3].split(","), process.argv.slice(4).map((path) => resolve(path))];
const client = readFileSync(new URL("../../node/assets/client.js", import.meta.url), "base64");
const { Rookery } = await import(`data:text/javascript;base64,${client}`);

/**
 * The CPU time of a process and its children in milliseconds, with that of threads that have ended.
 * @param {number | string} pid
 * @returns {number}
 */
function cpuMs(pid) {
  const stats = readdirSync("/proc").flatMap((name) => {
    try {
      return /^\d+$/.test(name) ? [[name, ...readFileSync(`/proc/${name}/stat`, "utf8").split(") ").at(-1).split(" ")]] : [];
    } catch {
      return []; // It has ended meanwhile.
    }
  });
  const own = stats.filter(([id, , parent]) => [id, parent].includes(String(pid)));
  return own.reduce((sum, fields) => sum + (Number(fields[12]) + Number(fields[13])) * CLOCK_TICK_MS, 0);
}

/**
 * The median CPU time of a save in milliseconds, less what the processes use in as long a time without one.
 * @param {string} binary
 * @param {string} game
 * @param {string} nodes
 * @returns {Promise<number>}
 */
async function measure(binary, game, nodes) {
  const dev = spawn(binary, ["dev", "--no-open", "--port", "0", "--nodes", nodes], { cwd: game, stdio: ["ignore", "pipe", "inherit"] });
  const [lines, ended] = [createInterface(dev.stdout)[Symbol.asyncIterator](), once(dev, "exit")];
  const next = async (pattern) => {
    const [said, patience] = [[], setTimeout(() => dev.kill(), 900_000)];
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      said.push(line.value);
      if (!pattern.test(line.value)) continue;
      clearTimeout(patience);
      return pattern.exec(line.value)[1];
    }
    throw new Error(`rookery dev has not said ${pattern}, but:\n${said.join("\n")}`);
  };
  const spent = async (work) => {
    const [cpu, at] = [cpuMs(dev.pid), performance.now()];
    await work();
    return { cpu: cpuMs(dev.pid) - cpu, wall: performance.now() - at };
  };
  const file = join(game, "match.ts");
  const source = readFileSync(file, "utf8");
  try {
    const player = new Rookery(`http://${await next(/^rookery ready .*client=(\S+)/)}`, { WebSocket });
    await player.guest();
    await player.join(await player.create("game"));
    const costs = [];
    // The first save is not counted: the match is still getting its backup.
    for (let nth = 0; nth <= saves; nth++) {
      const save = await spent(async () => {
        writeFileSync(file, `${source}\nexport const SAVED = ${nth};\n`);
        if ((await next(/is live; (\d+) match/)) !== "1") throw new Error("the match was not upgraded");
        await sleep(SETTLE_MS);
      });
      const idle = await spent(() => sleep(2 * SETTLE_MS));
      if (nth > 0) costs.push(save.cpu - (idle.cpu * save.wall) / idle.wall);
    }
    player.close();
    return costs.sort((one, other) => one - other)[costs.length >> 1];
  } finally {
    dev.kill();
    await ended;
    writeFileSync(file, source);
  }
}

const dir = mkdtempSync(join(tmpdir(), "rookery-saving-"));
try {
  console.log(
    `| CPU time of a save | nodes | \`realtime\` | \`physics\` | ratio (at most ${RATIO_MAX}) |\n| --- | --- | --- | --- | --- |`,
  );
  for (const [nth, binary] of binaries.entries()) {
    const games = ["realtime", "physics"].map((template) => {
      const parent = mkdtempSync(join(dir, template));
      execFileSync(binary, ["new", "game", "--lang", "ts", "--template", template], { cwd: parent });
      return join(parent, "game");
    });
    execFileSync("npm", ["ci", "--no-audit", "--no-fund", "--prefer-offline"], { cwd: games[1] });
    for (const nodes of sizes) {
      const [plain, physics] = [await measure(binary, games[0], nodes), await measure(binary, games[1], nodes)];
      const figures = `${plain.toFixed(0)} ms | ${physics.toFixed(0)} ms | ${(physics / plain).toFixed(2)}`;
      console.log(`| ${nth === 0 ? "this build" : "the other build"} | ${nodes} | ${figures} |`);
      if (nth === 0 && !(physics <= RATIO_MAX * plain)) process.exitCode = 1;
    }
  }
} finally {
  rmSync(dir, { recursive: true, force: true });
}
process.exit();
