// The template `turn-based` with seconds in the place of days. editions.mjs builds it beside a copy of the template.

import { VERSION } from "./edition.ts";
import Boxes from "./turn-based/match.ts";

export default class extends Boxes {
  static manifest = { ...Boxes.manifest, name: "boxes", version: VERSION, graceMs: 25_000, sleepAfterMs: 1000 };
}
