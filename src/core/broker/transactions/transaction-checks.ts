import { type Micros, millisecond, second } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { BrokerContext } from "../context.ts";
import { aboutMessage } from "../objects.ts";
import { requests } from "../protocol/codes.ts";
import { readable } from "../protocol/long-properties.ts";
import { messageId } from "../protocol/message.ts";
import { abortEntry, checksEntry } from "../state/entries.ts";
import type { Abort, Pending } from "../state/transaction-table.ts";
import { firstCheckMsMax, proxyProducerGroup } from "./half-messages.ts";
import { ProxyChecks } from "./proxy-checks.ts";
import type { Transactions } from "./transactions.ts";

type Due = readonly (readonly [offset: number, Pending])[];

interface Seen {
  readonly checks: number;
  readonly at: Micros;
  /** When the next check was last sent, or queued for a proxy. It is not counted yet. */
  askedAt?: Micros;
  /** When a check was first answered with a rollback. It is not replicated, so the next leader asks again. */
  rolledBackAt?: Micros | undefined;
}

/** The pause between sweeps, with and without undecided transactions. */
const sweepInterval: Micros = 200 * millisecond;
const idleInterval: Micros = second;
/** Transactions that one step looks at, and that it acts on. */
const scannedMax = 10_000;
const dueMax = 64;

/**
 * The leader's sweep over undecided transactions: it asks their producers, and gives up after the last check. Only a
 * check that goes to a producer counts, so a transaction outlasts any outage of its producers. After a provisional
 * rollback, it stops asking, and waits for a commit for as long as all checks would take.
 */
export class TransactionChecks {
  private readonly context: BrokerContext;
  private readonly transactions: Transactions;
  readonly proxy: ProxyChecks;
  private sweep: Iterator<[string, Pending]> | undefined;
  /** Since when this leader has known each pending transaction with its number of checks, on the monotonic clock. */
  private seen = new Map<number, Seen>();
  /** The same for those that the current sweep has not reached yet. */
  private seenEarlier = new Map<number, Seen>();
  private timer: Timer | undefined;
  private isRunning = false;
  private isBusy = false;

  constructor(context: BrokerContext, transactions: Transactions) {
    this.context = context;
    this.transactions = transactions;
    this.proxy = new ProxyChecks(context, (offsets) => this.count(offsets, () => undefined));
    transactions.onProvisionalRollback = (offset) => {
      const seen = this.seenOf(offset);
      if (seen !== undefined) seen.rolledBackAt ??= context.clock.monotonic();
    };
  }

  start(): void {
    this.isRunning = true;
    if (!this.isBusy) this.schedule();
  }

  stop(): void {
    this.isRunning = false;
    this.sweep = undefined;
    this.seen.clear();
    this.seenEarlier.clear();
    this.timer?.cancel();
    this.proxy.close();
  }

  private get now(): number {
    return Math.floor(this.context.clock.wall() / millisecond);
  }

  private schedule(): void {
    const { clock, state } = this.context;
    const interval = state.transactions.pending.size > 0 ? sweepInterval : idleInterval;
    const wait = this.sweep === undefined ? interval : millisecond;
    this.isBusy = false;
    if (this.isRunning) this.timer = clock.at(clock.monotonic() + wait, () => this.step());
  }

  private step(): void {
    const { state, log } = this.context;
    const due = this.nextDue();
    const expired = due.flatMap(([offset, { copy = offset }]) => (copy < state.expired ? [offset] : []));
    const unexpired = due.filter(([offset, { copy = offset }]) => copy >= state.expired);
    const rolledBack = unexpired.flatMap(([offset]) => (this.isRolledBack(offset) ? [offset] : []));
    const retained = unexpired.filter(([offset]) => !this.isRolledBack(offset));
    const isSpent = ([, pending]: Due[number]): boolean => this.isSpent(pending);
    this.isBusy = true;
    this.transactions.discard(retained.filter(isSpent).map(([offset]) => offset));
    const aborts: readonly Abort[] = [
      { offsets: expired, decision: "discarded" },
      { offsets: rolledBack, decision: "rolled back" },
    ];
    log.append(aborts.filter(({ offsets }) => offsets.length > 0).map(abortEntry), () =>
      this.check(retained.filter((transaction) => !isSpent(transaction))),
    );
  }

  private isRolledBack(offset: number): boolean {
    return this.seenOf(offset)?.rolledBackAt !== undefined;
  }

  private isSpent({ checks }: Pending): boolean {
    return checks >= this.context.messaging.transactionChecksMax;
  }

  private hasProducer({ group, topic }: Pending): boolean {
    return group === proxyProducerGroup
      ? this.proxy.hasProducer(topic)
      : this.context.clients.producers(group).length > 0;
  }

