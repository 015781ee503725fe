import type { Micros } from "../base/units.ts";
import { second } from "../base/units.ts";
import type { Clock } from "../io/clock.ts";
import { requests } from "./codes.ts";
import { toJson } from "./entries.ts";
import { queueIdMax } from "./limits.ts";
import type { RemotingCommand } from "./remoting.ts";
import type { RemotingResponse } from "./remoting-server.ts";
import { name } from "./request-rules.ts";
import { integer, jsonBody, list, optional, record } from "./shapes.ts";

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

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** @throws InvalidRequest */
  handle({ code, body }: RemotingCommand): RemotingResponse {
    const { consumerGroup = "", clientId: client = "", mqSet = [] } = jsonBody(body, requestShape);
    const now = this.clock.monotonic();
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

  clear(): void {
    this.locks.clear();
  }
}
