// The reasons why a request can fail: the server's error codes, and the few that the client raises itself.

import type { ErrorCode } from "./protocol.js";

/**
 * The error codes that the client raises itself. `connection_lost`: the connection ended before the answer, so the request may or may not
 * have been applied. `timeout`: the server did not answer. `offline`: nobody is signed in, or the session is closed. `backlog_full`: too
 * many inputs are unacknowledged. `aborted`: a later call took this one's place. `queue.expired`: no match was found in time.
 * `network`: no node answered an account call. `account_replaced`: another guest took the place of the stored one.
 * `not_stored`: the browser has refused to store the guest. `not_synced`: the match has no synced state.
 */
export type ClientCode =
  | "connection_lost"
  | "timeout"
  | "offline"
  | "backlog_full"
  | "aborted"
  | "queue.expired"
  | "network"
  | "account_replaced"
  | "not_stored"
  | "not_synced";

// A newer server may have more codes.
export type Code = ErrorCode | ClientCode | (string & {});

export interface Reason {
  code: Code;
  message: string;
  details: Record<string, unknown>;
  retry?: boolean;
}

// For reasons without `retry`, such as the client's own.
const TEMPORARY =
  /^(rate_limited|not_ready|draining|unavailable|internal|queue.full|world.not_online|network|backlog_full|connection_lost|timeout)$/;

/** Returns whether the same call may succeed later. */
export function isTemporary({ code, retry }: Reason): boolean {
  return retry ?? TEMPORARY.test(code);
}

export function reason(code: ClientCode | ErrorCode, message: string, details: Record<string, unknown> = {}): Reason {
  return { code, message, details };
}
