import { assert } from "../base/assert.ts";
import { LinkedQueue } from "../base/linked-queue.ts";
import type { NumberMap } from "../base/number-map.ts";
import type { Done } from "../base/task.ts";
import type { Micros } from "../base/units.ts";
import type { Ticket } from "../io/delay-window.ts";
import type { Dlsn } from "./dlsn.ts";
import type { LinkWindow } from "./link-window.ts";
import type { ProxyLink } from "./proxy-protocol.ts";

/** A client's record that has no result yet. */
export interface Write {
  readonly id: number;
  readonly sequence: number;
  readonly route: Route;
  readonly payload: Uint8Array;
  readonly txid: bigint | undefined;
  /** What it counts for in a window. */
  readonly bytes: number;
  readonly startedAt: Micros;
  /** For how long its caller waits; undefined without a limit. */
  readonly timeout: Micros | undefined;
  /** Of its last sending. */
  ticket: Ticket | undefined;
  /** An earlier copy may have been stored, or may still be. No refusal can disprove that. */
  isInDoubt: boolean;
  readonly done: Done<Dlsn>;
}

/** A client's connection to one proxy. */
export interface Link {
  readonly address: string;
  /** When it was dialled, or its name was last being resolved. */
  startedAt: Micros;
  readonly link: ProxyLink;
  /** Writes in flight, by id. */
  readonly inFlight: NumberMap<Write>;
  readonly window: LinkWindow;
  isOpen: boolean;
  /** The proxy was unreachable shortly before this connection was dialled. */
  readonly isRedial: boolean;
  /** When the proxy last responded to any write; 0 before that. */
  heardAt: Micros;
  /** Sweeps spent waiting for it since its last sign of life. Unlike time, they exclude the client's own stalls. */
  silentSweeps: number;
}

/** A client's ordered queue of writes to one stream. */
export class Route {
  readonly stream: string;
  /** The writes that are to be sent, in call order, and the sum of their `bytes`. */
  private readonly waiting = new LinkedQueue<Write>();
  waitingBytes = 0;
  /** The number of writes in flight, and the sum of their `bytes`. They are all on `link`. */
  sent = 0;
  sentBytes = 0;
  /** When a write in flight last got a response, or the first of them was sent. */
  progressAt: Micros = 0;
  /** Only while writes are in flight: see `LinkWindow`. */
  isStalled = false;
  /** The window in which it waits for a turn. */
  awaitedWindow: LinkWindow | undefined;
  acknowledgedAt: Micros = Number.NEGATIVE_INFINITY;
  /** Writes that a proxy rejected or did not answer. They are resent in order once nothing else is in flight. */
  rejected: Write[] = [];
  /** The number of writes in doubt. */
  inDoubt = 0;
  link: Link | undefined;
  attempt: number;
  /** Until a proxy serves the stream, only one record is sent at a time. */
  isServed = false;
  /** The delay after the next failed attempt. */
  pause: Micros = 0;
  notBefore: Micros = 0;
  /** Why the last attempt failed, if that is known. */
  reason = "";
  owner: string | undefined;
  /** The presumed owner, if the client has failed to reach it. */
  unreachable: string | undefined;
  /** When each proxy last refused the stream, since the last acknowledgement. */
  refusals: Map<string, Micros> | undefined;
  session = "";
  /** The session for the next attempt. */
  nextSession: string | undefined;
  lastWriteAt: Micros = 0;
  /** A record keeps its sequence number through all attempts, and none is used for a second record. */
  nextSequence: number;
  /**
   * The lowest sequence number without a result; `nextSequence` if there is none. Proxies forget the
   * positions of the records before it, so it must never pass a record that may be sent again.
   */
  firstPending: number;
  /** The higher ones that have a result. */
  private settledEarly: Set<number> | undefined;

  constructor(stream: string, first: { readonly attempt: number; readonly sequence: number }) {
    this.stream = stream;
    this.attempt = first.attempt;
    this.nextSequence = first.sequence;
    this.firstPending = first.sequence;
  }

  get hasPending(): boolean {
    return this.firstPending < this.nextSequence;
  }

  markInDoubt(write: Write): void {
    // No proxy stores a record that was sent without a session.
    if (write.isInDoubt || this.session === "") return;
    write.isInDoubt = true;
    this.inDoubt += 1;
  }

  settle({ sequence, isInDoubt }: Write): void {
    assert(
      sequence >= this.firstPending && sequence < this.nextSequence,
      "only a pending record gets a result",
    );
    if (isInDoubt) this.inDoubt -= 1;
    if (sequence !== this.firstPending) {
      this.settledEarly ??= new Set();
      this.settledEarly.add(sequence);
      return;
    }
    do this.firstPending += 1;
    while (this.settledEarly?.delete(this.firstPending));
  }

  get hasWaiting(): boolean {
    return this.waiting.size > 0;
  }

  push(write: Write): void {
    this.waiting.push(write);
    this.waitingBytes += write.bytes;
  }

  /** Puts earlier writes, given in call order, before the waiting ones. */
  putBack(writes: readonly Write[]): void {
    for (const write of writes.toReversed()) {
      this.waiting.unshift(write);
      this.waitingBytes += write.bytes;
    }
  }

  shift(): Write | undefined {
    const write = this.waiting.shift();
    this.waitingBytes -= write?.bytes ?? 0;
    return write;
  }

  /** Removes a waiting write, unless it is in doubt. */
  withdraw(id: number): Write | undefined {
    const position = this.waiting.find((write) => write.id >= id);
    if (position?.item.id !== id || position.item.isInDoubt) return undefined;
    this.waiting.remove(position);
    this.waitingBytes -= position.item.bytes;
    return position.item;
  }

  /** Removes the waiting writes that match. */
  take(matches: (write: Write) => boolean): readonly Write[] {
    const taken = this.waiting.take(matches);
    for (const { bytes } of taken) this.waitingBytes -= bytes;
    return taken;
  }
}
