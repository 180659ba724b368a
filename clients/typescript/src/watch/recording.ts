// Where a replay gets its clips: from a node, or in timeline.ts from the page's parent.

import type { Message } from "../frames.js";
import type { Ask } from "../port.js";
import type { Answers } from "../protocol.js";
import type { Clip, Read } from "./playhead.js";

export type Outline = Omit<Answers["replay.opened"], "link">;

export interface Recording {
  /** Absent where the outline cannot be asked for again. */
  open?(signal?: AbortSignal): Promise<Outline>;
  read(read: Read): Promise<Clip>;
}

/** `request` is the `replay.open`. It is repeated when the node has forgotten it, as on a new connection. */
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
