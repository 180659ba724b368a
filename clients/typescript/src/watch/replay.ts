// Presents a recording as a match that supports play, pause and seek. It connects a `Playhead` to the clock and to the recording's clips.

import type { RookeryError } from "../errors.js";
import type { MatchTypes } from "../match.js";
import type { Mark, PlayerInfo } from "../protocol.js";
import type { Over } from "../seat.js";
import { backoffMs } from "./backoff.js";
import { ClipMatch, type Host, needSeat } from "./clip_match.js";
import { readCues } from "./cues.js";
import type { WatchOptions } from "./live.js";
import { type Clip, Playhead, STEP_MS } from "./playhead.js";
import type { Outline, Recording } from "./recording.js";

export interface ReplayOptions extends WatchOptions {
  /** The match time to begin at. Default: the recording's start. */
  at?: number;
  /** Whether the replay starts paused, until `play` is called. Default: `false`. */
  paused?: boolean;
}

export interface ReplayEvents<T extends MatchTypes> {
  /**
   * Fires when something that playback controls display has changed, such as `isPlaying`, `isLoading`, `end` or `marks`. For `time`, it
   * fires five times a second.
   */
  progress: (time: number) => void;
  /** The replay has reached the match's end. Unlike after `over`, one can still seek. */
  ended: (why: Over, result: T["result"]) => void;
  /** The next part of the recording cannot be read, so the replay has paused. Without a handler this goes to `game.on("error", …)`. */
  error: (error: RookeryError) => void;
}

const SPEED_MAX = 16;
const PROGRESS_MS = 200;
// How often the marks, the players and the end of a running match are asked for. Each time costs the node a call of the gate.
const OUTLINE_MS = 30_000;
// A read is repeated so often after temporary refusals, which takes 8 to 16 s.
const RETRIES = 6;

/** What `game.replay` resolves to. Its `id` is the match's link, and `seat` is the viewed seat, or 0 for the audience's view. */
export class Replay<T extends MatchTypes = MatchTypes> extends ClipMatch<T, ReplayEvents<T>> {
  readonly #host: Host;
  readonly #recording: Recording;
  readonly #head: Playhead;
  #outline: Outline;
  #failures = 0;
  /** The status and playback position that the last `progress` event reported, and when it fired. */
  #told = { status: "", time: 0, at: 0 };
  #stepTimer: ReturnType<typeof setTimeout> | undefined;
  #outlineTimer: ReturnType<typeof setTimeout> | undefined;

