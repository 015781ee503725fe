import * as fs from "node:fs";

/** Kernel clock ticks per second: 100 on every Linux that Node.js runs on. */
const ticksPerSecond = 100;

/** User and system CPU seconds of a process. Undefined without /proc, or after the process has exited. */
export function cpuSecondsOf(pid: number): number | undefined {
  const fields = statOf(pid);
  return fields && (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
}

/** The CPU seconds of a process and all its descendants, including those that have exited. */
export function cpuSecondsOfTree(pid: number): number {
  const fields = statOf(pid);
  if (fields === undefined) throw new Error(`cannot read /proc/${pid}/stat`);
  const ticks = fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  const pids = fs
    .readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
  const children = pids.filter((other) => statOf(other)?.[1] === String(pid));
  return children.reduce((sum, child) => sum + cpuSecondsOfTree(child), ticks / ticksPerSecond);
}

/** The name in parentheses may contain spaces, so the fields are counted from after it. */
function statOf(pid: number): string[] | undefined {
  const stat = read(`/proc/${pid}/stat`);
  return stat?.slice(stat.lastIndexOf(")") + 2).split(" ");
}

/** The bytes that processes have read from files and sockets, including the page cache. Undefined without /proc. */
export function bytesReadBy(pids: readonly number[]): number | undefined {
  const counts = pids.map((pid) => Number(/^rchar: (\d+)$/m.exec(read(`/proc/${pid}/io`) ?? "")?.[1]));
  return counts.some(Number.isNaN) ? undefined : counts.reduce((sum, count) => sum + count, 0);
}

export interface Memory {
  readonly residentMiB: number;
  /** Peak resident memory. */
  readonly residentMaxMiB: number;
}

/** Memory of a process; undefined without /proc, or once it is gone. */
export function memoryOf(pid: number): Memory | undefined {
  const status = read(`/proc/${pid}/status`);
  if (status === undefined) return undefined;
  const mebibytes = (field: string): number => {
    const found = new RegExp(`^${field}:\\s+(\\d+) kB`, "m").exec(status);
    return Math.round(Number(found?.[1] ?? 0) / 102.4) / 10;
  };
  return { residentMiB: mebibytes("VmRSS"), residentMaxMiB: mebibytes("VmHWM") };
}

function read(file: string): string | undefined {
  try {
    return fs.readFileSync(file, "utf8");
  } catch {
    return undefined;
  }
}
