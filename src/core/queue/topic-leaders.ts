import type { LogError } from "../base/errors.ts";
import { type Done, type Task, wait } from "../base/task.ts";
import { type Micros, millisecond, second } from "../base/units.ts";
import { addressedTo } from "../broker/client/addressees.ts";
import type { AbandonRequest, RemotingLinks, RemotingRequest } from "../broker/client/remoting-links.ts";
import { type RouteCache, routeLifetime } from "../broker/client/route-cache.ts";
import { leaderlessText, type TopicRoute } from "../broker/client/topic-route.ts";
import { forwardedField } from "../broker/forward/frames.ts";
import { responseCodes } from "../broker/protocol/codes.ts";
import type { RemotingCommand } from "../broker/protocol/remoting.ts";
import { isOutcomeUnknown } from "../broker/protocol/remoting-server.ts";
import { Backoff } from "../io/backoff.ts";
import type { Clock, Timer } from "../io/clock.ts";
import { noTopicText, remarkOf } from "./fault.ts";

/** What all parts of a queue client share. */
export interface QueueContext {
  readonly clock: Clock;
  readonly links: RemotingLinks;
  readonly routes: RouteCache;
  /** An integer in [0, 2^32). */
  random(): number;
}

export interface LeaderRequest extends Omit<RemotingRequest, "timeout"> {
  /** For how long the broker may hold the request on purpose, as it does a pop. */
  readonly waitTime?: Micros;
  /** Response codes that the caller handles, although they are usually transient. */
  readonly accepted?: readonly number[];
}

/** The result of one attempt. Without a response, the request may be sent again. */
export type Attempt =
  | { readonly response: RemotingCommand }
  | { readonly response?: undefined; readonly mayHaveApplied: boolean };

interface InFlight {
  readonly route: TopicRoute;
  /** From this time on, the leader may have been replaced without our noticing. */
  readonly suspectAt: Micros;
  readonly abandon: AbandonRequest;
}

/** Longer than the 3 s after which a broker refuses a send that it cannot store. */
const responseTimeout: Micros = 5 * second;
/** A connection is silent while a request is being uploaded, so the timeout allows for a link of 1 Mbit/s. */
const transferTimePerByte: Micros = 8;
const leaderCheckInterval: Micros = second;
/** The patience with a request that waits on purpose. An idle worker then causes few lookups. */
const idleCheckInterval: Micros = 3 * second;
export const retryDelays: { readonly min: Micros; readonly max: Micros } = {
  min: 20 * millisecond,
  max: 500 * millisecond,
};
/** After this long without a failure, the next retry is prompt again. */
const calmTime: Micros = 2 * second;
/** Responses after which the same request may succeed later, or at another broker. It has had no effect. */
const transientCodes: readonly number[] = [
  responseCodes.notServing,
  responseCodes.systemBusy,
  responseCodes.noTopic,
];

/** Sends requests to the leaders of one topic's broker groups, and follows changes of leader. */
export class TopicLeaders {
  /** The result of the last successful lookup. Empty if the topic does not exist, undefined before the first. */
  routes: readonly TopicRoute[] | undefined;
  /** Why the last attempt or lookup has failed. A lookup clears it if nothing has failed since the previous one. */
  problem: string | undefined;
  private readonly context: QueueContext;
  private readonly topic: string;
  private readonly changed: () => void;
  private readonly backoff: Backoff;
  /** The broker groups that get no request until the next lookup. While there are any, one is scheduled or running. */
  private readonly paused = new Set<string>();
  private readonly inFlight = new Set<InFlight>();
  private inFlightBytes = 0;
  /** The tasks that wait for the next lookup. */
  private waiters: Done<void>[] = [];
  private lookedUpAt: Micros = Number.NEGATIVE_INFINITY;
  private retriedAt: Micros = Number.NEGATIVE_INFINITY;
  private isLookingUp = false;
  private retryTimer: Timer | undefined;
  /** Armed if and only if a request is in flight. */
  private checkTimer: Timer | undefined;
  private isClosed = false;

  /** @param changed is called after each lookup. */
  constructor(context: QueueContext, topic: string, changed: () => void = () => undefined) {
    this.context = context;
    this.topic = topic;
    this.changed = changed;
    this.backoff = new Backoff(retryDelays, () => context.random());
  }

  /** The groups that can be sent a request now. If there are others, or none, a later lookup tries again. */
  usable(): readonly TopicRoute[] {
    if (this.context.clock.monotonic() - this.lookedUpAt >= routeLifetime) this.lookUp();
    const { routes = [] } = this;
    const usable = routes.filter(({ name, leader }) => leader !== undefined && !this.paused.has(name));
    if (usable.length < Math.max(1, routes.length)) this.lookUpLater();
    return usable;
  }

  /** Sends a group no request until the next lookup. */
  pause(name: string, why: string): void {
    this.problem = why;
    this.paused.add(name);
    this.lookUpLater();
  }

  lookUpLater(): void {
    if (this.isClosed || this.isLookingUp) return;
    const { clock } = this.context;
    const now = clock.monotonic();
    // A success does not reset the backoff, or one working group would make the retries at another frequent.
    if (now - this.retriedAt > calmTime) this.backoff.reset();
    this.retriedAt = now;
    this.retryTimer ??= clock.at(now + this.backoff.next(), () => this.lookUp());
  }

