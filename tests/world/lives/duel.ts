// A test match for two players, with an entry fee. Its `start` and its gate wait for the test. Its result is the server's record of what
// happened.

import { type Context, type Gates, type LeaveReason, type Player, type Seat, type Setup, type Signal, t } from "rookery";
import { EDITION } from "./edition.ts";

type Table = { life: number; closes: boolean };
/** The data that a player sends when joining. `press` identifies the page's call that asks for the seat. */
type Entry = { life: number; press: string };
type Join = Pick<Player, "id" | "seat" | "team" | "previousSeat"> & { press: string; due?: number; isEarly: boolean; left?: LeaveReason };

const State = t.struct({ total: t.int(), seats: t.bySeat(t.struct({ id: t.text(), steps: t.int() })) });

export const gates = {
  async join(ctx, { match, data }) {
    await ctx.http("test", { method: "POST", json: { stage: "gate", match, ...(data as Entry) } });
  },
} satisfies Gates;

export default class {
  static manifest = { name: "duel", durability: "replicated", maxPlayers: 2, ...EDITION };
  static schema = State;
  state = State.create();
  table: Table = { life: 0, closes: false };
  hasStarted = false;
  /** The team that the matchmaking queue has assigned to each player. */
  teams: Record<string, number> = {};
  joins: Join[] = [];
  absent: string[] = [];

  async start(ctx: Context, { matchId, params, invited }: Setup) {
    this.table = (invited[0]?.properties ?? params ?? this.table) as Table;
    for (const { playerId, team } of invited) this.teams[playerId] = team;
    ctx.setLabel({ life: String(this.table.life) });
    // The request may fail with its node.
    await ctx.http("test", { method: "POST", json: { stage: "start", match: matchId, life: this.table.life } }).catch(() => {});
    this.hasStarted = true;
  }

  join(ctx: Context, { id, seat, team, previousSeat }: Player, entry?: Entry) {
    this.joins.push({ id, seat, team, previousSeat, press: entry?.press ?? "", due: this.teams[id], isEarly: !this.hasStarted });
    this.state.seats.set(seat, { id, steps: 0 });
    ctx.commit(`fee-${seat}`).add(id, "fees", 1, { reason: `seat-${seat}` });
    if (this.table.closes && this.state.seats.size === 2) ctx.setJoinable(false);
  }

  leave(ctx: Context, seat: Seat, reason: LeaveReason) {
    const join = this.joins.find((join) => join.seat === seat) as Join;
    join.left = reason;
    this.state.seats.delete(seat);
    if (reason !== "timed-out" && join.id in this.teams) ctx.openBackfill(2 - this.state.seats.size);
  }

  message(ctx: Context, seat: Seat, input: "step" | "finish") {
    const row = this.state.seats.get(seat);
    if (row) row.steps++;
    this.state.total++;
    if (input === "finish") this.finish(ctx);
  }

  signal(ctx: Context, signal: Signal) {
    if (signal.topic === "invitee.added") this.teams[signal.player_id] = signal.team;
    if (signal.topic === "match.ending" && signal.reason !== "finished") this.finish(ctx);
    if (signal.topic === "invitee.absent") {
      this.absent.push(signal.player_id);
      ctx.openBackfill(2 - this.state.seats.size);
    }
  }

  finish(ctx: Context) {
    const { table, joins, absent, state } = this;
    ctx.finish({ life: table.life, joins, absent, state: { total: state.total, seats: Object.fromEntries(state.seats) } });
  }
}
