import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import type { Events } from "../../io/events.ts";
import { queueIdMax } from "../limits.ts";
import { aboutLock } from "../objects.ts";
import { requests } from "../protocol/codes.ts";
import type { RemotingCommand } from "../protocol/remoting.ts";
import type { RemotingResponse } from "../protocol/remoting-server.ts";
import { name } from "../protocol/request-rules.ts";
import { integer, jsonBody, list, optional, record } from "../protocol/shapes.ts";
import { toJson } from "../state/entries.ts";

const locksMax = 200_000;
const requestShape = record({
  consumerGroup: optional(name),
  clientId: optional(name),
  mqSet: optional(
    list(record({ topic: name, brokerName: optional(name), queueId: integer(0, queueIdMax) }), 16_384),
  ),
});

interface Lock {
  readonly client: string;
  readonly until: Micros;
}

/** Clients renew their locks every 20 s. */
const lockTime: Micros = 60 * second;

/**
 * Queue locks for ordered consumption: one consumer of a group holds a queue at a time. A new leader starts
 * without locks, and clients reacquire them.
 */
export class QueueLocks {
  private readonly clock: Clock;
  private readonly locks = new Map<string, Lock>();
  private readonly events: Events | undefined;

  constructor(clock: Clock, events?: Events) {
    this.events = events;
    this.clock = clock;
  }

  /** @throws InvalidRequest */
  handle({ code, body }: RemotingCommand): RemotingResponse {
    const { consumerGroup = "", clientId: client = "", mqSet = [] } = jsonBody(body, requestShape);
    const now = this.clock.monotonic();
    if (this.events !== undefined) this.emitExpired(this.events, now);
    for (const [key, { until }] of this.locks) if (until <= now) this.locks.delete(key);
    const lockOKMQSet = mqSet.filter(({ topic, queueId }) => {
      const key = `${consumerGroup}@${topic}@${queueId}`;
      const isFree = this.locks.has(key)
        ? this.locks.get(key)?.client === client
        : this.locks.size < locksMax;
      if (isFree && code === requests.unlockQueues) this.locks.delete(key);
      else if (isFree) this.locks.set(key, { client, until: now + lockTime });
      return isFree;
    });
    return code === requests.unlockQueues ? {} : { body: toJson({ lockOKMQSet }) };
  }

  private emitExpired(events: Events, now: Micros): void {
    for (const [key, { client, until }] of this.locks)
      if (now >= until) events.emit({ action: "expires", about: [aboutLock(key)], values: { client } });
  }

  clear(): void {
    this.locks.clear();
  }
}