  private seenOf(offset: number): Seen | undefined {
    return this.seen.get(offset) ?? this.seenEarlier.get(offset);
  }

  private nextDue(): Due {
    const { state } = this.context;
    const sweep = this.sweep ?? state.transactions.pending.entries();
    const due: Due[number][] = [];
    this.sweep = sweep;
    for (let scanned = 0; scanned < scannedMax && due.length < dueMax; scanned++) {
      const next = sweep.next();
      if (next.done === true) {
        this.sweep = undefined;
        [this.seenEarlier, this.seen] = [this.seen, new Map()];
        break;
      }
      const [key, pending] = next.value;
      const needsProducer = !this.isSpent(pending) && !this.isRolledBack(Number(key));
      const isDue = this.isDue(Number(key), pending) && (!needsProducer || this.hasProducer(pending));
      if (isDue || (pending.copy ?? Number(key)) < state.expired) due.push([Number(key), pending]);
    }
    return due;
  }

  /** Each check brings a transaction closer to being discarded, so only time that is proven to have passed counts. */
  private isDue(offset: number, { checks, checkAt, waitMs }: Pending): boolean {
    const { clock, log, messaging } = this.context;
    const earlier = this.seenEarlier.get(offset);
    const rolledBackAt = earlier?.rolledBackAt;
    const seen: Seen = earlier?.checks === checks ? earlier : { checks, at: clock.monotonic(), rolledBackAt };
    this.seen.set(offset, seen);
    if (rolledBackAt !== undefined) {
      const graceMs = messaging.transactionChecksMax * messaging.transactionCheckIntervalMs;
      return clock.monotonic() - rolledBackAt >= graceMs * millisecond;
    }
    const observed = clock.monotonic() - (seen.askedAt ?? seen.at);
    if (checks > 0 || seen.askedAt !== undefined)
      return observed >= messaging.transactionCheckIntervalMs * millisecond;
    const ageMs = Math.max(observed, log.ageOf(offset)) / millisecond;
    if (waitMs !== undefined) return ageMs >= waitMs;
    // An earlier version has recorded only the deadline, by its own clock.
    return ageMs >= (checkAt <= this.now ? messaging.transactionTimeoutMs : firstCheckMsMax(this.context));
  }

  /** Asks first and counts afterwards, so that a failover may repeat a check but cannot use one up. */
  private check(due: Due): void {
    const { log, releaseBytesMax } = this.context;
    const offsets = due.map(([offset]) => this.context.state.transactions.locate(offset));
    log.read(offsets, releaseBytesMax, (messages) => {
      const received = due.flatMap(([offset, pending], at) => {
        const [half, seen] = [messages[at], this.seenOf(offset)];
        if (half === undefined || seen === undefined || !this.ask(offset, pending, half)) return [];
        seen.askedAt = this.context.clock.monotonic();
        return pending.group === proxyProducerGroup ? [] : [offset];
      });
      this.count(received, () => this.schedule());
    });
  }

  /** Counts the checks that producers have received. A late one, whose turn has been counted already, does not count. */
  private count(offsets: readonly number[], done: () => void): void {
    const { log, messaging } = this.context;
    const due = offsets.flatMap((offset) => {
      const seen = this.seenOf(offset);
      return seen?.askedAt === undefined ? [] : [[offset, seen.checks] as const];
    });
    const nextAt = this.now + messaging.transactionCheckIntervalMs;
    log.append(due.length > 0 ? [checksEntry({ due, nextAt })] : [], done);
  }

  /** @returns whether the check was sent, or queued for a proxy. */
  private ask(offset: number, { group, id, topic, checks }: Pending, half: Uint8Array): boolean {
    const { clients, address, name, events, state, log } = this.context;
    if (!state.transactions.pending.has(String(offset))) return false;
    events?.emit({ action: "checks back", about: [aboutMessage(offset)], values: { checks } });
    if (group === proxyProducerGroup) {
      this.proxy.add(topic, offset);
      return true;
    }
    const fields = {
      topic,
      bname: name,
      commitLogOffset: String(offset),
      tranStateTableOffset: "0",
      offsetMsgId: messageId(address, offset),
      msgId: id,
      transactionId: id,
    };
    const request = {
      code: requests.checkTransaction,
      fields,
      body: readable(log.unwrap(offset, half), 0, offset),
    };
    // Each check starts with the next producer, because one of them may be unable to decide.
    const producers = clients.producers(group);
    const first = (offset + checks) % producers.length;
    return [...producers.slice(first), ...producers.slice(0, first)].some((producer) =>
      clients.notify(producer, request),
    );
  }
}
