// The paced reference game with a backup, for the three nodes of `scripts/bench game`.

import type { Manifest } from "rookery";
import Paced from "./paced.ts";

export default class Replicated extends Paced {
  static manifest: Manifest = { ...Paced.manifest, durability: "replicated" };
}
