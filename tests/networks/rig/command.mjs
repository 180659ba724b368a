// Runs programs to their end. Nothing here blocks, because this process is also the name server.

import { spawn } from "node:child_process";
import { once } from "node:events";

/** @typedef {Record<string, string>} Environment */
/** @typedef {{ code: number | null, stdout: string, stderr: string }} Outcome */

const COMMAND_MS = 120_000;

/** The environment variables that every program gets. Nothing else of the caller's environment reaches a node. */
export const BASE_ENVIRONMENT = { PATH: process.env.PATH ?? "", HOME: "/run", LC_ALL: "C" };

/**
 * @param {string[]} command
 * @param {Environment} [env]
 * @returns {Promise<Outcome>}
 */
export async function run([program, ...words], env = {}) {
  const child = spawn(program, words, { env: { ...BASE_ENVIRONMENT, ...env }, timeout: COMMAND_MS, killSignal: "SIGKILL" });
  const said = { stdout: "", stderr: "" };
  child.stdout.on("data", (text) => (said.stdout += text));
  child.stderr.on("data", (text) => (said.stderr += text));
  const [code] = await once(child, "close");
  return { code, ...said };
}

/**
 * Runs a shell script, and throws if one of its commands fails.
 * @param {string} script
 * @param {string[]} [wrapper] A command that runs the shell elsewhere.
 */
export async function sh(script, wrapper = []) {
  const { code, stdout, stderr } = await run([...wrapper, "bash", "-eo", "pipefail", "-c", script]);
  if (code !== 0) throw new Error(`${script}\nended with ${code}: ${stderr}`);
  return stdout;
}