  private lookUp(): void {
    if (this.isClosed || this.isLookingUp) return;
    this.isLookingUp = true;
    this.retryTimer?.cancel();
    this.retryTimer = undefined;
    this.context.routes.refresh(this.topic, undefined, (error, routes) => {
      this.isLookingUp = false;
      if (this.isClosed) return;
      this.lookedUpAt = this.context.clock.monotonic();
      if (this.paused.size === 0) this.problem = undefined;
      this.paused.clear();
      if (error === undefined) this.adopt(routes);
      else this.problem = error.message;
      this.wakeWaiters();
      this.changed();
    });
  }

  private adopt(routes: readonly TopicRoute[]): void {
    this.routes = routes;
    const leaderless = routes.find(({ leader }) => leader === undefined);
    if (routes.length === 0) this.problem = noTopicText(this.topic);
    else if (leaderless !== undefined) this.problem = leaderlessText(leaderless);
    // A paused or partitioned broker would hold its requests even after it has been replaced.
    for (const { route, suspectAt, abandon } of [...this.inFlight]) {
      const { leader = route.leader } = routes.find(({ name }) => name === route.name) ?? {};
      if (leader !== route.leader && this.lookedUpAt >= suspectAt)
        abandon(`${route.leader} has not responded, and is no longer the leader`);
    }
  }

  private wakeWaiters(): void {
    const { waiters } = this;
    this.waiters = [];
    for (const wake of waiters) wake(undefined, undefined);
  }

  /** Sends a request once. A group that has failed is paused. @param route is one of `usable`. */
  attempt(route: TopicRoute, request: LeaderRequest, done: (attempt: Attempt) => void): AbandonRequest {
    const { clock, links, routes } = this.context;
    const { code, body, lane, waitTime = 0 } = request;
    const leader = route.leader as string;
    const bytes = body?.length ?? 0;
    this.inFlightBytes += bytes;
    const timeout = waitTime + responseTimeout + this.inFlightBytes * transferTimePerByte;
    const fields = { ...request.fields, ...addressedTo(route.name, route.groupId) };
    const abandon = links.send(
      leader,
      { code, fields, timeout, lane, ...(body && { body }) },
      (error, response) => {
        this.inFlightBytes -= bytes;
        this.inFlight.delete(entry);
        if (this.inFlight.size === 0) this.stopChecks();
        if (error !== undefined) {
          routes.health.failed(leader);
          this.pause(route.name, error.message);
          return done({ mayHaveApplied: (error as LogError).retry === "unknown" });
        }
        const isForwarded = forwardedField in response.fields;
        if (isForwarded || response.code === responseCodes.notServing) routes.health.failed(leader);
        else routes.health.succeeded(leader);
        if (isForwarded) this.lookUpLater();
        const mayHaveApplied = isOutcomeUnknown(response);
        const isTransient =
          transientCodes.includes(response.code) && !request.accepted?.includes(response.code);
        if (mayHaveApplied || isTransient) {
          this.pause(route.name, remarkOf(response));
          return done({ mayHaveApplied });
        }
        done({ response });
      },
    );
    const suspectAt = clock.monotonic() + (waitTime > 0 ? idleCheckInterval : leaderCheckInterval);
    const entry = { route, suspectAt, abandon };
    this.inFlight.add(entry);
    this.checkTimer ??= clock.at(clock.monotonic() + leaderCheckInterval, () => this.checkLeaders());
    return abandon;
  }

  private checkLeaders(): void {
    const { clock } = this.context;
    const now = clock.monotonic();
    this.checkTimer = clock.at(now + leaderCheckInterval, () => this.checkLeaders());
    for (const { suspectAt } of this.inFlight) if (now >= suspectAt) return this.lookUp();
  }

  private stopChecks(): void {
    this.checkTimer?.cancel();
    this.checkTimer = undefined;
  }

  /**
   * Sends a request to a group's leader until one responds. It may take effect more than once.
   * @param isOver is asked before each attempt, and is told whether an earlier one may have taken effect, and their number.
   * @returns undefined once `isOver` is true, or after `close`.
   */
  *call(
    name: string,
    request: LeaderRequest,
    isOver: (mayHaveApplied: boolean, attempts: number) => boolean,
  ): Task<RemotingCommand | undefined> {
    let [mayHaveApplied, attempts] = [false, 0];
    while (!this.isClosed && !isOver(mayHaveApplied, attempts)) {
      const route = this.usable().find((usable) => usable.name === name);
      if (route === undefined) {
        yield* this.nextLookUp();
        continue;
      }
      const attempt = yield* wait<Attempt>(
        (done) => void this.attempt(route, request, (result) => done(undefined, result)),
      );
      const { response } = attempt;
      attempts += 1;
      mayHaveApplied ||= attempt.response === undefined && attempt.mayHaveApplied;
      if (response === undefined) continue;
      if (response.code !== responseCodes.systemError) return response;
      // For example, the leader is rebuilding its index.
      this.pause(name, remarkOf(response));
    }
    return undefined;
  }

  /** Waits until a lookup has ended, or for `close`. */
  *nextLookUp(): Task<void> {
    if (this.isClosed) return;
    if (this.routes === undefined && this.problem === undefined) this.lookUp();
    else this.lookUpLater();
    yield* wait<void>((done) => void this.waiters.push(done));
  }

  /** Fails the requests in flight, and cancels the timers. */
  close(): void {
    this.isClosed = true;
    this.retryTimer?.cancel();
    for (const { abandon } of [...this.inFlight]) abandon("the client has stopped waiting");
    this.wakeWaiters();
  }
}
