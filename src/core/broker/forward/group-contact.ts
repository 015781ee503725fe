import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { holdTimeMax } from "./request-queue.ts";

/** The connections that queued up at the listener are accepted within this time. */
const acceptTime: Micros = second / 2;
/** TCP's longest pause between two retransmissions. */
const retransmissionMax: Micros = 120 * second;

/**
 * Tracks when this broker was paused or had no leader. Requests may have waited in its sockets meanwhile, and their
 * clients have sent them elsewhere. Forwarding them would store them again, behind newer ones.
 */
export class GroupContact {
  private readonly clock: Pick<Clock, "monotonic">;
  private confirmedAt: Micros = Number.POSITIVE_INFINITY;
  private regainedAt: Micros = Number.NEGATIVE_INFINITY;
  private hadLeader = false;

  constructor(clock: Pick<Clock, "monotonic">) {
    this.clock = clock;
  }

  /** Must be called at each change of leader, and more often than `holdTimeMax`. */
  update(hasLeader: boolean): void {
    if (!hasLeader && !this.hadLeader) return;
    this.hadLeader = hasLeader;
    const now = this.clock.monotonic();
    if (now - this.confirmedAt > holdTimeMax) this.regainedAt = now;
    this.confirmedAt = now;
  }

  /** Whether a connection may still deliver requests from the time without contact. */
  mayBeStale(acceptedAt: Micros): boolean {
    const { regainedAt, clock } = this;
    return acceptedAt < regainedAt + acceptTime && clock.monotonic() < regainedAt + retransmissionMax;
  }
}
