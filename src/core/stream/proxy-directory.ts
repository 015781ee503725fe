import { crc32 } from "../base/crc32.ts";
import { type Micros, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";

/** An unreachable proxy is not dialled for this long. Refusals are forgotten this long after the last one. */
const redialTime: Micros = 2 * second;
/** Other proxies are preferred to a failed one for this long. */
const demotionTime: Micros = 30 * second;

/** The proxies that a client knows, and which of them have failed it. */
export class ProxyDirectory {
  addresses: readonly string[] = [];
  private readonly clock: Clock;
  private readonly failures = new Map<string, { readonly at: Micros; readonly isUnreachable: boolean }>();
  private refusedAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  recordFailure(address: string, isUnreachable: boolean): void {
    const at = this.clock.monotonic();
    this.failures.set(address, { at, isUnreachable });
    if (!isUnreachable) this.refusedAt = at;
  }

  isUnreachable(address: string): boolean {
    return this.wasUnreachable(address, redialTime);
  }

  wasUnreachable(address: string, within: Micros = demotionTime): boolean {
    const failure = this.failures.get(address);
    return failure?.isUnreachable === true && this.clock.monotonic() - failure.at < within;
  }

  /**
   * Uses rendezvous hashing, so that all clients try the same proxy first. Failed proxies come last and take turns,
   * or two that refuse or time out would hide a third.
   * @param refusals when proxies last refused this stream. Later refusals of other streams do not change its turns.
   */
  pick(
    stream: string,
    isSuitable: (address: string) => boolean,
    refusals?: ReadonlyMap<string, Micros>,
  ): string | undefined {
    const now = this.clock.monotonic();
    for (const [address, { at, isUnreachable }] of this.failures)
      if (now - at >= demotionTime || (!isUnreachable && now - this.refusedAt >= redialTime))
        this.failures.delete(address);
    const beforeRefusals = Math.min(...(refusals?.values() ?? [])) - 1;
    const failedAt = (address: string): Micros => {
      const failure = this.failures.get(address);
      if (failure === undefined) return Number.MIN_SAFE_INTEGER;
      return failure.isUnreachable
        ? failure.at
        : (refusals?.get(address) ?? Math.min(failure.at, beforeRefusals));
    };
    return this.addresses
      .filter((address) => isSuitable(address) && !this.isUnreachable(address))
      .sort((a, b) => failedAt(a) - failedAt(b) || weight(stream, b) - weight(stream, a))[0];
  }
}

/** A CRC is linear: without the final mix, similar addresses would get unequal shares of the streams. */
function weight(stream: string, address: string): number {
  const checksum = crc32(new TextEncoder().encode(`${stream} ${address}`));
  return Math.imul(checksum ^ (checksum >>> 16), 0x85ebca6b);
}
