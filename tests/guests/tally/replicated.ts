import type { Manifest } from "rookery";
import Tally from "./memory.ts";

export default class Replicated extends Tally {
  static manifest: Manifest = { ...Tally.manifest, name: "tally-replicated", durability: "replicated" };
}
