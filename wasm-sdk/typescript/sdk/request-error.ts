// The error with which an awaited request fails.

/** An awaited request was refused or has failed. */
export class RequestError extends Error {
  override name = "RequestError";

  constructor(
    readonly code: string,
    message: string = code,
    readonly index?: number,
  ) {
    super(message);
  }
}
