import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../../core/base/errors.ts";
import { type Micros, millisecond } from "../../../../core/base/units.ts";
import { proxyFields } from "../../../../core/broker/access/signatures.ts";
import { addressedTo } from "../../../../core/broker/client/addressees.ts";
import { RouteCache } from "../../../../core/broker/client/route-cache.ts";
import { isWritable, type TopicRoute } from "../../../../core/broker/client/topic-route.ts";
import { forwardedField } from "../../../../core/broker/forward/frames.ts";
import { requests, responseCodes } from "../../../../core/broker/protocol/codes.ts";
import { downText } from "../../../../core/broker/protocol/missing-groups.ts";
import type { Fields, RemotingCommand } from "../../../../core/broker/protocol/remoting.ts";
import { isOutcomeUnknown } from "../../../../core/broker/protocol/remoting-server.ts";
import { RemotingClient } from "../../../clients/queues/remoting-client.ts";
import { promised } from "../../../platform/process/promised.ts";
import type { WireTls } from "../../../platform/wire/wire-tcp.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { isAbandoned, LongPolls, type PollTarget } from "./long-polls.ts";
import type { LongPop } from "./long-pop.ts";
import { LostPops } from "./lost-pops.ts";

/** Selects the group with this name, or any group if no name is given. */
export const routeNamed =
  (name: string | undefined) =>
  (routes: readonly TopicRoute[]): TopicRoute | undefined =>
    routes.find((route) => !name || route.name === name);

/**
 * Whether a response is valid regardless of what an earlier attempt did. Messages taken by a lost pop are
 * redelivered anyway.
 */
const isFinal = (request: number, answer: number): boolean =>
  answer === responseCodes.success || isPoll(request);
const isPoll = (request: number): boolean =>
  request === requests.popMessage || request === requests.pullMessage;

const retryMs = 50;
const reportResponseMsMax = 2_000;
/** Without a cached route there is nothing to fall back on, so a lookup may take nearly all of a client's 3 s. */
const firstLookUpMsMax = 2_800;

/** Finds the leader of a topic's broker group, and follows leader changes. */
export class BrokerRoutes {
  private readonly client: RemotingClient;
  private readonly cache: RouteCache;
  private isClosed = false;
  /** The proxy is draining, so no call may wait for messages again. */
  private arePollsEnded = false;
  private readonly polls = new LongPolls((topic) => this.routes(topic, true));
  private readonly lostPops = new LostPops();

  /** @param tls for servers that use TLS. */
  constructor(services: readonly string[], tls?: WireTls) {
    this.client = new RemotingClient(tls);
    this.cache = new RouteCache(this.client.clock, this.client.links, services);
  }

  /** As `RouteCache.refresh`, unless the cached routes are current. */
  async routes(topic: string, isFresh = false): Promise<readonly TopicRoute[]> {
    this.client.turns.enter();
    const current = isFresh ? undefined : this.cache.current(topic);
    return current ?? (await (this.cache.has(topic) ? this.lookUp(topic) : this.firstLookUp(topic)));
  }

  /** The routes that clients are told of. They would keep waiting at a group that has been down for long. */
  async offered(topic: string): Promise<readonly TopicRoute[]> {
    const routes = await this.routes(topic);
    const recent = routes.filter(({ isLongDown }) => !isLongDown);
    return recent.length > 0 ? recent : routes;
  }

  /** A client that gets no route at startup fails permanently, so this retries. */
  private async firstLookUp(topic: string): Promise<readonly TopicRoute[]> {
    const until = performance.now() + firstLookUpMsMax;
    for (let delayMs = retryMs; ; delayMs *= 2) {
      try {
        return await this.lookUp(
          topic,
          Math.max(retryMs, Math.ceil(until - performance.now())) * millisecond,
        );
      } catch (error) {
        if (!(error instanceof LogError) || this.isClosed || performance.now() + delayMs >= until)
          throw error;
        await pause(delayMs);
        if (this.isClosed) throw error;
      }
    }
  }

  private lookUp(topic: string, timeout?: Micros): Promise<readonly TopicRoute[]> {
    this.client.turns.enter();
    return promised((done) => this.cache.refresh(topic, timeout, done));
  }

