import { performance } from "node:perf_hooks";
import type { SimRun } from "../../sim/run.ts";

/** Quick work needs no progress line, and faster updates are unreadable. */
const everyMs = 500;
const eraseLine = "\r\u001b[K";

/** A progress line. It is written only to stderr and only on a terminal, because stdout carries data. */
export class ProgressLine {
  private shownAt = performance.now();
  private shown = false;

  /** @param text called only when an update is due. Undefined shows nothing. */
  show(text: () => string | undefined): void {
    const now = performance.now();
    if (!process.stderr.isTTY || now - this.shownAt < everyMs) return;
    const line = text();
    if (line === undefined) return;
    this.shownAt = now;
    this.shown = true;
    process.stderr.write(`${eraseLine}${line}`);
  }

  clear(): void {
    if (this.shown) process.stderr.write(eraseLine);
    this.shown = false;
  }
}

/** Describes a run's progress. */
export function progressOf(run: SimRun | undefined): string | undefined {
  if (run === undefined) return undefined;
  const [simulated, faults] = [run.now, run.duration].map((micros) => (micros / 1e6).toFixed(0));
  return `${simulated} s simulated; the faults end at ${faults} s`;
}
