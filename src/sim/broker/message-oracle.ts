import type { Micros } from "../../core/base/units.ts";
import type { Delivery } from "../../core/broker/deliveries.ts";
import type { ServiceWorld } from "../service.ts";

/** A produced message. Its body is this object as JSON. */
export interface ProducedMessage {
  readonly producer: number;
  readonly number: number;
  /** All messages of its producer form one message group. */
  readonly isOrdered: boolean;
  /** It must not be delivered before this time. */
  readonly notBefore: Micros;
}

/** Where a message is: in its queue or, while it is delayed, only in the log. */
export type MessageLocation =
  | { readonly queue: number; readonly offset: number }
  | { readonly commitLogOffset: number };

const keyOf = ({ queue, offset }: { readonly queue: number; readonly offset: number }): string =>
  `${queue}:${offset}`;

/** Records what producers and consumers observed, and checks the broker's guarantees against it. */
export class MessageOracle {
  private readonly world: ServiceWorld;
  /** Bodies by queue and offset. */
  private readonly bodies = new Map<string, string>();
  private readonly acknowledged = new Map<string, MessageLocation>();
  /** For each producer, the messages of its message group, by number. */
  private readonly ordered = new Map<number, string[]>();
  /** The bodies of the messages for which a consumer has sent an acknowledgement. */
  private readonly settling = new Set<string>();
  /** The attempt that was acknowledged, by queue and offset. */
  private readonly settled = new Map<string, number>();
  /** How many times each message was stored, as seen by the reader, and how many times it was sent. */
  private readonly copies = new Map<string, number>();
  private readonly sendsOf = new Map<string, number>();
  /** Until when a message is invisible to other consumers, by queue and offset. */
  private readonly held = new Map<string, { readonly until: Micros; readonly attempt: number }>();

  private readonly isExpired: (at: MessageLocation) => boolean;

  /** @param isExpired whether retention has deleted a message. */
  constructor(world: ServiceWorld, isExpired: (at: MessageLocation) => boolean) {
    this.world = world;
    this.isExpired = isExpired;
  }

  get acked(): number {
    return this.acknowledged.size;
  }

  private fail(checker: string, message: string, explanation: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation });
  }

  /** Records that a client observed this message at this offset. */
  private recordLocation(at: { readonly queue: number; readonly offset: number }, body: string): void {
    const key = keyOf(at);
    const known = this.bodies.get(key);
    if (known !== undefined && known !== body)
      this.fail(
        "offset-is-used-once",
        `queue ${at.queue} has ${body} at offset ${at.offset}, but previously had ${known}`,
        "An offset always identifies the same message, across leader changes.",
      );
    this.bodies.set(key, body);
  }

  /** A producer sends a message, perhaps again. */
  sends(body: string): void {
    this.sendsOf.set(body, (this.sendsOf.get(body) ?? 0) + 1);
  }

  /** A producer learned that this send stored nothing. */
  refused(body: string): void {
    this.sendsOf.set(body, (this.sendsOf.get(body) ?? 0) - 1);
    this.checkCopies(body);
  }

  private checkCopies(body: string): void {
    const [copies, sends] = [this.copies.get(body) ?? 0, this.sendsOf.get(body) ?? 0];
    if (copies > sends)
      this.fail(
        "stored-once-for-each-send",
        `${body} was sent ${sends} times without a refusal, but is stored ${copies} times`,
        "A message is stored at most once per send, and never for a send that was refused.",
      );
  }

  /** A producer's message was acknowledged. */
  sent(body: string, at: MessageLocation): void {
    if ("queue" in at) this.recordLocation(at, body);
    this.acknowledged.set(body, at);
    const { producer, number, isOrdered } = JSON.parse(body) as ProducedMessage;
    if (!isOrdered) return;
    const bodies = this.ordered.get(producer) ?? [];
    this.ordered.set(producer, bodies);
    bodies[number] = body;
  }

  /**
   * A consumer received a message. @param heldUntil no other consumer may receive it before then, unless it
   * is returned.
   */
  delivered(delivery: Delivery, body: string, heldUntil: Micros): void {
    this.recordLocation(delivery, body);
    const done = this.settled.get(keyOf(delivery));
    if (done !== undefined && delivery.attempt > done)
      this.fail(
        "acknowledged-for-good",
        `${body} was redelivered (attempt ${delivery.attempt}) after attempt ${done} had been acknowledged`,
        "A message that a consumer has acknowledged is never redelivered to its group.",
      );
    const holder = this.held.get(keyOf(delivery));
    // A response may arrive late, after the message was redelivered to another consumer.
    const isLate = holder !== undefined && delivery.attempt < holder.attempt;
    if (!isLate && this.world.now() < (holder?.until ?? 0))
      this.fail(
        "one-consumer-at-a-time",
        `${body} was delivered to a second consumer too early`,
        "During the invisible time that a consumer requests, no other consumer of its group receives the message.",
      );
    if (!isLate) this.held.set(keyOf(delivery), { until: heldUntil, attempt: delivery.attempt });
    const { producer, number, isOrdered, notBefore } = JSON.parse(body) as ProducedMessage;
    if (this.world.now() < notBefore)
      this.fail(
        "delayed-until-its-time",
        `${body} was delivered at ${this.world.now()}`,
        "It was not due until later.",
      );
    if (!isOrdered) return;
    for (const [at, earlier] of this.ordered.get(producer)?.entries() ?? []) {
      if (at >= number) break;
      const location = this.acknowledged.get(earlier);
      if (this.settling.has(earlier) || location === undefined || this.isExpired(location)) continue;
      this.fail(
        "in-order-within-its-group",
        `${body} was delivered before ${earlier} had been acknowledged`,
        "The next message of a message group waits for the one before it.",
      );
    }
  }

  /** A consumer returns a message before its invisible time ends. */
  returnedEarly(delivery: Delivery): void {
    this.held.delete(keyOf(delivery));
  }

  ackSent(body: string): void {
    this.settling.add(body);
  }

  /** A consumer's acknowledgement was confirmed. */
  ackConfirmed(delivery: Delivery): void {
    this.settled.set(keyOf(delivery), delivery.attempt);
  }

  /** The pull consumer read a message. */
  pulled(queue: number, expected: number, offset: number, body: string): void {
    if (offset !== expected)
      this.fail(
        "offsets-without-a-gap",
        `queue ${queue} continues at offset ${offset} instead of ${expected}`,
        "The offsets of a queue are consecutive.",
      );
    this.recordLocation({ queue, offset }, body);
    this.copies.set(body, (this.copies.get(body) ?? 0) + 1);
    this.checkCopies(body);
  }

  /** A reader was redirected to an earlier offset. */
  offsetRegressed(queue: number, from: number, to: number): void {
    this.fail(
      "what-was-read-stays",
      `the reader of queue ${queue} was sent from offset ${from} back to ${to}`,
      "A queue never becomes shorter.",
    );
  }

  /** The queues have expired an entry that every broker still has. */
  expiredTooEarly(commitLogOffset: number): void {
    this.fail(
      "kept-as-long-as-the-log",
      `the queues have expired the messages up to entry ${commitLogOffset}, which every broker still has`,
      "A message stays readable until retention deletes it from the log.",
    );
  }

  /** An acknowledged message that is still missing somewhere. */
  missing(): string | undefined {
    for (const [body, at] of this.acknowledged) {
      if (this.isExpired(at)) continue;
      if (!this.settling.has(body)) return `${body} has not been delivered`;
      if (!this.copies.has(body)) return `${body} has not been read`;
    }
    return undefined;
  }
}
