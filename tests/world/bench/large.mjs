// What `scripts/bench rest` and `sixty` share: the settings of a large cluster on one machine, and the warnings in its logs.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const SEEDS = 3;
const POOL = 4;

/** Lowers the connection limit. With the default, a node logs a warning on a machine that allows few open files. */
export const FEW_CONNECTIONS = { "limits.connections": "10000" };

/** Returns the settings of the nodes, and those of their PostgreSQL. */
export function largeCluster(addresses) {
  const seeds = addresses.slice(0, SEEDS).map(({ peer }) => peer);
  return {
    settings: { "cluster.seeds": seeds.join(","), "store.connections": String(POOL), ...FEW_CONNECTIONS },
    // A node that starts has some connections beside its pool.
    server: { max_connections: POOL * addresses.length + 50 },
  };
}

/**
 * Returns the warnings and errors that these nodes have logged. `text` is the message without its structured fields, and `node` is one of
 * those fields.
 */
export function warningsOf(logs, nodes) {
  return nodes.flatMap(({ name }) => {
    const file = join(logs, `${name}.log`);
    const lines = existsSync(file) ? readFileSync(file, "utf8").matchAll(/^(\S+) +(?:WARN|ERROR) \S+ (.*)$/gm) : [];
    return Array.from(lines, ([, time, line]) => ({
      by: name,
      at: Date.parse(time),
      text: line.replace(/ [\w.]+=.*/, ""),
      node: / node="?([\w-]+)/.exec(line)?.[1],
    }));
  });
}
