import type { WireConnection } from "../../io/wire.ts";
import { responseCodes } from "../protocol/codes.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { RemotingResponse } from "../protocol/remoting-server.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { offsetIn, pullFields } from "./pulls.ts";

/** Per connection. Further queues are not tracked. */
const queuesMax = 16_384;

const keyOf = ({ consumerGroup, topic, queueId }: Fields): string => `${consumerGroup}@${topic}@${queueId}`;

/**
 * Recognizes the connections whose position in a queue dates from a deleted topic. Deleting a topic resets the
 * groups that have committed offsets; this covers consumers that keep their own, such as broadcasting ones.
 */
export class StalePositions {
  private readonly state: BrokerState;
  /** The state's position at the last pull of each queue. */
  private readonly pulledAt = new WeakMap<WireConnection, Map<string, number>>();

  constructor(state: BrokerState) {
    this.state = state;
  }

  hasPulled(connection: WireConnection, fields: Fields): boolean {
    return this.pulledAt.get(connection)?.has(keyOf(fields)) === true;
  }

  isStale(connection: WireConnection, fields: Fields): boolean {
    const { topic = "" } = fields;
    const { topics, deletions } = this.state;
    const pulledAt = this.pulledAt.get(connection)?.get(keyOf(fields));
    return pulledAt !== undefined && topics.has(topic) && deletions.isDeletedSince(topic, pulledAt);
  }

  /** Records a pull. @returns the response that sends its consumer back, if it would skip messages. */
  pulled(connection: WireConnection, fields: Fields): RemotingResponse | undefined {
    const { state } = this;
    const { consumerGroup = "", topic = "", queueId } = fields;
    if (!state.topics.has(topic)) return undefined;
    const isStale = this.isStale(connection, fields);
    const queues = this.pulledAt.get(connection) ?? new Map<string, number>();
    if (isStale || queues.size < queuesMax)
      this.pulledAt.set(connection, queues.set(keyOf(fields), state.position));
    if (!isStale) return undefined;
    const queue = state.queue(topic, Number(queueId));
    const next = state.consumed(consumerGroup, topic, queue.id) ?? queue.first;
    if (offsetIn(state, fields, "queueOffset") <= next) return undefined;
    return { code: responseCodes.pullOffsetMoved, fields: pullFields(state, queue, next) };
  }
}
