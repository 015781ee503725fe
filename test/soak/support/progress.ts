const terminalEveryMs = 250;
const logEveryMs = 60_000;
const yieldEveryMs = 40;

/** Where progress is shown: stderr. */
export interface ProgressOutput {
  readonly isTTY?: boolean | undefined;
  write(text: string): unknown;
}

/** Thrown out of a soak's loop when the user asked to stop. */
export class Stopped extends Error {
  override readonly name = "Stopped";
}

/** Shows a soak test's progress, rate and remaining time: in place on a terminal, and otherwise a line per minute. */
export class Progress {
  stopped = false;
  private readonly output: ProgressOutput;
  private what = "the start";
  private total = 0;
  private done = 0;
  private started = performance.now();
  private lineAt: number = performance.now();
  private yieldedAt: number = performance.now();
  private shown = false;

  constructor(output: ProgressOutput) {
    this.output = output;
  }

  /** Starts a phase. `total` may be an estimate, and grows if it is exceeded. */
  begin(what: string, total: number): void {
    this.what = what;
    this.total = total;
    this.done = 0;
    this.started = performance.now();
    if (this.output.isTTY === true) this.lineAt = 0;
  }

  /** @returns whether it is time to call `yieldToEventLoop`. */
  step(done: number): boolean {
    this.done = done;
    return performance.now() - this.yieldedAt >= yieldEveryMs;
  }

  /** Lets signal handlers and timers run. @throws Stopped if the user asked to stop. */
  async yieldToEventLoop(): Promise<void> {
    this.show();
    await new Promise((resolve) => setImmediate(resolve));
    this.yieldedAt = performance.now();
    if (this.stopped) throw new Stopped(this.text());
  }

  /** Erases the progress line. */
  clear(): void {
    if (this.shown) this.output.write("\r\u001b[2K");
    this.shown = false;
  }

  /** E.g. `entry record: 41,000 of 1,000,000 (4 %), 350,000/s, 3 s left`. */
  text(): string {
    const { what, done } = this;
    const total = Math.max(this.total, done, 1);
    const seconds = (performance.now() - this.started) / 1_000;
    const rate = done / Math.max(seconds, 0.001);
    const left = rate > 0 ? `, ${timeText((total - done) / rate)} left` : "";
    const percent = Math.floor((done * 100) / total);
    return `${what}: ${count(done)} of ${count(total)} (${percent} %), ${count(Math.round(rate))}/s${left}`;
  }

  private show(): void {
    const now = performance.now();
    const isTerminal = this.output.isTTY === true;
    if (now - this.lineAt < (isTerminal ? terminalEveryMs : logEveryMs)) return;
    this.lineAt = now;
    this.shown = isTerminal;
    this.output.write(isTerminal ? `\r\u001b[2K${this.text()}` : `${this.text()}\n`);
  }
}

export function count(value: number): string {
  return value.toLocaleString("en");
}

function timeText(seconds: number): string {
  const whole = Math.ceil(seconds);
  if (whole < 100) return `${whole} s`;
  return `${Math.floor(whole / 60)} min ${whole % 60} s`;
}
