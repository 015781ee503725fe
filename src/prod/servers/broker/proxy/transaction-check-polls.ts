import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { assert } from "../../../../core/base/assert.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { decodeMessages, type StoredMessage } from "../../../../core/broker/protocol/message.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { type BrokerRoutes, routeNamed } from "./broker-routes.ts";
import { leaderTimeouts } from "./grpc-status.ts";
import type { BodyLimits } from "./message-format.ts";

/** The telemetry stream of a client. */
export interface Session extends FromCaller {
  readonly client: string;
  readonly limits: BodyLimits;
  mayPublish(topic: string): boolean;
  /** Whether the client has read the earlier commands. */
  isReady(): boolean;
  write(command: object): void;
}

/**
 * - `announced`: the client publishes to the topic, but may have no transaction checker.
 * - `transactional`: it has sent or decided a transactional message, so it has one. Brokers prefer this kind.
 */
export type ProducerKind = "announced" | "transactional";

interface Producer {
  readonly session: Session;
  readonly id: string;
  readonly kind: ProducerKind;
  /** The broker groups at which it has its turn. */
  readonly polledGroups: Set<string>;
}

/** After `answered` the next poll follows immediately. After `failed` it waits for the next review of the routes. */
type PollOutcome = "answered" | "failed";

export interface CheckPollsOptions {
  readonly topic: string;
  readonly routes: BrokerRoutes;
  /** Asks a client for the outcome of a half message. The broker repeats a check that is not answered. */
  onCheck(session: Session, group: string, half: StoredMessage): void;
  onError(error: unknown): void;
}

const pollMs = 10_000;
const reviewIntervalMs = 1_000;
/** The number of long polls per broker group for each kind of producer. Further producers take turns. */
const turnsMax = 4;
const kinds: readonly ProducerKind[] = ["transactional", "announced"];

/** Polls the broker groups of one topic for transaction checks, on behalf of the topic's gRPC producers. */
export class TransactionCheckPolls {
  private readonly options: CheckPollsOptions;
  /**
   * In the order of their turns. At each broker group, at most `turnsMax` of each kind have their turn.
   * A producer only changes from `announced` to `transactional`. Its entry is then replaced, and the turns of the old
   * entry end with their current polls.
   */
  private readonly producers = new Map<Session, Producer>();
  /** `closed` follows the removal of the last producer and is final, so `reviewRoutes` runs only once. */
  private state: "new" | "polling" | "closed" = "new";

  constructor(options: CheckPollsOptions) {
    this.options = options;
  }

  get isClosed(): boolean {
    return this.state === "closed";
  }

  add(session: Session, kind: ProducerKind): void {
    assert(!this.isClosed, "closed polls get no new producer");
    const previous = this.producers.get(session);
    if (previous?.kind === kind || previous?.kind === "transactional") return;
    this.producers.set(session, { session, id: randomUUID(), kind, polledGroups: new Set() });
    for (const group of previous?.polledGroups ?? []) this.startTurns(group);
    if (this.state !== "new") return;
    this.state = "polling";
    void this.reviewRoutes();
  }

  remove(session: Session): void {
    this.producers.delete(session);
    if (this.producers.size === 0) this.state = "closed";
  }

  /** Starts the turns that are missing because a broker group or a producer is new, or because a poll has failed. */
  private async reviewRoutes(): Promise<void> {
    const { topic, routes } = this.options;
    while (this.state === "polling") {
      for (const { name } of await this.attempt(() => routes.routes(topic), [])) this.startTurns(name);
      await pause(reviewIntervalMs, undefined, { ref: false });
    }
  }

  private startTurns(group: string): void {
    for (const kind of kinds) {
      const ofKind = [...this.producers.values()].filter((producer) => producer.kind === kind);
      const waiting = ofKind.filter(({ polledGroups }) => !polledGroups.has(group));
      const freeTurns = turnsMax - (ofKind.length - waiting.length);
      assert(freeTurns >= 0, "at most turnsMax producers of a kind poll one broker group");
      const able = waiting.filter(
        ({ session }) => session.isReady() && session.mayPublish(this.options.topic),
      );
      for (const producer of able.slice(0, freeTurns)) void this.takeTurn(producer, group);
    }
  }

  /** Polls for a producer for at least `pollMs`, and then moves it to the end of the line. */
  private async takeTurn(producer: Producer, group: string): Promise<void> {
    const { session, polledGroups } = producer;
    const isCurrent = (): boolean => this.producers.get(session) === producer;
    const endsAt = performance.now() + pollMs;
    let outcome: PollOutcome;
    polledGroups.add(group);
    do outcome = await this.attempt(() => this.poll(producer, group), "failed");
    while (outcome === "answered" && isCurrent() && session.isReady() && performance.now() < endsAt);
    polledGroups.delete(group);
    if (isCurrent()) {
      this.producers.delete(session);
      this.producers.set(session, producer);
    }
    if (outcome === "answered") this.startTurns(group);
  }

  private async poll({ session, id, kind }: Producer, group: string): Promise<PollOutcome> {
    const { topic, routes, onCheck } = this.options;
    const transactional = String(kind === "transactional");
    const { code, body } = await routes.sendToLeader(
      topic,
      routeNamed(group),
      {
        code: requests.pollTransactionChecks,
        fields: { topic, pollTime: String(pollMs), producerId: id, transactional },
        caller: session.caller,
      },
      { ...leaderTimeouts, responseMsMax: pollMs + leaderTimeouts.responseMsMax },
    );
    if (code === responseCodes.pullNotFound) return "answered";
    if (code !== responseCodes.success) return "failed";
    const halves = decodeMessages(body);
    if (this.producers.has(session)) for (const half of halves) onCheck(session, group, half);
    return "answered";
  }

  private async attempt<T>(run: () => Promise<T>, afterError: T): Promise<T> {
    try {
      return await run();
    } catch (error) {
      this.options.onError(error);
      return afterError;
    }
  }
}
