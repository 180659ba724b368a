// The source of a replay's clips. This file reads them from a node; timeline.ts gets them from the parent page instead.

import type { Message } from "../frames.js";
import type { Ask } from "../port.js";
import type { Answers } from "../protocol.js";
import type { Clip, Read } from "./playhead.js";

export type Outline = Omit<Answers["replay.opened"], "link">;

export interface Recording {
  /** Fetches the recording's current outline: its time range, players and marks. Absent if the source cannot refresh it. */
  open?(signal?: AbortSignal): Promise<Outline>;
  read(read: Read): Promise<Clip>;
}

/** Returns a recording read from a node. `request`, its `replay.open`, is resent if it is no longer open there, as after a reconnect. */
export function recordingOnNode(ask: Ask, request: Message): Required<Recording> {
  let { match } = request;
  const opened = (answer: Message) => {
    match = answer.link;
    return answer as Message & Outline;
  };
  const open = (signal?: AbortSignal) => ask({ ...request, match }, opened, signal);
  const read = (part: Read, reopens = 3): Promise<Clip> =>
    ask({ type: "replay.read", match, ...part }, (clip) => clip as Message & Clip).catch(async (error) => {
      if (error.code !== "match.not_joined" || !reopens) throw error;
      await open();
      return read(part, reopens - 1);
    });
  return { open, read };
}
