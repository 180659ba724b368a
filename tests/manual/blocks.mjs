// Checks each code block of the manual in a way that suits its language. scripts.mjs checks those in TypeScript and JavaScript.

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { isScript } from "./scripts.mjs";

/** @typedef {import("./page.mjs").Block} Block */

/** @param {string} text @returns {string[]} */
function bareLines(text) {
  const lines = text.split("\n").map((line) => line.replace(/^\s*\/\/[/!]/, "").trim());
  return lines.filter(Boolean);
}

/** @param {string} text @param {string} file @returns {string | undefined} */
function excerptFault(text, file) {
  if (!existsSync(file)) return `there is no file ${file}`;
  const source = `\n${bareLines(readFileSync(file, "utf8")).join("\n")}\n`;
  let position = 0;
  for (const part of text.split(/^\s*(?:\/\/|#|--) ….*$/m).map(bareLines)) {
    if (part.length === 0) continue;
    const wanted = `\n${part.join("\n")}`;
    const found = source.indexOf(`${wanted}\n`, position);
    if (found < 0) {
      const odd = part.find((_, index) => !source.includes(`\n${part.slice(0, index + 1).join("\n")}\n`, position));
      return `${file} does not go on with: ${odd}`;
    }
    position = found + wanted.length;
  }
}

/**
 * Returns the errors that `rookery config check` finds in an example. Only errors that name the example's file count, since an example may
 * lack keys or refer to missing files.
 * @param {string} text @param {string} binary @param {string} folder @returns {string | undefined}
 */
function configurationFault(text, binary, folder) {
  writeFileSync(path.join(folder, "example.toml"), text);
  const { stderr, error } = spawnSync(binary, ["config", "check", "--config", "example.toml"], { cwd: folder, encoding: "utf8" });
  return error?.message ?? stderr.match(/(?<=example\.toml: ).*/g)?.join("; ");
}

/** @param {Block} block @param {string} page @param {string} binary @param {string} folder @returns {string | undefined} */
export function blockFault(block, page, binary, folder) {
  const { language, text, from, runBy } = block;
  if (from) return excerptFault(text, from);
  if (runBy) return existsSync(runBy) && readFileSync(runBy, "utf8").includes(page) ? undefined : `${runBy} does not read this page`;
  if (language === "toml") return configurationFault(text, binary, folder);
  if (language === "sh") return spawnSync("bash", ["-n"], { input: text, encoding: "utf8" }).stderr.trim() || undefined;
  if (language === "json") {
    try {
      return void JSON.parse(text);
    } catch (error) {
      return String(error);
    }
  }
  // tutorial.mjs applies the files and edits of a chapter, and refuses any other block of these languages.
  if (page.startsWith("docs/tutorial/") && ["diff", "html", "css"].includes(language)) return;
  if (isScript(block) || ["text", "powershell"].includes(language)) return;
  return `nothing checks this block of ${language || "no language"}: quote a file that CI builds, with <!-- from: PATH -->`;
}
