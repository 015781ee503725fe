import { type Task, wait } from "../base/task.ts";
import { type Micros, second } from "../base/units.ts";
import type { RegisteredGroup, TopicRoute } from "../broker/client/topic-route.ts";
import { fixedTopicFields, permissions, requests, responseCodes } from "../broker/protocol/codes.ts";
import { ClusterCalls, leaderOf } from "./cluster-calls.ts";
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
 * Creates a topic in every broker group of a cluster, unless any of them has it. It never extends or changes a topic,
 * because that would move keys. So it begins only while every group has a leader.
 */
export class TopicCreation {
  /** Whether a request to create the topic has been sent. */
  hasBegun = false;
  private readonly context: QueueContext;
  private readonly topic: NewTopic;
  private readonly calls: ClusterCalls;
  /** The requests to create the topic, except those that another client has preceded. */
  private creations = 0;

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
    yield* this.calls.repeat(isOver, (groups) => this.attempt(groups, clock.monotonic() < patientUntil));
    return this.creations > 0;
  }

  /** @returns true once the creation is complete. */
  private *attempt(groups: readonly RegisteredGroup[], isPatient: boolean): Task<true | undefined> {
    const { calls } = this;
    const { name: topic, queues } = this.topic;
    const [having, lacking]: [RegisteredGroup[], RegisteredGroup[]] = [[], []];
    // A name server may not know of the topic yet.
    for (const group of groups.filter(({ leader }) => leader !== undefined)) {
      const { code } = yield* calls.ask(group, { code: requests.getTopicConfig, fields: { topic } });
      (code === responseCodes.noTopic ? lacking : having).push(group);
    }
    const isNew = this.hasBegun || having.length === 0;
    if (isNew) groups.forEach(leaderOf);
    else if (lacking.length > 0 && isPatient) return undefined;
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
