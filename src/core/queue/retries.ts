import type { Task } from "../base/task.ts";
import type { ListedRetry } from "../broker/consume/retry-listing.ts";
import { requests } from "../broker/protocol/codes.ts";
import { decodeMessages } from "../broker/protocol/message.ts";
import { noTopicText, QueueFault } from "./fault.ts";
import { GroupCalls } from "./group-calls.ts";
import { jobOf, type StoredJob } from "./job-format.ts";
import type { QueueContext } from "./topic-leaders.ts";

export type StoredRetry = StoredJob & ListedRetry;

/** One pass over the jobs of a topic that wait for another attempt of a group. Call `close` at its end. */
export class Retries {
  private readonly calls: GroupCalls;
  private readonly topic: string;
  /** The broker groups that remain to be read. Undefined until the first step. */
  private brokerGroups: string[] | undefined;
  private cursor: string | undefined;

  constructor(context: QueueContext, group: string, topic: string) {
    this.calls = new GroupCalls(context, group, topic);
    this.topic = topic;
  }

  get problem(): string | undefined {
    return this.calls.problem;
  }

  /** Reads some, and changes nothing. @returns undefined at the end. @throws QueueFault */
  *readNext(): Task<readonly StoredRetry[] | undefined> {
    if (this.brokerGroups === undefined) {
      this.brokerGroups = (yield* this.calls.routes()).map(({ name }) => name);
      if (this.brokerGroups.length === 0) throw new QueueFault("no-such-topic", noTopicText(this.topic));
    }
    const { cursor, brokerGroups } = this;
    if (brokerGroups[0] === undefined) return undefined;
    const { fields, body } = yield* this.calls.ask(
      brokerGroups[0],
      requests.listRetries,
      cursor ? { cursor } : {},
    );
    this.cursor = fields["cursor"];
    if (this.cursor === undefined) brokerGroups.shift();
    const retries = JSON.parse(fields["retries"] ?? "[]") as readonly ListedRetry[];
    return decodeMessages(body).map((message, at) => ({
      ...jobOf(message),
      ...(retries[at] as ListedRetry),
    }));
  }

  close(): void {
    this.calls.close();
  }
}
