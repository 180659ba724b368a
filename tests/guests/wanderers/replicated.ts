// The reference game with a backup, for the three nodes of `scripts/bench game`.

import type { Manifest } from "rookery";
import Wanderers from "./match.ts";

export default class Replicated extends Wanderers {
  static manifest: Manifest = { ...Wanderers.manifest, durability: "replicated" };
}
