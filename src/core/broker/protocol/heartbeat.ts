import { expressionBytesMax } from "../limits.ts";
import { name } from "./request-rules.ts";
import { list, optional, record, type Shape, text } from "./shapes.ts";

/** Fields of type `unknown` are scalars. Clients in different languages write them as strings, numbers or booleans. */
export interface Subscription {
  readonly topic: string;
  readonly subString: string | undefined;
  readonly expressionType: unknown;
  readonly classFilterMode: unknown;
  /** The time at which the client last changed the subscription. */
  readonly subVersion: unknown;
  readonly tagsSet: readonly unknown[] | undefined;
  readonly codeSet: readonly unknown[] | undefined;
}

/** A consumer group, as one member describes it. */
export interface ConsumerData {
  readonly groupName: string;
  readonly consumeType: unknown;
  readonly messageModel: unknown;
  readonly consumeFromWhere: unknown;
  readonly subscriptionDataSet: readonly Subscription[] | undefined;
}

export interface Heartbeat {
  readonly clientID: string;
  readonly producerDataSet: readonly { readonly groupName: string }[] | undefined;
  readonly consumerDataSet: readonly ConsumerData[] | undefined;
}

const groupsMax = 4_096;
const subscriptionsMax = 16_384;
const scalar: Shape<unknown> = (value, path) => (typeof value === "object" ? name(value, path) : value);
const subscriptionShape = record<Subscription>({
  topic: name,
  subString: optional(text(expressionBytesMax)),
  expressionType: optional(scalar),
  classFilterMode: optional(scalar),
  subVersion: optional(scalar),
  tagsSet: optional(list(scalar, expressionBytesMax)),
  codeSet: optional(list(scalar, expressionBytesMax)),
});
const consumerDataShape = record<ConsumerData>({
  groupName: name,
  consumeType: optional(scalar),
  messageModel: optional(scalar),
  consumeFromWhere: optional(scalar),
  subscriptionDataSet: optional(list(subscriptionShape, subscriptionsMax)),
});
export const heartbeatShape: Shape<Heartbeat> = record<Heartbeat>({
  clientID: name,
  producerDataSet: optional(list(record({ groupName: name }), groupsMax)),
  consumerDataSet: optional(list(consumerDataShape, groupsMax)),
});
