// The builder with which authors write commits to the backend. Each operation is validated and copied when it is added.

import { any, flag, natural, oneOf, optionsOf, ownerOf, text, whole } from "./arguments.ts";
import { type Answer, JOIN_REFUSED, UNAWAITED } from "./awaited.ts";
import { type Host, LEVELS } from "./host.ts";
import type { Joining } from "./joining.ts";
import { toJson } from "./json.ts";
import { RELATION_KIND, type Requests, resultOf } from "./requests.ts";
import type { Commit, Committed, MatchCommit } from "./rookery.d.ts";
import { report, UNLOGGED } from "./trouble.ts";

const OPERATIONS_MAX = 1_000;

const VERSION = { version: text };
const ADD = { floor: whole, ceiling: whole, reason: text };
const SUBMIT = { bucket: text, data: any };
const FOUND = { name: text, open: flag, maxMembers: natural };
const RELATE = {
  kind: RELATION_KIND,
  player: text,
  other: text,
  group: text,
  role: oneOf("owner", "admin", "member"),
  remove: flag,
  ...FOUND,
};
const JOB = { afterMs: natural };
const WEBHOOK = { path: text };
const ONCE = { forMs: natural };

const { stringify } = JSON;

/** Collects the operations of a commit. A function's commit uses it directly, and a match's commit extends it. */
export class Operations implements Commit {
  readonly #requests: Requests;
  /** The operations so far, as comma-separated JSON. */
  #json = "";
  #count = 0;
  #once: string | undefined;
  #onceMs: number | undefined;
  /** Set once the commit is closed: the error message that any further change throws. */
  #closed: string | undefined;

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  add(owner: unknown, name: unknown, amount: unknown, options?: unknown): this {
    const fields = { op: "add", owner: ownerOf("the owner of add", owner), name: text("a counter's name", name) };
    return this.#push({ ...fields, amount: whole("the amount of add", amount), ...optionsOf("add", options, ADD) });
  }

  put(owner: unknown, collection: unknown, key: unknown, value: unknown, options?: unknown): this {
    if (value === undefined) throw new TypeError("the value of put must be JSON, not undefined");
    return this.#push({ ...placeOf("put", owner, collection, key), value, ...optionsOf("put", options, VERSION) });
  }

  delete(owner: unknown, collection: unknown, key: unknown, options?: unknown): this {
    return this.#push({ ...placeOf("delete", owner, collection, key), ...optionsOf("delete", options, VERSION) });
  }

