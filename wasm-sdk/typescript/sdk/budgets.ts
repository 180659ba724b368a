// Checks a match's calls in a test against a node's default budgets (docs/reference/matches.md), and warns of what a node would have done.

import { engine, type Host } from "./host.ts";
import type { MockLedger } from "./mock-trouble.ts";
import type { Runner } from "./runner.ts";
import { unswallowed } from "./wasm-errors.ts";

const CPU_MS = 250;
const STATE_CPU_MS = 2_000;
const CPU_MS_MAX = 5_000;
const HOST_CALLS = 10_000;
const BYTES = 1 << 20;
const LOG_LINES = 100;

export class Budgets {
  /** The mock host, wrapped so that the calls made to it are counted. */
  readonly host: Host;
  #used = { calls: 0, bytes: 0, lines: 0, hostMs: 0 };

  constructor(
    host: Host,
    private readonly ledger: MockLedger,
  ) {
    this.host = intercepted(host, (name, call, values) => {
      const [used, beganMs] = [this.#used, cpuMs()];
      // The engine asks a node for the time once in a call.
      used.calls += name === "now" ? 0 : 1;
      used.lines += name === "log" ? 1 : 0;
      if (name !== "put") for (const value of values) used.bytes += bytesOf(value);
      const result = call();
      // The mock takes longer than a node.
      used.hostMs += cpuMs() - beganMs;
      return result;
    });
  }

  /** Wraps the runner, so that each call is measured together with its promise jobs. */
  around(runner: Runner): Runner {
    return intercepted(runner, (name, call) => {
      this.#used = { calls: 0, bytes: 0, lines: 0, hostMs: 0 };
      const beganMs = cpuMs();
      const result = unswallowed(call);
      engine.settle();
      if (name !== "save") {
        runner.backend?.settled();
        runner.synced?.settled();
      }
      this.#judge(name, cpuMs() - beganMs - this.#used.hostMs, runner.manifest);
      return result;
    });
  }

  #judge(name: string, tookMs: number, manifest: Runner["manifest"]): void {
    const callMs = Math.min(manifest.cpuMs || CPU_MS, CPU_MS_MAX);
    const stateMs = Math.min(manifest.stateCpuMs || Math.max(STATE_CPU_MS, callMs), CPU_MS_MAX);
    const budgets: [kind: string, used: number, most: number, what: string][] = [
      ["time", tookMs, ["start", "save", "load"].includes(name) ? stateMs : callMs, "ms of CPU time"],
      ["host_calls", this.#used.calls, HOST_CALLS, "calls of the host"],
      ["bytes", this.#used.bytes, BYTES, "bytes to the host"],
      ["log_lines", this.#used.lines, LOG_LINES, "log lines"],
    ];
    for (const [kind, used, most, what] of budgets) {
      if (used > most)
        this.ledger.count(
          "budget",
          `${name} (${kind})`,
          `\`${name}\` used ${Math.ceil(used)} ${what}: a node would have cut it at ${most}`,
        );
    }
    if (name === "tick" && tookMs * manifest.tickHz > 1_000) {
      const took = `\`tick\` took ${Math.ceil(tookMs)} ms of CPU time`;
      this.ledger.count(
        "slow_ticks",
        undefined,
        `${took}: if that is usual, a node ticks less often than ${manifest.tickHz} times a second`,
      );
    }
  }
}

/** Returns the CPU time that the tests have used. Outside a match, the host's clock returns that time. */
function cpuMs(): number {
  return engine.host.now();
}

function bytesOf(value: unknown): number {
  return typeof value === "string" ? engine.encode(value).length : value instanceof Uint8Array ? value.length : 0;
}

/** Returns a proxy of `target` that passes every method call through `through`. */
function intercepted<T extends object>(target: T, through: (name: string, call: () => unknown, values: unknown[]) => unknown): T {
  return new Proxy(target, {
    get(_, key): unknown {
      const member: unknown = Reflect.get(target, key);
      if (typeof member !== "function") return member;
      return (...values: unknown[]): unknown => through(String(key), () => member.apply(target, values), values);
    },
  });
}
