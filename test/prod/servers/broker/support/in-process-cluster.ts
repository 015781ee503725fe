import { type ChannelCredentials, Client, credentials, Metadata } from "@grpc/grpc-js";
import type { BrokerAcl } from "#core/broker/access/acl";
import { requests } from "#core/broker/protocol/codes";
import { remotingProtocol } from "#core/broker/protocol/remoting";
import type { Listener } from "#core/io/network";
import type { WireNetwork, WireProtocol } from "#core/io/wire";
import { NameServer } from "#core/name-server/name-server";
import { RemotingClient } from "#prod/clients/queues/remoting-client";
import { Turns } from "#prod/platform/process/turn";
import { WireTcp, type WireTls } from "#prod/platform/wire/wire-tcp";
import { loadService } from "#prod/runtime/grpc/service-definition";
import { GrpcProxy } from "#prod/servers/broker/proxy/grpc-proxy";
import { InProcessBroker } from "../../../../core/broker/support/own-broker.ts";
import { bytesOfJson } from "../../../../core/broker/support/remoting-peer.ts";

export const messagingService = loadService("rocketmq", "apache.rocketmq.v2.MessagingService", {
  longs: Number,
  defaults: true,
  oneofs: true,
});

const topicConfig = { readQueueNums: 1, writeQueueNums: 1, perm: 6 };

/**
 * A name server, a broker with the topics `t` and `other`, and a gRPC proxy in this process, on free ports.
 */
export class InProcessCluster {
  readonly broker: InProcessBroker = new InProcessBroker();
  readonly contained: unknown[] = [];
  readonly addresses = { names: "", broker: "", endpoint: "" };
  private readonly ends: (() => unknown)[] = [];
  private readonly tls: WireTls | undefined;
  private readonly access: { readonly broker?: BrokerAcl; readonly proxy?: BrokerAcl };
  proxy: GrpcProxy;
  /** Stops the broker's clock. */
  isPaused = false;
  private client: Client | undefined;
  private readonly tick: number;

  /** @param tick the microseconds that pass for the broker in each millisecond. */
  constructor(tls?: WireTls, access: InProcessCluster["access"] = {}, tick = 200_000) {
    this.tick = tick;
    this.access = access;
    this.tls = tls;
  }

  async start(): Promise<this> {
    const { broker, addresses, tls } = this;
    const names = new NameServer({ clock: { monotonic: () => 0 } });
    addresses.names = await this.listen(remotingProtocol, (connection) => names.accept(connection));
    addresses.broker = await this.listen(remotingProtocol, (connection) => broker.accept(connection));
    // Makes long polls expire quickly.
    const ticks = setInterval(() => this.isPaused || broker.clock.pass(this.tick), 1);
    const endpoint = new GrpcProxy(
      [addresses.names],
      tls,
      (error) => void this.contained.push(error),
      undefined,
      this.access.proxy,
    );
    this.proxy = endpoint;
    this.ends.push(
      () => clearInterval(ticks),
      () => endpoint.stop(),
    );
    const topics = ["t", "other"];
    for (const name of topics) broker.ask(requests.createTopic, { topic: name, ...topicConfig });
    broker.access = this.access.broker;
    if (broker.access !== undefined) broker.restart();
    await this.register(topics);
    addresses.endpoint = `127.0.0.1:${await endpoint.start("127.0.0.1", 0)}`;
    return this;
  }

  /** Tells the name server which topics the broker has. */
  async register(
    topics: readonly string[],
    brokerName = "g",
    brokerAddr = this.addresses.broker,
  ): Promise<void> {
    const registrar = new RemotingClient(this.tls);
    const topicConfigTable = Object.fromEntries(topics.map((name) => [name, topicConfig]));
    // The registration lasts as long as its connection.
    this.ends.push(() => registrar.close());
    await registrar.send(
      this.addresses.names,
      requests.registerBroker,
      { brokerName, brokerAddr, clusterName: "c", brokerId: "0" },
      bytesOfJson({ topicConfigSerializeWrapper: { topicConfigTable } }),
    );
  }

