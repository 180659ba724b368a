// Test helpers that open the arena game in a browser tab and fly its ship.

import { ARRIVE_MS, eventually, Tab } from "./stage.mjs";

// A tenth of the field's width: more than a bump moves anyone, less than a second of flight.
export const FLOWN = 60;

/** One tab in the arena. */
export class Arena extends Tab {
  async open(url) {
    await this.page.goto(url);
    return this.plays();
  }

  plays(within = ARRIVE_MS) {
    return eventually(
      async () => `${this.name} plays; it is “${(await this.data()).state}” and says “${await this.page.locator("#status").textContent()}”`,
      async () => {
        const data = await this.data();
        return data.state === "playing" && data.seat && data.positions?.[data.seat] && data;
      },
      within,
    );
  }

  async data() {
    const data = await this.page.evaluate(() => ({ ...document.body.dataset }));
    return { ...data, positions: data.positions ? JSON.parse(data.positions) : {} };
  }

  async place(seat) {
    return (await this.data()).positions[seat];
  }
}

/** Holds a key in `pilot` until every one of `watchers` sees `seat` fly that way. */
export async function fly(pilot, seat, watchers) {
  const [x] = await eventually(`${pilot.name} has a place`, () => pilot.place(seat));
  const [key, sign] = x < 500 ? ["d", 1] : ["a", -1];
  const before = new Map();
  for (const watcher of watchers) before.set(watcher, await eventually(`${watcher.name} sees seat ${seat}`, () => watcher.place(seat)));
  await pilot.page.bringToFront();
  await pilot.page.keyboard.down(key);
  try {
    for (const watcher of watchers) {
      await eventually(`${watcher.name} sees seat ${seat} fly ${sign > 0 ? "right" : "left"}`, async () => {
        const now = await watcher.place(seat);
        return now && (now[0] - before.get(watcher)[0]) * sign > FLOWN;
      });
    }
  } finally {
    await pilot.page.keyboard.up(key);
  }
}
