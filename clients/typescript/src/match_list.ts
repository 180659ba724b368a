// Keeps a list of matches up to date by polling. No timer runs while the client is not online.

import type { RookeryError } from "./errors.js";
import { copyMessage } from "./frames.js";
import type { ListedMatch, Requests } from "./protocol.js";
import type { Requester } from "./requester.js";
import type { LinkState } from "./session.js";

/** Which matches to list. */
export type MatchFilter = Pick<Requests["match.list"], "module" | "label" | "joinable" | "limit">;

interface Client extends Requester {
  readonly link: LinkState;
  on(name: "link", changed: () => void): () => void;
}

// Below the 2 s for which a node shares an answer (`node/hosting/src/list/shared.rs`), so a watcher gets each of them.
const POLL_MS = 1500;

/**
 * Polls the match list, and calls `show` whenever it has changed. Calls `failed` once for an error that a retry will not fix. Returns a
 * function that stops the polling.
 */
export function watchMatches(
  game: Client,
  filter: MatchFilter,
  show: (matches: ListedMatch[]) => void,
  failed: (error: RookeryError) => void,
): () => void {
  if (typeof show !== "function" || typeof filter !== "object") throw new TypeError("watchMatches takes a filter and a function");
  const fields = copyMessage({ ...filter, type: "match.list", shared: true }) as MatchFilter;
  const abort = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isAsking = false;
  let shown: string | undefined;
  let failure: string | undefined;

  const poll = async () => {
    clearTimeout(timer);
    if (isAsking || game.link !== "online" || abort.signal.aborted) return;
    isAsking = true;
    const sentAt = performance.now();
    const answer = await game.request("match.list", fields, abort.signal).catch((error: RookeryError) => error);
    isAsking = false;
    if (abort.signal.aborted) return;
    const isOnline = game.link === "online";
    const pauseMs = "matches" in answer ? 0 : (answer.retryMs ?? 0);
    if (isOnline) timer = setTimeout(poll, Math.max(sentAt + POLL_MS - performance.now(), pauseMs));
    if ("matches" in answer) {
      const before = shown;
      shown = JSON.stringify(answer.matches);
      failure = undefined;
      if (shown !== before) show(answer.matches);
    } else if (isOnline && !answer.retry && answer.code !== "offline" && answer.code !== failure) {
      failure = answer.code;
      failed(answer);
    }
  };

  const off = game.on("link", poll);
  void poll();
  return () => {
    off();
    clearTimeout(timer);
    abort.abort();
  };
}