  listen(protocol: WireProtocol, accept: Parameters<WireNetwork["listen"]>[1]): Promise<string> {
    const wires = new WireTcp({
      turns: new Turns(),
      tls: this.tls,
      contained: (error) => void this.contained.push(error),
    });
    return new Promise((resolve, reject) => {
      const listener: Listener = wires.listen(
        { address: "127.0.0.1:0", protocol, connectionsMax: 100 },
        accept,
        (error, at) => (error === undefined ? resolve(at) : reject(error)),
      );
      this.ends.push(() => listener.close());
    });
  }

  /** Later calls use this connection. */
  connect(secured: ChannelCredentials = credentials.createInsecure(), options: object = {}): void {
    const client = new Client(this.addresses.endpoint, secured, {
      "grpc.max_receive_message_length": -1,
      "grpc.enable_http_proxy": 0,
      ...options,
    });
    this.client = client;
    this.ends.push(() => client.close());
  }

  /** Calls a method of any kind with one request. @returns all its responses. */
  async call(method: string, request: object | Buffer, headers: Record<string, string> = {}) {
    const { path: route, requestSerialize, responseDeserialize } = messagingService[method];
    const bytes = Buffer.isBuffer(request) ? request : requestSerialize(request);
    const stream = this.client.makeBidiStreamRequest(
      route,
      (given) => given,
      responseDeserialize,
      Metadata.fromHttp2Headers(headers),
    );
    stream.end(bytes);
    return await stream.toArray();
  }

  async stop(): Promise<void> {
    for (const end of this.ends.reverse()) await end();
  }
}

export const messageOf = (body: string | Uint8Array, systemProperties: object = {}, topic = "t") => ({
  topic: { name: topic },
  userProperties: { colour: "red" },
  systemProperties: { messageId: "id", messageType: 1, bodyEncoding: 1, ...systemProperties },
  body: Buffer.from(body),
});

export const receiveOf = (topic: string, group = "g") => ({
  group: { name: group },
  messageQueue: { topic: { name: topic }, broker: { name: "g" } },
  filterExpression: { type: 1, expression: "*" },
  batchSize: 32,
  invisibleDuration: { seconds: 40_000, nanos: 0 },
  longPollingTimeout: { seconds: 0, nanos: 0 },
  autoRenew: false,
});

const resources = { group: { name: "g" }, topic: { name: "t" } };
export const queue = {
  group: resources.group,
  messageQueue: { topic: resources.topic, id: 0, broker: { name: "g" } },
};
const endpoints = { scheme: 1, addresses: [{ host: "127.0.0.1", port: 8_081 }] };
const time = { seconds: 1, nanos: 0 };
const system = { tag: "a", keys: ["k"], messageGroup: "m", bornTimestamp: time, deliveryTimestamp: time };

/** A valid request of every method. */
export const validCalls: readonly (readonly [method: string, request: object])[] = Object.entries({
  QueryRoute: { topic: { resourceNamespace: "", name: "t" }, endpoints },
  QueryAssignment: { ...resources, endpoints },
  Heartbeat: { group: resources.group, clientType: 1 },
  SendMessage: { messages: [messageOf("text", system)] },
  ReceiveMessage: receiveOf("t"),
  ChangeInvisibleDuration: { ...resources, receiptHandle: "g 0:0:1", invisibleDuration: time },
  AckMessage: { ...resources, entries: [{ messageId: "id", receiptHandle: "g 0:0:1" }] },
  ForwardMessageToDeadLetterQueue: { ...resources, receiptHandle: "g 0:1:1" },
  PullMessage: { ...queue, offset: 0, batchSize: 1 },
  UpdateOffset: { ...queue, offset: 1 },
  GetOffset: queue,
  QueryOffset: { messageQueue: queue.messageQueue, queryOffsetPolicy: 2, timestamp: time },
  Telemetry: { settings: { clientType: 1, publishing: { topics: [resources.topic] } } },
  NotifyClientTermination: { group: resources.group },
  EndTransaction: { topic: resources.topic, messageId: "id", transactionId: "g:1", resolution: 1 },
});
