import { concatBytes } from "../../base/bytes.ts";
import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { WireConnection } from "../../io/wire.ts";
import { type BrokerContext, notLeader } from "../context.ts";
import { responseCodes } from "../protocol/codes.ts";
import { withOffsets } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { Reply } from "../protocol/remoting-server.ts";

const waitMax: Micros = 60 * second;
/** A producer keeps its turn for this long between two polls. */
const pollGapMax: Micros = 2 * second;
const countMax = 64;
/**
 * One check in this many goes to a producer that has sent no transactional message. It may have restarted, and be
 * the only one that can decide.
 */
const othersOneIn = 4;
/** Checks of one transaction that the rotation remembers. A multiple of `othersOneIn`. */
const askedMax = 64;

/** A gRPC producer of one topic. A proxy that does not name its producers counts as one. */
interface Producer {
  readonly connection: WireConnection;
  readonly id: string | WireConnection;
  readonly isTransactional: boolean;
  /** The offsets of the half messages that it is to check. */
  readonly due: Set<number>;
  readonly polls: Map<Reply, Timer>;
  expiry?: Timer;
}

/**
 * The checks of gRPC producers' transactions. A proxy has no account of its own, so it cannot register as a
 * producer. It polls for the checks of a topic instead, for each client that may get them, with its credentials.
 *
 * A client does not say whether it has a checker, so the checks of each transaction rotate among the producers.
 */
export class ProxyChecks {
  private readonly context: BrokerContext;
  /** By topic, the newest first. */
  private readonly producers = new Map<string, readonly Producer[]>();
  /** By topic: the checks that wait for any producer. */
  private readonly unassigned = new Map<string, Set<number>>();
  /** By transaction: who has received each of its latest checks. */
  private readonly asked = new Map<number, readonly Producer["id"][]>();

  private readonly received: (offsets: readonly number[]) => void;

  /** @param received is called for checks that go to a producer which is known to have a checker. */
  constructor(context: BrokerContext, received: (offsets: readonly number[]) => void) {
    this.context = context;
    this.received = received;
    context.state.transactions.onDecided = (topic, offset) => {
      this.withdraw(topic, offset);
      this.asked.delete(offset);
    };
  }

  hasProducer(topic: string): boolean {
    return this.producers.has(topic);
  }

  add(topic: string, offset: number): void {
    this.withdraw(topic, offset);
    const producer = this.nextProducer(topic, offset);
    if (producer === undefined)
      this.unassigned.set(topic, (this.unassigned.get(topic) ?? new Set<number>()).add(offset));
    // The checks of one turn share a response.
    else if (producer.due.add(offset).size === 1) this.context.clock.soon(() => this.wake(topic, producer));
  }

  /** Of the preferred kind of producers, the one that was asked least recently. */
  private nextProducer(topic: string, offset: number): Producer | undefined {
    const all = this.producers.get(topic) ?? [];
    const asked = this.asked.get(offset) ?? [];
    const prefersTransactional = (asked.length + 1) % othersOneIn !== 0;
    const preferred = all.filter(({ isTransactional }) => isTransactional === prefersTransactional);
    return (preferred.length > 0 ? preferred : all).toSorted(
      (a, b) => asked.lastIndexOf(a.id) - asked.lastIndexOf(b.id),
    )[0];
  }

  private withdraw(topic: string, offset: number): void {
    for (const { due } of this.producers.get(topic) ?? []) due.delete(offset);
    const unassigned = this.unassigned.get(topic);
    unassigned?.delete(offset);
    if (unassigned?.size === 0) this.unassigned.delete(topic);
  }

  poll(connection: WireConnection, fields: Fields, reply: Reply): void {
    const { clock } = this.context;
    const { topic = "", pollTime, producerId: id = connection, transactional } = fields;
    const all = this.producers.get(topic) ?? [];
    let known = all.find((other) => other.connection === connection && other.id === id);
    if (known === undefined) {
      const due = this.unassigned.get(topic) ?? new Set();
      known = { connection, id, isTransactional: transactional !== "false", due, polls: new Map() };
      this.producers.set(topic, [known, ...all]);
      this.unassigned.delete(topic);
    }
    const producer = known;
    const timer = clock.at(clock.monotonic() + Math.min(waitMax, Number(pollTime) * millisecond), () => {
      this.endPoll(topic, producer, reply);
      reply({ code: responseCodes.pullNotFound });
    });
    producer.expiry?.cancel();
    producer.polls.set(reply, timer);
    this.wake(topic, producer);
  }

  private endPoll(topic: string, producer: Producer, reply: Reply): void {
    const { clock } = this.context;
    producer.polls.get(reply)?.cancel();
    producer.polls.delete(reply);
    if (producer.polls.size === 0)
      producer.expiry = clock.at(clock.monotonic() + pollGapMax, () => this.remove(topic, producer));
  }

  private wake(topic: string, producer: Producer): void {
    const { log, state, releaseBytesMax } = this.context;
    const reply = [...producer.polls.keys()].at(-1);
    const offsets: number[] = [];
    for (const offset of producer.due) if (offsets.push(offset) === countMax) break;
    if (reply === undefined || offsets.length === 0) return;
    this.endPoll(topic, producer, reply);
    const locations = offsets.map((offset) => state.transactions.locate(offset));
    log.readFor(reply, locations, releaseBytesMax, (messages) => {
      const sent: number[] = [];
      const halves = offsets.slice(0, messages.length).flatMap((offset, at) => {
        const half = messages[at];
        // It may have been decided during the read.
        if (!producer.due.delete(offset) || half === undefined) return [];
        const asked = [...(this.asked.get(offset) ?? []), producer.id];
        this.asked.set(offset, asked.length < 2 * askedMax ? asked : asked.slice(askedMax));
        sent.push(offset);
        return [withOffsets(log.unwrap(offset, half), 0, offset)];
      });
      reply({ body: concatBytes(halves) });
      if (producer.isTransactional) this.received(sent);
    });
  }

  /** The checks that it has not received go to the others. */
  private remove(topic: string, producer: Producer): void {
    const others = this.producers.get(topic)?.filter((other) => other !== producer) ?? [];
    if (others.length > 0) this.producers.set(topic, others);
    else this.producers.delete(topic);
    producer.expiry?.cancel();
    for (const timer of producer.polls.values()) timer.cancel();
    producer.polls.clear();
    for (const offset of producer.due) this.add(topic, offset);
    producer.due.clear();
  }

  gone(closed: WireConnection): void {
    for (const [topic, producers] of this.producers)
      for (const producer of producers) if (producer.connection === closed) this.remove(topic, producer);
  }

  /** Fails all polls, so that their proxies go to the new leader. */
  close(): void {
    this.unassigned.clear();
    this.asked.clear();
    for (const [topic, producers] of this.producers)
      for (const producer of producers) {
        const replies = [...producer.polls.keys()];
        producer.due.clear();
        this.remove(topic, producer);
        for (const reply of replies) reply(notLeader);
      }
  }
}
