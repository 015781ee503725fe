import { keyPattern } from "../../keys.ts";
import type { Statement } from "../protocol.ts";

export type Value = string | Uint8Array;

/** A statement shows values of this total size in full. */
const shownBytesMax = 50;
const bytesMax = 16 * 1_048_576;

/** The long values of the latest statements. They stay in this process, and are searched only if the run fails. */
export class UntruncatedValues {
  /** The oldest first. `bytes` is the sum of their sizes, and at most `bytesMax`. */
  private readonly kept = new Map<Statement, readonly Value[]>();
  private bytes = 0;

  add(statement: Statement, values: readonly Value[]): void {
    const size = sizeOf(values);
    if (size <= shownBytesMax || size > bytesMax) return;
    this.kept.set(statement, values);
    this.bytes += size;
    if (this.bytes <= bytesMax) return;
    for (const [oldest, dropped] of this.kept) {
      if (this.bytes <= bytesMax / 2) return;
      this.kept.delete(oldest);
      this.bytes -= sizeOf(dropped);
    }
  }

  /** Sets `truncatedKeys`. */
  mark(keys: readonly string[]): void {
    const patterns = keys.filter((key) => key !== "").map((key) => ({ key, pattern: keyPattern(key) }));
    if (patterns.length === 0) return;
    for (const [statement, values] of this.kept) {
      const whole = values.map((value) => (typeof value === "string" ? value : Buffer.from(value))).join(" ");
      const shown = [statement.text, ...statement.parameters].join(" ");
      const found = patterns.filter(({ pattern }) => pattern.test(whole) && !pattern.test(shown));
      if (found.length > 0) statement.truncatedKeys = found.map(({ key }) => key);
    }
  }
}

/** Each value counts for more than its length, so that many short ones are kept too. */
function sizeOf(values: readonly Value[]): number {
  return values.reduce((sum, { length }) => sum + length + 2, 0);
}
