import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { requests, responseCodes, sysFlags, topicNameRule } from "../../../core/broker/protocol/codes.ts";
import { decodeMessages } from "../../../core/broker/protocol/message.ts";
import { proxyProducerGroup } from "../../../core/broker/transactions/half-messages.ts";
import type { TaskHealth } from "../../../core/io/task-health.ts";
import type { Contained } from "../../wire/contained-log.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { loadDecoders } from "../compression.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import { codes, leaderTimeouts, type Named, ok, refusal, statusOf } from "./grpc-status.ts";
import { type BodyLimits, deliveredMessage } from "./message-format.ts";

export interface EndRequest extends FromCaller {
  readonly topic: Named;
  readonly messageId: string;
  readonly transactionId: string;
  /** 1 commits, 2 rolls back. */
  readonly resolution: number;
}

/** The telemetry stream of a client. */
export interface Session extends FromCaller {
  readonly client: string;
  readonly limits: BodyLimits;
  mayPublish(topic: string): boolean;
  /** Whether the client has read the earlier commands. */
  isReady(): boolean;
  write(command: object): void;
}

/** A client as a producer of one topic. */
interface Producer {
  readonly session: Session;
  readonly id: string;
  /** It has sent or decided a transactional message, and so can check one. */
  readonly isTransactional: boolean;
  /** The broker groups that are being polled for it. */
  readonly polled: Set<string>;
}

/** The id holds all that is needed to end a transaction, so any proxy can do it. */
export const transactionIdOf = (brokerGroup: string, commitLogOffset: number): string =>
  `${brokerGroup}:${commitLogOffset}`;

const pollMs = 10_000;
const retryMs = 1_000;
/** A topic has at most this many long polls per broker group for each kind of producer. Further producers take turns. */
const polledProducersMax = 4;
const topicsMax = 10_000;
const sessionTopicsMax = 1_024;

/** Ends the transactions of gRPC producers, and passes the brokers' checks on to them. */
export class GrpcTransactions {
  private readonly routes: BrokerRoutes;
  private readonly contained: Contained;
  private readonly sessions = new Map<string, Session>();
  private readonly topicsOf = new Map<Session, Set<string>>();
  /** By topic, in the order of their turns. */
  private readonly producers = new Map<string, Map<Session, Producer>>();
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
    for (const { name } of topics.slice(0, sessionTopicsMax)) this.add(session, name, false);
  }

  /** A client sends a transactional message, possibly to a topic that it has not announced. */
  began(client: string, topic: string): void {
    const session = this.sessions.get(client);
    if (session !== undefined) this.add(session, topic, true);
  }

  private add(session: Session, topic: string, isTransactional: boolean): void {
    const [own, known] = [this.topicsOf.get(session), this.producers.get(topic)];
    if (own === undefined || !topicNameRule.test(topic)) return;
    if (!own.has(topic) && own.size >= sessionTopicsMax) return;
    if (known === undefined && this.producers.size >= topicsMax) return;
    const producers = known ?? new Map<Session, Producer>();
    own.add(topic);
    const previous = producers.get(session);
    if (previous !== undefined && (previous.isTransactional || !isTransactional)) return;
    producers.set(session, { session, id: randomUUID(), isTransactional, polled: new Set() });
    this.producers.set(topic, producers);
    for (const group of previous?.polled ?? []) this.startPolls(topic, group, producers);
    if (known === undefined) void this.watch(topic, producers);
  }

  closed(session: Session): void {
    if (this.sessions.get(session.client) === session) this.sessions.delete(session.client);
    for (const topic of this.topicsOf.get(session) ?? []) {
      const producers = this.producers.get(topic);
      producers?.delete(session);
      if (producers?.size === 0) this.producers.delete(topic);
    }
    this.topicsOf.delete(session);
  }

  stop(): void {
    for (const session of this.topicsOf.keys()) this.closed(session);
  }

  /** Keeps polls open to each broker group of a topic, as long as the topic has a producer. */
  private async watch(topic: string, producers: Map<Session, Producer>): Promise<void> {
    for (; producers.size > 0; await pause(retryMs, undefined, { ref: false }))
      for (const { name } of (await this.attempt(() => this.routes.routes(topic))) ?? [])
        this.startPolls(topic, name, producers);
  }

  private startPolls(topic: string, group: string, producers: Map<Session, Producer>): void {
    for (const isTransactional of [true, false]) {
      const all = [...producers.values()].filter((producer) => producer.isTransactional === isTransactional);
      const idle = all.filter(({ polled }) => !polled.has(group));
      const able = idle.filter(({ session }) => session.isReady() && session.mayPublish(topic));
      for (const producer of able.slice(0, polledProducersMax - (all.length - idle.length)))
        void this.takeTurn(topic, group, producer, producers);
    }
  }

  /** Polls for a producer for at least `pollMs`, and then moves it to the end of the line. */
  private async takeTurn(
    topic: string,
    group: string,
    producer: Producer,
    producers: Map<Session, Producer>,
  ): Promise<void> {
    const { session, polled } = producer;
    const isCurrent = (): boolean => producers.get(session) === producer;
    const endsAt = performance.now() + pollMs;
    let isAnswered: boolean | undefined;
    polled.add(group);
    do isAnswered = await this.attempt(() => this.poll(topic, group, producer));
    while (isAnswered && isCurrent() && session.isReady() && performance.now() < endsAt);
    polled.delete(group);
    if (isCurrent() && producers.delete(session)) producers.set(session, producer);
    if (isAnswered) this.startPolls(topic, group, producers);
  }

  private async attempt<T>(run: () => Promise<T>): Promise<T | undefined> {
    try {
      return await run();
    } catch (error) {
      if (error instanceof LogError) this.tasks?.count("transaction-check", error);
      else this.contained(error, "a poll for the checks of transactions");
      return undefined;
    }
  }

  /** @returns whether the next poll may follow immediately. */
  private async poll(
    topic: string,
    group: string,
    { session, id, isTransactional }: Producer,
  ): Promise<boolean> {
    const { code, body } = await this.routes.sendToLeader(
      topic,
      routeNamed(group),
      {
        code: requests.pollTransactionChecks,
        fields: { topic, pollTime: String(pollMs), producerId: id, transactional: String(isTransactional) },
        caller: session.caller,
      },
      { ...leaderTimeouts, responseMsMax: pollMs + leaderTimeouts.responseMsMax },
    );
    if (code !== responseCodes.success) return code === responseCodes.pullNotFound;
    const halves = decodeMessages(body);
    await loadDecoders(halves);
    // The broker repeats a check that is not answered.
    for (const half of this.topicsOf.has(session) ? halves : []) {
      const message = deliveredMessage(half, { group }, session.limits);
      const transactionId = transactionIdOf(group, half.commitLogOffset);
      if (message !== undefined)
        session.write({ status: ok, recoverOrphanedTransactionCommand: { message, transactionId } });
    }
    return true;
  }
}
