// Connects a script's instance to the backend. This module, and those only it imports, are evaluated only if the script uses the backend.

import { text } from "./arguments.ts";
import { type Answer, type Awaited, RECORDING_REQUEST } from "./awaited.ts";
import { CommitOfMatch } from "./commit.ts";
import { CALLED, type Declarations } from "./declarations.ts";
import { NAME } from "./facts.ts";
import type { Host } from "./host.ts";
import { inspect } from "./inspect.ts";
import { Invocation } from "./invocation.ts";
import { Refusal } from "./refusal.ts";
import { Requests, resultOf } from "./requests.ts";
import type { Context, MatchClass, Script } from "./rookery.d.ts";
import { report, UNLOGGED } from "./trouble.ts";

const ALONE_KEYS = ["name", "version", "cpuMs", "readable"];

/** The placeholder match classes that `standInFor` has made for scripts with only functions. */
const standIns = new WeakSet<object>();

export class Backend {
  readonly invocation: Invocation;

  constructor(
    private readonly declared: Declarations,
    private readonly host: Host,
    private readonly awaited: Awaited,
  ) {
    this.invocation = new Invocation(host, awaited, declared);
  }

  /** Gives the context of a match its methods for the backend. */
  equip(ctx: Context): void {
    const requests = new Requests(this.host, this.awaited, this.declared);
    Object.assign(ctx, requests.services());
    ctx.commit = (...given: unknown[]) => new CommitOfMatch(requests, this.host, given);
    const note = (request: object): void => this.host.ask(RECORDING_REQUEST, JSON.stringify(request));
    // The cut keeps a text that is too long anyway from failing the call.
    ctx.mark = (given) => note({ op: "mark", at: this.host.now(), text: text("a mark", given).slice(0, 1_000).toWellFormed() });
    ctx.keepRecording = (days) => {
      if (!(typeof days === "number" && days > 0))
        throw new TypeError(`keepRecording takes a number of days above 0, not ${inspect(days)}`);
      note({ op: "keep_recording", days: days === Infinity ? undefined : days });
    };
  }

  /** Handles the answer to a commit that was made before the match was loaded, and that nothing awaited. Only a failure is reported. */
  answerEarlierCommit(answer: Answer): void {
    try {
      resultOf("a commit from before the match was loaded", answer);
    } catch (error) {
      // The node logs what the backend refuses.
      report(this.host, "request_failed", "commit", String(error), typeof answer === "string" ? undefined : UNLOGGED);
    }
  }

  /** Returns the script's backend declarations as JSON, for the module's manifest. */
  describe(logic: MatchClass): string {
    const { declared } = this;
    const json: Record<string, unknown> = {};
    for (const name of Object.values(CALLED)) json[name] = declared[name] && Object.keys(declared[name]);
    for (const name of ["leaderboards", "schedules"] as const) {
      json[name] =
        declared[name] && Object.fromEntries(Object.entries(declared[name]).map(([key, one]) => [key, inSnakeCase(one as object)]));
    }
    return JSON.stringify({ ...json, match: standIns.has(logic) ? false : undefined });
  }

  /**
   * Sends the requests that were held back, and tells the current function invocation that the call has settled. Called at the end of each
   * call except `save`, after its promise jobs.
   */
  settled(): void {
    this.awaited.release();
    this.invocation.settled();
  }
}

/** Returns a placeholder match class for a script that has only functions and no match. */
export function standInFor({ manifest = { name: NAME } }: Script): MatchClass {
  const odd = Object.keys(Object(manifest)).find((key) => !ALONE_KEYS.includes(key));
  if (odd) throw new TypeError(`the manifest of functions without a match has no \`${odd}\`, only ${ALONE_KEYS.join(", ")}`);
  if (!manifest?.name) throw new TypeError('the script needs `export const manifest = { name: "my-shop" }`');
  class FunctionsAlone {
    static manifest = { ...manifest, quickPlay: false, listed: false };

    start(): void {
      throw new Refusal(`the module ${manifest.name} has functions and no match`);
    }
  }
  standIns.add(FunctionsAlone);
  return FunctionsAlone;
}

export function inSnakeCase(fields: object): object {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key.replace(/[A-Z]/g, (big) => `_${big.toLowerCase()}`), value]));
}
