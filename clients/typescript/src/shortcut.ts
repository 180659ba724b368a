// Types and timeouts for moving the session to the node that owns its matches. A node offers that move by `session.going_away` with the
// reason `direct`.
//
// The session is opened on a second socket while the first one still carries inputs and outputs. Only an open session there ends the first
// socket; after any failure the session stays where it is. `clients/rust/src/machine/session/shortcut.rs` has the same rules.

/** The timeout for the second socket to open and for the requests on the first socket to be answered. */
export const REACH_MS = 6000;
/** The timeout for `session.opened` on the second socket. The application's requests are held back meanwhile, but its inputs are not. */
export const OPEN_MS = 2000;

/** A move in progress: a second socket, to the node that owns the session's matches. */
export interface Shortcut {
  socket: number;
  url: string;
  dueAt: number;
  isOpen?: boolean;
  /** The id of `session.open`, once it is sent. */
  id?: number;
}
