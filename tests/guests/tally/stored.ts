import type { Manifest } from "rookery";
import Tally from "./memory.ts";

export default class Stored extends Tally {
  static manifest: Manifest = { ...Tally.manifest, name: "tally-stored", durability: "stored" };
}
