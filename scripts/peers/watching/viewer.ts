// A viewer of one recording, with an account of its own.

import assert from "node:assert/strict";
import { framesOf, Picture } from "./clip.ts";
import { guest, Line } from "./line.ts";

/** The length of the clip that the client reads after a seek. */
const CLIP_MS = 500;
/** The longest that these games' state can stay unchanged. A seek must show a state that is newer than this. */
const STILL_MS = 5000;

interface Opened {
  link: string;
  start: number;
  end: number;
  players: { seat: number }[];
}

export class Viewer {
  line!: Line;
  opened!: Opened;

  static async connect(address: string): Promise<Viewer> {
    const [viewer, token] = [new Viewer(), await guest(address)];
    viewer.line = new Line(address);
    await viewer.line.open(token);
    return viewer;
  }

  /** Opens the replay of a match, and returns how many milliseconds that took. */
  async open(match: string): Promise<number> {
    const began = performance.now();
    this.opened = await this.line.ask("replay.open", { match });
    return performance.now() - began;
  }

  /** Seeks to a position from 0 to 1 in the recording, and returns the milliseconds until the state there was decoded. */
  async seek(place: number, seat = 0): Promise<number> {
    const { link, start, end } = this.opened;
    const [from, began, picture] = [Math.round(start + place * (end - start)), performance.now(), new Picture()];
    const { data } = await this.line.ask<{ data: string }>("replay.read", { match: link, seat, from, until: from + CLIP_MS });
    for (const frame of framesOf(data)) if (frame.at <= from) picture.apply(frame);
    const tookMs = performance.now() - began;
    const isShown = picture.rows.length > 0 && picture.at <= from && picture.at > from - STILL_MS;
    assert(isShown || from < start + STILL_MS, `a seek to ${from} ms shows ${picture.rows.length} rows of ${picture.at} ms`);
    return tookMs;
  }
}
