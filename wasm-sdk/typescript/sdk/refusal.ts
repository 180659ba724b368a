// Defines `Refusal`, the error that match logic throws to reject a request.

/** Rejects a `start`, `join`, `load` or the call of a function; the requester gets its message. In a match it undoes nothing. */
export class Refusal extends Error {
  override name = "Refusal";
}
