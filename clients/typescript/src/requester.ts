// The interface through which the parts of the client send requests to the server.

import type { Answers, AnswerTo, Requests } from "./protocol.js";

export interface Requester {
  /**
   * Sends any request of the protocol and returns its answer. Without a connection it waits for one. Rejects with `RookeryError` when it
   * is refused.
   */
  request<R extends keyof Requests>(type: R, fields: Requests[R], signal?: AbortSignal): Promise<Answers[AnswerTo[R]]>;
}
