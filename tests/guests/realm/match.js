// A zone for the tests of worlds. A player's hero is just a number of gold coins. Tests edit this file's constant, and remove its gate.
import { Refusal } from "rookery";

const IS_LEAVE_BROKEN = false;

export const gates = {
  async enter(ctx, { zone, data }) {
    if (data === "banned") return false;
    const hero = (await ctx.storageOf(ctx.player.id, "heroes").get("hero"))?.value ?? { zone: "town", gold: 100 };
    return { zone: data === "summon" ? zone : hero.zone, data: hero };
  },
};

export default class {
  static manifest = { name: "realm", maxPlayers: 20, quickPlay: false, graceMs: 60000, durability: "stored", backend: true };
  heroes = new Map();
  written = 0;

  start(_ctx, { name }) {
    this.zone = name.split("/")[1];
  }

  join(ctx, { seat, id }, { gold }) {
    if (this.zone === "vault") throw new Refusal("the vault is locked");
    this.heroes.set(seat, { id, gold });
    ctx.send(seat, { zone: this.zone, gold });
  }

  leave(ctx, seat, reason) {
    const { id, gold } = this.heroes.get(seat);
    const hero = { zone: this.zone, gold, reason };
    if (gold > 0) ctx.storageOf(id, "heroes").write(0, "hero", hero);
    else ctx.commit().put(id, "heroes", "hero", hero).add(id, "debts", gold);
    this.heroes.delete(seat);
    if (IS_LEAVE_BROKEN) throw new Error("leave is broken");
  }

  async message(ctx, seat, [what, target]) {
    const hero = this.heroes.get(seat);
    if (what === "spend") hero.gold--;
    if (what === "lose") hero.gold = target;
    if (what === "go") return ctx.mail.transfer(seat, seat, `w/${target}`, hero);
    if (what === "wave") return ctx.mail.tell(0, `w/${target}`, "wave", { lossy: true });
    if (what === "count") setInterval(() => ctx.mail.tell(0, `w/${target}`, [++this.written, hero.gold]), 50);
    if (what === "draw") return ctx.send(seat, { drawn: crypto.randomUUID() });
    if (what === "key") {
      const commit = ctx.commit("key").add(hero.id, "swords", target);
      return ctx.send(seat, await commit.catch((error) => ({ refused: error.code })));
    }
    if (what === "buy") {
      await ctx.commit().add(hero.id, "swords", 1);
      hero.gold -= 10;
    }
    ctx.send(seat, { [what]: hero.gold });
  }

  receive(ctx, _sender, heard) {
    if (heard === "wave") ctx.send("everyone", { heard });
    else ctx.send("everyone", { letter: heard });
  }

  answer(ctx, seat, { error, reason }) {
    if (error && seat) ctx.send(seat, { error, reason });
  }
}
