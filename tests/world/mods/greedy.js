// A mod that uses as much as it can of each quota.

const LARGE = "x".repeat(100_000);
const ignore = () => {};

function spin(steps) {
  let sum = 0;
  for (let step = 0; step < steps; step++) sum += step % 7;
  return sum;
}

/**
 * Whether the greedy mods are in their phase of flooding traffic. A match that is throttled for CPU time sends little, so all mods switch
 * to traffic at the same times.
 */
const isFlooding = (ctx) => ctx.unixMs % 10_000 < 4000;

export const functions = {
  postpone(ctx) {
    for (let count = 0; count < 110; count++) ctx.commit.job("again", null, { afterMs: 3_600_000 });
  },
  async multiply(ctx) {
    await Promise.allSettled(Array.from({ length: 8 }, () => ctx.createMatch()));
  },
  loop: (ctx) => isFlooding(ctx) || spin(Infinity),
  read: (ctx) => Promise.all(Array.from({ length: 100 }, () => ctx.storage("hoard").list())).then(ignore),
};

export const jobs = {
  again(ctx) {
    for (let count = 0; count < 10; count++) ctx.commit.job("again", LARGE.slice(0, 1000));
  },
};

export const schedules = { often: { cron: "* * * * * *", job: "again" } };

export default class {
  static manifest = { name: "template-game", tickHz: 128, maxPlayers: 64, emptyMs: 86_400_000 };
  ticks = 0;
  hoard = [];

  tick(ctx) {
    switch (this.ticks++ % (isFlooding(ctx) ? 3 : 8)) {
      case 0:
        for (let count = 0; count < 2; count++) ctx.send("everyone", LARGE);
        break;
      case 1:
        for (let count = 0; count < 1500; count++) ctx.send("everyone", count);
        break;
      case 2:
        for (let count = 0; count < 100; count++) console.warn("noise", count);
        break;
      case 3:
        for (let count = 0; count < 2; count++)
          ctx
            .commit()
            .put(null, "hoard", `${ctx.random.below(1e9)}`, LARGE)
            .catch(ignore);
        break;
      case 4: {
        const commit = ctx.commit();
        for (let count = 0; count < 200; count++) commit.add(null, `${ctx.random.below(1e9)}`, 1);
        commit.catch(ignore);
        ctx.commit().job("again").catch(ignore);
        break;
      }
      case 5:
        if (this.hoard.length < 24) this.hoard.push(new Uint8Array(1 << 20).fill(this.ticks));
        break;
      case 6:
        // Short enough not to be cut off.
        spin(2e6);
        break;
      default:
        ctx.setTimer(1, 0);
    }
  }

  timer() {
    spin(Infinity);
  }
}
