import * as fs from "node:fs";
import { hasVariable } from "../../prod/platform/process/platform.ts";

/** The variable that marks a daemon's process. A process that reuses its pid does not have it. */
export const pidFileVariable = "_DLOG_PID_FILE";

/** A daemon's pid file. */
export class PidFile {
  readonly path: string;

  /** @param path absolute. */
  constructor(path: string) {
    this.path = path;
  }

  /** The daemon's pid; undefined if it is not running, even if the file holds a stale pid. */
  running(): number | undefined {
    let text: string;
    try {
      text = fs.readFileSync(this.path, "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
    const [pid = ""] = /^[1-9]\d{0,9}(?=\s*$)/.exec(text) ?? [];
    return pid !== "" && this.isDaemon(pid) ? Number(pid) : undefined;
  }

  /** @returns the pid of a running daemon that already owns the file; undefined if the claim succeeded. */
  claim(pid: number): number | undefined {
    const mine = `${this.path}.${pid}`;
    fs.writeFileSync(mine, `${pid}\n`);
    try {
      for (;;) {
        try {
          fs.linkSync(mine, this.path);
          return undefined;
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
        }
        const other = this.running();
        if (other !== undefined) return other;
        fs.rmSync(this.path, { force: true });
      }
    } finally {
      fs.rmSync(mine, { force: true });
    }
  }

  remove(): void {
    fs.rmSync(this.path, { force: true });
  }

  private isDaemon(pid: string): boolean {
    const mark = `${pidFileVariable}=${this.path}`;
    // Assume that another user's process is the daemon if that user also owns the pid file.
    return hasVariable(Number(pid), mark, (uid) => uid === fs.statSync(this.path).uid);
  }
}
