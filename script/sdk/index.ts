// All that the module `rookery` has at run time, in a match and in a page; rookery.d.ts has its types.

export { Refusal } from "./refusal.ts";
export { t } from "./schema.ts";
