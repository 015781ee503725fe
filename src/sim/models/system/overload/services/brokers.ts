import { groupId } from "../../../../../core/base/brand.ts";
import { LogError } from "../../../../../core/base/errors.ts";
import { type Task, wait } from "../../../../../core/base/task.ts";
import { type Micros, mebibyte, second } from "../../../../../core/base/units.ts";
import { requests, responseCodes } from "../../../../../core/broker/protocol/codes.ts";
import { remotingProtocol } from "../../../../../core/broker/protocol/remoting.ts";
import { BrokerService } from "../../../../../core/broker/service.ts";
import type { Address } from "../../../../../core/io/network.ts";
import type { OutboundWire } from "../../../../../core/io/wire.ts";
import { InProcessNetwork } from "../../../../../core/node/peers/in-process-network.ts";
import { worldDice } from "../../../../engine/dice.ts";
import type { ClientHost } from "../../../../engine/scenario.ts";
import type { Role } from "../../../../engine/service.ts";
import { brokerPort, servicePort } from "../../../broker/machines.ts";
import { type Fields, type Frame, noBytes, readFrame, writeFrame } from "../../../broker/model/frames.ts";
import { coreNode } from "../../../log/core-node.ts";
import { acknowledged, type CreateLoadedService, nodeLimits, type Outcome } from "../loaded-service.ts";
import { type Mark, marksIn } from "../marks.ts";

const group = groupId("broker");
/** That of Apache's producers. */
const sendTimeout: Micros = 3 * second;
const queueNumbers = { readQueueNums: "1", writeQueueNums: "1", perm: "6" };

/** As in Apache's clients, a request that times out leaves its connection open. */
class RemotingClient {
  private readonly host: ClientHost;
  private readonly route: () => Address;
  private readonly waiting = new Map<number, (response: Frame | undefined) => void>();
  private wire: OutboundWire | undefined;
  private requestCount = 0;

  constructor(host: ClientHost, route: () => Address) {
    this.host = host;
    this.route = route;
  }

  /** @param done receives undefined if the connection is lost. */
  send(code: number, fields: Fields, body: Uint8Array, done: (response: Frame | undefined) => void): void {
    const opaque = ++this.requestCount;
    this.waiting.set(opaque, done);
    this.wire ??= this.dial();
    if (!this.wire.send(writeFrame({ code, opaque, flag: 0, fields, body }, false))) this.disconnect();
  }

  /** @throws LogError unavailable, unless the response has one of the expected codes. */
  *call(code: number, fields: Fields, expected: readonly number[] = [responseCodes.success]): Task<Frame> {
    const response = yield* wait<Frame | undefined>((done) =>
      this.send(code, fields, noBytes, (frame) => done(undefined, frame)),
    );
    if (response !== undefined && expected.includes(response.code)) return response;
    this.disconnect();
    throw new LogError("unavailable", `request ${code} got ${response?.code ?? "no response"}`);
  }

  disconnect(): void {
    this.wire?.close();
    this.wire = undefined;
    for (const done of this.waiting.values()) this.host.clock.soon(() => done(undefined));
    this.waiting.clear();
  }

  private dial(): OutboundWire {
    return this.host.wire.connect(this.route(), remotingProtocol, {
      opened: () => undefined,
      frame: (bytes) => {
        const response = readFrame(bytes);
        const opaque = response?.opaque ?? -1;
        const done = this.waiting.get(opaque);
        this.waiting.delete(opaque);
        done?.(response);
      },
      drained: () => undefined,
      closed: () => this.disconnect(),
    });
  }
}

function outcomeOf(response: Frame | undefined): Outcome {
  if (response === undefined) return { kind: "unknown", code: "connection-lost" };
  if (response.code === responseCodes.success) return acknowledged;
  return {
    kind: response.fields["outcome"] === "unknown" ? "unknown" : "refused",
    code: `code ${response.code}`,
  };
}

/** Each client sends to its own topic. */
export const loadedBrokers: CreateLoadedService = (world, { hasFaults }) => {
  const dice = worldDice(world, "routes");
  const addresses = (world.machines["broker"] ?? []).map(({ address }) => servicePort(address, brokerPort));
  const services = new Map<Address, BrokerService>();
  const topics: string[] = [];
  // Producers have no window. If their sends shared the bottleneck, refusing them would save nothing.
  world.world.network.unmetered.add(remotingProtocol.name);
  /** Stands for the name servers, whose routes faults make stale. */
  const route = (): Address =>
    (hasFaults ? undefined : addresses.find((address) => services.get(address)?.broker.isLeaderReady)) ??
    dice.pick(addresses);
  const broker: Role = {
    groups: [group],
    limits: nodeLimits,
    createNode: (spec, ports) => {
      const { clock, wire, events } = ports;
      const address = servicePort(spec.address, brokerPort);
      const service: BrokerService = new BrokerService({
        self: spec.node,
        cluster: "cluster",
        name: group,
        address,
        nameServices: [],
        group: () => node.groups.get(group),
        members: () => node.channels.of(group),
        clock,
        wires: wire,
        events,
        delayMsMax: 3_600_000,
        warn: () => undefined,
        connectionsMax: 1_000,
        about: () => ({}),
      });
      const network = new InProcessNetwork(spec.address, clock, ports.network);
      const node = coreNode(spec, { ...ports, network }, () => service.state, nodeLimits);
      services.set(address, service);
      return {
        start: (done) => node.start((error) => (error === undefined ? service.start(done) : done(error))),
        stop: (done) => {
          service.stop();
          node.stop(done);
        },
      };
    },
  };
  return {
    roles: { broker },
    group,
    timeout: sendTimeout,
    hasDeadlines: true,
    copiesSent: 2,
    bodyBytesMax: 3 * mebibyte,
    *connect(host) {
      const client = new RemotingClient(host, route);
      const topic = host.name;
      yield* client.call(requests.createTopic, { topic, ...queueNumbers });
      topics.push(topic);
      client.disconnect();
      const fields = { b: topic, c: "TBW102", d: "1", e: "0", i: "" };
      return {
        hasSpaceFor: () => true,
        write: (body, _timeout, done) => {
          client.send(requests.sendMessageV2, fields, body, (response) => done(outcomeOf(response)));
          return () => false;
        },
      };
    },
    *readBack(host) {
      const client = new RemotingClient(host, route);
      const marks: Mark[] = [];
      const pull = {
        consumerGroup: "readers",
        queueId: "0",
        sysFlag: "4",
        subscription: "*",
        maxMsgNums: "32",
      };
      const { success, pullNotFound } = responseCodes;
      for (const topic of topics)
        for (let queueOffset = "0", code: number = success; code === success;) {
          const fields = { ...pull, topic, queueOffset };
          const response = yield* client.call(requests.pullMessage, fields, [success, pullNotFound]);
          marks.push(...marksIn(response.body));
          queueOffset = response.fields["nextBeginOffset"] ?? "";
          code = response.code;
        }
      client.disconnect();
      return marks;
    },
  };
};