  /**
   * Sends a request to the leader of a topic's group, retrying until the timeout while there is no leader.
   * @param choose selects one of the groups that host the topic; called for each attempt.
   * @throws LogError unavailable if the request had no effect, outcome-unknown if it may have taken effect.
   */
  async sendToLeader(
    topic: string,
    choose: (routes: readonly TopicRoute[]) => TopicRoute | undefined,
    request: {
      readonly code: number;
      readonly fields: Fields;
      readonly body?: Uint8Array;
      readonly longPop?: LongPop;
    } & FromCaller,
    { msMax, responseMsMax }: { readonly msMax: number; readonly responseMsMax: number },
  ): Promise<RemotingCommand> {
    let until = performance.now() + msMax;
    let why = `no broker group has the topic ${topic}`;
    /** Why an attempt may have taken effect. A later rejection does not prove that it did not. */
    let uncertain: string | undefined;
    for (let isFresh = false; performance.now() < until && !this.isClosed; isFresh = true) {
      const routes = await this.routes(topic, isFresh);
      const route = choose(routes);
      if (route?.leader !== undefined) {
        const { leader } = route;
        const sentAt = performance.now();
        try {
          // Even without a caller, the request must not get the rights of the proxy's address.
          const { code, body, caller = { [proxyFields.client]: "unknown" } } = request;
          const fields = {
            ...request.fields,
            ...request.longPop?.nextFields(),
            ...caller,
            ...addressedTo(route.name, route.groupId),
          };
          const sent = this.client.send(leader, code, fields, body, responseMsMax);
          request.longPop?.watch(sent, () => this.client.send(leader, requests.withdrawPop, fields));
          const answered = isPoll(code) ? this.polls.wait(sent, { topic, route, fields }) : sent;
          if (request.longPop !== undefined) this.reportIfLost(answered, { topic, route, fields }, request);
          const answer = await answered;
          if (this.arePollsEnded) request.longPop?.withdraw();
          why = answer.remark ?? why;
          const isForwarded = forwardedField in answer.fields;
          if (answer.code === responseCodes.notServing || isForwarded) this.cache.health.failed(leader);
          else this.cache.health.succeeded(leader);
          if (isForwarded) this.cache.expire(topic);
          const isDenied = code === requests.sendMessageV2 && answer.code === responseCodes.forbidden;
          if (isDenied && (await this.isDrained(topic, route))) continue;
          if (isOutcomeUnknown(answer)) uncertain = `${leader} could not confirm it`;
          else if (answer.code !== responseCodes.notServing) {
            if (uncertain === undefined || isFinal(request.code, answer.code)) return answer;
            break;
          }
        } catch (error) {
          if (!(error instanceof LogError)) throw error;
          why = error.message;
          this.cache.health.failed(leader);
          // There may be no time left to retry, and the next call must not wait for the same broker.
          this.cache.expire(topic);
          if (error.retry === "unknown") uncertain = why;
        }
        // The time that a pop has rightly waited for messages is not spent on finding a leader.
        if (request.longPop !== undefined)
          until += Math.max(0, Math.min(performance.now(), request.longPop.until) - sentAt);
      } else if (route?.isDown) why = downText(route.name);
      else if (routes.length > 0) why = "the group currently has no leader";
      await pause(retryMs);
    }
    if (uncertain === undefined) throw new LogError("unavailable", why);
    throw new LogError("outcome-unknown", `the request may or may not have taken effect: ${uncertain}`);
  }

  private reportIfLost(answered: Promise<RemotingCommand>, pop: PollTarget, { caller }: FromCaller): void {
    const {
      topic,
      route,
      fields: { consumerGroup = "", popId = "" },
    } = pop;
    const request = {
      code: requests.withdrawPop,
      fields: { consumerGroup, topic, popId, isLost: "true" },
      caller,
    };
    const report = (): void =>
      this.lostPops.add(route.name, (msMax) =>
        this.sendToLeader(topic, routeNamed(route.name), request, {
          msMax,
          responseMsMax: reportResponseMsMax,
        }),
      );
    answered.then(
      (answer) => (isOutcomeUnknown(answer) || isAbandoned(answer) ? report() : undefined),
      (error: unknown) => (error instanceof LogError && error.retry === "unknown" ? report() : undefined),
    );
  }

  /** Whether a group has lost its write permission since its route was cached, and another can take its messages. */
  private async isDrained(topic: string, { name }: TopicRoute): Promise<boolean> {
    if (!(await this.routes(topic)).some((route) => route.name !== name)) return false;
    // The broker's registration may still be in flight.
    await pause(retryMs);
    const writable = (await this.routes(topic, true)).filter(isWritable);
    return writable.length > 0 && writable.every((route) => route.name !== name);
  }

  /** Ends the waiting pops and pulls as if their time were up. */
  endPolls(): void {
    this.arePollsEnded = true;
    this.polls.endAll();
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.client.close();
  }
}
