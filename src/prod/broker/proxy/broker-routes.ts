import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../../core/base/errors.ts";
import { type Micros, second } from "../../../core/base/units.ts";
import { proxyFields } from "../../../core/broker/access/signatures.ts";
import { forwardedField } from "../../../core/broker/forward/frames.ts";
import { requests, responseCodes } from "../../../core/broker/protocol/codes.ts";
import type { Fields, RemotingCommand } from "../../../core/broker/protocol/remoting.ts";
import { isOutcomeUnknown } from "../../../core/broker/protocol/remoting-server.ts";
import { ServerHealth } from "../../../core/io/server-health.ts";
import { hostMicros } from "../../base/turn.ts";
import type { WireTls } from "../../wire/wire-tcp.ts";
import type { FromCaller } from "../access/grpc-access.ts";
import { addressedTo } from "../addressees.ts";
import { isWritable, queryRoutes, type TopicRoute } from "../name-servers.ts";
import { RemotingClient } from "../remoting-client.ts";
import { LongPolls } from "./long-polls.ts";
import type { LongPop } from "./long-pop.ts";
import { WriteDenials } from "./write-denials.ts";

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

const cacheTtlMs = 5_000;
const retryMs = 50;
/** Without a cached route there is nothing to fall back on, so a lookup may take nearly all of a client's 3 s. */
const firstLookUpMsMax = 2_800;
/** Once one name server has responded, how long a lookup waits for a better response from the others. */
const stragglerMsMax = 1_000;
/** How long a broker group may be missing from the name servers before its message groups move to others. */
const missingMsMax = 60_000;
/** Name servers stop listing a dead leader long before this time. */
const failureMemory: Micros = 3_600 * second;

interface CachedRoute extends TopicRoute {
  readonly missingSince?: number;
}

/**
 * Message groups are assigned by index into a topic's routes. The list must therefore keep its order, and its
 * length while a broker group or a name server restarts.
 */
