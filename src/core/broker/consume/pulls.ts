import type { Task } from "../../base/task.ts";
import { type Micros, millisecond } from "../../base/units.ts";
import type { Timer } from "../../io/clock.ts";
import type { WireConnection } from "../../io/wire.ts";
import { needsToRead } from "../access/needs.ts";
import { type BrokerContext, noTopic } from "../context.ts";
import { orElse } from "../index/message-index.ts";
import { BrokerProperties } from "../protocol/broker-properties.ts";
import { responseCodes } from "../protocol/codes.ts";
import { joinMessages, type OutgoingMessage } from "../protocol/message.ts";
import type { Fields } from "../protocol/remoting.ts";
import type { RemotingResponse, Reply } from "../protocol/remoting-server.ts";
import type { BrokerState } from "../state/broker-state.ts";
import { checkPulled } from "../state/invariants.ts";
import { type Queue, queueKey } from "../state/queues.ts";
import { respondAfter, unreadableNow } from "../steps.ts";
import { isBroadcasting } from "./clients.ts";
import { addsTags, type Filter, filterOfPull } from "./filter.ts";
import { FilterScan } from "./filter-scan.ts";
import type { PullRedirects } from "./pull-redirects.ts";
import type { RetryExchange } from "./retry-exchange.ts";
import { Unacknowledged } from "./unacknowledged.ts";

interface Pull {
  readonly fields: Fields;
  readonly group: string;
  /** A broadcasting consumer keeps its own progress. */
  readonly isBroadcast: boolean;
  readonly topic: string;
  readonly queue: number;
  readonly offset: number;
  readonly countMax: number;
  readonly bytesMax: number;
  readonly filter: Filter;
  currentFilter(): Filter | RemotingResponse;
  readonly reply: Reply;
}

interface PendingPull extends Pull {
  readonly connection: WireConnection;
  readonly timeout: Timer;
}

const countMax = 1_024;
const bytesMax = 4 * 1_024 * 1_024;
const waitMax: Micros = 60_000 * millisecond;
/** The bit of a pull's `sysFlag` that lets it wait for a message. */
const suspends = 2;

/** The header of the response to a pull. */
export const pullFields = ({ clientOffsets }: BrokerState, queue: Queue, next: number): Fields => ({
  suggestWhichBrokerId: "0",
  nextBeginOffset: String(clientOffsets.toClient(queue, next)),
  minOffset: String(clientOffsets.toClient(queue, queue.first)),
  maxOffset: String(clientOffsets.toClient(queue, queue.end)),
  topicSysFlag: "0",
  groupSysFlag: "0",
});

/** The offset in its queue that a field of a consumer's request refers to. */
export function offsetIn(state: BrokerState, fields: Fields, name: "queueOffset" | "commitOffset"): number {
  const queue = state.queue(fields["topic"] ?? "", Number(fields["queueId"]));
  return state.clientOffsets.toQueue(queue, Number(fields[name]));
}

/** Serves pull requests, with long polling while no message is available. */
export class Pulls {
  private readonly context: BrokerContext;
  private readonly properties: BrokerProperties;
  private readonly waiting = new Map<string, Set<PendingPull>>();
  private readonly redirects: PullRedirects;
  private readonly retries: RetryExchange;

  constructor(context: BrokerContext, retries: RetryExchange, redirects: PullRedirects) {
    this.redirects = redirects;
    this.retries = retries;
    this.context = context;
    this.properties = new BrokerProperties(context.messaging);
  }

