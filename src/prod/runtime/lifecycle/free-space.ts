import * as fs from "node:fs";
import { type Micros, millisecond } from "../../../core/base/units.ts";
import type { Clock } from "../../../core/io/clock.ts";

const measureInterval: Micros = 100 * millisecond;

/** `NodePorts.freeBytes` for a directory. It measures on demand, so the value is fresh after an idle period too. */
export function freeSpaceGauge(directory: string, clock: Clock): () => number {
  let freeBytes = Number.POSITIVE_INFINITY;
  let measuredAt = Number.NEGATIVE_INFINITY;
  return () => {
    if (clock.monotonic() - measuredAt < measureInterval) return freeBytes;
    measuredAt = clock.monotonic();
    try {
      const { bavail, bsize } = fs.statfsSync(directory);
      freeBytes = bavail * bsize;
    } catch {
      // The node reports a lost directory itself.
    }
    return freeBytes;
  };
}
