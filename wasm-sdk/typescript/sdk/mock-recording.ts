// Keeps the marks and the retention that a mock match has set for its recording, within the limits of protocol/rules/src/recording.rs.

import { engine } from "./host.ts";

const MARKS_MAX = 500;
const MARK_BYTES_MAX = 200;

type Note = { op: "mark"; at: number; text: string } | { op: "keep_recording"; days?: number };

export class MockRecording {
  readonly marks: { at: number; text: string }[] = [];
  /** The number of days that the match last passed to `ctx.keepRecording`. */
  keptDays: number | undefined;

  /** Applies a request about the recording. Returns the reason if the request is dropped. */
  take(note: Note): string | undefined {
    if (note.op === "mark") return this.#mark(note.at, note.text);
    this.keptDays = note.days ?? Infinity;
    return undefined;
  }

  #mark(at: number, text: string): string | undefined {
    if (text === "" || engine.encode(text).length > MARK_BYTES_MAX || /\p{Cc}/u.test(text)) {
      return `a mark is 1 to ${MARK_BYTES_MAX} bytes of text without control characters`;
    }
    if (this.marks.some((mark) => mark.at === at && mark.text === text)) return undefined;
    if (this.marks.length >= MARKS_MAX) return `a match has at most ${MARKS_MAX} marks`;
    this.marks.push({ at, text });
    return undefined;
  }
}
