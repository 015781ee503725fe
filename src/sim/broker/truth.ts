import type { Micros } from "../../core/base/units.ts";
import type { Delivery } from "../../core/broker/deliveries.ts";
import type { ServiceWorld } from "../service.ts";

/** A message that a producer makes: its body says all of it. */
export interface Made {
  readonly producer: number;
  readonly number: number;
  /** Its producer's messages are one message group. */
  readonly isOrdered: boolean;
  /** It is not to be given before. */
  readonly notBefore: Micros;
}

/** Where a message stands: in its queue, or, as long as it is delayed, in the log. */
export type Standing = { readonly queue: number; readonly offset: number } | { readonly place: number };

const keyOf = ({ queue, offset }: { readonly queue: number; readonly offset: number }): string =>
  `${queue}:${offset}`;

/** What producers and consumers were told, and what must hold of it. */
export class MessageTruth {
  private readonly world: ServiceWorld;
  /** Bodies by queue and offset. */
  private readonly places = new Map<string, string>();
  private readonly acknowledged = new Map<string, Standing>();
  /** By producer, the messages of its message group, by their numbers. */
  private readonly ordered = new Map<number, string[]>();
  /** Whose acknowledgement a consumer has asked for, by body. */
  private readonly settling = new Set<string>();
  /** The attempt that was acknowledged, by queue and offset. */
  private readonly settled = new Map<string, number>();
  /** How often each message was stored, as the reader saw it, and how often it was sent. */
  private readonly copies = new Map<string, number>();
  private readonly sendsOf = new Map<string, number>();
  /** Until when a message is one consumer's alone, by queue and offset. */
  private readonly held = new Map<string, { readonly until: Micros; readonly attempt: number }>();

  private readonly isGone: (at: Standing) => boolean;

  /** @param isGone whether the log has let a message go. */
  constructor(world: ServiceWorld, isGone: (at: Standing) => boolean) {
    this.world = world;
    this.isGone = isGone;
  }

  get acked(): number {
    return this.acknowledged.size;
  }

  private fail(checker: string, message: string, explanation: string): void {
    this.world.fail({ checker, kind: "safety", message, explanation });
  }

  /** Somebody was told that this message stands there. */
  private stands(at: { readonly queue: number; readonly offset: number }, body: string): void {
    const key = keyOf(at);
    const known = this.places.get(key);
    if (known !== undefined && known !== body)
      this.fail(
        "offset-is-used-once",
        `queue ${at.queue} has ${body} at offset ${at.offset}, and had ${known}`,
        "An offset names one message for ever, whoever leads.",
      );
    this.places.set(key, body);
  }

  /** A producer sends a message, perhaps again. */
  sends(body: string): void {
    this.sendsOf.set(body, (this.sendsOf.get(body) ?? 0) + 1);
  }

  /** A producer was told that this send stored nothing. */
  refused(body: string): void {
    this.sendsOf.set(body, (this.sendsOf.get(body) ?? 0) - 1);
    this.checkCopies(body);
  }

  private checkCopies(body: string): void {
    const [copies, sends] = [this.copies.get(body) ?? 0, this.sendsOf.get(body) ?? 0];
    if (copies > sends)
      this.fail(
        "stored-once-for-each-send",
        `${body} was sent ${sends} times without a refusal, and is stored ${copies} times`,
        "A message is stored once for each send at most, and not for a send that was refused.",
      );
  }

  /** A producer was told that its message is stored. */
  sent(body: string, at: Standing): void {
    if ("queue" in at) this.stands(at, body);
    this.acknowledged.set(body, at);
    const { producer, number, isOrdered } = JSON.parse(body) as Made;
    if (!isOrdered) return;
    const bodies = this.ordered.get(producer) ?? [];
    this.ordered.set(producer, bodies);
    bodies[number] = body;
  }

  /** A consumer got a message. @param heldUntil nobody else is to get it before, unless it is given back. */
  delivered(delivery: Delivery, body: string, heldUntil: Micros): void {
    this.stands(delivery, body);
    const done = this.settled.get(keyOf(delivery));
    if (done !== undefined && delivery.attempt > done)
      this.fail(
        "acknowledged-for-good",
        `${body} was given again (attempt ${delivery.attempt}) after attempt ${done} had been acknowledged`,
        "What a consumer has acknowledged is never given to its group again.",
      );
    const holder = this.held.get(keyOf(delivery));
    // An answer may come late, when somebody else has the message already.
    const isLate = holder !== undefined && delivery.attempt < holder.attempt;
    if (!isLate && this.world.now() < (holder?.until ?? 0))
      this.fail(
        "one-consumer-at-a-time",
        `${body} was given to a second consumer too early`,
        "For the time that a consumer asks for, nobody else of its group gets a message.",
      );
    if (!isLate) this.held.set(keyOf(delivery), { until: heldUntil, attempt: delivery.attempt });
    const { producer, number, isOrdered, notBefore } = JSON.parse(body) as Made;
    if (this.world.now() < notBefore)
      this.fail("delayed-until-its-time", `${body} came at ${this.world.now()}`, "It was to be given later.");
    if (!isOrdered) return;
    for (const [at, earlier] of this.ordered.get(producer)?.entries() ?? []) {
      if (at >= number) break;
      const standing = this.acknowledged.get(earlier);
      if (this.settling.has(earlier) || standing === undefined || this.isGone(standing)) continue;
      this.fail(
        "in-order-within-its-group",
        `${body} was given before ${earlier} had been acknowledged`,
        "The next message of a message group waits for the one before it.",
      );
    }
  }

  /** A consumer gives a message back before its time. */
  givesBack(delivery: Delivery): void {
    this.held.delete(keyOf(delivery));
  }

  settles(body: string): void {
    this.settling.add(body);
  }

  /** A consumer was told that its acknowledgement counts. */
  settle(delivery: Delivery): void {
    this.settled.set(keyOf(delivery), delivery.attempt);
  }

  /** A reader that follows a queue came to a message. */
  follows(queue: number, expected: number, offset: number, body: string): void {
    if (offset !== expected)
      this.fail(
        "offsets-without-a-gap",
        `queue ${queue} goes on with offset ${offset}, where ${expected} comes next`,
        "The messages of a queue have every offset, one after the other.",
      );
    this.stands({ queue, offset }, body);
    this.copies.set(body, (this.copies.get(body) ?? 0) + 1);
    this.checkCopies(body);
  }

  /** A reader was sent back from where it stands. */
  sentBack(queue: number, from: number, to: number): void {
    this.fail(
      "what-was-read-stays",
      `the reader of queue ${queue} was sent from offset ${from} back to ${to}`,
      "A queue never becomes shorter.",
    );
  }

  /** Queues have forgotten an entry that every broker still has. */
  forgotten(place: number): void {
    this.fail(
      "kept-as-long-as-the-log",
      `queues have forgotten the messages up to entry ${place}, which every broker still has`,
      "A message can be read until the log lets it go.",
    );
  }

  /** An acknowledged message that is still missing somewhere. */
  missing(): string | undefined {
    for (const [body, at] of this.acknowledged) {
      if (this.isGone(at)) continue;
      if (!this.settling.has(body)) return `${body} has not been given`;
      if (!this.copies.has(body)) return `${body} has not been read`;
    }
    return undefined;
  }
}