  pull(connection: WireConnection, fields: Fields, reply: Reply): void {
    const { clients, messaging } = this.context;
    const { topic = "", consumerGroup = "", suspendTimeoutMillis } = fields;
    const sysFlag = Number(fields["sysFlag"]);
    const currentFilter = (): Filter | RemotingResponse =>
      filterOfPull(messaging, fields, clients.subscriptionOf(connection, consumerGroup, topic));
    const filter = currentFilter();
    if (!("tags" in filter)) return reply(filter);
    const pull: Pull = {
      fields,
      group: consumerGroup,
      isBroadcast: isBroadcasting(clients.on(connection), consumerGroup),
      topic,
      queue: Number(fields["queueId"]),
      offset: offsetIn(this.context.state, fields, "queueOffset"),
      countMax: Math.min(countMax, Math.max(1, Number(fields["maxMsgNums"]) || 32)),
      bytesMax: Math.min(bytesMax, Math.max(1, Number(fields["maxMsgBytes"]) || 262_144)),
      filter,
      currentFilter,
      reply,
    };
    if (!this.context.state.topics.has(topic)) return reply(noTopic(topic));
    const queue = this.context.state.queue(topic, pull.queue);
    const { first, end } = queue;
    if (!pull.isBroadcast) this.retries.handOver(consumerGroup, queue);
    if (!(pull.offset >= first && pull.offset <= end)) return this.redirectOffset(pull);
    if (pull.offset < end) return this.deliver(pull);
    this.context.statistics.missRate.add(1);
    if ((sysFlag & suspends) === 0)
      return reply({ code: responseCodes.pullNotFound, fields: this.offsetFields(pull, pull.offset) });
    this.wait(connection, pull, Number(suspendTimeoutMillis) || 15_000);
  }

  /**
   * Moves a consumer to a valid offset. Confirms leadership first: a consumer past the end may know more than
   * a deposed leader.
   */
  private redirectOffset(pull: Pull): void {
    this.context.log.confirm(pull.reply, () => {
      const { first, end } = this.context.state.queue(pull.topic, pull.queue);
      // A position past the end may be one in a deleted topic of the same name.
      const { deletions, expired } = this.context.state;
      const restart = deletions.isDeletedSince(pull.topic, expired - 1) ? first : end;
      const next = pull.offset > end ? restart : Math.max(first, pull.offset);
      pull.reply({
        code: responseCodes.pullOffsetMoved,
        fields: this.offsetFields(pull, next),
      });
    });
  }

  private wait(connection: WireConnection, pull: Pull, waitMs: number): void {
    const { clock } = this.context;
    const key = queueKey(pull.topic, pull.queue);
    const all = this.waiting.getOrInsertComputed(key, () => new Set());
    const pending: PendingPull = {
      ...pull,
      connection,
      timeout: clock.at(
        clock.monotonic() + Math.min(waitMax, Math.max(0, waitMs) * millisecond),
        pull.reply.guard(() => {
          this.forget(pending);
          pull.reply({ code: responseCodes.pullNotFound, fields: this.offsetFields(pull, pull.offset) });
        }),
      ),
    };
    all.add(pending);
  }

  private forget(pending: PendingPull): void {
    const key = queueKey(pending.topic, pending.queue);
    const all = this.waiting.get(key);
    pending.timeout.cancel();
    all?.delete(pending);
    if (all?.size === 0) this.waiting.delete(key);
  }

  private offsetFields({ topic, queue }: Pull, next: number): Fields {
    const { state } = this.context;
    return {
      ...pullFields(state, state.queue(topic, queue), next),
      suggestWhichBrokerId: this.redirects.ownId,
    };
  }

  /**
   * The subscription may have changed while the pull waited, and the old one would skip wanted messages. Clients
   * filter a response again, by the tags that they had when they sent the pull, so new tags need a new pull.
   */
  private resume(pull: Pull): void {
    const filter = pull.currentFilter();
    if (!("tags" in filter)) pull.reply(filter);
    else if (addsTags(pull.filter, filter))
      pull.reply({ code: responseCodes.pullAgain, fields: this.offsetFields(pull, pull.offset) });
    else this.deliver({ ...pull, filter });
  }

  private deliver(pull: Pull): void {
    const queue = this.context.state.queue(pull.topic, pull.queue);
    pull.reply.paced((finished) => respondAfter(pull.reply, this.read(pull, queue), finished));
  }

