import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { decodeMessages } from "../../../../core/broker/protocol/message.ts";
import type { Fields, RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import type { StreamingCall } from "./grpc-calls.ts";
import { codes, leaderTimeouts, type Named, ok, refusal, statusOf } from "./grpc-status.ts";
import { type BodyLimits, bodyLimitsOf, deliveredMessage, msOf, type Time } from "./message-format.ts";

interface QueueRequest extends FromCaller {
  readonly group?: Named;
  readonly messageQueue: { readonly topic: Named; readonly id: number; readonly broker: Named };
}

interface PullRequest extends QueueRequest {
  readonly offset: number;
  readonly batchSize: number;
  readonly filterExpression?: { readonly type: number; readonly expression: string } | null;
  readonly longPollingTimeout?: Time | null;
}

interface QueryRequest extends QueueRequest {
  readonly queryOffsetPolicy: number;
  readonly timestamp?: Time | null;
}

const pollMsMax = 30_000;
const bySql = 2;
/** By `QueryOffsetPolicy`. */
const offsetQueries = [requests.getMinOffset, requests.getMaxOffset, requests.searchOffsetByTime] as const;
/** Bits of a pull's `sysFlag`. */
const [suspends, filters] = [2, 4];

function offsetIn(response: RemotingCommand): object {
  if (response.code === responseCodes.success)
    return { status: ok, offset: Number(response.fields["offset"]) };
  const isMissing = response.code === responseCodes.notFound;
  return { status: isMissing ? refusal(codes.noOffset, response.remark ?? "") : statusOf(response) };
}

/** Serves gRPC consumers that choose their queues and offsets themselves. */
export class GrpcPulls {
  private readonly routes: BrokerRoutes;

  constructor(routes: BrokerRoutes) {
    this.routes = routes;
  }

  private send(code: number, request: QueueRequest, more: Fields, pollMs = 0): Promise<RemotingCommand> {
    const { group, messageQueue, caller } = request;
    const { topic, id, broker } = messageQueue;
    const fields = {
      topic: topic.name,
      queueId: String(id),
      ...(group && { consumerGroup: group.name }),
      ...more,
    };
    return this.routes.sendToLeader(
      topic.name,
      routeNamed(broker.name),
      { code, fields, caller },
      { ...leaderTimeouts, responseMsMax: pollMs + leaderTimeouts.responseMsMax },
    );
  }

  async pull(request: PullRequest, { language }: StreamingCall): Promise<Iterable<object>> {
    const { offset, batchSize, filterExpression, longPollingTimeout } = request;
    const type = filterExpression?.type ?? 0;
    if (type < 0 || type > bySql)
      return [{ status: refusal(codes.unsupported, "messages are filtered by tags or by SQL92") }];
    const pollMs = Math.min(pollMsMax, msOf(longPollingTimeout));
    const fields = {
      queueOffset: String(offset),
      maxMsgNums: String(batchSize),
      sysFlag: String(pollMs > 0 ? filters | suspends : filters),
      suspendTimeoutMillis: String(pollMs),
      subscription: filterExpression?.expression ?? "*",
      expressionType: type === bySql ? "SQL92" : "TAG",
    };
    const response = await this.send(requests.pullMessage, request, fields, pollMs);
    return parts(response, request, bodyLimitsOf(language));
  }

  async updateOffset(request: QueueRequest & { readonly offset: number }): Promise<object> {
    const response = await this.send(requests.updateConsumerOffset, request, {
      commitOffset: String(request.offset),
    });
    return { status: response.code === responseCodes.success ? ok : statusOf(response) };
  }

  async getOffset(request: QueueRequest): Promise<object> {
    return offsetIn(await this.send(requests.queryConsumerOffset, request, { setZeroIfNotFound: "false" }));
  }

  async queryOffset(request: QueryRequest): Promise<object> {
    const code = offsetQueries[request.queryOffsetPolicy];
    if (code === undefined) return { status: refusal(codes.badRequest, "unknown queryOffsetPolicy") };
    return offsetIn(await this.send(code, request, { timestamp: String(msOf(request.timestamp)) }));
  }
}

/** Yields one message at a time, because a body may grow when it is decompressed. */
function* parts(
  response: RemotingCommand,
  { messageQueue }: PullRequest,
  limits: BodyLimits,
): Generator<object> {
  const next = response.fields["nextBeginOffset"];
  if (next === undefined) return yield { status: statusOf(response) };
  const moved = refusal(
    codes.illegalOffset,
    `the offset is outside the queue or was reset; continue at ${next}`,
  );
  let hasStatus = false;
  for (const stored of decodeMessages(response.body)) {
    const attempt = {
      receipt: `0:0:${stored.reconsumed + 1}`,
      group: messageQueue.broker.name,
      invisibleMs: 0,
    };
    const message = deliveredMessage(stored, attempt, limits);
    const { queueOffset } = stored;
    if (message === undefined) {
      // The consumer decides whether to skip it.
      const tooLarge = refusal(
        codes.tooLarge,
        `the message at offset ${queueOffset} is too large for this client, or cannot be decompressed`,
      );
      return yield hasStatus ? { nextOffset: queueOffset } : { status: tooLarge };
    }
    if (!hasStatus) yield { status: ok };
    hasStatus = true;
    yield { message };
  }
  if (!hasStatus) yield { status: response.code === responseCodes.pullOffsetMoved ? moved : ok };
  yield { nextOffset: Number(next) };
}
