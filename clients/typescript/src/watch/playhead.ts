// A replay's clock, the cues ahead of it, and which clip to read next. Pure. One read is under way at a time, so of the seeks during a read
// only the newest is asked for. The clock never passes what has been read.

import type { RookeryError } from "../errors.js";
import type { Answers } from "../protocol.js";
import { type Cue, takeWhile } from "./cues.js";

/** The fields of `replay.read`. */
export interface Read {
  seat: number;
  from: number;
  until: number;
  cursor?: string;
}

export type Clip = Answers["replay.clip"];

interface Seek {
  at: number;
  seat: number;
}

// The first clip is short, so that the picture comes soon.
const FIRST_MS = 500;
// So much playing time is kept ahead, and read at once.
const AHEAD_MS = 3000;
// The wait at the end of a recording that still grows.
const POLL_MS = 1000;
// Later than any match time, and still an integer in both encodings.
const TIME_MAX = 2 ** 48;
/** The time between two calls of `take` while the replay plays. */
export const STEP_MS = 16;

export class Playhead {
  /** Call `advance` before changing this or `isPlaying`. */
  speed = 1;
  isPlaying = false;
  start = 0;
  end = 0;
  running = false;
  /** No read begins before this local time. */
  readAt = 0;
  #seat = 0;
  #position = 0;
  #advancedAt = 0;
  #shown = 0;
  #cues: Cue[] = [];
  /** The match time up to which cues have been read. */
  #loaded = 0;
  #cursor = "";
  /** Why what follows cannot be read. */
  #failure: RookeryError | undefined;
  #seek: Seek | undefined;
  #reading: { seek: Seek | undefined } | undefined;

  /** The match time, which during a seek is its target. */
  get time(): number {
    return Math.min(this.#seek?.at ?? Math.floor(this.#position), this.end);
  }

  get isSeeking(): boolean {
    return !!this.#seek;
  }

  get isLoading(): boolean {
    return this.isSeeking || (this.isPlaying && this.#position >= this.#loaded);
  }

  get isAtEnd(): boolean {
    return !this.running && !this.#seek && this.#position >= this.end;
  }

  /** Without `at` or `seat` it keeps that of the seek before. The node limits `at`, since it knows the end of a running match. */
  seek(at = this.#seek?.at ?? this.#position, seat = this.#seek?.seat ?? this.#seat): void {
    if (!this.#seek) this.readAt = 0;
    this.#seek = { at: Math.floor(Math.max(this.start, Math.min(at, TIME_MAX))), seat };
  }

  advance(now: number): void {
    this.#position = this.#positionAt(now);
    this.#advancedAt = now;
    if (this.isAtEnd) this.isPlaying = false;
  }

  /** Returns the cues that the clock has reached. */
  take(): Cue[] {
    return takeWhile(this.#cues, ({ at }) => at <= this.#position);
  }

  /** Returns the match time to draw. It is far enough behind the clock to have a frame on either side, and goes back only by a seek. */
  shown(now: number, tickMs: number): number {
    const behindMs = !this.#seek && this.#position >= this.end ? 0 : 1.5 * tickMs + STEP_MS * this.speed;
    this.#shown = Math.max(this.#shown, this.#positionAt(now) - behindMs);
    return this.#shown;
  }

  /** Returns the read to begin now, if any. `received`, `postpone` or `giveUp` ends it. */
  nextRead(now: number): Read | undefined {
    const [seek, from] = [this.#seek, this.#loaded];
    const aheadMs = Math.ceil(AHEAD_MS * this.speed);
    const wantsMore = this.isPlaying && !this.#failure && from - this.#position < aheadMs && (this.running || from < this.end);
    if (this.#reading || now < this.readAt || !(seek || wantsMore)) return undefined;
    this.#reading = { seek };
    if (seek) return { seat: seek.seat, from: seek.at, until: seek.at + FIRST_MS };
    return { seat: this.#seat, from, until: from + aheadMs, cursor: this.#cursor };
  }

  /** Returns whether the picture jumps. That of an overtaken seek is shown too, so dragging a slider shows pictures on the way. */
  received(now: number, { until, cursor, end, running }: Clip, cues: Cue[]): boolean {
    this.advance(now);
    const seek = this.#finish();
    if (seek) {
      this.#seat = seek.seat;
      this.#position = this.#shown = Math.min(Math.max(seek.at, cues[0]?.at ?? 0), until);
    } else if (!this.#seek && (until >= end || until <= this.#loaded)) this.readAt = now + POLL_MS;
    this.#cues = seek ? cues : this.#cues.concat(cues);
    this.#loaded = until;
    this.#cursor = cursor;
    this.#failure = undefined;
    this.end = end;
    this.running = running;
    return !!seek;
  }

  /** The read has failed, and is repeated at this local time. */
  postpone(readAt: number): void {
    this.#reading = undefined;
    this.readAt = readAt;
  }

  /** The read has failed for good. After a seek the replay goes on where it was. */
  giveUp(now: number, error: RookeryError): void {
    this.advance(now);
    if (!this.#finish()) this.#failure = error;
  }

  /** Pauses and returns the error, once the clock has reached a part that could not be read. Playing on tries that part again. */
  takeFailure(): RookeryError | undefined {
    const failure = this.#failure;
    if (!failure || this.#seek || this.#position < this.#loaded) return undefined;
    this.#failure = undefined;
    this.isPlaying = false;
    return failure;
  }

  #finish(): Seek | undefined {
    const seek = this.#reading?.seek;
    this.#reading = undefined;
    if (seek === this.#seek) this.#seek = undefined;
    return seek;
  }

  #positionAt(now: number): number {
    if (!this.isPlaying || this.#seek) return this.#position;
    return Math.min(this.#position + (now - this.#advancedAt) * this.speed, this.#loaded);
  }
}
