import { LogError } from "../../../../core/base/errors.ts";
import { requests, responseCodes, sysFlags, topicNameRule } from "../../../../core/broker/protocol/codes.ts";
import type { StoredMessage } from "../../../../core/broker/protocol/message.ts";
import { proxyProducerGroup } from "../../../../core/broker/transactions/half-messages.ts";
import type { TaskHealth } from "../../../../core/io/task-health.ts";
import type { Contained } from "../../../platform/wire/contained-log.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import { codes, leaderTimeouts, type Named, ok, refusal, statusOf } from "./grpc-status.ts";
import { deliveredMessage } from "./message-format.ts";
import { type ProducerKind, type Session, TransactionCheckPolls } from "./transaction-check-polls.ts";

export interface EndRequest extends FromCaller {
  readonly topic: Named;
  readonly messageId: string;
  readonly transactionId: string;
  /** 1 commits, 2 rolls back. */
  readonly resolution: number;
}

/** The id holds all that is needed to end a transaction, so any proxy can do it. */
export const transactionIdOf = (brokerGroup: string, commitLogOffset: number): string =>
  `${brokerGroup}:${commitLogOffset}`;

const topicsMax = 10_000;
const sessionTopicsMax = 1_024;

/** Ends the transactions of gRPC producers, and passes the brokers' checks on to them. */
export class GrpcTransactions {
  private readonly routes: BrokerRoutes;
  private readonly contained: Contained;
  /** By client id, the session that announced its topics last. */
  private readonly sessions = new Map<string, Session>();
  /** Has each open session that has announced its topics. It is a producer in the `polls` of exactly these topics. */
  private readonly topicsOf = new Map<Session, Set<string>>();
  /** By topic. Each has at least one producer, so none is closed. */
  private readonly polls = new Map<string, TransactionCheckPolls>();
  private readonly tasks: TaskHealth | undefined;

  constructor(routes: BrokerRoutes, contained: Contained, tasks?: TaskHealth) {
    this.routes = routes;
    this.contained = contained;
    this.tasks = tasks;
  }

  async end(
    { topic, messageId, transactionId, resolution, caller }: EndRequest,
    client: string,
  ): Promise<object> {
    const [, group, commitLogOffset] = /^(.+):(\d{1,15})$/.exec(transactionId) ?? [];
    if (commitLogOffset === undefined)
      return { status: refusal(codes.invalidTransaction, "the transaction id was not issued by a proxy") };
    const fields = {
      producerGroup: proxyProducerGroup,
      commitLogOffset,
      msgId: messageId,
      commitOrRollback: String(resolution === 1 ? sysFlags.committed : sysFlags.rolledBack),
    };
    const request = { code: requests.endTransaction, fields, caller };
    const answer = await this.routes.sendToLeader(topic.name, routeNamed(group), request, leaderTimeouts);
    if (answer.code === responseCodes.notFound || answer.code === responseCodes.illegalOperation)
      return { status: refusal(codes.invalidTransaction, answer.remark ?? "") };
    if (answer.code !== responseCodes.success) return { status: statusOf(answer) };
    // After a restart, an answer to a check may be the only sign that a producer has a checker.
    this.began(client, topic.name);
    return { status: ok };
  }

  /** A producer has announced its topics. */
  announced(session: Session, topics: readonly Named[]): void {
    this.sessions.set(session.client, session);
    if (!this.topicsOf.has(session)) this.topicsOf.set(session, new Set());
    for (const { name } of topics.slice(0, sessionTopicsMax)) this.add(session, name, "announced");
  }

  /** A client sends a transactional message, possibly to a topic that it has not announced. */
  began(client: string, topic: string): void {
    const session = this.sessions.get(client);
    if (session !== undefined) this.add(session, topic, "transactional");
  }

  closed(session: Session): void {
    if (this.sessions.get(session.client) === session) this.sessions.delete(session.client);
    for (const topic of this.topicsOf.get(session) ?? []) {
      const polls = this.polls.get(topic);
      polls?.remove(session);
      if (polls?.isClosed) this.polls.delete(topic);
    }
    this.topicsOf.delete(session);
  }

  stop(): void {
    for (const session of this.topicsOf.keys()) this.closed(session);
  }

  private add(session: Session, topic: string, kind: ProducerKind): void {
    const sessionTopics = this.topicsOf.get(session);
    if (sessionTopics === undefined || !topicNameRule.test(topic)) return;
    if (!sessionTopics.has(topic) && sessionTopics.size >= sessionTopicsMax) return;
    if (!this.polls.has(topic) && this.polls.size >= topicsMax) return;
    const polls = this.polls.get(topic) ?? this.newPolls(topic);
    sessionTopics.add(topic);
    this.polls.set(topic, polls);
    polls.add(session, kind);
  }

  private newPolls(topic: string): TransactionCheckPolls {
    return new TransactionCheckPolls({
      topic,
      routes: this.routes,
      onCheck: sendCheck,
      onError: (error) => {
        if (error instanceof LogError) this.tasks?.count("transaction-check", error);
        else this.contained(error, "a poll for the checks of transactions");
      },
    });
  }
}

function sendCheck(session: Session, group: string, half: StoredMessage): void {
  const message = deliveredMessage(half, { group }, session.limits);
  if (message === undefined) return;
  const transactionId = transactionIdOf(group, half.commitLogOffset);
  session.write({ status: ok, recoverOrphanedTransactionCommand: { message, transactionId } });
}
