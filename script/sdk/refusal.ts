// The error with which match logic says no.

/** Rejects a `start`, `join` or `load`; the requester gets its message. It undoes nothing, so throw it before changing state. */
export class Refusal extends Error {
  override name = "Refusal";
}
