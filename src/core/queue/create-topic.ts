import { type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import { type GroupTable, groupTableIn, missingPauses } from "../broker/client/paused-groups.ts";
import type { RegisteredGroup, TopicRoute } from "../broker/client/topic-route.ts";
import { fixedTopicFields, permissions, requests, responseCodes } from "../broker/protocol/codes.ts";
import { looseJsonIn } from "../broker/protocol/loose-json.ts";
import { toJson } from "../broker/state/entries.ts";
import { ClusterCalls, leaderOf } from "./cluster-calls.ts";
import { QueueFault } from "./fault.ts";
import type { QueueContext } from "./topic-leaders.ts";

export interface NewTopic {
  readonly name: string;
  /** In each broker group. */
  readonly queues: number;
  /** Needed if the name servers know several. */
  readonly cluster?: string | undefined;
}

/** How long a topic that only some groups have may be in creation by another client. */
const creationTimeMax: Micros = 2 * second;

/**
 * Creates a topic in every broker group of a cluster. It begins only while each of them has a leader, because it never
 * extends a topic that has had a message: that would move keys.
 */
export class TopicCreation {
  /** Whether a request to create the topic has been sent. */
  hasBegun = false;
  private readonly context: QueueContext;
  private readonly topic: NewTopic;
  private readonly calls: ClusterCalls;
  /** The requests to create the topic, except those that another client has preceded. */
  private creations = 0;
  /** Whether a group had the topic before this call sent any. */
  private exists = false;

  constructor(context: QueueContext, topic: NewTopic) {
    this.context = context;
    this.topic = topic;
    this.calls = new ClusterCalls(context, topic.cluster);
  }

  /** Why the last attempt has failed. */
  get problem(): string | undefined {
    return this.calls.problem;
  }

  /**
   * Retries until the name servers list the topic, or until `isOver`.
   * @returns whether this call has created it. @throws QueueFault
   */
  *run(isOver: () => boolean): Task<boolean> {
    const { clock } = this.context;
    const patientUntil = clock.monotonic() + creationTimeMax;
    try {
      yield* this.calls.repeat(isOver, (groups) => this.attempt(groups, clock.monotonic() < patientUntil));
      return this.creations > 0;
    } catch (error) {
      // A topic that exists needs no rights.
      if (this.exists && error instanceof QueueFault && error.code === "not-authorised") return false;
      throw error;
    }
  }

  /** Whether the topic has never had a message, as after a creation that was interrupted. */
  private *isUnused(hosts: readonly RegisteredGroup[]): Task<boolean> {
    for (const group of hosts) {
      const { code, body } = yield* this.calls.ask(group, {
        code: requests.getTopicStats,
        fields: { topic: this.topic.name },
      });
      if (code !== responseCodes.success) continue;
      const { offsetTable } = looseJsonIn<{ offsetTable: { [queue: string]: { maxOffset: number } } }>(body);
      if (Object.values(offsetTable).some(({ maxOffset }) => maxOffset > 0)) return false;
    }
    return true;
  }

  private *copyPauses(groups: readonly RegisteredGroup[], gaining: readonly RegisteredGroup[]): Task<void> {
    const { calls } = this;
    const tables = new Map<RegisteredGroup, GroupTable>();
    for (const group of groups)
      tables.set(
        group,
        groupTableIn((yield* calls.ask(group, { code: requests.getAllConsumerGroups })).body),
      );
    for (const group of gaining)
      for (const settings of missingPauses(tables.get(group) ?? {}, tables.values()))
        yield* calls.ask(group, {
          code: requests.createConsumerGroup,
          fields: { ifAbsent: "true" },
          body: toJson(settings),
        });
  }

  /** @returns true once the creation is complete. */
  private *attempt(groups: readonly RegisteredGroup[], isPatient: boolean): Task<true | undefined> {
    const { calls } = this;
    const { name: topic, queues } = this.topic;
    const [having, lacking]: [RegisteredGroup[], RegisteredGroup[]] = [[], []];
    for (const group of groups.filter(({ leader }) => leader !== undefined))
      ((yield* calls.hasTopic(group, topic)) ? having : lacking).push(group);
    this.exists ||= !this.hasBegun && having.length > 0;
    const isPartial = !this.hasBegun && having.length > 0 && lacking.length > 0;
    if (isPartial && isPatient) return undefined;
    const isInterrupted =
      isPartial && having.length + lacking.length === groups.length && (yield* this.isUnused(having));
    const isNew = this.hasBegun || having.length === 0 || isInterrupted;
    if (isNew) groups.forEach(leaderOf);
    if (isNew && lacking.length > 0 && groups.length > 1) yield* this.copyPauses(groups, lacking);
    const count = String(queues);
    const perm = String(permissions.read | permissions.write);
    const fields = {
      ...fixedTopicFields,
      topic,
      readQueueNums: count,
      writeQueueNums: count,
      perm,
      ifAbsent: "true",
    };
    for (const group of isNew ? lacking : []) {
      this.hasBegun = true;
      this.creations += 1;
      const response = yield* calls.ask(group, { code: requests.createTopic, fields });
      if (response.fields["existed"] === "true") this.creations -= 1;
    }
    if (calls.isOver()) return undefined;
    const routes = yield* wait<readonly TopicRoute[]>((done) =>
      this.context.routes.refresh(topic, undefined, done),
    );
    calls.problem = "the name servers have not learned of the topic";
    return (
      (isNew ? groups : having).every(({ name }) => routes.some((route) => route.name === name)) || undefined
    );
  }
}
