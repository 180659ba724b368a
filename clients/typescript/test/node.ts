// Real nodes with the echo module, for the tests that play against them. `ROOKERY_BIN` names the binary.

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

export class RealNode {
  private constructor(
    private readonly process: ChildProcess,
    readonly name: string,
    readonly url: string,
    readonly peer: string,
    readonly ops: string,
  ) {}

  /** Starts a node that keeps its files in `folder`, in the cluster of `seed` if there is one. */
  static async start(binary: string, folder: string, name: string, seed?: RealNode, more: object = {}): Promise<RealNode> {
    const settings = {
      NODE__NAME: name,
      NODE__DATA_DIR: join(folder, name),
      STORE__URL: `sqlite://${join(folder, "shared.db")}`,
      CLUSTER__SECRET: "a secret of the tests, for loopback only",
      CLUSTER__SEEDS: seed?.peer ?? "",
      LISTEN__CLIENT: "127.0.0.1:0",
      LISTEN__PEER: "127.0.0.1:0",
      LISTEN__OPS: "127.0.0.1:0",
      QUEUES__PAIR__MODULE: "echo",
      // Tests choose where their matches and players are.
      CLUSTER__REBALANCE: "false",
      CLUSTER__DIRECT: "false",
      ...more,
    };
    const env = { ...process.env, ...Object.fromEntries(Object.entries(settings).map(([key, value]) => [`ROOKERY_${key}`, value])) };
    const node = spawn(binary, ["node"], { env, cwd: folder, stdio: ["ignore", "pipe", "ignore"] });
    for await (const line of createInterface({ input: node.stdout })) {
      const [, client, peer, ops] = /^rookery ready .*client=(\S+) peer=(\S+) ops=(\S+)/.exec(line) ?? [];
      if (client && peer && ops) return new RealNode(node, name, `http://${client}`, peer, `http://${ops}`);
    }
    throw new Error("the node ended before it was ready");
  }

  publish(binary: string, file = "../../examples/echo/echo.wasm"): void {
    execFileSync(binary, ["module", "publish", file, "--ops", this.ops]);
  }

  /** The name of the node that runs a match. */
  async ownerOf(match: string): Promise<string> {
    const found = await (await fetch(`${this.ops}/v1/matches/${match}`)).json();
    return found.owner;
  }

  /** Waits until it has heard that this other node is ready. Before that its clients are not told of it. */
  async knows(other: RealNode): Promise<void> {
    for (;;) {
      const { nodes } = await (await fetch(`${this.ops}/v1/cluster`)).json();
      if (nodes.some(({ name, state }: { name: string; state: string }) => name === other.name && state === "ready")) return;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  kill(signal: NodeJS.Signals = "SIGKILL"): void {
    this.process.kill(signal);
  }
}

/** A folder for the nodes' files, and how to remove it. */
export function temporaryFolder(): { folder: string; remove(): void } {
  const folder = mkdtempSync(join(tmpdir(), "rookery-client-"));
  return { folder, remove: () => rmSync(folder, { recursive: true, force: true }) };
}
