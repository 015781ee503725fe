import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { BrokerContext } from "../context.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { Reply } from "../protocol/remoting-server.ts";
import type { Receipt } from "../state/deliveries.ts";
import { receiptEntry, toJson } from "../state/entries.ts";
import { receiptFor, receiptOf, receiptText } from "./receipts.ts";

/** An element of the response to `listParkedLeases`. */
export interface ParkedLease {
  readonly receipt: string;
  /** The id of the call that delivered the message. */
  readonly attemptId: string;
  /** For how long the consumer may still process it. */
  readonly remainingMs: number;
}

/** For a consumer to reach another proxy, or the same one after its restart. */
const adoptionTime: Micros = 120 * second;
/** Between two batches of releases. */
const releaseInterval: Micros = 100 * millisecond;
const batchReleasesMax = 256;
/** The leases that are looked at in one turn. Most of them have been adopted. */
const turnLeasesMax = 16_384;

const keyOf = ({ group, topic, queue, offset, attempt }: Receipt): string =>
  `${group}@${topic}@${queue}:${offset}:${attempt}`;

/**
 * Passes the messages that push consumers are processing from a stopping proxy to its successor. The proxy extends each
 * lease to the end of the longest processing time, and names the consumer in `parkedFor`. The open delivery records
 * that, so any later leader can list the lease, and end it early if the consumer does not return.
 */
export class ParkedLeases {
  private readonly context: BrokerContext;
  /** When this leader releases each lease if it is still parked, earliest first. */
  private readonly deadlines = new Map<string, { readonly receipt: Receipt; readonly at: Micros }>();
  private timer: Timer | undefined;
  private isReleasing = false;
  private isOpen = false;

  constructor(context: BrokerContext) {
    this.context = context;
    context.state.parked = (receipt) => this.awaitAdoption(receipt);
  }

  private get nowMs(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  /** No proxy could adopt a lease while the group had no leader, so each leader waits for the whole time. */
  open(): void {
    this.isOpen = true;
    for (const receipt of this.context.state.deliveries.parked()) this.awaitAdoption(receipt);
  }

  close(): void {
    this.isOpen = false;
    this.timer?.cancel();
    this.timer = undefined;
    this.deadlines.clear();
  }

  /** Call for each request that changes an invisible time. A release must not follow its entry, and override it. */
  used(fields: Fields): void {
    if (this.deadlines.size === 0) return;
    const receipt = receiptOf(fields, this.context.state);
    if (this.deadlines.has(keyOf(receipt))) this.awaitAdoption(receipt);
  }

  /** A proxy adopts a lease by renewing it. It asks only once, so a leader that has been replaced must not respond. */
  list({ consumerGroup: group = "", topic = "", parkedFor = "" }: Fields, reply: Reply): void {
    const { state, log } = this.context;
    log.confirm(reply, () => {
      const leases = state.deliveries.parkedFor({ group, topic }, parkedFor).map(
        (delivery): ParkedLease => ({
          receipt: receiptText(state, topic, receiptFor({ group, topic }, delivery)),
          attemptId: delivery.parking?.attemptId ?? "",
          remainingMs: delivery.until - this.nowMs,
        }),
      );
      reply({ body: toJson(leases) });
    });
  }

  private awaitAdoption(receipt: Receipt): void {
    if (!this.isOpen) return;
    const key = keyOf(receipt);
    this.deadlines.delete(key);
    this.deadlines.set(key, { receipt, at: this.context.clock.monotonic() + adoptionTime });
    this.schedule();
  }

  private schedule(): void {
    if (this.timer !== undefined || this.isReleasing) return;
    const { clock } = this.context;
    const [first] = this.deadlines.values();
    if (first === undefined) return;
    this.timer = clock.at(Math.max(first.at, clock.monotonic() + releaseInterval), () => {
      this.timer = undefined;
      this.releaseAbandoned();
    });
  }

  /** A lease keeps its deadline until it is no longer parked, so a release that the log refuses is repeated. */
  private releaseAbandoned(): void {
    const { state, clock, log } = this.context;
    const [now, until] = [clock.monotonic(), this.nowMs];
    const entries: Uint8Array[] = [];
    let count = 0;
    for (const [key, { receipt, at }] of this.deadlines) {
      if (now < at || entries.length === batchReleasesMax || count++ === turnLeasesMax) break;
      if (state.deliveries.isParked(receipt)) entries.push(receiptEntry({ ...receipt, until }));
      else this.deadlines.delete(key);
    }
    if (entries.length === 0) return this.schedule();
    this.isReleasing = true;
    log.append(entries, () => {
      this.isReleasing = false;
      this.schedule();
    });
  }
}
