// The leaderboards of the mock backend, by the rules of docs/leaderboards.md.

import { friendsOf } from "./mock-relations.ts";
import { type Fields, pageOf, type Rows, reject } from "./mock-rows.ts";
import type { BoardEntry, BoardPage, BoardRules } from "./rookery.d.ts";

type Score = Pick<BoardEntry, "owner" | "score" | "at" | "data">;

const DAY_MS = 86_400_000;
const LIMIT_MAX = 100;

export function submit(rows: Rows, { board, owner, score: given, bucket, data }: Fields): { score: number } {
  const { rules, table } = partOf(rows, { board, bucket });
  const before = rows.get<Score>(table, owner);
  const { keep = "best", order = "high", initial = 0 } = rules;
  if (keep === "best" && before && (order === "high" ? given <= before.score : given >= before.score)) return { score: before.score };
  const sum = Math.max(Math.min((before?.score ?? initial) + given, Number.MAX_SAFE_INTEGER), Number.MIN_SAFE_INTEGER);
  const score = keep === "sum" ? sum : given;
  rows.set(table, owner, { owner, score, at: before && before.score === score ? before.at : rows.nowMs, data });
  return { score };
}

export function scores(rows: Rows, request: Fields): (number | null)[] {
  const { rules, table } = partOf(rows, request);
  return request.owners.map((owner: string) => rows.get<Score>(table, owner)?.score ?? rules.initial ?? null);
}

export function leaderboard(rows: Rows, request: Fields): BoardPage {
  const { rules, table, bounds } = partOf(rows, request);
  const { view, owner, cursor } = request;
  const only: string[] | undefined = view === "friends" ? [owner, ...friendsOf(rows, owner)] : request.owners;
  const { limit = only ? LIMIT_MAX : 10 } = request;
  if (limit < 1 || limit > LIMIT_MAX) reject("invalid", `the limit is from 1 to ${LIMIT_MAX}`);
  const sign = rules.order === "low" ? 1 : -1;
  const ranked = rows
    .values<Score>(table)
    .filter((one) => only?.includes(one.owner) ?? true)
    .sort((one, other) => sign * (one.score - other.score) || one.at - other.at || (one.owner < other.owner ? -1 : 1))
    .map((one, at) => ({ ...one, name: one.owner, rank: at + 1 }));
  if (view === "around") {
    const own = ranked.findIndex((one) => one.owner === owner);
    const from = Math.max(Math.min(own - Math.floor((limit - 1) / 2), ranked.length - limit), 0);
    return { entries: own < 0 ? [] : ranked.slice(from, from + limit), ...bounds };
  }
  const [entries, more] = pageOf(ranked, limit, cursor);
  return { entries, ...bounds, ...(view === "top" && more) };
}

interface Part {
  rules: BoardRules;
  table: (string | number | undefined)[];
  bounds: { from: number; until: number } | undefined;
}

function partOf(rows: Rows, { board, bucket = "", period = 0 }: Fields): Part {
  const rules = rows.get<BoardRules>(["boards"], board) ?? reject("not_found", `there is no board ${board}`);
  if (period > 0 || (period < 0 && !rules.period)) reject("invalid", `the board ${board} has no period ${period}`);
  const { period: length } = rules;
  const bounds = length && { from: startOf(length, rows.nowMs, period), until: startOf(length, rows.nowMs, period + 1) };
  return { rules, table: ["scores", board, bucket, bounds?.from], bounds };
}

/** When the period begins that is `offset` periods after the current one. */
function startOf(period: BoardRules["period"], nowMs: number, offset: number): number {
  const [now, day] = [new Date(nowMs), Math.floor(nowMs / DAY_MS)];
  if (period === "month") return Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + offset);
  return (period === "day" ? day + offset : day - ((now.getUTCDay() + 6) % 7) + 7 * offset) * DAY_MS;
}
