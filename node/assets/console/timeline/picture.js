// Shows the game's own page in an iframe, in sync with the timeline's selected event. The page is not trusted: it has another origin, and
// can request only clips of this recording. docs/reference/console.md describes the messages.

import { ApiError, call, LONG_MS, path, sleep, withQuery } from "../api.js";
import { h } from "../dom.js";
import { matchTime, sentence } from "../format.js";
import { ONCE, redraw, remember, watch } from "../live.js";
import { callout, card, choice, code, empty, loaded, quiet } from "../parts.js";
import { here } from "../place.js";
import { goTo, search } from "./events.js";

/** @import { Source } from "../live.js" */

const SPEEDS = [0.1, 0.25, 0.5, 1, 2, 4, 8];
/** How long a page that has loaded may take to say `ready`. A later answer still counts. */
const READY_WITHIN_MS = 4000;
/** How often the selected event, and so the URL, follows the playback. Safari allows 100 URL changes in 30 s. */
const FOLLOW_EVERY_MS = 350;
/** How many clips may be requested concurrently. A further request cancels the oldest. */
const READS_MAX = 4;
const FAULT_CHARS = 300;

/** @type {Picture | undefined} */
let shown;

const frame = () => document.querySelector("iframe")?.contentWindow;

addEventListener("message", ({ source, data }) => {
  if (source && source === frame() && data?.rookery === "timeline") shown?.hear(data);
});

class Picture {
  /** @type {"loading" | "silent" | "ready"} */
  status = "loading";
  isPlaying = false;
  speed = 1;
  seat = 0;
  atMs = 0;
  fault = "";
  /** How many times the game's page was reloaded. After a reload it stays visible, since it may be waiting for a click. */
  attempt = 0;
  /** Whether playback drives the selected event. It does from pressing Play until the operator selects an event. */
  #leads = false;
  #event = 0;
  #isSeekDue = false;
  #isFollowing = false;
  /** @type {AbortController[]} */
  #reads = [];

  /**
   * @param {Api.Timeline} timeline
   * @param {Api.Outline} outline
   */
  constructor(timeline, outline) {
    this.timeline = timeline;
    this.outline = outline;
  }

  /**
   * Updates the game's page to the event and seat that the operator has selected.
   * @param {number} event
   * @param {number | undefined} atMs The event's time, once that is loaded.
   * @param {number} seat
   */
  show(event, atMs, seat) {
    if (event !== this.#event) {
      if (this.isPlaying) this.control({ isPlaying: false });
      [this.#event, this.#leads, this.#isSeekDue] = [event, false, true];
    }
    if (this.#isSeekDue && atMs !== undefined) {
      this.#isSeekDue = false;
      // A page that was refused a view has kept its old one.
      if (atMs !== this.atMs) this.control({ at: atMs, seat });
    }
    if (seat !== this.seat) this.control({ seat });
  }

  toggle() {
    if (this.status !== "ready" || this.fault) return;
    this.#leads = true;
    const isAtEnd = !this.isPlaying && this.atMs >= this.outline.end;
    this.control({ isPlaying: !this.isPlaying, ...(isAtEnd && { at: this.outline.start }) });
    redraw();
  }

  /** @param {{ at?: number, seat?: number, speed?: number, isPlaying?: boolean }} change */
  control(change) {
    const { at = this.atMs, ...rest } = change;
    Object.assign(this, rest, { atMs: at });
    this.#post("control", change);
  }

  reload() {
    Object.assign(this, { status: "loading", isPlaying: false, fault: "", attempt: this.attempt + 1 });
    redraw();
  }

  async awaitReady() {
    await sleep(READY_WITHIN_MS);
    if (this.status === "loading") this.status = "silent";
    redraw();
  }

  /** @param {Record<string, unknown>} message */
  hear(message) {
    if (message.type === "read") return void this.#read(message);
    if (message.type === "time") this.fault = "";
    if (message.type === "ready") {
      const { start, end, players } = this.outline;
      Object.assign(this, { status: "ready", isPlaying: false, speed: 1, fault: "" });
      this.#post("open", { start, end, players, seat: this.seat, at: this.atMs });
    } else if (message.type === "time" && this.#leads) {
      [this.atMs, this.isPlaying] = [whole(message.at), message.isPlaying === true];
      void this.#follow();
    } else if (message.type === "failed") {
      this.isPlaying = false;
      this.fault = String(message.message).slice(0, FAULT_CHARS);
    }
    redraw();
  }

  /** Keeps selecting the event at the current playback time, while playback drives the selection. */
  async #follow() {
    if (this.#isFollowing) return;
    this.#isFollowing = true;
    const leads = () => this.#leads && this.#isShown();
    for (let at = -1; leads() && at !== this.atMs; await sleep(FOLLOW_EVERY_MS)) {
      at = this.atMs;
      // The console's frame says when the node is away.
      const found = (await search(this.timeline, { at, limit: 1 }).catch(() => {}))?.events[0];
      if (!found || !leads()) continue;
      this.#event = found.event;
      goTo(found.event);
    }
    this.#isFollowing = false;
  }

  /** @param {Record<string, unknown>} asked */
  async #read({ id, seat, from, until, cursor }) {
    const { match, recording } = this.timeline;
    const query = { recording, seat: whole(seat), from: whole(from), until: whole(until), cursor: String(cursor ?? "") };
    const reading = new AbortController();
    if (this.#reads.push(reading) > READS_MAX) this.#reads.shift()?.abort();
    try {
      /** @type {object} */
      const clip = await call("GET", withQuery(path`timelines/${match}/clip`, query), { withinMs: LONG_MS, signal: reading.signal });
      // A timeline's recording does not grow.
      this.#post("clip", { id, clip: { ...clip, end: this.outline.end, running: false } });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.#post("clip", { id, error: { code: error.code === "unreachable" ? "unavailable" : error.code, message: error.message } });
    }
  }

  #isShown() {
    return shown === this && Boolean(frame());
  }

