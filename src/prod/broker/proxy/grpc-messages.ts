import { LogError } from "../../../core/base/errors.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import { decodeMessages, type StoredMessage } from "../../../core/broker/protocol/message.ts";
import type { RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { isReceipt } from "../../../core/broker/protocol/request-rules.ts";
import { asFault } from "../../../core/io/faults.ts";
import type { TaskHealth } from "../../../core/io/task-health.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { loadDecoders } from "../compression.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import {
  codes,
  faultOf,
  leaderTimeouts,
  type Named,
  ok,
  refusal,
  runConcurrently,
  type Status,
  statusOf,
} from "./grpc-status.ts";
import {
  type BodyLimits,
  bodyLimitsOf,
  deliveredMessage,
  msOf,
  receiptHandleOf,
  type Time,
  timeOf,
} from "./message-format.ts";
import { type Attempt, Renewals, renewalPeriodMs } from "./renewals.ts";

export interface ReceiveRequest extends FromCaller {
  readonly group: Named;
  readonly messageQueue: { readonly topic: Named; readonly broker?: Named | null };
  readonly filterExpression?: { readonly type: number; readonly expression: string } | null;
  readonly batchSize: number;
  readonly invisibleDuration?: Time | null;
  readonly longPollingTimeout?: Time | null;
  /** Set by push consumers: the message stays invisible to others while they process it. */
  readonly autoRenew?: boolean;
  /** Stays the same when a push consumer retries a failed call. */
  readonly attemptId?: string;
}

/** Identifies one delivery of a message. */
export interface SettleRequest extends FromCaller {
  readonly group: Named;
  readonly topic: Named;
  /** `GROUP QUEUE:OFFSET:ATTEMPT`. */
  readonly receiptHandle: string;
  readonly invisibleDuration?: Time | null;
}

export interface AckRequest extends FromCaller {
  readonly group: Named;
  readonly topic: Named;
  readonly entries: readonly { readonly messageId: string; readonly receiptHandle: string }[];
}

interface Receiver {
  readonly client: string;
  readonly invisibleMs: number;
  readonly limits: BodyLimits;
  readonly attempt: Attempt | undefined;
}

const pollMsMax = 30_000;
/** For the response to reach the client. A message that is taken too late would stay invisible. */
const deadlineMarginMs = 1_000;
/** The values of `FilterType`. */
const [byTag, bySql] = [1, 2];

/** Go's simple consumer sends no timeout, and expresses its wait as the call's deadline. */
export function pollMsOf(timeout: Time | null | undefined, remainingMs: number): number {
  const wantedMs = !timeout && Number.isFinite(remainingMs) ? pollMsMax : msOf(timeout);
  const allowedMs = Math.max(0, remainingMs / 2, remainingMs - deadlineMarginMs);
  return Math.floor(Math.min(pollMsMax, wantedMs, allowedMs));
}

/** Delivers messages to gRPC consumers and handles their acknowledgements. */
export class GrpcMessages {
  readonly renewals: Renewals;
  private readonly tasks: TaskHealth | undefined;
  private readonly routes: BrokerRoutes;

  constructor(routes: BrokerRoutes, tasks?: TaskHealth) {
    this.tasks = tasks;
    this.renewals = new Renewals(tasks);
    this.routes = routes;
  }

  /** @param client the id that the client reports. @param remainingMs until the call's deadline. */
  async receive(
    request: ReceiveRequest,
    client: string,
    language: string,
    remainingMs: number,
  ): Promise<Iterable<object>> {
    const { group, messageQueue, batchSize, longPollingTimeout, filterExpression, attemptId } = request;
    const { topic, broker } = messageQueue;
    const isRenewed = request.autoRenew === true;
    const invisibleMs = (isRenewed ? 0 : msOf(request.invisibleDuration)) || renewalPeriodMs;
    const pollMs = pollMsOf(longPollingTimeout, remainingMs);
    const { type = byTag, expression = "*" } = filterExpression ?? {};
    if (type < 0 || type > bySql)
      return [{ status: refusal(codes.unsupported, "messages are filtered by tags or by SQL92") }];
    const attempt =
      isRenewed && attemptId ? this.renewals.begin(client, attemptId, performance.now()) : undefined;
    const answer = await this.routes.sendToLeader(
      topic.name,
      routeNamed(broker?.name),
      {
        code: requests.popMessage,
        caller: request.caller,
        fields: {
          consumerGroup: group.name,
          topic: topic.name,
          maxMsgNums: String(batchSize || 1),
          invisibleTime: String(invisibleMs),
          pollTime: String(pollMs),
          exp: expression,
          expType: type === bySql ? "SQL92" : "TAG",
        },
      },
      { ...leaderTimeouts, responseMsMax: pollMs + leaderTimeouts.responseMsMax },
    );
    if (answer.code === responseCodes.pullNotFound)
      return [{ status: refusal(codes.noMessage, "there is no message") }];
    if (answer.code !== responseCodes.success) return [{ status: statusOf(answer) }];
    const messages = decodeMessages(answer.body);
    await loadDecoders(messages);
    return this.parts(answer, messages, request, {
      client,
      invisibleMs,
      limits: bodyLimitsOf(language),
      attempt,
    });
  }

  /** Yields one message at a time, because a body may grow when it is decompressed. */
  private *parts(
    answer: RemotingCommand,
    messages: readonly StoredMessage[],
    { group, messageQueue: { topic, broker }, autoRenew, caller }: ReceiveRequest,
    { client, invisibleMs, limits, attempt }: Receiver,
  ): Generator<object> {
    const receipts = (answer.fields["receipts"] ?? "").split(" ");
    yield { status: ok };
    for (const [at, stored] of messages.entries()) {
      const delivery = { receipt: receipts[at] ?? "", group: broker?.name ?? "", invisibleMs };
      const message = deliveredMessage(stored, delivery, limits);
      const receipt = { group, topic, caller, receiptHandle: receiptHandleOf(delivery) };
      if (message === undefined) {
        // The message can never be delivered and would block its queue. If dead-lettering fails, the next
        // delivery retries it.
        this.sendToDeadLetter(receipt).catch((error: unknown) => {
          const fault = asFault(error);
          this.tasks?.count("dead-lettering", fault);
        });
        continue;
      }
      if (autoRenew === true) this.hold(receipt, client, attempt);
      yield { message };
    }
    yield { deliveryTimestamp: timeOf(Date.now()) };
  }

  private hold(delivery: SettleRequest, client: string, attempt: Attempt | undefined): void {
    const hold = async (ms: number): Promise<boolean> => {
      const request = { ...delivery, invisibleDuration: timeOf(ms) };
      return (await this.sendReceipt(requests.changeInvisibleTime, request)).code === codes.ok;
    };
    this.renewals.add({ client, receipt: receiptKey(delivery), hold }, performance.now(), attempt);
  }

  /** Reports the outcome of a delivery, and stops renewing it. */
  private async settle(code: number, request: SettleRequest): Promise<Status> {
    await this.renewals.end(receiptKey(request));
    return await this.sendReceipt(code, request);
  }

  private async sendReceipt(code: number, request: SettleRequest): Promise<Status> {
    const { group, topic, receiptHandle, invisibleDuration } = request;
    const [name, extraInfo = ""] = receiptHandle.split(" ");
    if (!isReceipt(extraInfo))
      return refusal(codes.staleReceipt, "the receipt handle was not issued by this proxy");
    const fields = {
      consumerGroup: group.name,
      topic: topic.name,
      extraInfo,
      invisibleTime: String(msOf(invisibleDuration)),
    };
    const answer = await this.routes.sendToLeader(
      topic.name,
      routeNamed(name),
      { code, fields, caller: request.caller },
      leaderTimeouts,
    );
    return answer.code === responseCodes.success ? ok : statusOf(answer);
  }

  async acknowledge({ group, topic, entries: asked, caller }: AckRequest): Promise<object> {
    const skipped = refusal(
      codes.unavailable,
      "not acknowledged, because no broker responded for an earlier entry",
    );
    const entries = asked.map(({ messageId, receiptHandle }) => ({
      messageId,
      receiptHandle,
      status: skipped,
    }));
    await runConcurrently(entries, async (entry) => {
      try {
        entry.status = await this.settle(requests.ackMessage, {
          group,
          topic,
          caller,
          receiptHandle: entry.receiptHandle,
        });
      } catch (error) {
        if (!(error instanceof LogError)) throw error;
        entry.status = faultOf(error);
      }
      return entry.status;
    });
    // Clients check only this status, so it must reflect any failure.
    return { status: entries.find(({ status }) => status.code !== codes.ok)?.status ?? ok, entries };
  }

  async extend(request: SettleRequest): Promise<object> {
    const status = await this.settle(requests.changeInvisibleTime, request);
    return { status, receiptHandle: request.receiptHandle };
  }

  async sendToDeadLetter(request: SettleRequest): Promise<object> {
    return { status: await this.settle(requests.sendMessageBack, request) };
  }
}

const receiptKey = ({ group, topic, receiptHandle }: SettleRequest): string =>
  `${group.name} ${topic.name} ${receiptHandle}`;
