// The error with which match logic says no.

/** Rejects a `start`, `join`, `load` or the call of a function; the requester gets its message. In a match it undoes nothing. */
export class Refusal extends Error {
  override name = "Refusal";
}
