import { runSteps, type Task, wait } from "../base/task.ts";
import { kibibyte, type Micros, mebibyte, millisecond, second } from "../base/units.ts";
import type { AbandonRequest } from "../broker/client/remoting-links.ts";
import type { TopicRoute } from "../broker/client/topic-route.ts";
import { plainPopMessagesMax } from "../broker/consume/pop-sizes.ts";
import { requests, responseCodes } from "../broker/protocol/codes.ts";
import type { Failure } from "../broker/protocol/failure.ts";
import { decodeMessages, type StoredMessage } from "../broker/protocol/message.ts";
import type { Fields, RemotingCommand } from "../broker/protocol/remoting.ts";
import type { Timer } from "../io/clock.ts";
import { QueueFault, refusalOf, remarkOf } from "./fault.ts";
import { startGroupAt } from "./group-start.ts";
import type { LeaseTerms } from "./lease.ts";
import type { Attempt } from "./topic-leaders.ts";

/** One delivery of a message. */
export interface Popped {
  readonly brokerGroup: string;
  readonly receipt: string;
  readonly message: StoredMessage;
  /** Of an earlier delivery. */
  readonly failure: Failure | undefined;
}

export interface FetchEvents {
  /** A pop has ended, possibly without a message. @param sentAt precedes the start of the leases. */
  popped(deliveries: readonly Popped[], sentAt: Micros): void;
  /** A group that `fetch` has left out can now be asked. */
  ready(): void;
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
/** A broker of the previous release misses the withdrawal of a pop that it is serving at that moment. */
const withdrawalInterval: Micros = 200 * millisecond;
/** The pops in flight to a broker group that has a backlog. */
const popsPerGroupMax = 8;
/** The bounds on the limit of a pop's response. A larger job is delivered alone. */
const popBytes = { min: 256 * kibibyte, firstMax: 2 * mebibyte, max: 8 * mebibyte };
/** The first limit is what a link of 1 Mbit/s carries in a third of a lease. */
const firstBytesPerLeaseMs = 40;
/** The lost pops that are being reported. In a long outage, only the first ones can have taken jobs. */
const lostPopsMax = 64;
/** For how long only a group to which a job was handed back is asked. */
const headStart: Micros = 100 * millisecond;

export function poppedIn(brokerGroup: string, { fields, body }: RemotingCommand): readonly Popped[] {
  const receipts = (fields["receipts"] ?? "").split(" ");
  const failures = JSON.parse(fields["failures"] ?? "[]") as readonly (Failure | null)[];
  return decodeMessages(body).map((message, at) => ({
    brokerGroup,
    receipt: receipts[at] ?? "",
    message,
    failure: failures[at] ?? undefined,
  }));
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
  /** By broker group, the most jobs per pop, as of its last delivery. A pop that asked for more would never be full. */
  private readonly countsMax = new Map<string, number>();
  /** Follows what the link carries in a small part of a lease, because a job's lease runs while it is in transit. */
  private bytesMax: number;
  /** The groups to which jobs were handed back, oldest first. Otherwise the quickest group would starve them. */
  private readonly owed = new Set<string>();
  /** Armed during the head start of such a group. */
  private headStartTimer: Timer | undefined;
  /** For the groups without an id, whether they are known to serve workers. False while they are being asked. */
  private readonly verified = new Map<string, boolean>();
  /** The same for whether the consumer group has its start there. Empty without `startAt`. */
  private readonly started = new Map<string, boolean>();
  private lostPops = 0;

  /**
   * @param deliveriesMax after this many, the broker makes a job a dead letter.
   * @param newPopId is unique among the pops of all clients.
   */
  constructor(terms: LeaseTerms, deliveriesMax: number, newPopId: () => string, events: FetchEvents) {
    this.terms = terms;
    this.bytesMax = Math.max(popBytes.min, Math.min(popBytes.firstMax, firstBytesPerLeaseMs * terms.leaseMs));
    this.deliveriesMax = deliveriesMax;
    this.newPopId = newPopId;
    this.events = events;
  }

  get isIdle(): boolean {
    return this.pops.size === 0;
  }

  /** Every group gets a share of at least one job, because any of them may be the only one that has jobs. */
  fetch(wanted: number): void {
    if (this.headStartTimer !== undefined) return;
    const routes = this.nextRoutes();
    const share = Math.ceil(wanted / routes.length);
    for (const route of routes) {
      if (!this.servesWorkers(route) || !this.hasStarted(route)) continue;
      const waiting = [...this.pops].filter((pop) => pop.route.name === route.name);
      const popsMax = this.backlogged.has(route.name) ? popsPerGroupMax : 1;
      let left = waiting.reduce((rest, { count }) => rest - count, share);
      const countMax = this.countsMax.get(route.name) ?? plainPopMessagesMax;
      for (let pops = waiting.length; pops < popsMax && left > 0; pops++, left -= countMax)
        this.pop(route, Math.min(left, countMax));
    }
  }

  /** The next `fetch` begins with this group. */
  owe(brokerGroup: string): void {
    this.owed.add(brokerGroup);
  }

  private nextRoutes(): readonly TopicRoute[] {
    const { clock, leaders } = this.terms;
    const routes = leaders.usable();
    for (const owed of this.owed) {
      this.owed.delete(owed);
      const route = routes.find(({ name }) => name === owed);
      if (route === undefined || routes.length === 1) continue;
      this.headStartTimer = clock.at(clock.monotonic() + headStart, () => {
        this.headStartTimer = undefined;
        this.events.ready();
      });
      return [route];
    }
    return routes;
  }

  /** Apache's brokers answer a pop too, but with other receipts, so no job could be completed. They cannot withdraw one. */
  private servesWorkers(route: TopicRoute): boolean {
    const { name, groupId, leader } = route;
    if (groupId !== undefined) return true;
    const known = this.verified.get(name);
    if (known !== undefined) return known;
    const { leaders, topic, group } = this.terms;
    this.verified.set(name, false);
    const fields = { consumerGroup: group, topic, popId: this.newPopId() };
    leaders.attempt(route, { code: requests.withdrawPop, fields }, ({ response }) => {
      if (response?.code === responseCodes.unknownRequest) {
        const why = `${leader} of the broker group ${name} is an Apache RocketMQ broker, or older than quorumlog 0.5`;
        const remedy = "consume the topic with one of Apache's clients";
        return this.events.refused(
          new QueueFault("unsupported", `workers cannot take jobs of ${topic}: ${why}; ${remedy}`),
        );
      }
      if (response?.code === responseCodes.success) this.verified.set(name, true);
      else {
        this.verified.delete(name);
        if (response !== undefined) this.failed(name, response);
      }
      this.events.ready();
    });
    return false;
  }

  private hasStarted({ name }: TopicRoute): boolean {
    const { startAt } = this.terms;
    const known = startAt === undefined || this.started.get(name);
    if (known !== undefined) return known;
    this.started.set(name, false);
    runSteps(this.start(name, startAt as Micros));
    return false;
  }

  private *start(name: string, startAt: Micros): Task<void> {
    const response = yield* startGroupAt(this.terms, name, startAt);
    if (response === undefined) return;
    if (response.code === responseCodes.success) this.started.set(name, true);
    else {
      this.started.delete(name);
      this.failed(name, response);
    }
    this.events.ready();
  }

  private pop(route: TopicRoute, count: number): void {
    const { clock, leaders, topic, group, leaseMs } = this.terms;
    const sentAt = clock.monotonic();
    const fields = {
      consumerGroup: group,
      topic,
      maxMsgNums: String(count),
      maxMsgBytes: String(this.bytesMax),
      invisibleTime: String(leaseMs),
      maxReconsumeTimes: String(this.deliveriesMax - 1),
      longPollTime: String(pollTime / millisecond),
      popId: this.newPopId(),
      awaitResume: "true",
      reportsErrors: "true",
      reportsLoss: "true",
    };
    const pop: Pop = { route, count, fields, abandon: undefined, withdrawal: undefined };
    this.pops.add(pop);
    const request = { code: requests.popMessage, fields, waitTime: pollTime };
    pop.abandon = leaders.attempt(route, request, (attempt) => {
      const { response } = attempt;
      this.pops.delete(pop);
      pop.withdrawal?.cancel();
      if (attempt.response === undefined && attempt.mayHaveApplied) runSteps(this.reportLoss(pop));
      const deliveries = response === undefined ? [] : this.deliveriesIn(route, response);
      if (deliveries.length > 0)
        this.countsMax.set(route.name, Number(response?.fields["countMax"]) || plainPopMessagesMax);
      const isSlow = this.measure(response?.body.length ?? 0, clock.monotonic() - sentAt);
      if (deliveries.length === count && !isSlow) this.backlogged.add(route.name);
      else this.backlogged.delete(route.name);
      this.events.popped(deliveries, sentAt);
    });
  }

  /** Lets the leader deliver again what a pop without a response has taken. Otherwise those jobs would wait for their leases. */
  private *reportLoss({ route, fields }: Pop): Task<void> {
    if (this.lostPops === lostPopsMax) return;
    const { clock, leaders, leaseMs } = this.terms;
    const deadline = clock.monotonic() + leaseMs * millisecond;
    const request = { code: requests.withdrawPop, fields: { ...fields, isLost: "true" } };
    this.lostPops += 1;
    yield* leaders.call(route.name, request, () => clock.monotonic() >= deadline);
    this.lostPops -= 1;
  }

  /** @returns whether the link may be too slow for more bytes in flight. */
  private measure(bytes: number, time: Micros): boolean {
    const isSlow =
      bytes >= popBytes.min / 4 && time > Math.min(second, (this.terms.leaseMs * millisecond) / 8);
    if (isSlow) this.bytesMax = Math.max(popBytes.min, Math.floor(this.bytesMax / 2));
    else if (bytes >= this.bytesMax / 2) this.bytesMax = Math.min(popBytes.max, 2 * this.bytesMax);
    return isSlow;
  }

  private deliveriesIn({ name }: TopicRoute, response: RemotingCommand): readonly Popped[] {
    if (response.code === responseCodes.success) return poppedIn(name, response);
    if (response.code !== responseCodes.pullNotFound) this.failed(name, response);
    return [];
  }

  private failed(name: string, response: RemotingCommand): void {
    this.terms.leaders.pause(name, remarkOf(response));
    const refusal = response.fields["paused"] === "true" ? undefined : refusalOf(response);
    if (refusal !== undefined) this.events.refused(refusal);
  }

  /** Ends the pops in flight soon. One that has already taken jobs still delivers them. */
  withdraw(delay: Micros): void {
    const { clock } = this.terms;
    this.headStartTimer?.cancel();
    this.headStartTimer = undefined;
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
