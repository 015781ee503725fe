import { LogError } from "../../../../core/base/errors.ts";
import {
  type Attempt,
  type InvisibleMessage,
  type ParkedMessage,
  type Parking,
  Renewals,
  renewalTimes,
} from "../../../../core/broker/client/renewals.ts";
import type { ParkedLease } from "../../../../core/broker/consume/parked-leases.ts";
import { plainPopMessagesMax } from "../../../../core/broker/consume/pop-sizes.ts";
import { nameBytesMax } from "../../../../core/broker/limits.ts";
import { deadLetterTopicOf, requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { decodeMessages, type StoredMessage } from "../../../../core/broker/protocol/message.ts";
import type { Fields, RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";
import { isReceipt } from "../../../../core/broker/protocol/request-rules.ts";
import { fromJson } from "../../../../core/broker/state/entries.ts";
import { asFault } from "../../../../core/io/faults.ts";
import type { TaskHealth } from "../../../../core/io/task-health.ts";
import { completeWith, promisedTask } from "../../../platform/process/promised.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import type { StreamingCall } from "./grpc-calls.ts";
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
import { LongPop } from "./long-pop.ts";
import {
  type BodyLimits,
  bodyLimitsOf,
  deliveredMessage,
  msOf,
  receiptHandleOf,
  type Time,
  timeOf,
} from "./message-format.ts";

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
  /** Added by a stopping proxy. */
  readonly parking?: Fields | undefined;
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

  async receive(request: ReceiveRequest, call: StreamingCall): Promise<Iterable<object>> {
    const { client, language } = call;
    const { filterExpression, attemptId } = request;
    const isRenewed = request.autoRenew === true;
    const invisibleMs = (isRenewed ? 0 : msOf(request.invisibleDuration)) || renewalTimes.periodMs;
    const { type = byTag, expression = "*" } = filterExpression ?? {};
    if (type < 0 || type > bySql)
      return [{ status: refusal(codes.unsupported, "messages are filtered by tags or by SQL92") }];
    const attempt =
      isRenewed && attemptId ? this.renewals.begin(client, attemptId, performance.now()) : undefined;
    const broker = brokerNameOf(request);
    // Only this proxy learns that the call is repeated, and it may stop before the next query for an assignment.
    if (attempt !== undefined && broker !== "")
      void this.adopt(
        { group: request.group, topic: request.messageQueue.topic, caller: request.caller },
        client,
        broker,
      );
    const answer = await this.pop(request, call, {
      consumerGroup: request.group.name,
      topic: request.messageQueue.topic.name,
      maxMsgNums: String(Math.min(request.batchSize || 1, plainPopMessagesMax)),
      invisibleTime: String(invisibleMs),
      exp: expression,
      expType: type === bySql ? "SQL92" : "TAG",
    });
    if (answer.code === responseCodes.pullNotFound)
      return [{ status: refusal(codes.noMessage, "there is no message") }];
    if (answer.code !== responseCodes.success) return [{ status: statusOf(answer) }];
    const messages = decodeMessages(answer.body);
    if (call.isCancelled()) {
      for (const receipt of receiptsOf(answer))
        this.renewals.release(this.invisibleMessage(settleRequestOf(request, receipt), client));
      return [];
    }
    return this.parts(answer, messages, request, {
      client,
      invisibleMs,
      limits: bodyLimitsOf(language),
      attempt,
    });
  }

  /**
   * All consumers share one connection, so a pop would keep taking messages for a consumer that has left. It is
   * therefore withdrawn.
   */
  private pop(request: ReceiveRequest, call: StreamingCall, fields: Fields): Promise<RemotingCommand> {
    const { messageQueue, longPollingTimeout, caller } = request;
    const pollMs = pollMsOf(longPollingTimeout, call.remainingMs);
    const longPop = new LongPop(performance.now() + pollMs);
    if (call.isCancelled()) longPop.withdraw();
    call.onCancelled(() => longPop.withdraw());
    return this.routes.sendToLeader(
      messageQueue.topic.name,
      routeNamed(messageQueue.broker?.name),
      { code: requests.popMessage, caller, longPop, fields },
      { ...leaderTimeouts, responseMsMax: pollMs + leaderTimeouts.responseMsMax },
    );
  }

  /** Yields one message at a time, because a body may grow when it is decompressed. */
  private *parts(
    answer: RemotingCommand,
    messages: readonly StoredMessage[],
    request: ReceiveRequest,
    { client, invisibleMs, limits, attempt }: Receiver,
  ): Generator<object> {
    const receipts = receiptsOf(answer);
    yield { status: ok };
    for (const [at, stored] of messages.entries()) {
      const delivery = { receipt: receipts[at] ?? "", group: brokerNameOf(request), invisibleMs };
      const message = deliveredMessage(stored, delivery, limits);
      const receipt = settleRequestOf(request, delivery.receipt);
      if (message === undefined) {
        // The copy would be the next message of this topic, and so on without end.
        if (receipt.topic.name === deadLetterTopicOf(receipt.group.name)) continue;
        // The message can never be delivered and would block its message group. If dead-lettering fails, the next
        // delivery retries it.
        this.sendToDeadLetter(receipt).catch((error: unknown) => {
          const fault = asFault(error);
          this.tasks?.count("dead-lettering", fault);
        });
        continue;
      }
      if (request.autoRenew === true)
        this.renewals.add(this.invisibleMessage(receipt, client), performance.now(), attempt);
      yield { message };
    }
    yield { deliveryTimestamp: timeOf(Date.now()) };
  }

  private invisibleMessage(delivery: SettleRequest, client: string): InvisibleMessage {
    const hold = async (ms: number, parked: Parking | undefined): Promise<boolean> => {
      const parking = parked && { parkedFor: asName(client), attemptId: asName(parked.attemptId) };
      const request = { ...delivery, invisibleDuration: timeOf(ms), parking };
      const { code, message } = await this.sendReceipt(requests.changeInvisibleTime, request);
      if (code === codes.ok || code === codes.staleReceipt) return code === codes.ok;
      throw new LogError("unavailable", message);
    };
    return {
      client,
      receipt: receiptKey(delivery),
      hold: (ms, parked, done) => completeWith(hold(ms, parked), done),
    };
  }

  /** Continues to renew the messages that a push consumer received from one broker group through another proxy. */
  adopt(request: Omit<SettleRequest, "receiptHandle">, client: string, broker: string): Promise<void> {
    const { group, topic, caller } = request;
    const fields = { consumerGroup: group.name, topic: topic.name, parkedFor: asName(client) };
    const fetch = async (): Promise<readonly ParkedMessage[]> => {
      const list = { code: requests.listParkedLeases, fields, caller };
      const answer = await this.routes.sendToLeader(topic.name, routeNamed(broker), list, leaderTimeouts);
      if (answer.code !== responseCodes.success) throw new LogError("unavailable", statusOf(answer).message);
      return fromJson<ParkedLease[]>(answer.body).map((lease) => {
        const receiptHandle = receiptHandleOf({ group: broker, receipt: lease.receipt });
        return { ...lease, ...this.invisibleMessage({ group, topic, caller, receiptHandle }, client) };
      });
    };
    const subscription = `${group.name} ${topic.name} ${broker}`;
    return promisedTask(
      this.renewals.adopt(
        { client, subscription },
        (done) => completeWith(fetch(), done),
        () => performance.now(),
      ),
    );
  }

  /** Reports the outcome of a delivery, and stops renewing it. */
  private async settle(code: number, request: SettleRequest): Promise<Status> {
    // A push consumer leaves renewals to the proxy, so it changes the invisible time only after a failure.
    const isRetry = code === requests.changeInvisibleTime && this.renewals.has(receiptKey(request));
    await promisedTask(this.renewals.end(receiptKey(request)));
    return await this.sendReceipt(code, request, isRetry);
  }

  private async sendReceipt(code: number, request: SettleRequest, isRetry = false): Promise<Status> {
    const { group, topic, receiptHandle, invisibleDuration } = request;
    const [name, extraInfo = ""] = receiptHandle.split(" ");
    if (!isReceipt(extraInfo))
      return refusal(codes.staleReceipt, "the receipt handle was not issued by this proxy");
    const fields = {
      consumerGroup: group.name,
      topic: topic.name,
      extraInfo,
      ...request.parking,
      invisibleTime: String(msOf(invisibleDuration)),
      ...(isRetry && { retry: "true" }),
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

/** Ids are ASCII, and far shorter. */
const asName = (id: string): string => id.slice(0, nameBytesMax);

const receiptsOf = ({ fields }: RemotingCommand): string[] => (fields["receipts"] ?? "").split(" ");

const brokerNameOf = ({ messageQueue }: ReceiveRequest): string => messageQueue.broker?.name ?? "";

function settleRequestOf(request: ReceiveRequest, receipt: string): SettleRequest {
  const { group, messageQueue, caller } = request;
  const receiptHandle = receiptHandleOf({ receipt, group: brokerNameOf(request) });
  return { group, topic: messageQueue.topic, caller, receiptHandle };
}

const receiptKey = ({ group, topic, receiptHandle }: SettleRequest): string =>
  `${group.name} ${topic.name} ${receiptHandle}`;
