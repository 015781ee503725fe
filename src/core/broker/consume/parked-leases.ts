import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Fields } from "../protocol/remoting.ts";

/** An element of the response to `listParkedLeases`. */
export interface ParkedLease {
  readonly receipt: string;
  /** The id of the call that delivered the message. */
  readonly attemptId: string;
  /** For how long the consumer may still process it. */
  readonly remainingMs: number;
}

interface Parked {
  /** Of the request that parked it. */
  readonly fields: Fields;
  readonly holder: string;
  readonly at: Micros;
}

/** For a consumer to reach another proxy, or the same one after its restart. */
const adoptionTime: Micros = 120 * second;
const leasesMax = 200_000;
const turnReleasesMax = 256;
const keptFields = ["consumerGroup", "topic", "extraInfo", "attemptId", "invisibleTime"];

const keyOf = ({ consumerGroup, topic, extraInfo }: Fields): string =>
  `${consumerGroup}@${topic}@${extraInfo}`;
const holderOf = ({ consumerGroup, topic, parkedFor }: Fields): string =>
  `${consumerGroup}@${topic}@${parkedFor}`;

/**
 * Passes the messages that push consumers are processing from a stopping proxy to its successor. The proxy extends each
 * lease to the end of the longest processing time, and names the consumer in `parkedFor`. The lease is therefore safe
 * without this list, which is not replicated, and only lets it end early if the consumer does not return.
 */
export class ParkedLeases {
  private readonly clock: Clock;
  private readonly release: (fields: Fields) => void;
  /** The leases that no request has used since they were parked, oldest first. `byHolder` has the same ones. */
  private readonly leases = new Map<string, Parked>();
  private readonly byHolder = new Map<string, Set<Parked>>();
  private timer: Timer | undefined;

  /** @param release makes the message with the receipt in these fields visible. */
  constructor(clock: Clock, release: (fields: Fields) => void) {
    this.clock = clock;
    this.release = release;
  }

  /** Call for each request that settles a message or changes its invisible time. */
  used(fields: Fields): void {
    if (this.leases.size > 0) this.forget(keyOf(fields));
    if (fields["parkedFor"] === undefined || this.leases.size >= leasesMax) return;
    // The header may have any number of other fields.
    const kept = Object.fromEntries(keptFields.map((name) => [name, fields[name] ?? ""]));
    const parked = { fields: kept, holder: holderOf(fields), at: this.clock.monotonic() };
    this.leases.set(keyOf(fields), parked);
    this.byHolder.set(parked.holder, (this.byHolder.get(parked.holder) ?? new Set<Parked>()).add(parked));
    this.timer ??= this.clock.at(parked.at + adoptionTime, () => this.releaseAbandoned());
  }

  /** A proxy adopts a lease by renewing it. */
  list(request: Fields): readonly ParkedLease[] {
    const now = this.clock.monotonic();
    return Array.from(this.byHolder.get(holderOf(request)) ?? [], ({ fields, at }) => ({
      receipt: fields["extraInfo"] ?? "",
      attemptId: fields["attemptId"] ?? "",
      remainingMs: Number(fields["invisibleTime"]) - Math.floor((now - at) / millisecond),
    }));
  }

  private forget(key: string): void {
    const parked = this.leases.get(key);
    if (parked === undefined) return;
    this.leases.delete(key);
    const siblings = this.byHolder.get(parked.holder);
    siblings?.delete(parked);
    if (siblings?.size === 0) this.byHolder.delete(parked.holder);
  }

  private releaseAbandoned(): void {
    const now = this.clock.monotonic();
    let count = 0;
    this.timer = undefined;
    for (const [key, { fields, at }] of this.leases) {
      if (now < at + adoptionTime || count++ === turnReleasesMax) {
        const next = Math.max(at + adoptionTime, now + 100 * millisecond);
        this.timer = this.clock.at(next, () => this.releaseAbandoned());
        return;
      }
      this.forget(key);
      this.release(fields);
    }
  }

  clear(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.leases.clear();
    this.byHolder.clear();
  }
}
