import { spawnSync } from "node:child_process";
import * as fs from "node:fs";

/** The variable that marks a daemon's process. A process that reuses its pid does not have it. */
export const pidFileVariable = "_DLOG_PID_FILE";

/**
 * Whether a process has fully exited and released its ports and files. Its environment disappears earlier.
 */
export function hasExited(pid: number): boolean {
  try {
    process.kill(pid, 0);
    if (process.platform !== "linux") return false;
    // A zombie keeps its pid until it is reaped, which may never happen in a container.
    const ended = /\) [ZX] /.test(fs.readFileSync(`/proc/${pid}/stat`, "utf8"));
    return ended && fs.readdirSync(`/proc/${pid}/task`).length === 1;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "EPERM";
  }
}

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
    if (process.platform !== "linux") {
      const { stdout } = spawnSync("ps", ["eww", "-o", "command=", "-p", pid], { encoding: "utf8" });
      return ` ${stdout} `.includes(` ${mark} `);
    }
    try {
      // Empty for a zombie.
      return fs.readFileSync(`/proc/${pid}/environ`, "utf8").split("\0").includes(mark);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "EACCES") return false;
      // Another user's process. Assume that it is the daemon if that user also owns the pid file.
      return fs.statSync(`/proc/${pid}`).uid === fs.statSync(this.path).uid;
    }
  }
}
