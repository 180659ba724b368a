// Runs the game's page inside the timeline viewer's iframe. The parent page stands in for the node: it has the clips and the controls.
// Every join resolves to the replay.
//
// To the parent: `ready`, `read {id, seat, from, until, cursor?}`, `time {at, isPlaying}`, `failed {message}`.
// From it: `open {start, end, players, seat, at}`, `clip {id, clip | error}`, `control {at?, seat?, speed?, isPlaying?}`.

import { tellTimeline } from "../framed.js";
import type { Message } from "../frames.js";
import type { Answers } from "../protocol.js";
import { reason } from "../refusal.js";
import type { Host } from "./clip_match.js";
import type { Clip, Read } from "./playhead.js";
import { Replay } from "./replay.js";

// Any site can frame a page and make up clips. So a page takes them only without an origin, as in the console, or on the author's machine.
const HARMLESS_ORIGIN = /^(null|https?:\/\/(127(\.\d+){3}|\[::1\]|([^/]+\.)?localhost)(:\d+)?)$/;

let lastRead = 0;

/** Handles a request of a page embedded in the timeline viewer. Answers those with which it finds its match, and refuses all others. */
export async function answerInTimeline(host: Host, { type }: Message, signal?: AbortSignal): Promise<unknown> {
  if (/^(match\.(join|quick)|world\.enter)$/.test(type)) return open({ ...host, dropsInputs: true }, signal);
  if (type === "match.create") return { match: "timeline" };
  if (type === "player.current") return { seats: [], lapsed: [], reserved: [], tickets: [] } satisfies Answers["player.places"];
  throw host.errorOf(reason("offline", `the timeline's frame talks to no node, so ${type} has no answer`));
}

function open(host: Host, signal: AbortSignal | undefined): Promise<Replay> {
  if (!HARMLESS_ORIGIN.test(globalThis.origin)) {
    const message = "a page plays a timeline's recording only in a frame without an origin, or on localhost";
    tellTimeline("failed", { message });
    throw host.errorOf(reason("forbidden", message));
  }
  return new Promise((resolve) => {
    const stop = listen("open", ({ start, end, players = [], seat = 0, at }) => {
      stop();
      const outline = { start, end, players, seat, marks: [], running: false, partial: false };
      const replay = new Replay(host, { read: (part) => read(host, part) }, outline);
      const tellTime = () => tellTimeline("time", { at: replay.time, isPlaying: replay.isPlaying });
      const fail = ({ message }: Error) => tellTimeline("failed", { message });
      replay.on("progress", () => replay.isLoading || tellTime());
      replay.on("error", fail);
      replay.on("over", (why, result) => why === "failed" && tellTimeline("failed", { message: result }));
      replay.onStop(listen("control", (wish) => control(replay, wish).then(tellTime, (error) => replay.isOver || fail(error))));
      const shown = replay.begin({ at, paused: true, signal });
      shown.catch((error) => signal?.aborted || fail(error));
      resolve(shown);
    });
    tellTimeline("ready");
  });
}

async function control(replay: Replay, { at, seat, speed, isPlaying }: Message): Promise<void> {
  if (speed != null) replay.speed = speed;
  // The picture is a little behind the clock while it plays. In a pause it must be that of the event beside it.
  if (isPlaying === false && replay.isPlaying) at ??= replay.time;
  const seeks = [at != null && replay.seek(at), seat != null && replay.view(seat)];
  if (isPlaying != null) replay[isPlaying ? "play" : "pause"]();
  await Promise.all(seeks);
}

function read(host: Host, part: Read): Promise<Clip> {
  const id = ++lastRead;
  return new Promise((resolve, reject) => {
    const stop = listen("clip", (answer) => {
      if (answer.id !== id) return;
      stop();
      if (answer.error) reject(host.errorOf(reason(answer.error.code ?? "internal", answer.error.message)));
      else resolve(answer.clip);
    });
    tellTimeline("read", { id, ...part });
  });
}

/** Listens for the parent page's messages of one type, until the returned function is called. */
function listen(type: string, hear: (message: Message) => void): () => void {
  const listener = ({ source, data }: MessageEvent) => {
    if (source === globalThis.parent && data?.rookery === "timeline" && data.type === type) hear(data);
  };
  globalThis.addEventListener("message", listener);
  return () => globalThis.removeEventListener("message", listener);
}
