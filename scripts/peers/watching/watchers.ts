// An audience. Watchers of one node get equal clips, so each clip is parsed once. Only a sample of them decodes the state.

import assert from "node:assert/strict";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { tally } from "../../../wasm-sdk/typescript/load/tally.ts";
import { quantile, total } from "../game/usage.ts";
import { type Frame, framesOf, Picture, VIEW } from "./clip.ts";
import { Closed, guest, Line, refusals } from "./line.ts";
import type { Figures } from "./run.ts";

const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });

/** One watcher in this many decodes the state. The number is prime, so that decoding watchers are on all nodes. */
const SAMPLE = 199;
const SIGNING_IN_MAX = 128;
/**
 * The most watchers that join concurrently. It is high because a join takes several turns of the event loop, and a turn that reads
 * thousands of sockets is long.
 */
const JOINING_MAX = 768;
const BATCH_MS = 10;
const CLIPS_KEPT = 16;
/**
 * A margin of match time for detecting recovery. No clip that was in flight when a node was killed reaches this far beyond the newest
 * frame received.
 */
const BEYOND_MS = 3000;
const RECOVER_WITHIN_MS = 45_000;

interface Clip {
  text: string;
  frames: Frame[];
  /** The clip's frames that advance the displayed state. */
  steps: Frame[];
}

const recent: Clip[] = [];
const tokens: string[] = [];
const watchers: Watcher[] = [];
let [link, addresses, delayMs] = ["", [] as string[], 0];

function parse(text: string): Clip {
  for (const clip of recent) if (clip.text === text) return clip;
  const frames = framesOf(JSON.parse(text).data);
  if (recent.unshift({ text, frames, steps: frames.filter(({ kind }) => kind < VIEW) }) > CLIPS_KEPT) recent.pop();
  return recent[0];
}

class Watcher {
  address = "";
  line: Line | undefined;
  picture: Picture | undefined;
  clips = 0;
  frames = 0;
  /** The match time of the newest state update. `movedMs` is when it arrived, and `pauseMs` the longest wait for one. */
  at = 0;
  movedMs = 0;
  pauseMs = 0;
  #resume: string | undefined;

  /**
   * Connects the watcher, and resolves after the first attempt. If it loses the socket it tries another node, about as soon as the real
   * client does.
   */
  async connect(address: string, token: string): Promise<void> {
    const line = new Line(address);
    [this.address, this.line] = [address, line];
    line.onClip = (text) => this.#hear(parse(text));
    line.lost.catch(async () => {
      await sleep(125 + 375 * Math.random());
      const others = addresses.filter((other) => other !== address);
      if (this.line === line) await this.connect(others[Math.floor(Math.random() * others.length)], token);
    });
    try {
      this.#resume = await line.open(token, this.#resume);
      delayMs = (await line.ask<{ delay_ms: number }>("watch.join", { match: link })).delay_ms;
    } catch (error) {
      if (!(error instanceof Closed)) throw error;
    }
  }

  leave(): void {
    this.line?.close();
    this.line = undefined;
  }

  #hear({ frames, steps }: Clip): void {
    this.clips++;
    this.frames += steps.length;
    if (this.picture) for (const frame of frames) this.picture.apply(frame);
    if (steps.length === 0) return;
    const now = performance.now();
    this.pauseMs = Math.max(this.pauseMs, now - this.movedMs);
    this.movedMs = now;
    this.at = steps[steps.length - 1].at;
  }
}

async function forEachNumber(count: number, atOnce: number, work: (number: number) => Promise<void>): Promise<void> {
  const numbers = Array(count).keys();
  const worker = async (): Promise<void> => {
    for (const number of numbers) await work(number);
  };
  await Promise.all(Array.from({ length: atOnce }, worker));
}

/** Creates `count` guest accounts. All are created on the first node, so that they share database transactions. */
export async function signIn(count: number, nodes: string[]): Promise<void> {
  addresses = nodes;
  await forEachNumber(count, SIGNING_IN_MAX, async () => void tokens.push(await guest(nodes[0])));
}

