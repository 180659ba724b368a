// Drives one player's page in the tutorial test. The game exposes nothing to tests, so they see only the page's text and what is drawn on
// its canvas.

import { eventually } from "../../rig/waiting.mjs";

export const PATIENCE_MS = 60000;

/**
 * @typedef {{ x: number, y: number, isGolden: boolean }} Gem
 * @typedef {{ x: number, y: number, score: number }} Dot
 * @typedef {{ gems: Gem[], dots: Record<string, Dot> }} Field
 */

/**
 * Runs in each page before its scripts, and records the gems and dots that were last drawn in the global `field`. While `top.isFrozen` is
 * set, the canvas does not change.
 */
export function watchCanvas() {
  const pen = CanvasRenderingContext2D.prototype;
  const { clearRect, fillText } = pen;
  let dot;
  pen.clearRect = function (...area) {
    globalThis.field = { gems: [], dots: {} };
    if (!top.isFrozen) clearRect.apply(this, area);
  };
  pen.fillText = function (text, x, y) {
    const [name, score] = text.split(" ");
    if (text === "◆") field.gems.push({ x, y, isGolden: this.fillStyle === "#ffcf4d" });
    else if (text === "●") dot = { x, y };
    else field.dots[name] = { ...dot, score: Number(score) };
    if (!top.isFrozen) fillText.call(this, text, x, y);
  };
}

/** Runs in each page before its scripts, and keeps the id of the match that was joined last in `joinedMatch`. */
export function watchJoins() {
  const { parse } = JSON;
  JSON.parse = (...given) => {
    const value = parse(...given);
    if (value?.type === "match.joined") globalThis.joinedMatch = value.match;
    return value;
  };
}

/** Runs in each page before its scripts, and halves the frame rate: drawing without a GPU is much of this test's CPU time. */
export function drawLessOften() {
  const request = requestAnimationFrame;
  globalThis.requestAnimationFrame = (frame) => setTimeout(() => request(frame), 20);
}

/**
 * Runs in the page, and holds the arrow keys towards the nearest gem until the player has `points` points.
 * @param {{ name: string, points: number }} goal
 */
function steerToGems({ name, points }) {
  // A gem that was touched is drawn until the match has answered. The dot goes on meanwhile, and returns if the gem stays.
  const ANSWER_MS = 1500;
  const touchedAt = new Map();
  const steer = (now) => {
    const { x, y, score } = field.dots[name];
    const gems = field.gems.map((gem) => ({ spot: `${gem.x},${gem.y}`, right: gem.x - x, down: gem.y - y }));
    const distance = ({ right, down }) => Math.hypot(right, down);
    for (const gem of gems) if (distance(gem) < 20) touchedAt.set(gem.spot, now);
    const left = gems.filter(({ spot }) => now - (touchedAt.get(spot) ?? -Infinity) > ANSWER_MS);
    const isDone = score >= points || document.body.textContent.includes("wins!");
    const hasEnough = isDone || score + gems.length - left.length >= points;
    const { right = 0, down = 0 } = (!hasEnough && left.sort((one, other) => distance(one) - distance(other))[0]) || {};
    for (const [key, way] of Object.entries({ ArrowRight: right, ArrowLeft: -right, ArrowDown: down, ArrowUp: -down })) {
      dispatchEvent(new KeyboardEvent(way > 10 ? "keydown" : "keyup", { key }));
    }
    if (!isDone) requestAnimationFrame(steer);
  };
  requestAnimationFrame(steer);
}

export class Player {
  /**
   * @param {string} name
   * @param {import("playwright-core").Frame} frame
   */
  constructor(name, frame) {
    this.name = name;
    this.frame = frame;
  }

  text() {
    return this.#ask(() => document.body.textContent);
  }

  matchId() {
    return this.#ask(() => globalThis.joinedMatch);
  }

  /** @param {string} words */
  async reads(words) {
    const instead = async () => `${this.name} reads "${words}" in: ${await this.text()}`;
    await eventually(instead, async () => (await this.text())?.includes(words), PATIENCE_MS);
  }

  /**
   * Waits until the playing field drawn on the canvas satisfies `isShown`, and returns that field.
   * @param {string} what
   * @param {(field: Field) => unknown} isShown
   * @returns {Promise<Field>}
   */
  sees(what, isShown) {
    const look = () => this.#ask(() => globalThis.field);
    const instead = async () => `${this.name} sees ${what} in: ${JSON.stringify(await look())}, below: ${await this.text()}`;
    return eventually(instead, () => look().then((field) => field && isShown(field) && field), PATIENCE_MS);
  }

  /** @param {number} points */
  async collects(points) {
    const { name } = this;
    await this.sees("a dot and gems", ({ dots, gems }) => dots[name] && gems.length > 0);
    await this.frame.evaluate(steerToGems, { name, points });
    return this.sees(`${points} points`, ({ dots }) => dots[name].score >= points);
  }

  /** @param {string} key */
  async presses(key) {
    await this.frame.click("canvas");
    await this.frame.page().keyboard.press(key);
  }

  /** Marks the document, so that `hasReloaded` can tell it from the next one. */
  mark() {
    return this.frame.evaluate(() => Object.assign(globalThis, { isMarked: true }).isMarked);
  }

  hasReloaded() {
    return this.#ask(() => !globalThis.isMarked);
  }

  /**
   * Evaluates `question` in the page. Gives `undefined` if that fails, as it does while the page reloads.
   * @template T
   * @param {() => T} question
   */
  #ask(question) {
    return this.frame.evaluate(question).catch(() => undefined);
  }
}
