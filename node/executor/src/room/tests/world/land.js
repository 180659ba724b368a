// A straightforward zone script for the world simulation. A player's inventory (bag) comes from the join gate, travels in transfers, and
// is written to storage in `leave`.
export default class {
  static manifest = { name: "land", maxPlayers: 5, backend: true, graceMs: 1500, durability: "stored" };
  heroes = new Map();
  parcels = new Map();
  ground = [];
  requests = 0;
  brokenUntilMs = 0;

  join(_ctx, { seat, id }, bag) {
    this.heroes.set(seat, { id, bag });
  }

  leave(ctx, seat) {
    const { id, bag } = this.heroes.get(seat);
    ctx.storageOf(id, "heroes").write(0, "bag", bag);
    this.heroes.delete(seat);
    if (ctx.nowMs < this.brokenUntilMs) throw new Error("broken");
  }

  async message(ctx, seat, [what, target]) {
    const { id, bag } = this.heroes.get(seat);
    if (what === "drop") this.ground.push(...bag.splice(0, 1));
    if (what === "take") bag.push(...this.ground.splice(0, 1));
    if (what === "break") this.brokenUntilMs = ctx.nowMs + 300;
    if (what === "go") ctx.mail.transfer(0, seat, target, bag);
    if (what === "post" && bag.length > 0) {
      this.parcels.set(++this.requests, bag.pop());
      ctx.mail.tell(this.requests, target, [this.parcels.get(this.requests)]);
    }
    if (what === "buy") {
      const thing = crypto.randomUUID();
      await ctx.commit().add(id, "gold", -1, { reason: thing });
      (this.heroes.get(seat)?.bag ?? this.ground).push(thing);
    }
  }

  receive(_ctx, _sender, things) {
    this.ground.push(...things);
  }

  answer(ctx, request, { error }) {
    if (error && this.parcels.has(request)) this.ground.push(this.parcels.get(request));
  }

  signal(ctx, { topic, data }) {
    if (topic === "operator" && data) ctx.mail.tell(0, data, []);
    if (topic === "operator" || topic === "match.ending") ctx.publish("ground", this.ground);
  }
}
