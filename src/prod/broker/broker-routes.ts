import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import { requests, responseCodes } from "../../core/broker/codes.ts";
import type { Fields, RemotingCommand } from "../../core/broker/remoting.ts";
import { isOutcomeUnknown } from "../../core/broker/remoting-server.ts";
import type { WireTls } from "../wire/wire-tcp.ts";
import { RemotingClient } from "./remoting-client.ts";

/** A broker group that hosts a topic. */
export interface TopicRoute {
  readonly name: string;
  /** Undefined during an election. */
  readonly leader: string | undefined;
  readonly queues: number;
}

interface RouteResponse {
  readonly brokerDatas: readonly {
    readonly brokerName: string;
    readonly brokerAddrs: { readonly [id: string]: string };
  }[];
  readonly queueDatas: readonly { readonly brokerName: string; readonly readQueueNums: number }[];
}

/** Selects the group with this name, or any group if no name is given. */
export const routeNamed =
  (name: string | undefined) =>
  (routes: readonly TopicRoute[]): TopicRoute | undefined =>
    routes.find((one) => !name || one.name === name);

/**
 * Whether a response is valid regardless of what an earlier attempt did. Messages taken by a lost pop are
 * redelivered anyway.
 */
const isFinal = (request: number, answer: number): boolean =>
  answer === responseCodes.success || request === requests.popMessage;

const cacheTtlMs = 5_000;
const retryMs = 50;
const connectMs = 1_000;

/** Finds the leader of a topic's broker group, and follows leader changes. */
export class BrokerRoutes {
  private readonly client: RemotingClient;
  private readonly services: readonly string[];
  private isClosed = false;
  private readonly cached = new Map<
    string,
    { readonly routes: readonly TopicRoute[]; readonly at: number }
  >();

  /** @param tls for servers that use TLS. */
  constructor(services: readonly string[], tls?: WireTls) {
    this.client = new RemotingClient(tls);
    this.services = services;
  }

  /**
   * Falls back on the cached routes while no name server responds, because the brokers may still be running.
   * @returns an empty list if no broker has the topic.
   * @throws LogError unavailable if no name server responds and nothing is cached.
   */
  async routes(topic: string, isFresh = false): Promise<readonly TopicRoute[]> {
    const cached = this.cached.get(topic);
    if (!isFresh && cached !== undefined && performance.now() - cached.at < cacheTtlMs) return cached.routes;
    let fault: unknown;
    for (const service of this.services) {
      try {
        const { code, body, remark } = await this.client.send(
          service,
          requests.getRouteOfTopic,
          { topic },
          undefined,
          connectMs,
        );
        if (code === responseCodes.noTopic) return [];
        if (code !== responseCodes.success)
          throw new LogError("unavailable", remark ?? `the name server returned code ${code}`);
        const { brokerDatas, queueDatas } = JSON.parse(new TextDecoder().decode(body)) as RouteResponse;
        const routes = queueDatas.map(({ brokerName: name, readQueueNums: queues }) => ({
          name,
          queues,
          leader: brokerDatas.find(({ brokerName }) => brokerName === name)?.brokerAddrs["0"],
        }));
        // Message groups are assigned by index into this list, so its order must be stable.
        routes.sort((a, b) => (a.name < b.name ? -1 : 1));
        this.cached.set(topic, { routes, at: performance.now() });
        return routes;
      } catch (error) {
        fault = error;
      }
    }
    if (cached !== undefined) {
      this.cached.set(topic, { routes: cached.routes, at: performance.now() });
      return cached.routes;
    }
    throw new LogError("unavailable", `no name server responds at ${this.services.join(" or ")}`, {
      cause: fault,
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
    request: { readonly code: number; readonly fields: Fields; readonly body?: Uint8Array },
    { msMax, responseMsMax }: { readonly msMax: number; readonly responseMsMax: number },
  ): Promise<RemotingCommand> {
    const until = performance.now() + msMax;
    let why = `no broker group has the topic ${topic}`;
    /** Why an attempt may have taken effect. A later rejection does not prove that it did not. */
    let uncertain: string | undefined;
    for (let isFresh = false; performance.now() < until && !this.isClosed; isFresh = true) {
      const routes = await this.routes(topic, isFresh);
      const leader = choose(routes)?.leader;
      if (leader !== undefined) {
        try {
          const { code, fields, body } = request;
          const answer = await this.client.send(leader, code, fields, body, responseMsMax);
          why = answer.remark ?? why;
          if (isOutcomeUnknown(answer)) uncertain = `${leader} could not confirm it`;
          else if (answer.code !== responseCodes.notServing) {
            if (uncertain === undefined || isFinal(request.code, answer.code)) return answer;
            break;
          }
        } catch (error) {
          if (!(error instanceof LogError)) throw error;
          why = error.message;
          if (error.retry === "unknown") uncertain = why;
        }
      } else if (routes.length > 0) why = "the group currently has no leader";
      await pause(retryMs);
    }
    if (uncertain === undefined) throw new LogError("unavailable", why);
    throw new LogError("outcome-unknown", `the request may or may not have taken effect: ${uncertain}`);
  }

  close(): Promise<void> {
    this.isClosed = true;
    return this.client.close();
  }
}
