// A match that plays protocol/rules/cases.json on its backend, which is a node's or the mock. protocol/rules/README.md has the format.

import { type Context, type FunctionContext, type Leaderboards, type Match, Refusal, type RequestError } from "rookery";
import suite from "../../../../protocol/rules/cases.json";

// biome-ignore lint/suspicious/noExplicitAny: the cases are data.
type Json = any;

export const leaderboards = suite.leaderboards as Leaderboards;

/** The backend function that the test cases for function calls invoke. */
async function act(ctx: Pick<FunctionContext, "counter" | "commit">, { gold, once, ends }: Json): Promise<number> {
  const purse = await ctx.counter(null, "purse");
  ctx.commit.add(null, "purse", gold);
  if (once !== undefined) ctx.commit.once(once);
  if (ends !== undefined) throw ends === "refuse" ? new Refusal("no") : new Error("broken");
  return purse + gold;
}

export const functions = { act };
export const hooks = { hear: act };

/** Sends the names of the cases that have passed, and what was wrong in the others. */
export default class Cases implements Match {
  static manifest = { name: "cases", cpuMs: 5_000 };

  async message(ctx: Context, seat: number) {
    const [passed, failed, bound]: [string[], string[], Record<string, string>] = [[], [], {}];
    for (const [name, steps] of suite.cases as [string, Json[]][]) {
      const before = failed.length;
      for (const [step, [given, expected]] of steps.entries()) {
        await new Promise((resolve) => setTimeout(resolve, 2));
        const request = Array.isArray(given) ? { op: "commit", key: `${name} ${step}`, ops: given.flatMap(repeated) } : given;
        const answer = await ask(ctx, filled(request, bound)).catch(({ code, index }: RequestError) => ({ error: code, index }));
        if (!fits(answer, filled(expected, bound), bound)) failed.push(`${name}, step ${step}: ${JSON.stringify(answer).slice(0, 500)}`);
      }
      if (failed.length === before) passed.push(name);
    }
    ctx.send(seat, { passed, failed });
  }
}

function repeated({ times = 1, ...op }: Json): Json[] {
  return Array.from({ length: times }, (_, at) => JSON.parse(JSON.stringify(op).replace("#", String(at))));
}

/** Substitutes a test case's placeholders: bound variables by their values, and each player's name by an id that sorts like the name. */
function filled(value: Json, bound: Record<string, string>): Json {
  const idOf = (name: string): string => new TextEncoder().encode(name).toHex().padEnd(26, "0");
  const fill = (part: Json): Json => (typeof part !== "string" ? part : part[0] === "@" ? idOf(part) : (bound[part] ?? part));
  return JSON.parse(JSON.stringify(value), (_, part) => fill(part));
}

function fits(answer: Json, expected: Json, bound: Record<string, string>): boolean {
  if (typeof expected === "string" && expected[0] === "$") {
    bound[expected] = answer;
    return typeof answer === "string";
  }
  if (typeof expected !== "object" || expected === null) return (answer ?? null) === expected;
  if (Array.isArray(expected) && answer?.length !== expected.length) return false;
  return Object.entries(expected).every(([key, part]) => fits(answer?.[key], part, bound));
}

/** Makes a test case's request through the SDK methods that game authors use. */
async function ask(ctx: Context, { op, owner, owners, board, view, collection, key, name, once, ops, ...options }: Json): Promise<Json> {
  if (op === "counter") return ctx.counter(owner, name);
  if (op === "counters") return ctx.counters(owner);
  if (op === "relations") return ctx.relations(options);
  if (op === "scores") return ctx.leaderboard(board).scores(owners, options);
  if (view === "top") return ctx.leaderboard(board).top(options);
  if (view === "among") return ctx.leaderboard(board).among(owners, options);
  if (view !== undefined) return ctx.leaderboard(board)[view === "around" ? "around" : "friendsOf"](owner, options);
  if (collection !== undefined) {
    const values = owner === null ? ctx.storage(collection) : ctx.storageOf(owner, collection);
    return op === "get" ? values.get(key) : values.list(options);
  }
  const commit = key === undefined ? ctx.commit() : ctx.commit(key, options);
  if (once !== undefined) commit.once(once);
  for (const { op, owner, name, amount, collection, key, value, board, score, max_members, ...options } of ops) {
    if (op === "add") commit.add(owner, name, amount, options);
    else if (op === "put") commit.put(owner, collection, key, value, options);
    else if (op === "delete") commit.delete(owner, collection, key, options);
    else if (op === "submit") commit.submit(board, owner, score, options);
    else commit.relate({ ...options, name, maxMembers: max_members });
  }
  return commit;
}