export async function choose(match: string): Promise<void> {
  const line = new Line(addresses[0]);
  await line.open(tokens[0]);
  ({ link } = await line.ask<{ link: string }>("watch.link", { match }));
  line.close();
}

/** Sets the audience to `size` watchers, spread evenly over these nodes. Waits until all of them receive state updates. */
export async function resize(size: number, nodes: string[]): Promise<void> {
  for (const watcher of watchers.splice(size)) watcher.leave();
  await forEachNumber(size, JOINING_MAX, async (number) => {
    const home = addresses[number % addresses.length];
    const address = nodes.includes(home) ? home : nodes[number % nodes.length];
    if (watchers[number]?.address === address) return;
    watchers[number]?.leave();
    watchers[number] = new Watcher();
    if (number % SAMPLE === 0) watchers[number].picture = new Picture();
    await watchers[number].connect(address, tokens[number]);
  });
  await eventually("the picture moves for all watchers", () => watchers.every(({ at }) => at > 0));
}

/** Returns a function that says whether the state of each decoding watcher has changed since. */
function watchMovement(): () => boolean {
  const states = (): string[] => watchers.flatMap(({ picture }) => (picture ? JSON.stringify(picture.rows) : []));
  const before = states();
  return () => states().every((state, index) => state !== "[]" && state !== before[index]);
}

/** Lets clips pile up between reads. A wake-up for each would cost both sides more than the clip. */
async function readInBatches(ms: number): Promise<void> {
  const never = new Int32Array(new SharedArrayBuffer(4));
  for (const until = performance.now() + ms; performance.now() < until; await nextTurn()) Atomics.wait(never, 0, 0, BATCH_MS);
}

export async function measure(ms: number): Promise<Figures> {
  if (watchers.length === 0) return {};
  for (const watcher of watchers) watcher.clips = watcher.frames = 0;
  const [began, cpu, { bytes_in, closed }, hasMoved] = [performance.now(), process.cpuUsage(), tally, watchMovement()];
  await readInBatches(ms);
  const seconds = (performance.now() - began) / 1000;
  assert(hasMoved(), "a watcher's state stands still");
  assert.equal(tally.closed, closed, "watchers have lost their sockets");
  const frames = watchers.map(({ frames }) => frames / seconds);
  return {
    watchers: watchers.length,
    clips_per_s: total(watchers.map(({ clips }) => clips)) / seconds,
    frames_per_s: total(frames),
    least_frames_per_s: Math.min(...frames),
    mb_per_s: (tally.bytes_in - bytes_in) / seconds / 1e6,
    generator_percent: total(Object.values(process.cpuUsage(cpu))) / seconds / 10_000,
  };
}

/** Kills a node, and waits until the watchers see frames from after the kill. Returns figures on how long they were interrupted. */
export async function outlive(pid: number, address: string): Promise<Figures> {
  const groups = Object.groupBy(watchers, (watcher) => (watcher.address === address ? "displaced" : "others"));
  const afterwards = Math.max(...watchers.map(({ at }) => at)) + delayMs + BEYOND_MS;
  const watching = (): number => watchers.filter(({ at }) => at > afterwards).length;
  for (const watcher of watchers) watcher.pauseMs = 0;
  refusals.count = 0;
  process.kill(pid, "SIGKILL");
  for (const until = performance.now() + RECOVER_WITHIN_MS; watching() < watchers.length && performance.now() < until;) await sleep(200);
  if (watching() === watchers.length) await eventually("the decoded states move", watchMovement());
  const figures: Figures = { watching: watching(), displaced: groups.displaced?.length ?? 0, refusals: refusals.count };
  for (const [name, group] of Object.entries(groups)) {
    const pauses = group.map(({ pauseMs, movedMs }) => Math.max(pauseMs, performance.now() - movedMs) / 1000);
    figures[`${name}_p50_s`] = quantile(pauses, 0.5) as number;
    figures[`${name}_max_s`] = Math.max(...pauses);
  }
  return figures;
}
