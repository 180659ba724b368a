// Generates src/protocol.ts from docs/reference/protocol.md, which is itself generated from the server's types. It relies only on that
// page's layout, and knows nothing of what the messages mean.

interface Field {
  name: string;
  type: string;
  isOptional: boolean;
  comment: string;
}

interface Section {
  title: string;
  comment: string;
  fields: Field[];
  answer?: string;
}

export interface Reference {
  requests: Section[];
  answers: Section[];
  pushes: Section[];
  types: Section[];
  codes: { code: string; comment: string }[];
}

const HEADER = `// The messages of the client protocol, version 1: what a client may ask, what it is answered, and what the server says by itself.
// Made from docs/reference/protocol.md. Change the server's types, then run \`ROOKERY_WRITE_GOLDEN=1 npm test\`.

/** A value that belongs to the match logic: JSON for modules of codec \`json\`, bytes for those of codec \`binary\`. */
export type Payload = unknown;
`;

/** Parses the protocol's reference page into its requests, answers, pushes, types and error codes. */
export function readReference(page: string): Reference {
  const pushed = new Set(namesOfPushes(page));
  const reference: Reference = { requests: [], answers: [], pushes: [], types: [], codes: readCodes(page) };
  for (const part of page.split(/^(?=##+ )/m).filter((part) => part.startsWith("### "))) {
    const section = readSection(part);
    if (section.title === "error") reference.types.push({ ...section, title: "Refusal" });
    else if (/^[A-Z]/.test(section.title)) reference.types.push(section);
    else if (section.answer) reference.requests.push(section);
    else {
      if (/^Answer to /.test(section.comment)) reference.answers.push(section);
      if (pushed.has(section.title)) reference.pushes.push(section);
    }
  }
  return reference;
}

/** Returns the text of src/protocol.ts. */
export function writeTypes(reference: Reference): string {
  const codes = reference.codes.map(({ code, comment }) => `  /** ${comment} */\n  | "${code}"`).join("\n");
  const types = reference.types.map((type) => `/** ${type.comment} */\nexport interface ${type.title} ${writeFields(type.fields, "")}\n`);
  const answers = reference.requests.map((request) => `  "${request.title}": "${request.answer}";`).join("\n");
  return [
    HEADER,
    `/** Why the server refuses. Codes are never renamed; take one that is not here as \`internal\`. */\nexport type ErrorCode =\n${codes};\n`,
    ...types,
    `/** The fields of each request. */\nexport interface Requests {\n${writeMessages(reference.requests)}\n}\n`,
    `/** Which answer each request has. */\nexport interface AnswerTo {\n${answers}\n}\n`,
    `/** The fields of each answer. */\nexport interface Answers {\n${writeMessages(reference.answers)}\n}\n`,
    `/** The fields of what the server says by itself. */\nexport interface Pushes {\n${writeMessages(reference.pushes)}\n}\n`,
  ].join("\n");
}

function writeMessages(sections: Section[]): string {
  return sections.map((section) => `  /** ${section.comment} */\n  "${section.title}": ${writeFields(section.fields, "  ")};`).join("\n");
}

function writeFields(fields: Field[], indent: string): string {
  if (!fields.length) return "Record<never, never>";
  const lines = fields.map(({ name, type, isOptional, comment }) => {
    return `${indent}  /** ${comment} */\n${indent}  ${name}${isOptional ? "?" : ""}: ${type};`;
  });
  return `{\n${lines.join("\n")}\n${indent}}`;
}

function readSection(part: string): Section {
  const [heading = "", ...lines] = part.split("\n");
  const text = lines.filter((line) => !line.startsWith("|") && !line.startsWith("    ")).join("\n");
  const answer = /^Answer: \[`([^`]+)`\]/m.exec(text)?.[1];
  const errors = /^Answer: .*?Errors: (.*)\.$/m.exec(text)?.[1];
  const said = text
    .replace(/^Answer: .*$/gm, "")
    .split(/\n{2,}/)
    .map(plain)
    .filter(Boolean)
    .join(" ");
  return {
    title: heading.replace(/^### /, "").replaceAll("`", ""),
    comment: errors ? `${said} Refused with ${errors}.` : said,
    fields: readFields(lines.filter((line) => line.startsWith("|"))),
    ...(answer ? { answer } : {}),
  };
}

function readFields(rows: string[]): Field[] {
  const isRequest = rows[0]?.includes("| default |") ?? false;
  return rows.slice(2).map((row) => {
    const cells = cellsOf(row);
    const [name = "", type = "", third = "", fourth = ""] = cells;
    const isOptional = isRequest ? third !== "required" : type.endsWith(", or absent");
    const otherwise = isRequest && isOptional ? ` Default: ${plain(third)}.` : "";
    return {
      name: name.replaceAll("`", ""),
      // The node reads a boolean or a number in a filter as its text.
      type: isRequest && name === "`label`" ? "Record<string, string | number | boolean>" : typeOf(type.replace(/, or absent$/, "")),
      isOptional,
      comment: plain(isRequest ? fourth : third) + otherwise,
    };
  });
}

function typeOf(words: string): string {
  const list = /^list of (.*)$/.exec(words)?.[1];
  if (list) return `${typeOf(list.replace(/s$/, ""))}[]`;
  const link = /^\[(\w+)\]/.exec(words)?.[1];
  if (link) return link === "code" ? "ErrorCode" : link;
  if (words.startsWith("`")) return words.replaceAll("`", '"').replaceAll(", ", " | ");
  const known: Record<string, string> = {
    text: "string",
    id: "string",
    integer: "number",
    number: "number",
    boolean: "boolean",
    payload: "Payload",
    object: "Record<string, unknown>",
    "object of texts": "Record<string, string>",
    "object of integers": "Record<string, number>",
    "text or null": "string | null",
  };
  const type = known[words];
  if (!type) throw new Error(`docs/reference/protocol.md has a type that is not known here: ${words}`);
  return type;
}

function readCodes(page: string): Reference["codes"] {
  const table = /^## Error codes$(.*?)^## /ms.exec(page)?.[1] ?? "";
  const rows = table.split("\n").filter((line) => line.startsWith("| `"));
  return rows.map((row) => {
    const [code = "", meaning = "", remedy = ""] = cellsOf(row);
    return { code: code.replaceAll("`", ""), comment: `${plain(meaning)} ${plain(remedy)}` };
  });
}

function namesOfPushes(page: string): string[] {
  const table = /^## Requests and pushes$(.*?)^## /ms.exec(page)?.[1] ?? "";
  const cells = table
    .split("\n")
    .filter((line) => line.startsWith("| ["))
    .map((row) => cellsOf(row)[2] ?? "");
  return cells.flatMap((cell) => [...cell.matchAll(/`([^`]+)`/g)].map((match) => match[1] ?? ""));
}

function cellsOf(row: string): string[] {
  return row
    .split("|")
    .slice(1, -1)
    .map((cell) => cell.trim());
}

/** Markdown without its links, on one line. */
function plain(text: string): string {
  return text
    .replace(/\[([^\]]+)\]\([^)]*\)/g, "$1")
    .replace(/\s+/g, " ")
    .trim();
}
