// A game with a secret of every kind, for the tests of audiences and replays. A secret reads `secret-WHOSE-`, followed by a number.

import { type Context, type FunctionContext, type Manifest, type Player, Refusal, type Seat, type Setup, t } from "rookery";

/**
 * Selects a variant of this game; tests replace the value. `Second` has another schema, `Delayed` has a delay, and `Unwatched` has a delay
 * but no gate `watch`. `Stateless` has no synced state and a short grace period.
 */
const EDITION: string = "First";

/** The visibility radius of moths. No distance between integer positions is exactly this or 1.1 times this, so there are no ties. */
const RADIUS = 100.5;
const SIDE = 300;

const Hand = t.struct({
  ...(EDITION === "Second" ? { ace: t.text().default("secret-players-0").owner(), chips: t.int().default(5) } : { worn: t.bool() }),
  x: t.int(),
  y: t.int(),
  cards: t.list(t.text()).owner(),
});
/**
 * The schema of a moth. For each seat, `edge` holds the step since which the moth has been between 1 and 1.1 times the visibility radius
 * away.
 */
const Moth = t.struct({ x: t.fixed(1).smooth(), y: t.fixed(1).smooth(), tag: t.text(), edge: t.bySeat(t.int()) });
const State = t.struct({
  step: t.int(),
  board: t.text(),
  hands: t.bySeat(Hand),
  plans: t.map(t.int(), t.struct({ team: t.int(), text: t.text() })).group("team"),
  moths: t.map(t.int(), Moth).near("x", "y", { radius: RADIUS }),
  viewers: t.viewers(),
});

/** The request that this game's gates get. The viewer controls the gate's answer through `data`. */
interface Asked {
  match: string;
  players: { seat: Seat; player: string; role: string }[];
  data?: { answer?: unknown; refuse?: string; fail?: boolean; describe?: string };
}

function gate(ctx: FunctionContext, { match, players, data, ...rest }: Asked): unknown {
  if (data?.fail) throw new Error(match);
  if (data?.refuse) throw new Refusal(data.refuse);
  if (!data?.describe) return data?.answer;
  const seats = players.map(({ seat, player, role }) => [seat, player === ctx.player.id ? "viewer" : role]);
  throw new Refusal(JSON.stringify({ ...rest, seats, hasId: match === data.describe, edition: EDITION }));
}

export const gates = EDITION === "Unwatched" ? { replay: gate } : { watch: gate, replay: gate };

interface Input {
  /** The round's number. It is published last, so its arrival shows that everything else has arrived. */
  round: number;
  act: "deal" | "fail" | "leak" | "mark" | "count" | "pay" | "shout" | "bot" | "finish";
  /** The match that the sender is transferred to. */
  to?: string;
}

export default class Parlour {
  static manifest: Manifest = {
    name: "parlour",
    version: EDITION === "Second" ? "2.0.0" : "1.0.0",
    durability: "replicated",
    maxSpectators: 2,
    comeBack: true,
    graceMs: EDITION === "Stateless" ? 100 : 600_000,
    tickHz: EDITION === "Stateless" ? 0 : 30,
    ...(EDITION === "Delayed" || EDITION === "Unwatched" ? { watchDelayMs: 4_000 } : {}),
  };
  static schema = EDITION === "Stateless" ? undefined : State;

  state = State.create();
  ids = new Map<Seat, string>();
  /** The seed of the random movement. While it is 0, nothing moves. */
  seed = 0;

  start(ctx: Context, { params }: Setup): void {
    this.seed = (params as { seed?: number } | undefined)?.seed ?? 0;
    for (let key = 0; key < (this.seed ? 30 : 0); key++) this.hatch(key);
    this.state.moths.set(-1, Moth.create({ x: 9 * SIDE, tag: "secret-nobody-0" }));
    this.state.plans.set(-1, { team: 9, text: "secret-nobody-1" });
    ctx.setLabel({ stakes: "low" });
    ctx.publish("hint", "none");
  }

