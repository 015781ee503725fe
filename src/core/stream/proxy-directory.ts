import { crc32 } from "../base/crc32.ts";
import { type Micros, second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { ServerHealth } from "../io/server-health.ts";

/** An unreachable proxy is not dialled for this long. Refusals are forgotten this long after the last one. */
const redialTime: Micros = 2 * second;
/** Other proxies are preferred to a failed one for this long. */
const demotionTime: Micros = 30 * second;

/** The proxies that a client knows, and which of them have failed it. */
export class ProxyDirectory {
  addresses: readonly string[] = [];
  private readonly clock: Clock;
  /** A proxy is in at most one of the two, by its last failure. */
  private readonly unreachable: ServerHealth<string>;
  private readonly refusing: ServerHealth<string>;
  private refusedAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
    this.unreachable = new ServerHealth(clock, { memory: demotionTime, pause: redialTime });
    this.refusing = new ServerHealth(clock, { memory: demotionTime });
  }

  recordFailure(address: string, isUnreachable: boolean): void {
    (isUnreachable ? this.unreachable : this.refusing).failed(address);
    (isUnreachable ? this.refusing : this.unreachable).succeeded(address);
    if (!isUnreachable) this.refusedAt = this.clock.monotonic();
  }

  isUnreachable(address: string): boolean {
    return this.unreachable.isPaused(address);
  }

  wasUnreachable(address: string): boolean {
    return this.unreachable.hasFailed(address);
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
    const { unreachable, refusing } = this;
    if (this.clock.monotonic() - this.refusedAt >= redialTime) refusing.clear();
    const beforeRefusals = Math.min(...(refusals?.values() ?? [])) - 1;
    const failedAt = (address: string): Micros =>
      refusing.hasFailed(address)
        ? (refusals?.get(address) ?? Math.min(refusing.failedAt(address), beforeRefusals))
        : Math.max(unreachable.failedAt(address), Number.MIN_SAFE_INTEGER);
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
