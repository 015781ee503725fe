import type { Task } from "../base/task.ts";
import type { TopicRoute } from "../broker/client/topic-route.ts";
import { responseCodes } from "../broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import { closedFault, QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { type QueueContext, TopicLeaders } from "./topic-leaders.ts";

/** The requests of an operator about one consumer group and topic. Each is repeated until a leader responds, or `close`. */
export class GroupCalls {
  /** Whether an attempt of the last request may have taken effect without a response. */
  mayHaveApplied = false;
  private readonly leaders: TopicLeaders;
  private readonly fields: Fields;
  private isClosed = false;

  constructor(context: QueueContext, consumerGroup: string, topic: string) {
    this.leaders = new TopicLeaders(context, topic);
    this.fields = { consumerGroup, topic, isRepair: "true" };
  }

  /** What the current request is waiting for, if it is delayed. */
  get problem(): string | undefined {
    return this.leaders.problem;
  }

  /** The broker groups that have the topic, including those that are down. @throws QueueFault */
  *routes(): Task<readonly TopicRoute[]> {
    while (this.leaders.routes === undefined && !this.isClosed) yield* this.leaders.nextLookUp();
    if (this.isClosed) throw closedFault();
    return this.leaders.routes as readonly TopicRoute[];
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
