import { runTask, type Task } from "../../base/task.ts";
import type { BrokerContext } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import { propertyNames } from "../protocol/codes.ts";
import { decodeMessage, hashOf, propertyOf } from "../protocol/message.ts";
import { holderOf, type Subscription, subscriptionKey } from "../state/deliveries.ts";
import type { Delivery } from "../state/open-deliveries.ts";
import { retains } from "../state/queues.ts";
import { countWaiting, isAtLimit } from "./group-counts.ts";

/** A consumer group that has reached `limit` unacknowledged messages of a topic. */
export interface StoppedGroup extends Subscription {
  readonly limit: number;
  /** Omitted unless some of them are blocked behind their keys. */
  readonly longestKey?:
    | {
        /** Undefined until the leader has read one of its messages. */
        readonly name?: string | undefined;
        readonly blocked: number;
      }
    | undefined;
}

interface KeyName {
  readonly order: number;
  /** Undefined while a message is being read, or if that has failed. */
  name: string | undefined;
  isReading: boolean;
}

const stoppedMax = 20;
const namesMax = 1_024;
/** In UTF-16 code units. */
const nameLengthMax = 200;

/** Finds the groups that the limit of unacknowledged messages holds back, and the keys that are to blame. */
export class StoppedGroups {
  private readonly context: BrokerContext;
  /** By group and topic. The state has only the hash of a key, and a report cannot wait for a read. */
  private readonly names = new Map<string, KeyName>();

  constructor(context: BrokerContext) {
    this.context = context;
  }

  private isAtLimit({ group, topic }: Subscription): boolean {
    return isAtLimit(this.context.state, group, topic, this.context.consumerSettings.unacknowledgedMax);
  }

  /** Call for each pop and each take, so that the first report already has the key's name. */
  popped(subscription: Subscription): void {
    if (!this.isAtLimit(subscription)) {
      if (this.names.size > 0) this.names.delete(subscriptionKey(subscription));
    } else if (!this.names.has(subscriptionKey(subscription))) this.longestKeyOf(subscription);
  }

  /** The first ones, however many others there are. */
  list(): readonly StoppedGroup[] {
    const { state, consumerSettings } = this.context;
    const stopped: StoppedGroup[] = [];
    for (const subscription of state.deliveries.subscriptions()) {
      if (!this.isAtLimit(subscription)) continue;
      const longestKey = this.longestKeyOf(subscription);
      if (longestKey === undefined && countWaiting(state, subscription.group, subscription.topic) === 0)
        continue;
      const limit = consumerSettings.unacknowledgedMax;
      if (stopped.push({ ...subscription, limit, ...(longestKey && { longestKey }) }) === stoppedMax) break;
    }
    return stopped;
  }

  /** Starts to read its name, unless that is known. */
  private longestKeyOf(subscription: Subscription): StoppedGroup["longestKey"] {
    const { count, sample } = this.context.state.deliveries.longestKey(subscription) ?? {};
    if (count === undefined || sample === undefined) return undefined;
    const known = this.names.get(subscriptionKey(subscription));
    if (known !== undefined && known.order === sample.order && (known.isReading || known.name !== undefined))
      return { name: known.name, blocked: count };
    const key: KeyName = { order: sample.order as number, name: undefined, isReading: true };
    if (this.names.size === namesMax) this.names.clear();
    this.names.set(subscriptionKey(subscription), key);
    runTask(this.readName(subscription, sample), (error, name) => {
      key.isReading = false;
      if (error !== undefined) throw error;
      key.name = name;
    });
    return { name: key.name, blocked: count };
  }

  private *readName(subscription: Subscription, delivery: Delivery): Task<string | undefined> {
    const { state, index, log } = this.context;
    const queue = state.queue(holderOf(subscription, delivery), delivery.queue);
    const [entry] = retains(queue, delivery.offset)
      ? yield* orElse(index.entries(queue, delivery.offset, 1), [])
      : [];
    const location = delivery.copy?.at ?? entry?.location;
    const [message] = location === undefined ? [] : yield* log.messages([location], 1);
    const name = message && propertyOf(decodeMessage(message).properties, propertyNames.messageGroup);
    // The topic may have been deleted and created again during the read.
    if (name === undefined || hashOf(name) !== delivery.order) return undefined;
    return name.length > nameLengthMax ? `${name.slice(0, nameLengthMax).toWellFormed()}...` : name;
  }
}
