import type { Task } from "../../../../core/base/task.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { utf8 } from "../../../../core/base/utf8.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { looseJson } from "../../../../core/broker/protocol/loose-json.ts";
import type { Address } from "../../../../core/io/network.ts";
import { decodeText, type Frame } from "../model/frames.ts";
import { type BrokerClient, noResponse } from "./client.ts";

/** Stands for the 30 s of Apache's clients. */
export const routeCacheTime: Micros = 3 * second;

export interface SendResult {
  /** Counts the producer's sends. */
  readonly sequence: number;
  readonly sentAt: Micros;
  readonly response: Frame;
}

export interface CachedRouteOptions {
  readonly topic: string;
  readonly inFlight: number;
  readonly cacheTime?: Micros;
  /** Before each send. */
  pause(): Micros;
  sent?(to: Address): void;
  completed?(result: SendResult): void;
}

/** A producer that, like Apache's, fetches its route on a timer and keeps it after an error. It does not retry. */
export function produceWithCachedRoute(client: BrokerClient, options: CachedRouteOptions): void {
  const { clients, dice } = client;
  const fields = { b: options.topic, c: "TBW102", d: 1, e: 0 };
  let leader: Address | undefined;
  const { cacheTime = routeCacheTime } = options;
  let count = 0;

  function* refresh(): Task<void> {
    yield* client.pause(dice.below(cacheTime));
    while (!clients.isFinished) {
      leader = yield* client.findLeader();
      yield* client.pause(cacheTime);
    }
  }

  function* send(): Task<void> {
    yield* client.pause(options.pause());
    if (clients.isFinished) return;
    leader ??= yield* client.findLeader();
    const [sequence, sentAt] = [count++, clients.world.now()];
    if (leader !== undefined) options.sent?.(leader);
    const request = { code: requests.sendMessageV2, fields, body: utf8(`${sequence}`), timeout: 3 * second };
    const response = leader === undefined ? noResponse : yield* client.call(leader, request);
    options.completed?.({ sequence, sentAt, response });
    if (response.code !== 0) yield* client.pause(100 * millisecond);
  }

  client.fork(refresh());
  for (let lane = 0; lane < options.inFlight; lane++) client.repeat(2, send);
}

type Route = { readonly [id: number]: Address | undefined };

/**
 * A consumer that, like Apache's, pulls from the id that the last response suggested, in a route that it fetches on a
 * timer. @param pulled is called after each pull.
 */
export function consumeWithCachedRoute(
  client: BrokerClient,
  topic: string,
  pulled: (result: { readonly code: number; readonly knowsAll: boolean }) => void,
): void {
  const { clients, dice } = client;
  let route: Route = {};
  let [id, queueOffset] = [0, "0"];

  function* refresh(): Task<void> {
    while (!clients.isFinished) {
      const request = { code: requests.getRouteOfTopic, fields: { topic } };
      const { code, body } = yield* client.call(dice.pick(client.nameServers), request, false);
      if (code === 0)
        route =
          looseJson<{ brokerDatas: { brokerAddrs: Route }[] }>(decodeText(body)).brokerDatas[0]
            ?.brokerAddrs ?? {};
      yield* client.pause(code === 0 ? routeCacheTime : second);
    }
  }

  function* pull(): Task<void> {
    const address = route[id] ?? route[id + 1] ?? Object.values(route)[0];
    const knowsAll = new Set(Object.values(route)).size === client.brokers.length;
    // This group needs no creation, so it also works without `autoCreateSubscriptionGroup`.
    const fields = { consumerGroup: "TOOLS_CONSUMER", topic, queueId: 0, queueOffset, maxMsgNums: 1_024 };
    const request = {
      code: requests.pullMessage,
      fields: { ...fields, sysFlag: 6, subscription: "*", subVersion: 0, suspendTimeoutMillis: 500 },
      timeout: 3 * second,
    };
    const response = address === undefined ? noResponse : yield* client.call(address, request);
    pulled({ code: response.code, knowsAll });
    const { suggestWhichBrokerId, nextBeginOffset } = response.fields;
    if (nextBeginOffset === undefined) yield* client.pause(routeCacheTime / 10);
    else [id, queueOffset] = [Number(suggestWhichBrokerId), nextBeginOffset];
  }

  client.fork(refresh());
  client.repeat(50, pull);
}
