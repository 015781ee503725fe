import * as v8 from "node:v8";
import { mebibyte } from "../../../core/base/units.ts";

/**
 * How much a small heap may grow between two full collections. V8 bases its limit on the live heap, about
 * 20 MiB for a log node. Under load, uncommitted entries fill that several times per second, and full
 * collections took a third of all CPU time.
 */
const smallHeapGrowthPercent = 400;
/** Above this size V8's own policy applies: a large znode tree or queue index must not cost five times its size. */
const smallHeapBytesMax = 160 * mebibyte;
const checkIntervalMs = 250;

/** The value of V8's `--heap-growing-percent`. 0 lets V8 choose. */
function heapGrowthPercent(usedBytes: number): number {
  return usedBytes <= smallHeapBytesMax ? smallHeapGrowthPercent : 0;
}

/** Configures V8's garbage collector for as long as the process runs. */
export function tuneGarbageCollection(): void {
  // A parallel collection of the young generation waits for each of its helper threads. On a busy machine,
  // the event loop then stalls for 5 to 50 ms, for about 1 ms of work.
  v8.setFlagsFromString("--no-parallel-scavenge");
  // V8 would conclude from one burst of requests that their objects are long-lived, and allocate them in the
  // old generation from then on. There they keep everything that they refer to alive until a full collection.
  v8.setFlagsFromString("--no-allocation-site-pretenuring");
  let current: number | undefined;
  const adjust = (): void => {
    const percent = heapGrowthPercent(v8.getHeapStatistics().used_heap_size);
    if (percent !== current) v8.setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  };
  adjust();
  setInterval(adjust, checkIntervalMs).unref();
}