  /** Continues past rejected messages, so that a rare match does not take many round trips. */
  private *read(pull: Pull, queue: Queue): Task<RemotingResponse> {
    const { offset, filter, countMax, bytesMax } = pull;
    const scan = new FilterScan(this.context, filter);
    const matching: OutgoingMessage[] = [];
    const owed = new Unacknowledged(
      this.context.state,
      pull.isBroadcast ? undefined : pull.group,
      queue,
      offset,
      countMax,
    );
    const end = Math.min(queue.end, owed.limit);
    let [next, bytes] = [offset, 0];
    // The queue may have been trimmed or deleted while the pull waited.
    while (offset >= queue.first && next < end && scan.mayRead) {
      const missing = countMax - matching.length;
      const query = this.context.index.entries(queue, next, Math.min(end - next, scan.stepFor(missing)));
      const entries = yield* next === offset ? query : orElse(query, []);
      const wanted = entries.filter(
        ({ tag, offset }) => !owed.isAcknowledged(offset) && (filter.hashes?.includes(tag) ?? true),
      );
      // Only an SQL filter rejects many of the messages that are read.
      const inspected = yield* filter.sql === undefined
        ? scan.inspect(wanted.slice(0, missing), Math.max(1, bytesMax - bytes))
        : scan.inspect(wanted);
      let at = 0;
      for (const entry of entries) {
        if (owed.isAcknowledged(entry.offset)) continue;
        const inspection = entry === wanted[at] ? inspected[at++] : { isRejected: true, message: undefined };
        if (inspection === undefined && filter.sql === undefined && inspected.length < missing)
          return this.found(pull, next, matching);
        if (inspection === undefined) break;
        const denied =
          inspection.message && pull.reply.refusalOf(needsToRead(pull.topic, inspection.message));
        if (denied !== undefined) return next === offset ? denied : this.found(pull, next, matching);
        if (inspection.isRejected) scan.skip();
        else if (
          inspection.message === undefined ||
          (bytes > 0 && bytes + inspection.message.length > bytesMax)
        )
          return this.found(pull, next, matching);
        else {
          bytes += inspection.message.length;
          matching.push(
            this.properties.addTo({
              message: inspection.message,
              queueOffset: this.context.state.clientOffsets.toClient(queue, next),
              commitLogOffset: entry.commitLogOffset,
              reconsumed: owed.attemptsAt(next),
            }),
          );
        }
        next = owed.next(next + 1);
        if (matching.length === countMax) return this.found(pull, next, matching);
      }
      if (entries.length === 0) break;
    }
    return this.found(pull, next, matching);
  }

  private found(pull: Pull, next: number, messages: readonly OutgoingMessage[]): RemotingResponse {
    checkPulled(pull, next, messages.length);
    const fields = this.offsetFields(pull, next);
    if (messages.length > 0) {
      const body = joinMessages(messages);
      this.context.statistics.got(pull.topic, pull.group, messages.length, body.length);
      return { remark: "FOUND", fields, body };
    }
    if (next > pull.offset) return { code: responseCodes.pullAgain, fields };
    return unreadableNow;
  }

  arrived(topic: string, queue: number): void {
    if (this.waiting.size === 0) return;
    const all = this.waiting.get(queueKey(topic, queue));
    if (all === undefined) return;
    for (const pending of all) {
      this.forget(pending);
      this.context.clock.soon(pending.reply.guard(() => this.resume(pending)));
    }
  }

  /** Sends the consumers that wait on a deleted topic to the start of its successor. */
  deleted(topic: string): void {
    for (const all of this.waiting.values())
      for (const pull of all) {
        if (pull.topic !== topic) break;
        this.forget(pull);
        const code = pull.offset === 0 ? responseCodes.pullNotFound : responseCodes.pullOffsetMoved;
        const fields = this.offsetFields(pull, 0);
        this.context.clock.soon(() => pull.reply({ code, fields }));
      }
  }

  gone(connection: WireConnection): void {
    for (const all of this.waiting.values())
      for (const pending of all) if (pending.connection === connection) this.forget(pending);
  }

  /** Sends the clients of all waiting pulls to the new leader. */
  close(): void {
    for (const all of this.waiting.values())
      for (const pending of all) {
        pending.timeout.cancel();
        this.redirects.divert(pending.connection, pending.fields, pending.reply);
      }
    this.waiting.clear();
  }
}
