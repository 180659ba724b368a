// Real nodes with the echo module, for the tests that play against them. `ROOKERY_BIN` names the binary.

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Node, type Settings } from "../../../tests/rig/node.mjs";

export type { Node, Settings };

export const BINARY = process.env.ROOKERY_BIN ?? "";

/** Starts a node that keeps its files in `dir`, in the cluster of `seed` if there is one. */
export function startNode(dir: string, name: string, seed?: Node, more: Settings = {}): Promise<Node> {
  const settings = {
    "store.url": `sqlite://${join(dir, "shared.db")}`,
    "cluster.secret": "a secret of the tests, for loopback only",
    "cluster.seeds": seed?.peer ?? "",
    "queues.pair.module": "echo",
    // Tests choose where their matches and players are.
    "cluster.rebalance": "false",
    "cluster.direct": "false",
    ...more,
  };
  return new Node(name, { binary: BINARY, dir, settings }).start();
}

export function publish(node: Node, file = "../../examples/echo/echo.wasm"): void {
  execFileSync(BINARY, ["module", "publish", file, "--ops", node.opsUrl]);
}

/** A folder for the nodes' files, and how to remove it. */
export function temporaryFolder(): { folder: string; remove(): void } {
  const folder = mkdtempSync(join(tmpdir(), "rookery-client-"));
  return { folder, remove: () => rmSync(folder, { recursive: true, force: true }) };
}
