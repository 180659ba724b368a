// A module that does whatever it is told, as a match and as a function. An order is a list of steps `[name, ...arguments]`, which begin at
// `ctx`: `[["storage", "c"], ["get", "k"]]` is `ctx.storage("c").get("k")`. The answer is `{ ok }` or `{ error }`.

async function obey(ctx, steps) {
  try {
    let it = ctx;
    for (const [name, ...args] of steps) it = typeof it[name] === "function" ? it[name](...args) : it[name];
    const result = await it;
    return { ok: result === ctx.commit ? null : (result ?? null) };
  } catch (error) {
    return { error: error.code ?? String(error) };
  }
}

export const functions = {
  obey,
  fail() {
    throw new Error("planted in a function");
  },
};
export const jobs = {
  count(ctx, name) {
    ctx.commit.add(null, name, 1);
  },
};
export const gates = { watch: () => true, replay: () => true };
export const leaderboards = { wins: { keep: "best" } };
export const schedules = { often: { cron: "* * * * * *", job: "count", data: "due" } };

export default class {
  static manifest = { name: "game", version: "1.0.0", tickHz: 10, maxPlayers: 8, emptyMs: 60000 /* more */ };
  busy = undefined;
  ticks = 0;
  errors = [];

  async message(ctx, seat, order) {
    if (order === "throw") throw new Error("planted in a match");
    if (order === "ticks") return ctx.send(seat, { ok: this.ticks });
    if (order === "errors") return ctx.send(seat, { ok: this.errors });
    if (order.busy) this.busy = order.busy;
    ctx.send(seat, order.busy ? { ok: null } : await obey(ctx, order));
  }

  tick(ctx) {
    this.ticks++;
    if (this.busy === "cpu") for (let step = 0; step < 1e9; step++) this.sum = step;
    if (this.busy === "traffic") ctx.send("everyone", { noise: "x".repeat(100_000) });
    if (this.busy === "log") for (let line = 0; line < 50; line++) console.warn("noise");
  }

  answer(ctx, request, { error, entries }) {
    this.errors = [...this.errors.slice(-7), error ?? null];
    ctx.send("everyone", { request, error: error ?? null, entries: entries.map((entry) => entry.data) });
  }

  receive(ctx, _sender, data) {
    ctx.send("everyone", { heard: data });
    if (data !== "chain") return;
    this.busy = "leave";
    for (let bot = 0; bot < 100; bot++) ctx.kick(ctx.addBot("bot"), "chain");
  }

  leave() {
    if (this.busy === "leave") for (let step = 0; step < 1e9; step++) this.sum = step;
  }

  signal(ctx, signal) {
    if (signal.topic === "operator" || signal.topic === "content.changed") ctx.send("everyone", { heard: signal.topic });
  }
}
