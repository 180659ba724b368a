// Simulates one life: a player and a partner go from sign-in to the end of a duel, while the planned faults hit the player. It records
// what happens, and leaves the verdict to judge.mjs.

import { randomUUID } from "node:crypto";
import { inTime, sleep, until, within } from "../../rig/waiting.mjs";
import { GRACE_MS } from "./plan.mjs";
import { Tab } from "./tab.mjs";

/**
 * The timeout for one step of a simulated player. It is longer than a takeover plus the client's longest pause, and shorter than a seat's
 * reservation.
 */
const STEP_MS = 25_000;
/** The time allowed for a message to get from the player's node to the match's node. */
const PASSING_MS = 700;
/** The messages that show that the player has a ticket. The last one answers a request that was retried on another node. */
const HAS_TICKET = ["queue.joined", "queue.state", "queue.already_waiting"];
const IGNORE = () => {};

export class Life {
  device = randomUUID();
  /** @type {Tab[]} */
  tabs = [];
  /** @type {Set<string>} The matches that have started for it. */
  matches = new Set();
  /** @type {Map<string, Promise<void>>} */
  #stages = new Map();
  /** @type {Set<string>} The types of the messages so far, and the codes of errors. */
  #seen = new Set();
  #isTroubled = false;

  /**
   * @param {import("./plan.mjs").Plan} plan
   * @param {import("./wave.mjs").Wave} wave
   * @param {import("./plan.mjs").Random} random
   */
  constructor(plan, wave, random) {
    Object.assign(this, { plan, wave, random });
    /** @type {import("./judge.mjs").Lived} */
    this.record = { plan, met: [], story: [], tabs: [] };
  }

  /** @param {string} text */
  note(text) {
    this.record.story.push(`${new Date().toISOString().slice(11, 23)} ${text}`);
  }

  async live() {
    try {
      await this.#meet();
      await this.#play();
      await this.#end();
    } catch (error) {
      this.record.stuck = error.message;
    }
    for (const tab of this.tabs.filter(({ isOpen }) => isOpen)) {
      const { name, who, errors, page } = tab;
      this.record.tabs.push({ name, who, errors, player: page.game.player, ...page.shown });
      tab.vanish();
    }
    return this.record;
  }

  /**
   * Handles the HTTP call from the duel's `start` or its gate, which is blocked until this resolves.
   * @param {{ stage: string, match: string, press?: string }} call
   */
  async asked({ stage, match, press = "player" }) {
    this.matches.add(match);
    if (!press.startsWith("player")) return;
    this.note(`the ${stage} of ${match} waits`);
    // The joins arrive meanwhile.
    if (stage === "start") {
      await within(GRACE_MS, () => this.#seen.has("match.join") || this.#seen.has("match.quick"));
      await sleep(this.random.fork(stage).between(0, PASSING_MS));
    }
    await this.#reach(stage);
    this.note(`the ${stage} of ${match} goes on`);
  }

  async #meet() {
    const { way, page } = this.plan;
    const first = this.#open("player");
    first.line.hold = () => this.#reach("sign-in");
    first.enter();
    if (page?.fault === "abort" && page.stage === "play")
      first.line.on("heard", ({ type }) => type === "match.joined" && this.#troublePage());
    if (way === "queue") {
      await this.#until("the player has a ticket", () => HAS_TICKET.some((type) => this.#seen.has(type)));
      await this.#reach("queue");
    } else await this.#until("the player has a seat", () => this.#isCalm() && this.#playing("player"));
    // The partner of quick play follows an invitation.
    this.#open("partner").enter({ id: this.#playing("player")?.match.id });
    await this.#together();
  }

  async #play() {
    await this.#reach("play");
    this.#playing("partner")?.match.send("step").catch(IGNORE);
    await this.#together();
    const { game, match } = this.#playing("player");
    this.record.match = match.id;
    this.record.during = await this.#current(game, ({ seats }) => seats.length === 1);
  }

