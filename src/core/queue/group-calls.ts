import type { Task } from "../base/task.ts";
import type { TopicRoute } from "../broker/client/topic-route.ts";
import { responseCodes } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import { allClusters, ClusterCalls } from "./cluster-calls.ts";
import { closedFault, QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { type QueueContext, TopicLeaders } from "./topic-leaders.ts";

/** The requests of an operator about one consumer group and topic. Each is repeated until a leader responds, or `close`. */
export class GroupCalls {
  /** Whether an attempt of the last request may have taken effect without a response. */
  mayHaveApplied = false;
  private readonly leaders: TopicLeaders;
  private readonly cluster: ClusterCalls;
  private readonly topic: string;
  private readonly fields: Fields;
  private isClosed = false;

  constructor(context: QueueContext, consumerGroup: string, topic: string) {
    this.leaders = new TopicLeaders(context, topic);
    this.cluster = new ClusterCalls(context, allClusters);
    this.topic = topic;
    this.fields = { consumerGroup, topic, isRepair: "true" };
  }

  /** What the current request is waiting for, if it is delayed. */
  get problem(): string | undefined {
    return this.cluster.problem ?? this.leaders.problem;
  }

  /** The broker groups that have the topic, including those that are down. @throws QueueFault */
  *routes(): Task<readonly TopicRoute[]> {
    while (this.leaders.routes === undefined && !this.isClosed) yield* this.leaders.nextLookUp();
    if (this.isClosed) throw closedFault();
    return this.leaders.routes as readonly TopicRoute[];
  }

  /**
   * Like `routes`, for a topic that each broker group creates on its own. The name servers learn of it only later, and
   * never if the group goes down first, so the groups that the route omits are asked. @throws QueueFault
   */
  *confirmedRoutes(): Task<readonly TopicRoute[]> {
    const { cluster, leaders, topic } = this;
    yield* this.routes();
    const routes = yield* cluster.repeat(
      () => this.isClosed,
      function* (groups) {
        const known = leaders.routes ?? [];
        for (const group of groups.filter(({ name }) => !known.some((route) => route.name === name))) {
          if (!(yield* cluster.hasTopic(group, topic))) continue;
          yield* leaders.nextLookUp();
          throw new QueueFault(
            "unavailable",
            `the name servers do not know yet that ${group.name} has ${topic}`,
          );
        }
        return known;
      },
    );
    cluster.problem = undefined;
    return routes;
  }

  /** @param accepted the codes other than success that the caller handles. @throws QueueFault */
  *ask(
    brokerGroup: string,
    code: number,
    more: Fields,
    accepted: readonly number[] = [],
  ): Task<RemotingCommand> {
    const request = { code, fields: { ...this.fields, ...more }, accepted };
    const response = yield* this.leaders.call(brokerGroup, request, (mayHaveApplied) => {
      this.mayHaveApplied = mayHaveApplied;
      return this.isClosed;
    });
    if (response === undefined) throw closedFault();
    if (response.code === responseCodes.success || accepted.includes(response.code)) return response;
    throw refusalOf(response) ?? new QueueFault("unavailable", remarkOf(response));
  }

  close(): void {
    this.isClosed = true;
    this.leaders.close();
  }
}
