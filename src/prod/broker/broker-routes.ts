import { setTimeout as pause } from "node:timers/promises";
import { LogError } from "../../core/base/errors.ts";
import { answers, requests } from "../../core/broker/codes.ts";
import type { Fields, RemotingCommand } from "../../core/broker/remoting.ts";
import { isOutcomeUnknown } from "../../core/broker/remoting-server.ts";
import type { WireTls } from "../wire/wire-tcp.ts";
import { RemotingClient } from "./remoting-client.ts";

/** A group of brokers that has a topic. */
export interface TopicRoute {
  readonly name: string;
  /** Undefined between two leaders. */
  readonly leader: string | undefined;
  readonly queues: number;
}

interface RouteAnswer {
  readonly brokerDatas: readonly {
    readonly brokerName: string;
    readonly brokerAddrs: { readonly [id: string]: string };
  }[];
  readonly queueDatas: readonly { readonly brokerName: string; readonly readQueueNums: number }[];
}

/** A group by its name; any without one. */
export const called =
  (name: string | undefined) =>
  (routes: readonly TopicRoute[]): TopicRoute | undefined =>
    routes.find((one) => !name || one.name === name);

/** Whether an answer is true whatever an earlier attempt did. Messages that a lost pop took come again anyway. */
const isFinal = (request: number, answer: number): boolean =>
  answer === answers.success || request === requests.popMessage;

const keptMs = 5_000;
const retryMs = 50;
const connectMs = 1_000;

/** Finds the leader of a topic's group, and finds the next one when it is gone. */
export class BrokerRoutes {
  private readonly client: RemotingClient;
  private readonly services: readonly string[];
  private isClosed = false;
  private readonly kept = new Map<string, { readonly routes: readonly TopicRoute[]; readonly at: number }>();

  /** @param tls for services that speak it. */
  constructor(services: readonly string[], tls?: WireTls) {
    this.client = new RemotingClient(tls);
    this.services = services;
  }

  /**
   * While no name service answers, what was said last counts: the brokers themselves may well go on.
   * @returns nothing for a topic that no broker has. @throws LogError unavailable when nothing is known either.
   */
  async routes(topic: string, isFresh = false): Promise<readonly TopicRoute[]> {
    const kept = this.kept.get(topic);
    if (!isFresh && kept !== undefined && performance.now() - kept.at < keptMs) return kept.routes;
    let fault: unknown;
    for (const service of this.services) {
      try {
        const { code, body, remark } = await this.client.ask(
          service,
          requests.getRouteOfTopic,
          { topic },
          undefined,
          connectMs,
        );
        if (code === answers.noTopic) return [];
        if (code !== answers.success) throw new LogError("unavailable", remark ?? `it answered ${code}`);
        const { brokerDatas, queueDatas } = JSON.parse(new TextDecoder().decode(body)) as RouteAnswer;
        const routes = queueDatas.map(({ brokerName: name, readQueueNums: queues }) => ({
          name,
          queues,
          leader: brokerDatas.find(({ brokerName }) => brokerName === name)?.brokerAddrs["0"],
        }));
        // Message groups are divided among them by their places here.
        routes.sort((a, b) => (a.name < b.name ? -1 : 1));
        this.kept.set(topic, { routes, at: performance.now() });
        return routes;
      } catch (error) {
        fault = error;
      }
    }
    if (kept !== undefined) {
      this.kept.set(topic, { routes: kept.routes, at: performance.now() });
      return kept.routes;
    }
    throw new LogError("unavailable", `no name service answers at ${this.services.join(" and ")}`, {
      cause: fault,
    });
  }

  /**
   * Asks the leader of a topic's group; while there is none, the next one, until the time is over.
   * @param choose one of the groups that have the topic, each time anew.
   * @throws LogError unavailable when nothing has happened, outcome-unknown when the request may have taken effect.
   */
  async askLeader(
    topic: string,
    choose: (routes: readonly TopicRoute[]) => TopicRoute | undefined,
    request: { readonly code: number; readonly fields: Fields; readonly body?: Uint8Array },
    { msMax, answerMsMax }: { readonly msMax: number; readonly answerMsMax: number },
  ): Promise<RemotingCommand> {
    const until = performance.now() + msMax;
    let why = `no group of brokers has the topic ${topic}`;
    /** Why an attempt may have taken effect. No later refusal proves that it has not. */
    let uncertain: string | undefined;
    for (let isFresh = false; performance.now() < until && !this.isClosed; isFresh = true) {
      const routes = await this.routes(topic, isFresh);
      const leader = choose(routes)?.leader;
      if (leader !== undefined) {
        try {
          const { code, fields, body } = request;
          const answer = await this.client.ask(leader, code, fields, body, answerMsMax);
          why = answer.remark ?? why;
          if (isOutcomeUnknown(answer)) uncertain = `${leader} could not confirm it`;
          else if (answer.code !== answers.notServing) {
            if (uncertain === undefined || isFinal(request.code, answer.code)) return answer;
            break;
          }
        } catch (error) {
          if (!(error instanceof LogError)) throw error;
          why = error.message;
          if (error.retry === "unknown") uncertain = why;
        }
      } else if (routes.length > 0) why = "the group has no leader now";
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
