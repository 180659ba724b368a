// Runs a module of this folder in a process of its own, which ends with its parent. A failure there fails the parent.

import { fork } from "node:child_process";
import { once } from "node:events";

/** A function that calls an export of a module running in a child process. Only one call may run at a time. */
export type Child<Module extends Record<string, (...values: never[]) => unknown>> = <Name extends keyof Module>(
  name: Name,
  ...values: Parameters<Module[Name]>
) => Promise<Awaited<ReturnType<Module[Name]>>>;

/**
 * Starts the module `file` in a child process, and returns the function that calls it. With idle priority, any other process preempts it
 * immediately.
 */
export function startChild<Calls>(file: string, priority: "normal" | "idle"): Calls {
  const idle = { execPath: "chrt", execArgv: ["--idle", "0", process.execPath, ...process.execArgv] };
  const child = fork(import.meta.filename, [file], { serialization: "advanced", ...(priority === "idle" && idle) });
  child.on("exit", (code, signal) => {
    throw new Error(`${file} has ended with ${signal ?? code}`);
  });
  const call = async (...request: unknown[]): Promise<unknown> => {
    child.send(request);
    const [{ answer }] = await once(child, "message");
    return answer;
  };
  return call as Calls;
}

if (process.argv[1] === import.meta.filename) {
  const loaded = import(process.argv[2]);
  process.on("disconnect", () => process.exit());
  process.on("message", async ([name, ...values]: [string, ...unknown[]]) => {
    process.send?.({ answer: await (await loaded)[name](...values) });
  });
}
