// The page as a node serves it: the playground alone. For a project, `rookery dev` serves wasm-sdk/typescript/view/view.ts under this name.

import { startPlayground } from "./playground.js";

document.getElementById("playground").open = true;
startPlayground(location.origin);
