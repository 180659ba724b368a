// Runs Windows programs under the Wine of WINEPREFIX: with pipes, or in a terminal that gives them a console.

import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { stripVTControlCharacters } from "node:util";
import { eventually, expect } from "../rig/waiting.mjs";

/** The timeout of commands. It is long because the first one compiles the script engine. */
export const SLOW_MS = 180000;

/** Converts a Linux path to its Windows form under Wine, where drive Z: is the root. */
export const onWindows = (path) => `Z:${path.replaceAll("/", "\\")}`;

/** Starts a program of this machine. `raw` is all that it has written, and `output` the same without a terminal's escapes. */
export function start(cwd, [program, ...words], env = {}) {
  const child = spawn(program, words, { cwd, env: { ...process.env, ...env } });
  const job = { child, raw: "", ended: new Promise((resolve) => child.on("close", resolve)) };
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (job.raw += text));
  // Wine's console draws spaces by moving the cursor.
  job.output = () => stripVTControlCharacters(job.raw.replace(/.\[(\d*)C/g, (_, count) => " ".repeat(count || 1))).replaceAll("\r", "");
  job.says = (pattern) =>
    eventually(
      () => `${pattern} in: ${job.output()}`,
      () => pattern.exec(job.output()),
      SLOW_MS,
    );
  job.succeeds = async () => {
    expect((await job.ended) === 0, `${words.join(" ")}: ${job.output()}`);
    return job.output();
  };
  child.on("error", (error) => (job.raw += error));
  const end = () => child.kill();
  process.on("exit", end);
  child.on("close", () => process.off("exit", end));
  return job;
}

/**
 * Starts a Windows command in a terminal, where `pressCtrlC` reaches every process of its console. The terminal stays open a little
 * longer, since on Ctrl-C cmd exits before the programs that it started.
 */
export function inTerminal(cwd, command, env) {
  const quoted = command.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(" ");
  const job = start(
    cwd,
    ["script", "--quiet", "--return", "--flush", "-c", `stty cols 400 rows 100; wine ${quoted}; code=$?; sleep 3; exit $code`, "/dev/null"],
    {
      NODE_OPTIONS: `--require ${JSON.stringify(onWindows(fileURLToPath(new URL("under-wine.cjs", import.meta.url))))}`,
      ...env,
    },
  );
  job.pressCtrlC = () => job.child.stdin.write("\x03");
  return job;
}

/** The command lines of the servers and of Node.js that run under this Wine. */
export function processes() {
  const read = (pid, file) => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8").split("\0");
    } catch {
      return [];
    }
  };
  const isOfWine = (pid) =>
    read(pid, "maps")[0]?.includes("ntdll.so") && read(pid, "environ").includes(`WINEPREFIX=${process.env.WINEPREFIX}`);
  const ours = readdirSync("/proc").filter((pid) => Number(pid) && isOfWine(pid));
  return ours.map((pid) => read(pid, "cmdline")).flatMap((words) => (/(rookery|node)(\.exe)?$/.test(words[0]) ? [words.join(" ")] : []));
}
