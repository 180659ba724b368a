// A base with the kinds of state and inputs that no template has, and with names that need care in both languages.

import { t } from "rookery";

const Team = t.enum("red", 'b"#lue */\n');

export const State = t.struct({
  viewers: t.viewers(),
  type: t.fixed(0.3).smooth({ jump: 2.5 }),
  "größe */": t.optional(t.bytes()),
  lobby: t.struct({ ready: t.bySeat(t.bool()), options: t.struct({ self: t.double() }) }),
  secrets: t.bySeat(t.struct({ role: t.text() }).owner()),
  flags: t.set(t.text()),
  grid: t.list(t.list(t.angle(4))),
  maps: t.map(t.struct({ team: Team, plan: t.text().group("team") })),
  traps: t.map(t.int(), t.struct({ by: t.struct({ seat: t.int() }) })).owner("by.seat"),
  units: t.map(t.int(), t.struct({ at: t.struct({ x: t.float(), y: t.float() }) })).near("at.x", "at.y", { radius: 0.5, max: 9 }),
});

export const Inputs = t.tagged({
  3: t.struct({ team: Team, n: t.int().min(2).default(2) }),
  match: t.struct({ at: t.struct({ far: t.fixed(1 / 3).rounded(), turn: t.angle(6).max(-1e-7), free: t.double().min(3e9) }) }),
});
