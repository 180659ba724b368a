// A match for the tests of sleeping matches. It keeps a log of its calls, which a player gets with each join and input.

const EDITION = 1;
const YEAR_MS = 366 * 86_400_000;

export const jobs = {
  nudge(ctx, match) {
    ctx.commit.signal(match, "job");
  },
};

export default class {
  static manifest = {
    name: "sleeper",
    version: `${EDITION}.0.0`,
    durability: "stored",
    sleepAfterMs: 200,
    graceMs: YEAR_MS,
    maxSpectators: 1,
  };
  diary = [];
  sleptMs = 0;
  beats = 0;

  load(ctx, _setup, { by }) {
    if (this.isUnloadable) throw new Error("it does not load");
    if (ctx.nowMs > this.loadsUntilMs) throw new Error("it no longer loads");
    if (by !== `${EDITION}.0.0`) this.diary.push(`edition ${EDITION}`);
  }

  join(ctx, { seat }) {
    this.resync(ctx, seat);
  }

  resync(ctx, seat) {
    ctx.send(seat, { diary: this.diary, sleptMs: this.sleptMs, beats: this.beats, nowMs: ctx.nowMs });
  }

  leave(_ctx, seat, reason) {
    this.diary.push(`${seat} ${reason}`);
  }

  message(ctx, seat, [what, value]) {
    if (what === "note") this.note(ctx, value);
    if (what === "label") ctx.setLabel({ turn: value });
    if (what === "after") ctx.after(value, "note", "rang");
    if (what === "timer") ctx.setTimer(7, value);
    if (what === "timeout") setTimeout(() => this.note(ctx, "closure"), value);
    if (what === "every") ctx.every(value, "beat");
    if (what === "unloadable") this.isUnloadable = true;
    if (what === "expire") this.loadsUntilMs = ctx.nowMs + value;
    if (what === "tell") ctx.mail.tell(1, value.to, value.text, { lossy: value.lossy });
    if (what === "go") ctx.mail.transfer(1, seat, value);
    if (what === "job") ctx.commit().job("nudge", ctx.matchId, { afterMs: value });
    this.resync(ctx, seat);
  }

  note(_ctx, text) {
    this.diary.push(text);
  }

  beat() {
    this.beats++;
  }

  timer(_ctx, id) {
    this.diary.push(`timer ${id}`);
  }

  receive(_ctx, _sender, text) {
    this.diary.push(text);
  }

  answer(ctx, _request, { error }) {
    if (error) ctx.send("everyone", { error });
  }

  signal(_ctx, signal) {
    this.sleptMs += signal.slept_ms ?? 0;
    if (signal.topic === "operator") this.diary.push(signal.data);
  }
}
