import * as fs from "node:fs";
import { devNull } from "node:os";

/** Descriptors reserved for the health endpoints. */
const heldMax = 8;
/** The reserve is released when fewer than this many are free. */
const freeMin = 4;
const checkIntervalMs = 250;

/**
 * A reserve of file descriptors. A process without any cannot accept connections, so health checks would
 * report it as dead. The reserve is released just before descriptors run out. While `isStarved` is set, only
 * the health endpoints may use it.
 */
export class DescriptorReserve {
  isStarved = false;
  private held: readonly number[] = [];
  private timer: NodeJS.Timeout | undefined;
  private readonly changed: (starved: boolean) => void;

  /** @param changed is called when the reserve is released, and when it is refilled. */
  constructor(changed: (starved: boolean) => void) {
    this.changed = changed;
  }

  start(): void {
    this.held = take(heldMax) ?? [];
    this.timer = setInterval(() => this.check(), checkIntervalMs).unref();
  }

  stop(): void {
    clearInterval(this.timer);
    this.release();
  }

  /** Called by a timer. */
  check(): void {
    const found = take(this.isStarved ? heldMax + 2 * freeMin : freeMin);
    if (!this.isStarved && found !== undefined) return close(found);
    if (this.isStarved === (found === undefined)) return;
    this.release();
    if (found !== undefined) {
      this.held = found.slice(0, heldMax);
      close(found.slice(heldMax));
    }
    this.isStarved = found === undefined;
    this.changed(this.isStarved);
  }

  private release(): void {
    close(this.held);
    this.held = [];
  }
}

/** Opens `count` descriptors, or none if there are not enough. */
function take(count: number): readonly number[] | undefined {
  const taken: number[] = [];
  try {
    while (taken.length < count) taken.push(fs.openSync(devNull, "r"));
    return taken;
  } catch {
    close(taken);
    return undefined;
  }
}

function close(descriptors: readonly number[]): void {
  for (const one of descriptors) fs.closeSync(one);
}
