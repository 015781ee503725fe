import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import * as path from "node:path";

/** With a longer one, the path of the server's socket would exceed the limit of macOS. */
const parentBytesMax = 55;

/**
 * Waits until its input closes, which happens however this process ends. The last line lists the processes to stop.
 * SIGQUIT, unlike SIGKILL, lets a server release its shared memory.
 */
const cleanUpScript = `
trap '' HUP INT TERM
while read -r line; do pids=$line; done
for pid in $pids; do kill -s QUIT -- "$pid"; kill -s CONT -- "$pid"; done
n=0
while [ $n -lt 200 ] && ls "$1"/*/postmaster.pid; do sleep 0.05; n=$((n + 1)); done
rm -rf "$1" || { sleep 2; rm -rf "$1"; }`;

/** A private directory and the processes that use it. Both disappear with this process, even if it is killed. */
export class Workspace {
  readonly directory: string;
  /** PostgreSQL refuses to run as root. */
  readonly owner: { readonly uid: number; readonly gid: number } | undefined;
  private readonly cleaner: ChildProcess;
  private readonly pids = new Set<number>();

  constructor() {
    const nobody = (flag: string): number => Number(execFileSync("/usr/bin/id", [flag, "nobody"])) | 0;
    this.owner = process.geteuid?.() === 0 ? { uid: nobody("-u"), gid: nobody("-g") } : undefined;
    const preferred = path.resolve(tmpdir());
    const isUsable =
      Buffer.byteLength(preferred) <= parentBytesMax && (this.owner === undefined || isOpenToAll(preferred));
    this.directory = fs.mkdtempSync(path.join(isUsable ? preferred : "/tmp", "quorumlog-postgres-"));
    this.cleaner = spawn("/bin/sh", ["-c", cleanUpScript, "quorumlog-clean-up", this.directory], {
      detached: true,
      cwd: "/",
      env: { PATH: `/usr/bin:/bin:${process.env["PATH"]}` },
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.handOver(this.directory);
  }

  /** Gives a file that this process has created to the server's user. */
  handOver(file: string): void {
    if (this.owner !== undefined) fs.lchownSync(file, this.owner.uid >>> 0, this.owner.gid >>> 0);
  }

  /** The program gets a process group of its own, so Ctrl-C does not stop it in the middle of a run. */
  spawn(program: string, args: readonly string[]): ChildProcess {
    // Variables such as PGDATA and PGPORT belong to the user's own server.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("PG"));
    const child = spawn(program, args, {
      ...this.owner,
      detached: true,
      cwd: this.directory,
      env: { ...Object.fromEntries(inherited), LC_ALL: "C", TZ: "UTC" },
      stdio: ["ignore", "ignore", "pipe"],
    });
    if (child.pid !== undefined) child.on("exit", this.track(-child.pid));
    return child;
  }

  /** @param pid negative for a process group. @returns a function to call when it has exited. */
  track(pid: number): () => void {
    const announce = (): void => void this.cleaner.stdin?.write(`${[...this.pids].join(" ")}\n`);
    this.pids.add(pid);
    announce();
    return () => {
      this.pids.delete(pid);
      announce();
    };
  }
}

function isOpenToAll(directory: string): boolean {
  const parent = path.dirname(directory);
  return (fs.statSync(directory).mode & 0o001) !== 0 && (parent === directory || isOpenToAll(parent));
}
