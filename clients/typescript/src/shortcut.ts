// The session's move to the node that owns its matches, which a node offers by `session.going_away` with the reason `direct`.
//
// The session is opened on a second socket while the first one still carries inputs and outputs. Only an open session there ends the first
// socket; after any failure the session stays where it is. `clients/rust/src/machine/session/shortcut.rs` has the same rules.

/** The time for the second socket to open, and for the requests on the first one to be answered. */
export const REACH_MS = 6000;
/** The time for `session.opened`. The application's requests wait meanwhile; its inputs do not. */
export const OPEN_MS = 2000;

/** A second socket, to the owner of the session's matches. */
export interface Shortcut {
  socket: number;
  url: string;
  dueAt: number;
  isOpen?: boolean;
  /** The id of `session.open`, once it is sent. */
  id?: number;
}
