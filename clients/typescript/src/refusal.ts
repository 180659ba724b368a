// Why something was not done: the server's codes, and the few that only a client can say.

import type { ErrorCode } from "./protocol.js";

/**
 * The error codes that the client raises itself. `connection_lost`: the connection ended before the answer, so the request may or may not
 * have been applied. `timeout`: the server did not answer. `offline`: nobody is signed in, or the session is closed. `backlog_full`: too
 * many inputs are unacknowledged. `aborted`: the application's signal aborted the call. `queue.expired`: no match was found in time.
 * `network`: no node answered an account call.
 */
export type ClientCode = "connection_lost" | "timeout" | "offline" | "backlog_full" | "aborted" | "queue.expired" | "network";

// A newer server may have more codes.
export type Code = ErrorCode | ClientCode | (string & {});

export interface Reason {
  code: Code;
  message: string;
  details: Record<string, unknown>;
}

export function reason(code: ClientCode | ErrorCode, message: string, details: Record<string, unknown> = {}): Reason {
  return { code, message, details };
}
