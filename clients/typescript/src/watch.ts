// The entry point for watching live matches and replays. Loading this file enables `game.watch`, `game.replay` and `game.linkTo`, and lets
// the page be embedded in the timeline viewer. It may be a separate bundle, so it reaches the client only through port.ts.

import { copyMessage } from "./frames.js";
import type { MatchTypes } from "./match.js";
import type { MatchName, WithViewer } from "./port.js";
import { Audiences } from "./watch/audiences.js";
import { patiently } from "./watch/backoff.js";
import { ClipMatch, needSeat } from "./watch/clip_match.js";
import { WatchedMatch, type WatchOptions } from "./watch/live.js";
import { recordingOnNode } from "./watch/recording.js";
import { Replay, type ReplayOptions } from "./watch/replay.js";
import { answerInTimeline } from "./watch/timeline.js";

export { isInTimeline } from "./framed.js";
export type { WatchEvents } from "./watch/live.js";
export type { ReplayEvents } from "./watch/replay.js";
export type { Replay, ReplayOptions, WatchedMatch, WatchOptions };

(globalThis as WithViewer).rookeryViewer = (game, ask, errorOf, warn) => {
  const host = { game, ask, errorOf, warn };
  const audiences = new Audiences(host);
  return {
    async watch<T extends MatchTypes>(match: MatchName, { seat = 0, password, data, signal }: WatchOptions = {}) {
      const request = copyMessage({ type: "watch.join", match: nameOf(match), password, data });
      return patiently(() => new WatchedMatch<T>(host, audiences, request).begin(needSeat(seat), signal), signal);
    },
    async replay<T extends MatchTypes>(match: MatchName, { password, data, ...options }: ReplayOptions = {}) {
      const recording = recordingOnNode(ask, copyMessage({ type: "replay.open", match: nameOf(match), password, data }));
      return new Replay<T>(host, recording, await patiently(() => recording.open(options.signal), options.signal)).begin(options);
    },
    linkTo: async (match, signal) =>
      match instanceof ClipMatch ? match.id : ask({ type: "watch.link", match: nameOf(match) }, ({ link }) => link, signal),
    inTimeline: (request, signal) => answerInTimeline(host, request, signal),
  };
};

function nameOf(match: MatchName): string {
  const name = typeof match === "string" ? match : match?.id;
  if (typeof name !== "string") throw new TypeError("name the match by its object, link, id, name or room code");
  return name;
}
