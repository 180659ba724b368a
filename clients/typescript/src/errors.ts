// What a promise of this client rejects with.

import type { Code, Reason } from "./refusal.js";

/** A request failed. `code` is the server's, or one of the client's own. */
export class RookeryError extends Error {
  override name = "RookeryError";
  readonly code: Code;
  /** Machine-readable details. The keys depend on the code. */
  readonly details: Record<string, unknown>;

  constructor({ code, message, details }: Reason) {
    super(message || code);
    this.code = code;
    this.details = details ?? {};
  }

  /** How many milliseconds to wait before a retry, if the server specified it. */
  get retryMs(): number | undefined {
    return this.details.retry_ms as number | undefined;
  }
}

/** No answer arrived, so the request may or may not have been applied. */
export class UnknownOutcome extends RookeryError {
  override name = "UnknownOutcome";
}

export function errorOf(why: Reason): RookeryError {
  return why.code === "connection_lost" || why.code === "timeout" ? new UnknownOutcome(why) : new RookeryError(why);
}
