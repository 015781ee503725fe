import { type Micros, second } from "../../base/units.ts";
import type { BrokerContext } from "../context.ts";
import { queueIdMax } from "../limits.ts";
import { aboutLock } from "../objects.ts";
import { requests } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import type { Reply } from "../protocol/remoting-server.ts";
import { name } from "../protocol/request-rules.ts";
import { integer, jsonBody, list, optional, record } from "../protocol/shapes.ts";
import { locksEntry, toJson } from "../state/entries.ts";
import type { Grant, LockVersion } from "../state/lock-table.ts";

const locksMax = 200_000;
/** Expired locks that one entry drops. */
const dropsMax = 1_024;
const requestShape = record({
  consumerGroup: optional(name),
  clientId: optional(name),
  mqSet: optional(
    list(record({ topic: name, brokerName: optional(name), queueId: integer(0, queueIdMax) }), 16_384),
  ),
});

/** Clients renew their locks every 20 s, and rely on one for 30 s. */
const lockTime: Micros = 60 * second;
const relianceTime: Micros = 30 * second;
/** The version of a lock that is not in the log. */
const unlogged = -1;

interface Lease extends Grant {
  until: Micros;
}

/**
 * Queue locks for ordered consumption: one consumer of a group holds a queue at a time. A change of holder is a log
 * entry, and a renewal is not, so a new leader counts every lock as just renewed.
 */
export class QueueLocks {
  private readonly context: BrokerContext;
  /**
   * The deadlines of the locks that this leader has seen. An entry that ends a lock is appended only after its deadline,
   * and no renewal succeeds after that, so the two cannot overlap.
   */
  private readonly leases = new Map<string, Lease>();
  /** When this broker began to serve, and the position of its state then. */
  private opened = { at: 0, position: -1 };
  /** Until then, a client may rely on a lock that the previous leader did not log. */
  private uncertainUntil: Micros = 0;
  private nextSweep: Micros = 0;

  constructor(context: BrokerContext) {
    this.context = context;
  }

  /** Call when the broker becomes the leader. @param hasUpgraded whether it found a format without locks in the log. */
  open(hasUpgraded: boolean): void {
    const { state, clock } = this.context;
    const at = clock.monotonic();
    this.leases.clear();
    this.opened = { at, position: state.position };
    // A new group has only the default topic.
    this.uncertainUntil = hasUpgraded && state.topics.size > 1 ? at + relianceTime : 0;
  }

  /** @throws InvalidRequest */
  handle({ code, body }: RemotingCommand, reply: Reply): void {
    const { consumerGroup = "", clientId: client = "", mqSet = [] } = jsonBody(body, requestShape);
    const keys = mqSet.map(({ topic, queueId }) => `${consumerGroup}@${topic}@${queueId}`);
    if (code === requests.unlockQueues) return this.unlock(client, keys, reply);
    const { log } = this.context;
    const change = { client, drops: this.sweep(), takes: keys.flatMap((key) => this.claim(client, key)) };
    const respond = (): void => {
      const lockOKMQSet = mqSet.filter((_, at) => this.holderOf(keys[at] as string) === client);
      reply({ body: toJson({ lockOKMQSet }) });
    };
    // A deposed leader must not renew a lock. On a full disk, renewals still succeed.
    if (change.drops.length + change.takes.length === 0) return log.confirm(reply, respond);
    log.append(
      [locksEntry(change)],
      reply.guard((refusal) => (refusal === undefined ? respond() : log.confirm(reply, respond))),
    );
  }

  private leaseOf(key: string): Lease | undefined {
    const { state, clock } = this.context;
    const [grant, known] = [state.locks.grants.get(key), this.leases.get(key)];
    if (grant === undefined) return undefined;
    if (grant.version === known?.version) return known;
    const since = grant.version <= this.opened.position ? this.opened.at : clock.monotonic();
    const lease = { ...grant, until: since + lockTime };
    this.leases.set(key, lease);
    return lease;
  }

  private holderOf(key: string): string | undefined {
    const lease = this.leaseOf(key);
    return lease !== undefined && this.context.clock.monotonic() < lease.until ? lease.client : undefined;
  }

  /** Renews a lock. @returns the step of an entry that grants it, if any. */
  private claim(client: string, key: string): readonly LockVersion[] {
    const { state, clock } = this.context;
    const now = clock.monotonic();
    const [lease, holder] = [this.leaseOf(key), this.holderOf(key)];
    if (lease !== undefined && holder === client) {
      lease.until = now + lockTime;
      return [];
    }
    const isFull = lease === undefined && Math.max(this.leases.size, state.locks.grants.size) >= locksMax;
    if (holder !== undefined || isFull || now < this.uncertainUntil) return [];
    return [[key, lease?.version ?? unlogged]];
  }

  private unlock(client: string, keys: readonly string[], reply: Reply): void {
    const drops: LockVersion[] = [];
    for (const key of keys) {
      const lease = this.leaseOf(key);
      if (lease?.client !== client) continue;
      lease.until = 0;
      drops.push([key, lease.version]);
    }
    if (drops.length === 0) return reply({});
    this.context.log.append([locksEntry({ client, drops, takes: [] })], (refusal) => reply(refusal ?? {}));
  }

  /** Forgets the locks that have ended. @returns those that an entry must drop. */
  private sweep(): readonly LockVersion[] {
    const { state, clock, events } = this.context;
    const now = clock.monotonic();
    if (now < this.nextSweep) return [];
    for (const key of this.leases.keys())
      if (state.locks.grants.get(key) === undefined) this.leases.delete(key);
    const drops: LockVersion[] = [];
    for (const [key, { client, version }] of state.locks.grants) {
      if (this.holderOf(key) !== undefined) continue;
      events?.emit({ action: "expires", about: [aboutLock(key)], values: { client } });
      if (drops.push([key, version]) === dropsMax) break;
    }
    this.nextSweep = now + (drops.length === dropsMax ? second : lockTime);
    return drops;
  }
}
