// The entry point of the dev page as a node serves it, which starts only the playground. For a project, `rookery dev` serves
// wasm-sdk/typescript/view/view.ts under this name instead.

import { startPlayground } from "./playground.js";

document.getElementById("playground").open = true;
startPlayground(location.origin);