  async #end() {
    // Some duels end during the wave's fault, on whichever nodes they are. A last state dies with its node, so no page is away from
    // an end before a kill.
    const isExposed = this.wave.fault === "kill" && this.plan.page?.stage === "end";
    if (!this.plan.node && (isExposed || this.random.chance(0.5))) await this.wave.struck;
    await this.#reach("end");
    await this.#until("the partner has finished the duel", () => !this.#playing("partner") || this.#send("partner", "finish"));
    await this.#until("all pages have heard the end", () => this.#isCalm() && !this.tabs.some(({ isPlaying }) => isPlaying));
    const { game } = this.tabs.findLast(({ who }) => who === "player").page;
    this.record.after = await this.#current(game, (current) => Object.values(current).flat().length === 0);
  }

  async #together() {
    await this.#until("all calls have returned", () => this.#isCalm());
    for (const who of ["player", "partner"]) await this.#until(`the ${who} plays`, () => this.#send(who, "step"));
  }

  /** Resolves when the faults of this stage have begun. */
  #reach(/** @type {string} */ stage) {
    const { node, page } = this.plan;
    const trouble = async () => {
      if (node?.stage === stage && (await this.wave.arrive())) this.record.met.push(node);
      if (page?.stage === stage) await this.#troublePage();
    };
    if (!this.#stages.has(stage)) this.#stages.set(stage, trouble());
    return this.#stages.get(stage);
  }

  /** Begins the page's fault, and resolves when the stage may go on. The page recovers in its own time. */
  async #troublePage() {
    const { page, asks } = this.plan;
    if (this.record.met.includes(page)) return;
    const [{ stage, fault }, [tab], random] = [page, this.tabs, this.random.fork("fault")];
    this.record.met.push(page);
    this.note(`FAULT: ${fault} at ${stage}`);
    this.#isTroubled = true;
    const how = stage === "end" ? { asks: true, wantsNew: false } : { asks, pauseMs: random.pick([0, 1500]) };
    const recover = async (/** @type {number} */ afterMs, /** @type {() => unknown} */ action) => {
      await sleep(afterMs);
      await action();
      this.#isTroubled = false;
    };
    const awayMs = /^(late|long) /.test(fault) ? GRACE_MS + random.between(500, 1500) : random.between(0, GRACE_MS / 4);

    if (fault.endsWith("reload")) {
      tab.vanish();
      recover(awayMs, () => this.#open("player").enter(how));
    } else if (fault.endsWith("offline")) {
      tab.line.cut();
      tab.page.match?.send("step").catch(IGNORE);
      recover(awayMs, () => Object.assign(tab.line, { isUp: true }));
    } else if (fault === "twice") recover(0, () => this.#open("player").enter(how));
    else if (stage === "end") recover(0, () => tab.page.match.leave().catch(IGNORE));
    else {
      this.record.aborted = tab.press;
      tab.abort();
      // The stage goes on only when the server can know of the abort.
      if (stage !== "sign-in") await inTime(STEP_MS, tab.page.game.ping()).catch(IGNORE);
      await sleep(PASSING_MS);
      return void recover(awayMs, () => tab.page.match || tab.enter());
    }
    await sleep(random.pick([0, random.between(0, awayMs + 500)]));
  }

  #open(/** @type {"player" | "partner"} */ who) {
    const { studio, victim } = this.wave;
    const random = this.random.fork(`tab ${this.tabs.length}`);
    const tab = new Tab(this, who, () => (who === "player" && this.plan.node && victim.isListed ? victim : studio.any(random)));
    for (const way of ["sent", "heard"]) tab.line.on(way, ({ type, code }) => this.#seen.add(type === "error" ? code : type));
    this.tabs.push(tab);
    return tab;
  }

  /** Polls `game.current()` until its result satisfies `fits`, and returns that result. After a timeout it returns the last result. */
  async #current(game, /** @type {(current: object) => boolean} */ fits) {
    if (!game.current) return undefined;
    let said = null;
    await within(STEP_MS, async () => {
      const { seats, lapsed, reserved, tickets } = await inTime(STEP_MS, game.current());
      said = { seats, lapsed, reserved, tickets };
      return fits(said);
    });
    return said;
  }

  async #send(/** @type {string} */ who, /** @type {string} */ input) {
    await inTime(STEP_MS, this.#playing(who).match.send(input));
    return true;
  }

  #playing(/** @type {string} */ who) {
    return this.tabs.findLast((tab) => tab.who === who && tab.isPlaying)?.page;
  }

  #isCalm() {
    return !this.#isTroubled && !this.tabs.some(({ isOpen, isBusy }) => isOpen && isBusy);
  }

  /**
   * Waits until `ask` succeeds. The timeout starts at the cluster fault of this player's wave, since the player may be held back until
   * then.
   */
  async #until(/** @type {string} */ what, /** @type {() => unknown} */ ask) {
    for (; !this.wave.hasStruck; await sleep(200)) if (await within(0, ask)) return;
    await until(what, ask, STEP_MS);
  }
}