  join(ctx: Context, { seat, id, role }: Player): void {
    ctx.send("everyone", { joined: seat });
    if (role !== "player") return;
    const [x, y] = [100 + this.below(100), 100 + this.below(100)];
    this.ids.set(seat, id);
    this.state.hands.set(seat, Hand.create({ x, y, cards: [`secret-seat${seat}-0`] }));
    this.state.viewers.set(seat, { x, y, groups: [seat % 2] });
  }

  // The seat's rows and its viewer stay, and its view must not show them any more.
  leave(ctx: Context, seat: Seat): void {
    ctx.send("everyone", { left: seat });
  }

  tick(ctx: Context): void {
    if (!this.seed) return;
    const step = ++this.state.step;
    if (step % 7 === 0) ctx.send("players", `secret-players-${step}`);
    if (step % 9 === 0) this.hatch(this.below(30));
    for (const [key, moth] of this.state.moths) {
      if (key < 0) continue;
      // Every other moth only flutters, and so stays on an edge for long.
      moth.x = (moth.x + this.below(5) - 2 + (key % 2) * 2 + SIDE) % SIDE;
      moth.y = (moth.y + this.below(5) - 2 + SIDE) % SIDE;
      for (const [seat, { x, y }] of this.state.hands) {
        const distance = Math.hypot(moth.x - x, moth.y - y);
        if (distance < RADIUS || distance > 1.1 * RADIUS) moth.edge.delete(seat);
        else if (!moth.edge.has(seat)) moth.edge.set(seat, step);
      }
    }
  }

  message(ctx: Context, seat: Seat, { round, act, to }: Input): void {
    if (to) ctx.mail.transfer(round, seat, to, null);
    if (act === "deal") this.deal(ctx, seat, round);
    if (act === "leak") this.state.board = `secret-seat${seat}-${round}`;
    if (act === "mark") ctx.mark(`<round ${round}>`);
    if (act === "count") ctx.publishTo(seat, "watchers", ctx.watchers);
    if (act === "bot") ctx.addBot("Robin");
    if (act === "shout") for (let part = 0; part < 4; part++) ctx.send("spectators", "!".repeat(50_000));
    if (act === "finish") ctx.finish({ rounds: round });
    if (act === "pay") {
      ctx.commit(`round ${round}`).add(this.ids.get(seat), "gold", 1);
      ctx.mail.say("room:parlour", "paid");
    }
    if (act === "fail") {
      this.state.board = "secret-nobody-2";
      ctx.send("everyone", this.state.board);
      throw new Error(`${this.state.board} in ${ctx.matchId}`);
    }
    ctx.publish("round", round);
  }

  deal(ctx: Context, seat: Seat, round: number): void {
    const secret = (whose: string): string => `secret-${whose}-${round}`;
    const [own, team] = [secret(`seat${seat}`), seat % 2];
    const { cards } = this.state.hands.get(seat);
    if (cards.push(own) > 3) cards.shift();
    this.state.plans.set(this.below(4), { team, text: secret(`team${team}`) });
    const mates = [...this.ids.keys()].filter((other) => other % 2 === team);
    ctx.send(seat, own);
    ctx.send(mates, secret(`team${team}`));
    ctx.send({ except: seat }, secret(`not${seat}`));
    ctx.send("spectators", secret("spectators"));
    ctx.send("everyone", { dealt: round, luck: ctx.random.below(1_000) });
    ctx.publishTo(seat, "hint", own);
    if (this.below(3) === 1) ctx.unpublish("draw", seat);
    else ctx.publishTo(seat, "draw", own);
    if (this.below(3) === 1) ctx.unpublish("pot");
    else ctx.publish("pot", round);
  }

  hatch(key: number): void {
    this.state.moths.delete(key);
    this.state.moths.set(key, Moth.create({ x: this.below(SIDE), y: this.below(SIDE), tag: `secret-players-${key}` }));
  }

  below(limit: number): number {
    this.seed = (this.seed * 48_271) % 2_147_483_647;
    return this.seed % limit;
  }
}
