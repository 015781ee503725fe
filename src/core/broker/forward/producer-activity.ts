import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { WireConnection } from "../../io/wire.ts";

/** For how long Apache's clients cache a route. */
export const routeCacheTime: Micros = 30 * second;
const silenceMin: Micros = second;
/** A connected producer has left once it has been silent for this many of its longest recent pauses. */
const pausesMax = 3;
/** A pause is forgotten after this many times its length. */
const pauseMemory = 4;

/**
 * Estimates whether producers will send to this broker again, or consumers commit offsets. Their connections stay open
 * after they have left.
 */
export class ProducerActivity {
  private readonly clock: Pick<Clock, "monotonic">;
  private readonly producers = new Map<WireConnection, { sentAt: Micros; pause: Micros }>();
  private sentAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.clock = clock;
  }

  /** @param cachesRoute false for a client that asks for a new route as soon as a broker is gone. */
  sent(connection: WireConnection, cachesRoute: boolean): void {
    const now = this.clock.monotonic();
    this.sentAt = now;
    if (!cachesRoute) return;
    const producer = this.producers.get(connection);
    if (producer === undefined) return void this.producers.set(connection, { sentAt: now, pause: 0 });
    const pause = now - producer.sentAt;
    producer.pause = Math.max(pause > routeCacheTime ? 0 : pause, producer.pause - pause / pauseMemory);
    producer.sentAt = now;
  }

  closed(connection: WireConnection): void {
    this.producers.delete(connection);
  }

  get expectsMore(): boolean {
    const now = this.clock.monotonic();
    if (now < this.sentAt + silenceMin) return true;
    for (const { sentAt, pause } of this.producers.values())
      if (now < sentAt + 2 * silenceMin + pausesMax * pause) return true;
    return false;
  }
}
