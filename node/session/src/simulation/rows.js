// The match script for rows.rs. On the input "act" it changes its state at random. On any other input it reports `asSeen` of all balls.
import { t } from "rookery";

const place = { x: t.fixed(1 / 16).smooth(), y: t.fixed(1 / 16).smooth() };
/** The schema of a piece of gear. In this script `life` and `id` values are never reused, so they identify rows and list items. */
const Gear = t.struct({ life: t.int(), wear: t.int() });
const Ball = t.struct({ life: t.int(), hp: t.int(), ...place, gear: t.map(Gear), speed: t.local(0) });
const State = t.struct({
  ticks: t.int(),
  ships: t.bySeat(t.struct(place)),
  balls: t.map(t.int(), Ball).near("x", "y", { radius: 300, max: 4 }).history(1000),
  log: t.list(t.int()),
  queue: t.list(t.struct({ waited: t.int(), id: t.int() })),
});

export default class {
  static manifest = { name: "rows", tickHz: 20 };
  static schema = State;
  state = State.create();
  lives = 0;
  /**
   * Whether the state has changed since the last sync. The script copies a Map only if not, because a copy does not know which rows the
   * original has deleted since that sync.
   */
  hasActed = false;

  join(_, { seat }) {
    this.state.ships.set(seat, { x: 0, y: 0 });
  }

  tick({ random }) {
    const { balls, ships, queue } = this.state;
    this.state.ticks++;
    this.hasActed = false;
    for (const ship of ships.values()) ship.x = random.below(9) - 4;
    for (const ball of balls.values()) if (random.below(6)) ball.x += ball.speed;
    for (const item of queue) item.waited += random.below(2);
  }

  message(ctx, seat, input) {
    const { balls } = this.state;
    if (input !== "act") {
      const seen = (key) => ctx.asSeen("balls", key);
      return ctx.send(
        seat,
        Object.fromEntries([...balls].map(([key, { life }]) => [key, { life, seen: seen(key) && [seen(key).x, seen(key).y] }])),
      );
    }
    const below = (count) => ctx.random.below(count);
    const ball = () => Ball.create({ life: ++this.lives, x: below(500) - 250, y: below(3) * 40, speed: below(21) - 10 });
    const refill = (keys) => {
      balls.clear();
      for (const key of keys) balls.set(key, ball());
    };
    const key = below(7);
    const old = balls.get(key);
    const [list, item] = below(2) ? [this.state.log, ++this.lives] : [this.state.queue, { waited: 0, id: ++this.lives }];
    const acts = [
      () => balls.delete(key),
      () => old || balls.set(key, ball()),
      () => old || balls.set(key, ball()),
      () => [balls.delete(key), balls.set(key, ball())],
      () => old && balls.set(key, { ...old }),
      () => old && !this.hasActed && Object.assign(this.state, { balls: new Map(balls).set(key, { ...old, gear: new Map(old.gear) }) }),
      () => old && old.hp++,
      () => old && Object.assign(old, { y: old.y + 3 }),
      () => old && [old.gear.delete("hat"), old.gear.set("hat", { life: ++this.lives, wear: 0 })],
      () => below(8) || refill([...balls.keys()]),
      () => list.push(item),
      () => list.splice(below(list.length + 1), 0, item),
      () => list.shift(),
      () => list.splice(below(list.length + 1), below(3)),
      () => [list.shift(), list.push(item)],
      () => list.reverse(),
    ];
    acts[below(acts.length)]();
    this.hasActed = true;
    if (below(3) === 0) ctx.sync();
    if (ctx.nowMs % 97 === 0) throw new Error("planned");
  }
}
