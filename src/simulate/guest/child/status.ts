/**
 * A file that the parent process shares with this one, and reads if this one dies: a native abort or an
 * out-of-memory error leaves no time for a message. It holds two lines of JSON, a `ChildPosition` and a
 * `ChildHang`.
 */
import * as fs from "node:fs";
import type { ChildHang, ChildPosition } from "../protocol.ts";

/** After the standard streams and the IPC channel. */
const descriptor = 4;
/** Enough for a DNS name and a time. */
const positionBytes = 320;

export function writePosition(position: ChildPosition | null): void {
  fs.writeSync(descriptor, `${JSON.stringify(position).padEnd(positionBytes - 1)}\n`, 0);
}

export function writeHang(hang: ChildHang): void {
  fs.writeSync(descriptor, JSON.stringify(hang), positionBytes);
}
