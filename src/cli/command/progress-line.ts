const terminalMs = 200;
const logMs = 5_000;

/** Shows the progress of long work on standard error: in place on a terminal, and otherwise a line every few seconds. */
export class ProgressLine {
  private readonly timer: NodeJS.Timeout;
  private isShown = false;

  /** @param describe is called only when a line is due. */
  constructor(describe: () => string) {
    const { stderr } = process;
    this.timer = setInterval(
      () => {
        this.isShown = stderr.isTTY;
        stderr.write(
          stderr.isTTY ? `\r\x1b[K${describe().slice(0, (stderr.columns || 80) - 1)}` : `${describe()}\n`,
        );
      },
      stderr.isTTY ? terminalMs : logMs,
    );
  }

  stop(): void {
    clearInterval(this.timer);
    if (this.isShown) process.stderr.write("\r\x1b[K");
    this.isShown = false;
  }
}