function stableRoutes(
  found: readonly TopicRoute[],
  known: readonly CachedRoute[],
  now: number,
): CachedRoute[] {
  const missing = known
    .filter(({ name }) => !found.some((route) => route.name === name))
    .map((route) => ({ missingSince: now, ...route, leader: undefined }))
    .filter(({ missingSince }) => now - missingSince < missingMsMax);
  return [...found, ...missing].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Finds the leader of a topic's broker group, and follows leader changes. */
export class BrokerRoutes {
  private readonly client: RemotingClient;
  private readonly services: readonly string[];
  private isClosed = false;
  /** The proxy is draining, so no call may wait for messages again. */
  arePollsEnded = false;
  private readonly polls = new LongPolls((topic) => this.routes(topic, true));
  private readonly cached = new Map<
    string,
    { readonly routes: readonly CachedRoute[]; readonly at: number }
  >();
  private readonly denials = new WriteDenials();
  /** The brokers that have failed to act as a leader. */
  private readonly health = new ServerHealth<string>({ monotonic: hostMicros }, { memory: failureMemory });

  /** @param tls for servers that use TLS. */
  constructor(services: readonly string[], tls?: WireTls) {
    this.client = new RemotingClient(tls);
    this.services = services;
  }

  /**
   * Falls back on the cached routes while no name server provides any, because the brokers may still be
   * running.
   * @returns an empty list if no broker has the topic.
   * @throws LogError unavailable if no name server provides routes and nothing is cached.
   */
  async routes(topic: string, isFresh = false): Promise<readonly TopicRoute[]> {
    const cached = this.cached.get(topic);
    if (!isFresh && cached !== undefined && performance.now() - cached.at < cacheTtlMs) return cached.routes;
    const found = await (cached ? this.lookUp(topic, cached.routes) : this.firstLookUp(topic)).catch(
      (error: unknown) => {
        // A concurrent lookup may have succeeded in the meantime.
        const known = this.cached.get(topic);
        if (known === undefined) throw error;
        return known.routes;
      },
    );
    if (found.length === 0) {
      this.cached.delete(topic);
      return found;
    }
    const at = performance.now();
    const routes = stableRoutes(this.denials.applyTo(topic, found), this.cached.get(topic)?.routes ?? [], at);
    this.cached.set(topic, { routes, at });
    return routes;
  }

  /** A client that gets no route at startup fails permanently, so this retries. */
  private async firstLookUp(topic: string): Promise<readonly TopicRoute[]> {
    const until = performance.now() + firstLookUpMsMax;
    for (let delayMs = retryMs; ; delayMs *= 2) {
      try {
        return await this.lookUp(topic, [], Math.max(retryMs, Math.ceil(until - performance.now())));
      } catch (error) {
        if (!(error instanceof LogError) || this.isClosed || performance.now() + delayMs >= until)
          throw error;
        await pause(delayMs);
        if (this.isClosed) throw error;
      }
    }
  }

  /**
   * Asks all name servers and merges their responses, because any of them may be unreachable, or cut off from
   * the brokers and out of date. Returns early once every known group has a leader that has not failed.
   */
  private lookUp(
    topic: string,
    known: readonly TopicRoute[],
    responseMsMax?: number,
  ): Promise<readonly TopicRoute[]> {
    const found = new Map<string, TopicRoute>();
    const faults: Error[] = [];
    const failedAt = (route: TopicRoute | undefined): number =>
      route?.leader === undefined ? Infinity : this.health.failedAt(route.leader);
    // A name server of another cluster, at a reused address, may list a group with a known name.
    const namesakes = new Map<string, TopicRoute>();
    const isNamesake = ({ name, groupId }: TopicRoute): boolean =>
      groupId !== undefined &&
      known.some((other) => other.name === name && (other.groupId ?? groupId) !== groupId);
    return new Promise((resolve, reject) => {
      let stragglerTimer: NodeJS.Timeout | undefined;
      const queries = this.services.map(async (service) => {
        let routes: readonly TopicRoute[] = [];
        try {
          routes = await queryRoutes(this.client, service, topic, responseMsMax);
          for (const route of routes)
            if (isNamesake(route)) namesakes.set(route.name, route);
            else if (failedAt(route) <= failedAt(found.get(route.name))) found.set(route.name, route);
          stragglerTimer ??= setTimeout(conclude, stragglerMsMax).unref();
        } catch (error) {
          faults.push(error as Error);
        }
        // This response may come after the lookup has returned.
        const own = routes.filter((route) => !isNamesake(route));
        if (this.denials.record(topic, service, own)) this.expire(topic);
        // The first choice among several groups needs the permissions of all name servers.
        if (known.length === 0 && found.size > 1) return;
        const isGood = ({ name }: TopicRoute): boolean => failedAt(found.get(name)) === -Infinity;
        if (found.size > 0 && [...known, ...found.values()].every(isGood)) resolve([...found.values()]);
      });
      const conclude = (): void => {
        clearTimeout(stragglerTimer);
        // A group has been recreated or recovered if no name server lists the former one any more.
        for (const [name, route] of namesakes) if (!found.has(name)) found.set(name, route);
        if (faults.length < queries.length) return resolve([...found.values()]);
        const why = faults.map(({ message }) => message).join("; ");
        reject(new LogError("unavailable", `no name server provides the routes of ${topic}: ${why}`));
      };
      void Promise.all(queries).then(conclude);
    });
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
            ...request.longPop?.fields,
            ...caller,
            ...addressedTo(route.name, route.groupId),
          };
          const sent = this.client.send(leader, code, fields, body, responseMsMax);
          request.longPop?.watch(sent, () => this.client.send(leader, requests.withdrawPop, fields));
          const answer = await (isPoll(code) ? this.polls.wait(sent, { topic, route, fields }) : sent);
          if (this.arePollsEnded) request.longPop?.withdraw();
          why = answer.remark ?? why;
          const isForwarded = forwardedField in answer.fields;
          if (answer.code === responseCodes.notServing || isForwarded) this.health.failed(leader);
          else this.health.succeeded(leader);
          if (isForwarded) this.expire(topic);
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
          this.health.failed(leader);
          // There may be no time left to retry, and the next call must not wait for the same broker.
          this.expire(topic);
          if (error.retry === "unknown") uncertain = why;
        }
        // The time that a pop has rightly waited for messages is not spent on finding a leader.
        if (request.longPop !== undefined)
          until += Math.max(0, Math.min(performance.now(), request.longPop.until) - sentAt);
      } else if (routes.length > 0) why = "the group currently has no leader";
      await pause(retryMs);
    }
    if (uncertain === undefined) throw new LogError("unavailable", why);
    throw new LogError("outcome-unknown", `the request may or may not have taken effect: ${uncertain}`);
  }

  private expire(topic: string): void {
    const cached = this.cached.get(topic);
    if (cached !== undefined) this.cached.set(topic, { ...cached, at: -Infinity });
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