  /** Not for applications: use `game.replay`. */
  constructor(host: Host, recording: Recording, outline: Outline) {
    const head = new Playhead();
    super(host, (now, tickMs) => head.shown(now, tickMs));
    this.#host = host;
    this.#recording = recording;
    this.#head = head;
    this.#outline = outline;
    this.#adopt(outline);
    this.onStop(() => {
      head.isPlaying = false;
      clearTimeout(this.#stepTimer);
      clearTimeout(this.#outlineTimer);
    });
  }

  /** The match time in milliseconds. During a seek it is the target. */
  get time(): number {
    return this.#head.time;
  }

  /** The first match time that can be shown. */
  get start(): number {
    return this.#head.start;
  }

  /** The last match time that can be shown. It grows while `isRunning`. */
  get end(): number {
    return this.#head.end;
  }

  /** Whether the recorded match still runs. */
  get isRunning(): boolean {
    return this.#head.running;
  }

  /** Whether the recording lacks parts of the match: it has gaps, or has stopped at a limit. */
  get isPartial(): boolean {
    return !!this.#outline.partial;
  }

  /** Whether the replay is playing. False while paused, and at the end of a finished match. */
  get isPlaying(): boolean {
    return this.#head.isPlaying;
  }

  /** Whether playback is waiting for more of the recording to load. */
  get isLoading(): boolean {
    return this.#head.isLoading;
  }

  /** The moments that the match has marked with `ctx.mark`, in order. */
  get marks(): readonly Mark[] {
    return this.#outline.marks;
  }

  /** The players and bots of the whole recording whose seats can be passed to `view`. */
  get viewable(): readonly PlayerInfo[] {
    return this.#outline.players;
  }

  /** How fast it plays: above 0 and at most 16. */
  get speed(): number {
    return this.#head.speed;
  }

  set speed(speed: number) {
    if (!(speed > 0 && speed <= SPEED_MAX)) throw new RangeError(`the speed is above 0 and at most ${SPEED_MAX}, not ${speed}`);
    this.#control().speed = Number(speed);
  }

  /** Resumes playback. At the end of a finished match, restarts from the beginning. */
  play(): void {
    const head = this.#control();
    if (head.isAtEnd) this.seek(head.start).catch((error) => this.#report(error));
    head.isPlaying = !this.isStopped;
  }

  pause(): void {
    this.#control().isPlaying = false;
  }

  /** Seeks to a match time, clamped to the recording's range. Resolves when the result of this seek, or of a later one, is shown. */
  async seek(ms: number): Promise<void> {
    this.#control().seek(needTime(ms));
    return this.picture();
  }

  override async view(seat: number): Promise<void> {
    this.#control().seek(undefined, needSeat(seat));
    return this.picture();
  }

  /** Asks for the newer `marks`, `viewable` and `end` of a running match now. Otherwise that happens every 30 s. */
  async refresh(): Promise<void> {
    if (this.#recording.open && !this.isStopped) this.#adopt(await this.#recording.open());
  }

  /** @internal */
  begin({ at = this.start, seat = this.#outline.seat, paused, signal }: ReplayOptions): Promise<this> {
    return this.handOut(() => {
      this.#control().seek(needTime(at), needSeat(seat));
      this.#head.isPlaying = !paused;
      return this.picture();
    }, signal);
  }

  protected override ended(why: Over, result: unknown): void {
    this.announce("ended", why, result);
  }

  /**
   * Advances the playhead and returns it, so that the caller can change it. The next playback step is deferred to a microtask, since the
   * caller may be a handler within the current step.
   */
  #control(): Playhead {
    this.#head.advance(performance.now());
    queueMicrotask(() => this.#step());
    return this.#head;
  }

  #step(): void {
    const [head, now] = [this.#head, performance.now()];
    head.advance(now);
    this.show(head.take());
    const failure = head.takeFailure();
    this.#tellProgress(now);
    if (failure) this.#report(failure);
    if (this.isStopped) return;
    const read = head.nextRead(now);
    if (read) this.#recording.read(read).then(this.#received, this.#refused);
    clearTimeout(this.#stepTimer);
    if (head.isPlaying || head.isSeeking) this.#stepTimer = setTimeout(() => this.#step(), STEP_MS);
  }

  readonly #received = (clip: Clip): void => {
    this.#failures = 0;
    this.guard(() => this.#head.received(performance.now(), clip, readCues(clip.data)) && this.cut());
    this.#step();
    if (!this.#head.isSeeking) this.settlePictures();
  };

  readonly #refused = (error: RookeryError): void => {
    const [head, now] = [this.#control(), performance.now()];
    if (error.retry && this.#failures < RETRIES) return head.postpone(now + backoffMs(this.#failures++, error.retryMs, Math.random()));
    this.#failures = 0;
    head.giveUp(now, error);
    if (!head.isSeeking) this.settlePictures(error);
  };

  #report(error: RookeryError): void {
    if (!this.isStopped && !this.announce("error", error)) this.#host.warn(error);
  }

  #tellProgress(now: number): void {
    const { time, end, running, speed, isPlaying, isLoading } = this.#head;
    const status = [end, running, speed, isPlaying, isLoading, this.marks.length, this.viewable.length].join();
    const told = this.#told;
    if (status === told.status && (time === told.time || (isPlaying && now < told.at + PROGRESS_MS))) return;
    this.#told = { status, time, at: now };
    this.announce("progress", time);
  }

  #adopt(outline: Outline): void {
    if (this.isStopped) return;
    this.#outline = outline;
    Object.assign(this.#control(), { start: outline.start, end: Math.max(this.end, outline.end), running: outline.running });
    if (outline.running) this.#askLater();
  }

  #askLater(): void {
    const refused = (error: RookeryError) => {
      if (error.retry) return this.#askLater();
      this.pause();
      this.#report(error);
    };
    clearTimeout(this.#outlineTimer);
    if (!this.isStopped) this.#outlineTimer = setTimeout(() => this.refresh().catch(refused), OUTLINE_MS);
  }
}

function needTime(ms: number): number {
  if (typeof ms !== "number" || Number.isNaN(ms)) throw new TypeError(`a match time is a number of milliseconds, not ${ms}`);
  return ms;
}
