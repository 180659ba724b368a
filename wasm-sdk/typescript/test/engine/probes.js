// The script that node/tools/src/script/tests/like_node.rs builds. It returns the same probe hashes that in-node.js prints.

import { language } from "./language.js";
import { math } from "./math.js";

export const functions = {
  probe: (_ctx, [name, part]) => (math[name] ?? language[name])(part),
};
