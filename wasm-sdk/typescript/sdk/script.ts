// Makes the runner of a script from its exports.

import { declarationsOf } from "./declarations.ts";
import { engine } from "./host.ts";
import type { MatchClass, Script } from "./rookery.d.ts";
import { Runner } from "./runner.ts";

/**
 * Loads the backend's code if the script needs it, and returns the function that creates the script's `Runner`. The engine calls that
 * function after the script has been evaluated.
 */
export async function prepare(script: Script): Promise<() => Runner> {
  const declared = declarationsOf(script);
  if (!declared) return () => new Runner(script.default as MatchClass, engine.host);
  const { Backend, standInFor } = await import("./backend.ts");
  return () => new Runner(script.default ?? standInFor(script), engine.host, (host, awaited) => new Backend(declared, host, awaited));
}
