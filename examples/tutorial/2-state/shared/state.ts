// shared/state.ts
import { t } from "rookery";

const coordinate = t.fixed(1 / 16);

export const Dot = t.struct({
  name: t.text(),
  score: t.int(),
  x: coordinate,
  y: coordinate,
});

export const Gem = t.struct({ x: t.int(), y: t.int() });

export const State = t.struct({ dots: t.bySeat(Dot), gems: t.map(t.int(), Gem) });
