import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";
import rookery from "./.rookery/vite.mjs";

// A node lets browsers keep a file for good if its name has 16 hexadecimal digits and `.immutable` before its extension.
const HASHED = "assets/[name]-[hash:16].immutable";

export default defineConfig({
  plugins: [react(), rookery()],
  clearScreen: false,
  build: {
    rolldownOptions: {
      output: {
        hashCharacters: "hex",
        entryFileNames: `${HASHED}.js`,
        chunkFileNames: `${HASHED}.js`,
        assetFileNames: `${HASHED}[extname]`,
      },
    },
  },
});
