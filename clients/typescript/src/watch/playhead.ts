// Tracks a replay's playback position, buffers the cues ahead of it, and picks the next clip to read. Does no I/O. Only one read is in
// flight, so of several seeks during a read only the newest is requested. The position never passes the end of what was read.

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
  /** The playback speed. Call `advance` before changing it or `isPlaying`. */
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
  /** The match time up to which the recording has been loaded. */
  #loaded = 0;
  #cursor = "";
  /** The error that prevented reading the next part of the recording, if any. */
  #failure: RookeryError | undefined;
  #seek: Seek | undefined;
  #reading: { seek: Seek | undefined } | undefined;

  /** The playback position in match time. During a seek, it is the seek's target. */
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

  /**
   * Starts a seek. An omitted `at` or `seat` keeps the pending seek's value, or else the current one. The node clamps `at` to the end,
   * since only it knows where a running match ends.
   */
  seek(at = this.#seek?.at ?? this.#position, seat = this.#seek?.seat ?? this.#seat): void {
    if (!this.#seek) this.readAt = 0;
    this.#seek = { at: Math.floor(Math.max(this.start, Math.min(at, TIME_MAX))), seat };
  }

  advance(now: number): void {
    this.#position = this.#positionAt(now);
    this.#advancedAt = now;
    if (this.isAtEnd) this.isPlaying = false;
  }

  /** Removes and returns the buffered cues (messages and state frames) that playback has reached. */
  take(): Cue[] {
    return takeWhile(this.#cues, ({ at }) => at <= this.#position);
  }

  /** Returns the match time to draw. It trails the playback position enough to have a frame on each side, and goes back only on a seek. */
  shown(now: number, tickMs: number): number {
    const behindMs = !this.#seek && this.#position >= this.end ? 0 : 1.5 * tickMs + STEP_MS * this.speed;
    this.#shown = Math.max(this.#shown, this.#positionAt(now) - behindMs);
    return this.#shown;
  }

  /** Returns the `replay.read` request to send now, if any. Report its outcome with `received`, `postpone` or `giveUp`. */
  nextRead(now: number): Read | undefined {
    const [seek, from] = [this.#seek, this.#loaded];
    const aheadMs = Math.ceil(AHEAD_MS * this.speed);
    const wantsMore = this.isPlaying && !this.#failure && from - this.#position < aheadMs && (this.running || from < this.end);
    if (this.#reading || now < this.readAt || !(seek || wantsMore)) return undefined;
    this.#reading = { seek };
    if (seek) return { seat: seek.seat, from: seek.at, until: seek.at + FIRST_MS };
    return { seat: this.#seat, from, until: from + aheadMs, cursor: this.#cursor };
  }

  /**
   * Buffers a received clip, and returns whether playback jumps because the clip answers a seek. The clip of a superseded seek is shown
   * too, so dragging a slider gives previews.
   */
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

  /** Records that the read failed temporarily, and schedules a retry at the local time `readAt`. */
  postpone(readAt: number): void {
    this.#reading = undefined;
    this.readAt = readAt;
  }

  /** Records that the read failed permanently. If it was for a seek, the replay continues from its previous position. */
  giveUp(now: number, error: RookeryError): void {
    this.advance(now);
    if (!this.#finish()) this.#failure = error;
  }

  /** Pauses and returns the read error, once playback has reached the part that could not be read. Resuming playback retries that part. */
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
