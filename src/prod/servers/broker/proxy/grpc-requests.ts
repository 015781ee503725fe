import { expressionBytesMax, nameBytesMax, queueIdMax } from "../../../../core/broker/limits.ts";
import { groupName, name, topicName } from "../../../../core/broker/protocol/request-rules.ts";
import {
  InvalidRequest,
  integer,
  list,
  optional,
  record,
  type Shape,
  text,
} from "../../../../core/broker/protocol/shapes.ts";

/**
 * Validation of gRPC requests. Protobuf guarantees field types, but any nested message may be absent and
 * sizes are unlimited. Calls share their connections to brokers, so an oversized request must be rejected
 * here.
 */

/** The limit on messages per send, and on receipts per acknowledgement. */
const itemsMax = 16_000;
/** Every queue of a route repeats the client's endpoints. */
const endpointsBytesMax = 4_096;

const int = integer(-(2 ** 31), 2 ** 31 - 1);
const anything: Shape<unknown> = (value) => value;
const time = optional(record({ seconds: integer(0, 2 ** 37), nanos: integer(0, 999_999_999) }));
const topic = record({ resourceNamespace: name, name: topicName });
const group = record({ name: groupName });
const receiptHandle = text(2 * nameBytesMax);
const addressesShape = optional(
  record({ scheme: int, addresses: list(record({ host: name, port: int }), 256) }),
);
const endpoints: Shape<unknown> = (value, path) => {
  const checked = addressesShape(value, path);
  if (JSON.stringify(checked ?? "").length <= endpointsBytesMax) return checked;
  throw new InvalidRequest(`${path} must take at most ${endpointsBytesMax} bytes`);
};

export const anyRequest: Shape<unknown> = anything;
export const routeRequest: Shape<unknown> = record({ topic, endpoints });
export const sendRequest: Shape<unknown> = record({
  messages: list(
    record({
      topic,
      systemProperties: record({
        bornTimestamp: time,
        deliveryTimestamp: time,
        orphanedTransactionRecoveryDuration: time,
      }),
    }),
    itemsMax,
  ),
});
export const endRequest: Shape<unknown> = record({
  topic,
  messageId: name,
  transactionId: receiptHandle,
  resolution: integer(1, 2),
});
export const receiveRequest: Shape<unknown> = record({
  group,
  messageQueue: record({ topic, broker: optional(record({ name })) }),
  filterExpression: optional(record({ expression: text(expressionBytesMax) })),
  invisibleDuration: time,
  longPollingTimeout: time,
  attemptId: optional(text(nameBytesMax)),
});
const messageQueue = record({ topic, id: integer(0, queueIdMax), broker: record({ name }) });
const offset = integer(0, Number.MAX_SAFE_INTEGER);
export const pullRequest: Shape<unknown> = record({
  group,
  messageQueue,
  offset,
  filterExpression: optional(record({ expression: text(expressionBytesMax) })),
  longPollingTimeout: time,
});
export const offsetRequest: Shape<unknown> = record({ group, messageQueue, offset: optional(offset) });
export const offsetQuery: Shape<unknown> = record({ messageQueue, timestamp: time });
export const ackRequest: Shape<unknown> = record({
  group,
  topic,
  entries: list(record({ messageId: anything, receiptHandle }), itemsMax),
});
export const settleRequest: Shape<unknown> = record({ group, topic, receiptHandle, invisibleDuration: time });
