// The error with which match logic says no.

export class Refusal extends Error {
  override name = "Refusal";
}
