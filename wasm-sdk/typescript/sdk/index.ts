// The entry point of the module `rookery`, in a match, in a page and in Node.js. It does not depend on the engine.

export { defineSave } from "./define-save.ts";
export { elo } from "./elo.ts";
export { Refusal } from "./refusal.ts";
export { RequestError } from "./request-error.ts";
export type * from "./rookery.d.ts";
export { t } from "./schema.ts";
