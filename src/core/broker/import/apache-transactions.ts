import { propertyNames } from "../protocol/codes.ts";
import type { StoredMessage } from "../protocol/message.ts";
import { halfTopic } from "../state/origins.ts";
import { proxyProducerGroup } from "../transactions/half-messages.ts";
import type { LegacyConfig } from "./apache-config.ts";

/** A transaction that was neither committed nor rolled back. */
export interface UndecidedTransaction {
  /** That of its half message. */
  readonly commitLogOffset: number;
  readonly storedAt: number;
  readonly topic: string;
  readonly queue: number;
  readonly group: string;
  readonly id: string;
}

export interface UndecidedTransactions {
  readonly transactions: readonly UndecidedTransaction[];
  /** The number of others, whose half messages lack a topic, a producer group or an id. No producer can be asked. */
  readonly unidentified: number;
}

interface HalfMessage extends Pick<StoredMessage, "queue" | "queueOffset"> {
  readonly transaction: UndecidedTransaction | undefined;
}

/** Where RocketMQ records the decisions of transactions. */
export const decidedTopic = "RMQ_SYS_TRANS_OP_HALF_TOPIC";
/** The consumer group with which RocketMQ reads the half messages. */
const checkerGroup = "CID_RMQ_SYS_TRANS";

/**
 * Finds a legacy broker's undecided transactions. Each check stores the half message again, and a decision names only
 * one of the copies, so they are matched by their id.
 */
export class LegacyTransactions {
  /** The latest copy of each half message, by its id or else by its position. */
  private readonly halves = new Map<string, HalfMessage>();
  /** The key in `halves` of each copy, by its position. */
  private readonly keys = new Map<string, string>();

  noteHalf(message: StoredMessage, properties: ReadonlyMap<string, string>): void {
    const { queue, queueOffset } = message;
    const position = `${queue}:${queueOffset}`;
    const transaction = transactionOf(message, properties);
    const key = transaction?.id ?? position;
    this.keys.set(position, key);
    this.halves.set(key, { queue, queueOffset, transaction });
  }

  /** @param message its body lists the queue offsets of half messages. */
  noteDecisions({ queue, body }: StoredMessage): void {
    for (const offset of new TextDecoder().decode(body).split(",")) {
      const position = `${queue}:${offset}`;
      this.halves.delete(this.keys.get(position) ?? position);
      this.keys.delete(position);
    }
  }

  /** RocketMQ records decisions in batches, so a crash can leave a committed message without one. */
  noteCommitted(properties: ReadonlyMap<string, string>): void {
    this.halves.delete(properties.get(propertyNames.uniqueId) ?? "");
  }

  finish({ offsets }: LegacyConfig): UndecidedTransactions {
    // RocketMQ has discarded the undecided ones before its checker's offset.
    const checked = new Map(
      offsets
        .filter(({ topic, group }) => topic === halfTopic && group === checkerGroup)
        .map(({ queue, offset }) => [queue, offset]),
    );
    const open = [...this.halves.values()].filter(
      ({ queue, queueOffset }) => queueOffset >= (checked.get(queue) ?? 0),
    );
    const transactions = open.flatMap(({ transaction }) => transaction ?? []);
    return { transactions, unidentified: open.length - transactions.length };
  }
}

function transactionOf(
  { commitLogOffset, storedAt }: StoredMessage,
  properties: ReadonlyMap<string, string>,
): UndecidedTransaction | undefined {
  const { realTopic, realQueue, producerGroup, uniqueId, bornHost } = propertyNames;
  const [topic, group, id] = [realTopic, producerGroup, uniqueId].map((name) => properties.get(name));
  if (topic === undefined || group === undefined || id === undefined) return undefined;
  // RocketMQ's proxy uses the topic as the group of a gRPC producer.
  const isGrpc = group === topic && properties.has(bornHost);
  const queue = Number(properties.get(realQueue)) || 0;
  return { commitLogOffset, storedAt, topic, queue, group: isGrpc ? proxyProducerGroup : group, id };
}
