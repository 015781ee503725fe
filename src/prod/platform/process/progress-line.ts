import { controlSequence } from "./terminal.ts";

/** Quick work needs no progress line, and faster updates are unreadable. */
const terminalMs = 250;
const logMs = 5_000;
const eraseLine = (): string => controlSequence(process.stderr, "\r\u001b[K");

/** Returns the text of the line, or undefined to show nothing. It is called only when an update is due. */
type Describe = () => string | undefined;

/** Shows the progress of long work on standard error: in place on a terminal, and otherwise a line every few seconds. */
export class ProgressLine {
  private readonly intervalMs = process.stderr.isTTY ? terminalMs : logMs;
  private readonly timer: NodeJS.Timeout | undefined;
  private shownAt = performance.now();
  private isShown = false;

  /** @param describe is polled by a timer. Work that blocks the event loop omits it and calls `show`. */
  constructor(describe?: Describe) {
    this.timer = describe && setInterval(() => this.write(describe()), this.intervalMs);
  }

  show(describe: Describe): void {
    if (performance.now() - this.shownAt >= this.intervalMs) this.write(describe());
  }

  /** Like `show`, for progress that does not belong in a log. */
  showOnTerminal(describe: Describe): void {
    if (process.stderr.isTTY) this.show(describe);
  }

  stop(): void {
    clearInterval(this.timer);
    if (this.isShown) process.stderr.write(eraseLine());
    this.isShown = false;
  }

  private write(text: string | undefined): void {
    if (text === undefined) return;
    const { isTTY, columns } = process.stderr;
    this.shownAt = performance.now();
    this.isShown = isTTY;
    process.stderr.write(isTTY ? `${eraseLine()}${text.slice(0, (columns || 80) - 1)}` : `${text}\n`);
  }
}
