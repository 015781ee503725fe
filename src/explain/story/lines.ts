import type { Micros } from "../../core/base/units.ts";

/** Lines stay short of the edge of an 80-column terminal. */
const columnsMax = 79;

/** Wraps text at spaces. `head` precedes the first line, and the other lines are indented to match. */
export function wrapped(head: string, text: string, columns: number = columnsMax): string[] {
  const lines: string[] = [];
  let line = head;
  for (const word of text.split(" ")) {
    const begins = line.length === head.length;
    if (!begins && line.length + 1 + word.length > columns) {
      lines.push(line);
      line = " ".repeat(head.length) + word;
    } else line += begins ? word : ` ${word}`;
  }
  return [...lines, line].map((text) => text.replaceAll(nonBreakingSpace, " "));
}

/** Keeps the words of a phrase on one line. */
export function together(text: string): string {
  return text.replaceAll(" ", nonBreakingSpace);
}
const nonBreakingSpace = "\u00a0";

/** `  15.490 s  `, as a line prefix. */
export function timeHead(at: Micros): string {
  return `${(at / 1e6).toFixed(3).padStart(8)} s  `;
}

/** Formats a duration: `35 ms`, `1.24 s`. */
export function took(micros: Micros): string {
  return micros < 99_500 ? `${Math.max(1, Math.round(micros / 1e3))} ms` : `${(micros / 1e6).toFixed(2)} s`;
}

/** `1 append`, `2,825 appends`. */
export function count(number: number, what: string, several = `${what}s`): string {
  return `${new Intl.NumberFormat("en").format(number)} ${number === 1 ? what : several}`;
}
