import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../../core/base/errors.ts";
import type { TopicRoute } from "../../../../core/broker/client/topic-route.ts";
import { responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { type Fields, noBody, type RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";

export interface PollTarget {
  readonly topic: string;
  readonly route: TopicRoute;
  readonly fields: Fields;
}

interface Poll extends PollTarget {
  /** Completes it without a message, as if its time were up. */
  end(): void;
}

type LookUp = (topic: string) => Promise<readonly TopicRoute[]>;

const leaderCheckMs = 1_000;
/** Lets the responses arrive whose messages a broker has already taken. */
const graceMs = 200;

/** Whether a poll was ended without its broker's response, which never has the request id 0. */
export const isAbandoned = ({ opaque }: RemotingCommand): boolean => opaque === 0;

/** The pops and pulls that wait at brokers. A paused broker would hold them even after it has been replaced. */
export class LongPolls {
  private readonly lookUp: LookUp;
  private readonly polls = new Set<Poll>();
  private isWatching = false;

  /** @param lookUp fetches a topic's routes, and updates the cache. */
  constructor(lookUp: LookUp) {
    this.lookUp = lookUp;
  }

  wait(response: Promise<RemotingCommand>, target: PollTarget): Promise<RemotingCommand> {
    return new Promise<RemotingCommand>((resolve, reject) => {
      const head = { code: responseCodes.pullNotFound, opaque: 0, isResponse: true, isOneWay: false };
      const fields = { nextBeginOffset: target.fields["queueOffset"] ?? "0" };
      const end = (): void => {
        this.polls.delete(poll);
        resolve({ ...head, fields, body: noBody });
      };
      const poll = { ...target, end };
      this.polls.add(poll);
      void response.then(resolve, reject).finally(() => this.polls.delete(poll));
      if (!this.isWatching) void this.watchLeaders();
    });
  }

  endAll(): void {
    endSoon(this.polls);
  }

  private async watchLeaders(): Promise<void> {
    this.isWatching = true;
    while (this.polls.size > 0) {
      await pause(leaderCheckMs, undefined, { ref: false });
      const onePerBroker = new Map([...this.polls].map((poll) => [poll.route.leader, poll]));
      await Promise.all([...onePerBroker.values()].map((poll) => this.checkLeader(poll)));
    }
    this.isWatching = false;
  }

  private async checkLeader({ topic, route }: PollTarget): Promise<void> {
    const successor = (await this.routesOrNone(topic)).find(({ name }) => name === route.name)?.leader;
    if (successor === undefined || successor === route.leader) return;
    const stranded = [...this.polls].filter((poll) => poll.route.leader === route.leader);
    // Their consumers poll again at once, and must not get the cached route.
    await Promise.all(
      [...new Set(stranded.map((poll) => poll.topic))].map((name) => this.routesOrNone(name)),
    );
    endSoon(stranded);
  }

  private routesOrNone(topic: string): Promise<readonly TopicRoute[]> {
    return this.lookUp(topic).catch((error: unknown) => {
      if (error instanceof LogError) return [];
      throw error;
    });
  }
}

function endSoon(polls: Iterable<Poll>): void {
  setTimeout(() => {
    for (const poll of polls) poll.end();
  }, graceMs).unref();
}
