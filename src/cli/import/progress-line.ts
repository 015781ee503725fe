import { escapeControls } from "../../prod/base/escape-controls.ts";

const redrawMs = 100;
const logLineMs = 5_000;

/** Progress on standard error: one line that is redrawn on a terminal, and otherwise a line every few seconds. */
export class ProgressLine {
  private shownAt = performance.now();

  show(step: string, done: number, total: number): void {
    const { isTTY, columns } = process.stderr;
    if (performance.now() - this.shownAt < (isTTY ? redrawMs : logLineMs)) return;
    this.shownAt = performance.now();
    const text = `${Math.floor((100 * done) / Math.max(total, 1))}% ${escapeControls(step)}`;
    process.stderr.write(isTTY ? `\r\u001b[2K${text.slice(0, (columns || 80) - 1)}` : `${text}\n`);
  }

  clear(): void {
    if (process.stderr.isTTY) process.stderr.write("\r\u001b[2K");
  }
}