  /**
   * @param {string} type
   * @param {object} fields
   */
  #post(type, fields) {
    // A frame without an origin cannot be addressed by one.
    if (this.status === "ready" && this.#isShown()) frame()?.postMessage({ rookery: "timeline", type, ...fields }, "*");
  }
}

/** @param {unknown} value */
const whole = (value) => Math.min(Math.max(0, Math.floor(Number(value)) || 0), Number.MAX_SAFE_INTEGER);

/**
 * Returns the card that shows the game's page, and its `Picture` if there is one.
 * @param {Api.Timeline} timeline
 * @param {Source<Api.Outline>} outlined
 * @param {number} event
 * @param {number} [atMs]
 */
export function pictureCard(timeline, outlined, event, atMs) {
  /** @type {Source<{ url: string | null }>} */
  const page = watch("page", async () => (await fetch("./page.json")).json(), ONCE);
  const outline = outlined.value;
  if (!page.value?.url || !outline) {
    const advice = ["This server has no game's page to play the recording in. Publish one with ", code("rookery deploy"), "."];
    return { card: card("Picture", outline ? loaded(page, () => empty(advice)) : loaded(outlined, () => null)) };
  }
  const picture = remember(`picture ${timeline.recording}`, () => new Picture(timeline, outline));
  shown = picture;
  const usual = outline.players.find(({ role }) => role === "player")?.seat ?? 0;
  picture.show(event, atMs, whole(here().query.view ?? usual));
  const views = [{ seat: 0, name: "" }, ...outline.players].map(({ seat, name }) => [
    seat === usual ? "" : String(seat),
    seat === 0 ? "the audience" : `seat ${seat}, ${name}`,
  ]);
  const url = new URL(page.value.url, location.href);
  url.search += `${url.search && "&"}rookery-timeline`;
  // In `rookery dev` the page has an origin of its own, which it may keep.
  const sandbox = url.origin === location.origin ? "allow-scripts" : "allow-scripts allow-same-origin";
  const key = `${timeline.recording} ${picture.attempt}`;
  const props = { key, title: "The game's page", sandbox, src: url.href, onload: () => picture.awaitReady() };
  const isSilent = picture.status === "silent";
  const again = h("button", { type: "button", onclick: () => picture.reload() }, "Load the page again");
  const body = [
    picture.fault
      ? callout("warn", "The game's page says: ", h("bdi", {}, sentence(picture.fault)), again)
      : isSilent && callout("warn", SILENT, again),
    h("div.screen", { hidden: isSilent && picture.attempt === 0 }, h("iframe", props)),
    !isSilent && controls(picture),
  ];
  return { picture, card: card("Picture", h("div.stack.tight", {}, body), !isSilent && choice("View of", "view", views)) };
}

const SILENT = [
  "The game's page does not answer. To play recordings, it must ",
  code('import "@rookery/client/watch"'),
  " and join a match. If it does, look for its error in the browser's console.",
];

/** @param {Picture} picture */
function controls(picture) {
  const { status, isPlaying, speed, atMs, outline } = picture;
  const play = {
    type: "button",
    "aria-keyshortcuts": "p",
    disabled: status !== "ready" || picture.fault !== "",
    onclick: () => picture.toggle(),
  };
  /** @param {Event} event */
  const onchange = ({ target }) => picture.control({ speed: Number(/** @type {HTMLSelectElement} */ (target).value) });
  const speeds = SPEEDS.map((value) => h("option", { value: String(value) }, `${value}×`));
  return h(
    "div.actions.playing",
    {},
    h("button.primary", play, isPlaying ? "Pause" : "Play"),
    h("select", { "aria-label": "Speed", value: String(speed), onchange }, speeds),
    quiet(`${matchTime(atMs)} of ${matchTime(outline.end)}`),
  );
}
