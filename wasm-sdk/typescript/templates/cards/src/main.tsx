import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App, Notice } from "./App.tsx";
import { signIn } from "./game.ts";
import "./style.css";

const root = createRoot(document.body.appendChild(document.createElement("main")));

signIn().then(
  () =>
    root.render(
      <StrictMode>
        <App />
      </StrictMode>,
    ),
  (error: Error) =>
    root.render(
      <Notice text={`Signing in failed: ${error.message}`}>
        <button type="button" onClick={() => location.reload()}>
          Try again
        </button>
      </Notice>,
    ),
);
