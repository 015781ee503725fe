import type { GroupId } from "../../../../core/base/brand.ts";
import { type Micros, millisecond, second } from "../../../../core/base/units.ts";
import { Client } from "../../../../core/client/client.ts";
import { clientConfig } from "../../../../core/client/client-config.ts";
import type { ClientRequest, ClientResponse } from "../../../../core/commitlog/protocol.ts";
import type { Network } from "../../../../core/io/network.ts";
import type { ClientHost, MachineAddress } from "../../../engine/scenario.ts";
import type { ServiceWorld } from "../../../engine/service.ts";
import { decodePayload, encodePayload, payloadKeyOf, payloadName } from "../workload/payload.ts";
import { observedNetwork } from "./observed-network.ts";

const roundEvery: Micros = second;
const appendsPerRound = 4;
/** Shorter than a round trip, so that several requests are in flight. */
const gap: Micros = 100;
/** Longer than a retry takes, so that the client retries one request before the next is answered. */
const responseGap: Micros = 20 * millisecond;

/**
 * Pipelines appends without a session, which nodes cannot deduplicate.
 *
 * - `append-once`: the client resends an entry only after a node has rejected its previous request.
 * @returns a function that stops it.
 */
export function appendWithoutSession(
  world: ServiceWorld,
  group: GroupId,
  peers: readonly MachineAddress[],
): () => void {
  const host = world.client();
  const { clock, random, name } = host;
  const retries = { retryDelayMin: millisecond, retryDelayMax: 100 * millisecond };
  const network = checkingResends(world, pacingResponses(host));
  // One entry per request, or the appends that queue up during an election would share one.
  const config = clientConfig({ group, peers, name, sessions: false, appendEntriesMax: 1, ...retries });
  const client = new Client(config, { clock, network, random });
  let isStopped = false;
  const append = (count: number): void => {
    if (isStopped) return;
    client.append([encodePayload(payloadKeyOf(host.client, count), 0)], { timeout: second }, () => undefined);
    const endsRound = count % appendsPerRound === appendsPerRound - 1;
    world.at(world.now() + (endsRound ? roundEvery : gap), () => append(count + 1));
  };
  append(0);
  return () => {
    isStopped = true;
  };
}

/** A slow link, which delivers the events of a connection in order, with a pause after each frame. */
function pacingResponses({ clock, network }: ClientHost): Network {
  return {
    listen: (address, accept, done) => network.listen(address, accept, done),
    connect: (address, service, events) => {
      const queue: (() => void)[] = [];
      let isPausing = false;
      let isClosed = false;
      const deliver = (): void => {
        const event = isClosed ? undefined : queue.shift();
        isPausing = event !== undefined;
        if (event === undefined) return;
        clock.at(clock.monotonic() + responseGap, deliver);
        event();
      };
      const enqueue = (event: () => void): void => {
        queue.push(event);
        if (!isPausing) deliver();
      };
      const connection = network.connect(address, service, {
        opened: () => events.opened(),
        frame: (frame) => enqueue(() => events.frame(frame)),
        drained: () => events.drained(),
        closed: (reason) => enqueue(() => events.closed(reason)),
      });
      return {
        send: (frame, rest) => connection.send(frame, rest),
        queuedBytes: () => connection.queuedBytes(),
        close: () => {
          isClosed = true;
          connection.close();
        },
      };
    },
  };
}

function checkingResends(world: ServiceWorld, network: Network): Network {
  /** By payload: the request that may have appended it. Request ids are unique within a client. */
  const requests = new Map<number, number>();
  const sent = (request: ClientRequest): void => {
    if (request.type !== "append") return;
    for (const key of request.bodies.map(decodePayload)) {
      const earlier = requests.get(key);
      requests.set(key, request.requestId);
      if (earlier === undefined) continue;
      world.fail({
        checker: "append-once",
        kind: "safety",
        message: `a client without a session resends ${payloadName(key)}, which may already be in the log`,
        explanation: `Expected a rejection of request ${earlier} before request ${request.requestId}, but the client has received none.`,
      });
    }
  };
  const received = (response: ClientResponse): void => {
    if (response.type !== "fault" || response.retry === "unknown") return;
    for (const [key, requestId] of requests) if (requestId === response.requestId) requests.delete(key);
  };
  return observedNetwork(network, { sent, received });
}
