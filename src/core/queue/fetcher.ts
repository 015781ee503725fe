import { runSteps, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import type { AbandonRequest } from "../broker/client/remoting-links.ts";
import type { TopicRoute } from "../broker/client/topic-route.ts";
import { popMessagesMax } from "../broker/consume/pop-sizes.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import { decodeMessages, type StoredMessage } from "../broker/protocol/message.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import type { Timer } from "../io/clock.ts";
import { type QueueFault, refusalOf, remarkOf } from "./fault.ts";
import type { LeaseTerms } from "./lease.ts";
import type { Attempt } from "./topic-leaders.ts";

/** One delivery of a message. */
export interface Popped {
  readonly brokerGroup: string;
  readonly receipt: string;
  readonly message: StoredMessage;
}

export interface FetchEvents {
  /** A pop has ended, possibly without a message. */
  popped(deliveries: readonly Popped[]): void;
  /** A pop was refused, and so would be every other. */
  refused(fault: QueueFault): void;
}

interface Pop {
  readonly route: TopicRoute;
  readonly count: number;
  readonly fields: Fields;
  abandon: AbandonRequest | undefined;
  /** Set from the first withdrawal on. */
  withdrawal: Timer | undefined;
}

/** How long a pop waits at the broker. */
export const pollTime: Micros = 15 * second;
/** A broker misses the withdrawal of a pop that it is serving at that moment. */
const withdrawalInterval: Micros = 200 * millisecond;
/** The pops in flight to a broker group that has a backlog. */
const popsPerGroupMax = 8;

export function poppedIn(brokerGroup: string, { fields, body }: RemotingCommand): readonly Popped[] {
  const receipts = (fields["receipts"] ?? "").split(" ");
  return decodeMessages(body).map((message, at) => ({ brokerGroup, receipt: receipts[at] ?? "", message }));
}

/** Keeps pops waiting at the broker groups of a topic, for as many jobs as a worker can start. */
export class Fetcher {
  private readonly terms: LeaseTerms;
  private readonly deliveriesMax: number;
  private readonly events: FetchEvents;
  private readonly newPopId: () => string;
  private readonly pops = new Set<Pop>();
  /** The broker groups whose last pop returned all that it had asked for. */
  private readonly backlogged = new Set<string>();

  /**
   * @param deliveriesMax after this many, the broker makes a job a dead letter.
   * @param newPopId is unique among the pops of the client.
   */
  constructor(terms: LeaseTerms, deliveriesMax: number, newPopId: () => string, events: FetchEvents) {
    this.terms = terms;
    this.deliveriesMax = deliveriesMax;
    this.newPopId = newPopId;
    this.events = events;
  }

  get isIdle(): boolean {
    return this.pops.size === 0;
  }

  /** Every group gets a share of at least one job, because any of them may be the only one that has jobs. */
  fetch(wanted: number): void {
    const routes = this.terms.leaders.usable();
    const share = Math.ceil(wanted / routes.length);
    for (const route of routes) {
      const waiting = [...this.pops].filter((pop) => pop.route.name === route.name);
      const popsMax = this.backlogged.has(route.name) ? popsPerGroupMax : 1;
      let left = waiting.reduce((rest, { count }) => rest - count, share);
      for (let pops = waiting.length; pops < popsMax && left > 0; pops++, left -= popMessagesMax)
        this.pop(route, Math.min(left, popMessagesMax));
    }
  }

  private pop(route: TopicRoute, count: number): void {
    const { leaders, topic, group, leaseMs } = this.terms;
    const fields = {
      consumerGroup: group,
      topic,
      maxMsgNums: String(count),
      invisibleTime: String(leaseMs),
      maxReconsumeTimes: String(this.deliveriesMax - 1),
      longPollTime: String(pollTime / millisecond),
      popId: this.newPopId(),
    };
    const pop: Pop = { route, count, fields, abandon: undefined, withdrawal: undefined };
    this.pops.add(pop);
    const request = { code: requests.popMessage, fields, waitTime: pollTime };
    pop.abandon = leaders.attempt(route, request, ({ response }) => {
      this.pops.delete(pop);
      pop.withdrawal?.cancel();
      const deliveries = response === undefined ? [] : this.deliveriesIn(route, response);
      if (deliveries.length === count) this.backlogged.add(route.name);
      else this.backlogged.delete(route.name);
      this.events.popped(deliveries);
    });
  }

  private deliveriesIn({ name }: TopicRoute, response: RemotingCommand): readonly Popped[] {
    if (response.code === responseCodes.success) return poppedIn(name, response);
    if (response.code === responseCodes.pullNotFound) return [];
    this.terms.leaders.pause(name, remarkOf(response));
    const refusal = response.fields["paused"] === "true" ? undefined : refusalOf(response);
    if (refusal !== undefined) this.events.refused(refusal);
    return [];
  }

  /** Ends the pops in flight soon. One that has already taken jobs still delivers them. */
  withdraw(delay: Micros): void {
    const { clock } = this.terms;
    for (const pop of this.pops)
      pop.withdrawal ??= clock.at(clock.monotonic() + delay, () => runSteps(this.withdrawPop(pop)));
  }

  private *withdrawPop(pop: Pop): Task<void> {
    const { clock, leaders } = this.terms;
    const request = { code: requests.withdrawPop, fields: pop.fields };
    const { response } = yield* wait<Attempt>(
      (done) => void leaders.attempt(pop.route, request, (attempt) => done(undefined, attempt)),
    );
    if (!this.pops.has(pop)) return;
    if (response === undefined) return pop.abandon?.("the broker has not withdrawn a pop");
    pop.withdrawal = clock.at(clock.monotonic() + withdrawalInterval, () => runSteps(this.withdrawPop(pop)));
  }
}
