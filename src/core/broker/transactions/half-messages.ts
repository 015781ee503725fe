import type { BrokerContext } from "../context.ts";
import { propertyNames, responseCodes, sysFlags } from "../protocol/codes.ts";
import { encodeMessage, joinProperties, propertiesOf, type StoredMessage } from "../protocol/message.ts";
import { type RemotingResponse, refuse } from "../protocol/remoting-server.ts";
import { name } from "../protocol/request-rules.ts";
import { decimal, InvalidRequest } from "../protocol/shapes.ts";
import { messageEntry, noteFor } from "../state/entries.ts";
import { discardTopic } from "../state/origins.ts";
import type { Placement } from "../state/placement.ts";
import type { Half } from "../state/transaction-table.ts";

type Properties = ReadonlyMap<string, string>;

/** The producer group of all gRPC producers. The proxy fetches their checks, topic by topic. */
export const proxyProducerGroup = "%GRPC%";

/** A consumer that resends a failed message for a retry keeps its properties, but starts no transaction. */
export const isHalf = (properties: Properties, sysFlag: number, reconsumed: number): boolean =>
  ((sysFlag & sysFlags.transaction) === sysFlags.prepared ||
    properties.get(propertyNames.transaction) === "true") &&
  !(reconsumed > 0 && properties.has(propertyNames.delayLevel));

/** The longest wait that a half message may ask for. It stays in memory meanwhile, unlike a delayed message. */
export const firstCheckMsMax = ({ delayMsMax }: BrokerContext): number =>
  Math.min(delayMsMax, 3 * 86_400_000);

/** @returns the transaction that a half message starts, or why it is refused. @throws InvalidRequest */
export function halfOf(
  context: BrokerContext,
  properties: Properties,
  { now, isPlain }: { readonly now: number; readonly isPlain: boolean },
): { readonly half: Half } | RemotingResponse {
  const { state, messaging } = context;
  if (messaging.rejectsTransactions)
    return refuse(
      responseCodes.forbidden,
      "this broker refuses transactions: rejectTransactionMessage is set",
    );
  if (!isPlain)
    throw new InvalidRequest("a transactional message cannot be delayed, batched or sent to a retry topic");
  const { producerGroup, uniqueId, checkAfterS } = propertyNames;
  const group = name(properties.get(producerGroup), `the property ${producerGroup}`);
  const id = name(properties.get(uniqueId), `the property ${uniqueId}`);
  const seconds = decimal(-1, Math.floor(firstCheckMsMax(context) / 1_000))(
    properties.get(checkAfterS) ?? "-1",
    `the property ${checkAfterS}`,
  );
  if (state.transactions.pending.size >= state.capacity.transactionsMax)
    return refuse(responseCodes.notServing, "the limit of undecided transactions has been reached");
  const waitMs = seconds < 0 ? messaging.transactionTimeoutMs : seconds * 1_000;
  return { half: { group, id, checkAt: now + waitMs, waitMs } };
}

/** The entry that decides a transaction by copying its half message to its queue, or to the discard topic. */
export function decidingEntry(
  half: StoredMessage,
  isCommit: boolean,
  stored: Pick<StoredMessage, "storedAt" | "storeHost">,
  placement: Placement,
): Uint8Array {
  const { commitLogOffset, topic, queue } = half;
  const properties = new Map(propertiesOf(half.properties));
  properties.delete(propertyNames.transaction);
  if (!isCommit) properties.set(propertyNames.realTopic, topic).set(propertyNames.realQueue, String(queue));
  const hashes = noteFor(properties);
  const message = encodeMessage({
    ...half,
    ...stored,
    ...(isCommit
      ? { queue: placement.queueOfWaiting(half, { id: commitLogOffset, order: hashes.order }) }
      : { topic: discardTopic, queue: 0 }),
    sysFlag: (half.sysFlag & ~sysFlags.transaction) | (isCommit ? sysFlags.committed : 0),
    properties: joinProperties(properties),
  });
  const decision = isCommit ? { commits: commitLogOffset } : { discards: commitLogOffset, queues: 1 };
  return messageEntry(message, { ...hashes, ...decision });
}
