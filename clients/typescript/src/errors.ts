// The error classes that this client's promises reject with.

import { type Code, isTemporary, type Reason, reason } from "./refusal.js";

/** A request failed. `code` is the server's, or one of the client's own. If the game has refused, `message` is the game's text. */
export class RookeryError extends Error {
  override name = "RookeryError";
  readonly code: Code;
  /** Machine-readable details. The keys depend on the code. */
  readonly details: Record<string, unknown>;
  /** Whether the cause is temporary: the same call may succeed later, after `retryMs` if that is set. */
  readonly retry: boolean;

  constructor(why: Reason) {
    const { reason, gate } = why.details ?? {};
    super(((gate || why.code.endsWith(".refused")) && (reason as string)) || why.message || why.code);
    this.code = why.code;
    this.details = why.details ?? {};
    this.retry = isTemporary(why);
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

/** A module's function refused the call, and nothing was written. */
export class CallRefused extends RookeryError {
  override name = "CallRefused";
  /** The explanation that the function gave. */
  readonly reason = this.details.reason as string;
}

export function errorOf(why: Reason): RookeryError {
  if (why.code === "function.refused") return new CallRefused(why);
  return why.code === "connection_lost" || why.code === "timeout" ? new UnknownOutcome(why) : new RookeryError(why);
}

/** Returns the `aborted` error for a call that a later call has superseded. */
export function overtaken(): RookeryError {
  return errorOf(reason("aborted", "a later call replaced this one"));
}

export function hasCode(error: unknown, code: Code): boolean {
  return error instanceof RookeryError && error.code === code;
}