  submit(board: unknown, owner: unknown, score: unknown, options?: unknown): this {
    const fields = { op: "submit", board: this.#requests.board("the board", board), owner: text("the owner of submit", owner) };
    return this.#push({ ...fields, score: whole("the score of submit", score), ...optionsOf("submit", options, SUBMIT) });
  }

  notify(player: unknown, kind: unknown, data?: unknown): this {
    return this.#push({ op: "notify", player: text("the player of notify", player), kind: text("the kind of notify", kind), data });
  }

  relate(change: unknown): this {
    const { maxMembers, ...options } = optionsOf("relate", change, RELATE);
    const to = RELATION_KIND("`kind` of relate", options.kind) !== "member" ? "other" : options.name === undefined ? "group" : "name";
    text("`player` of relate", options.player);
    text(`\`${to}\` of relate`, options[to]);
    return this.#push({ op: "relate", ...options, max_members: maxMembers });
  }

  job(name: unknown, data?: unknown, options?: unknown): this {
    return this.#push({ op: "job", function: this.#requests.job("the job", name), data, after_ms: optionsOf("job", options, JOB).afterMs });
  }

  webhook(endpoint: unknown, type: unknown, data?: unknown, options?: unknown): this {
    const fields = { op: "webhook", endpoint: text("the name of an endpoint", endpoint), type: text("the type of a webhook", type) };
    return this.#push({ ...fields, data, ...optionsOf("webhook", options, WEBHOOK) });
  }

  signal(match: unknown, data?: unknown): this {
    return this.#push({ op: "signal", match: text("the match of signal", match), data });
  }

  once(key: unknown, options?: unknown): this {
    if (this.#closed) throw new Error(this.#closed);
    const once = text("the key of once", key).toWellFormed();
    if (this.#once !== undefined && this.#once !== once) throw new Error(`a commit has one key of once, and this one has "${this.#once}"`);
    this.#once = once;
    this.#onceMs = optionsOf("once", options, ONCE).forMs ?? this.#onceMs;
    return this;
  }

  /**
   * Closes the commit, so that further changes throw `why`. Returns its `once` and `ops` fields as JSON with a leading comma, or an empty
   * string if it has neither.
   */
  close(why: string): string {
    this.#closed ??= why;
    const lifetime = this.#onceMs === undefined ? "" : `,"once_ms":${this.#onceMs}`;
    if (this.#once !== undefined) return `,"once":${stringify(this.#once)}${lifetime},"ops":[${this.#json}]`;
    return this.#count > 0 ? `,"ops":[${this.#json}]` : "";
  }

  #push(operation: { op: string; [field: string]: unknown }): this {
    if (this.#closed) throw new Error(this.#closed);
    if (this.#count === OPERATIONS_MAX) throw new RangeError(`a commit has at most ${OPERATIONS_MAX} operations`);
    const json = toJson(operation.op, operation);
    this.#json = this.#count++ > 0 ? `${this.#json},${json}` : json;
    return this;
  }
}

function placeOf(op: string, owner: unknown, collection: unknown, key: unknown): { op: string; [field: string]: unknown } {
  return {
    op,
    owner: ownerOf(`the owner of ${op}`, owner),
    collection: text("a collection", collection),
    key: text(`the key of ${op}`, key),
  };
}

/** A commit made by a match. It is sent when the current call and its promise jobs end, in order with the other awaited requests. */
export class CommitOfMatch extends Operations implements MatchCommit {
  readonly #name: string;
  readonly #outcome: Promise<Committed>;
  #isAwaited = false;
  /** The `join` that this commit belongs to. */
  #joining: Joining | undefined;
  readonly #joins: Map<string, Joining>;

  /** `given` are the arguments of `ctx.commit`. An explicit `undefined` key is refused, as the author relies on it for idempotency. */
  constructor(requests: Requests, host: Host, given: unknown[]) {
    super(requests);
    const chosen = given.length > 0 ? text("the key of a commit", given[0]).toWellFormed() : undefined;
    const { awaited } = requests;
    const reversals = awaited.reversed.filter((one) => one === chosen).length;
    const key = chosen !== undefined && stringify(reversals > 0 ? `${chosen} (${reversals})` : chosen);
    const head = `"op":"commit"${key ? `,"key":${key}` : ""}`;
    this.#joining = awaited.joining;
    this.#joins = awaited.joins;
    this.#name = key ? `the commit ${key}` : "the commit";
    const send = (request: number): void => {
      const fields = this.#close("its call ended");
      // Sent, a commit without operations would use up its key.
      if (fields || this.#isAwaited) host.ask(this.#isAwaited ? request : request + UNAWAITED, `{${head}${fields || ',"ops":[]'}}`);
      else awaited.answer(request, [["", '{"ok":{"results":[],"repeat":false}}', ""]]);
    };
    const read = (answer: Answer): Committed => {
      // The node logs what the backend refuses. This one has not come that far.
      if (answer === JOIN_REFUSED) this.#isAwaited = true;
      else if (typeof answer === "string" && !this.#isAwaited) host.log(LEVELS.error, `${this.#name} was not made: ${answer}`);
      const committed = resultOf<Committed>(this.#name, answer);
      const joining = this.#joining;
      if (!committed.repeat) joining?.wrote(this.#name, () => this.#reverse(requests, host, chosen, joining));
      return committed;
    };
    awaited.hold();
    this.#outcome = awaited.ask(send, read, new Error(), true);
    // A refusal that nobody awaits fails no call.
    this.#outcome.catch((error: unknown) => {
      if (!this.#isAwaited) report(host, "request_failed", "commit", String(error), UNLOGGED);
    });
  }

  override add(owner: unknown, name: unknown, amount: unknown, options?: unknown): this {
    // After a `join` has awaited a timer or another call's promise, only the player shows that a fee is its own.
    if ((amount as number) < 0) this.#joining ??= this.#joins.get(owner as string);
    return super.add(owner, name, amount, options);
  }

  /**
   * Reverses this commit if it is a fee, which takes from the player and changes only counters, and frees its key for their next try. Any
   * other commit stays whole, so that nobody gets both the goods and the price. Returns whether nothing of it stays.
   */
  #reverse(requests: Requests, host: Host, key: string | undefined, { player, freesKeys }: Joining): boolean {
    const { once, ops = [] }: { once?: string; ops?: { op: string; owner: string | null; name: string; amount: number }[] } = JSON.parse(
      `{${this.#close("it was answered").slice(1)}}`,
    );
    const adds = ops.filter(({ op }) => op === "add");
    const isFee =
      adds.some(({ owner, amount }) => owner === player && amount < 0) && ops.every(({ op }) => op === "add" || op === "notify");
    if (!isFee || once !== undefined || (key !== undefined && !freesKeys)) return ops.length === 0;
    requests.awaited.joining = undefined;
    const refund = new CommitOfMatch(requests, host, []);
    const options = { floor: Number.MIN_SAFE_INTEGER, reason: "the join was refused" };
    for (const { owner, name, amount } of adds) refund.add(owner, name, -amount, options);
    refund.#joining = undefined;
    if (key !== undefined) requests.awaited.reversed.push(key);
    return true;
  }

  // biome-ignore lint/suspicious/noThenProperty: a commit can be awaited.
  then<A = Committed, B = never>(
    done?: ((committed: Committed) => A | PromiseLike<A>) | null,
    refused?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#isAwaited = true;
    this.#close("it was awaited");
    return this.#outcome.then(done, refused);
  }

  catch<B = never>(refused?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<Committed | B> {
    return this.then(undefined, refused);
  }

  #close(when: string): string {
    return this.close(`${this.#name} was sent when ${when}, and cannot be changed: await what it needs before \`ctx.commit\``);
  }
}
