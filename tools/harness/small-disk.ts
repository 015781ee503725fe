import { spawnSync } from "node:child_process";
import * as fs from "node:fs";

/** A file system in memory, mounted where a node keeps its data. */
export class SmallDisk {
  readonly path: string;
  private mounted = false;

  constructor(at: string) {
    this.path = at;
  }

  /** @returns the reason if mounting failed. */
  mount(mebibytes: number): string | undefined {
    fs.mkdirSync(this.path, { recursive: true });
    const refused = mount("-t", "tmpfs", "-o", `size=${mebibytes}m`, "tmpfs", this.path);
    this.mounted = refused === undefined;
    return refused;
  }

  resize(mebibytes: number): void {
    const refused = mount("-o", `remount,size=${mebibytes}m`, this.path);
    if (refused !== undefined) throw new Error(refused);
  }

  unmount(): void {
    if (this.mounted) spawnSync("umount", ["-l", this.path]);
    this.mounted = false;
  }
}

function mount(...args: readonly string[]): string | undefined {
  const { status, stderr, error } = spawnSync("mount", args, { encoding: "utf8" });
  return status === 0 ? undefined : (error?.message ?? stderr.trim());
}
