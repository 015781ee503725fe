import type { IncomingHttpHeaders } from "node:http2";
import { Server, type UntypedServiceImplementation } from "@grpc/grpc-js";
import type { BrokerAcl } from "../../../../core/broker/access/acl.ts";
import { renewalTimes } from "../../../../core/broker/client/renewals.ts";
import { defaultMessaging } from "../../../../core/broker/messaging-settings.ts";
import { isGroupName, permissions } from "../../../../core/broker/protocol/codes.ts";
import type { TaskHealth } from "../../../../core/io/task-health.ts";
import type { Permission } from "../../../../core/io/wire.ts";
import { promisedTask } from "../../../platform/process/promised.ts";
import { clientRefusal } from "../../../platform/tls/access-control.ts";
import type { ServerTls } from "../../../platform/tls/tls-files.ts";
import { type Contained, logContained } from "../../../platform/wire/contained-log.ts";
import { hostsOf } from "../../../runtime/grpc/grpc-acceptor.ts";
import { GrpcListener } from "../../../runtime/grpc/grpc-listener.ts";
import { serverOptions } from "../../../runtime/grpc/grpc-options.ts";
import { loadService } from "../../../runtime/grpc/service-definition.ts";
import { addReportService } from "../../../runtime/status/report-service.ts";
import { callerFields, type FromCaller } from "../access/grpc-access.ts";
import { BrokerRoutes } from "./broker-routes.ts";
import { clientOf, GrpcCalls, type Handler } from "./grpc-calls.ts";
import { GrpcMessages } from "./grpc-messages.ts";
import { GrpcPulls } from "./grpc-pulls.ts";
import {
  ackRequest,
  anyRequest,
  endRequest,
  offsetQuery,
  offsetRequest,
  pullRequest,
  receiveRequest,
  routeRequest,
  sendRequest,
  settleRequest,
} from "./grpc-requests.ts";
import { GrpcSends } from "./grpc-sends.ts";
import { GrpcSettings, type Settings } from "./grpc-settings.ts";
import { codes, leaderTimeouts, type Named, ok, refusal } from "./grpc-status.ts";
import { GrpcTransactions } from "./grpc-transactions.ts";
import { messageTypes } from "./message-format.ts";

interface Endpoints {
  readonly scheme: number;
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
}

interface TelemetryCommand {
  readonly settings?: Settings | null;
}

/** Java clients start slowly, and fail permanently if they are disconnected during startup. */
const options = { ...serverOptions, "grpc.keepalive_time_ms": 30_000, "grpc.keepalive_timeout_ms": 20_000 };
const deadlineSecondsMax = 1_000_000;
/** The API's `Permission` for a topic's `perm`. */
const permissionOf = (perm: number): number =>
  1 + ((perm & permissions.read) === 0 ? 0 : 1) + ((perm & permissions.write) === 0 ? 0 : 2);
/** The calls of a FIFO consumer return one message each, so it gets several assignments. */
const orderedQueueIds = [-1, 0, 1, 2, 3, 4, 5, 6];
const acceptMessageTypes = Object.values(messageTypes);

/** The proxy for RocketMQ's gRPC clients. It stores no data, and survives broker failures. */
export class GrpcProxy {
  readonly calls: GrpcCalls;
  private readonly server = new Server(options);
  private readonly routes: BrokerRoutes;
  private readonly messages: GrpcMessages;
  private readonly sends: GrpcSends;
  private readonly transactions: GrpcTransactions;
  private readonly tls: ServerTls | undefined;
  private readonly listener: GrpcListener;
  /** By client, for as long as its latest telemetry call is open. */
  private readonly settings = new Map<string, GrpcSettings>();
  private renewalTimer: NodeJS.Timeout | undefined;

  /** @param tls used both for its clients and for its connections to brokers and name servers. */
  constructor(
    nameServers: readonly string[],
    tls?: ServerTls,
    contained: Contained = logContained(),
    isStarved?: () => boolean,
    access?: BrokerAcl,
    tasks?: TaskHealth,
    bodyBytesMax: number = defaultMessaging.bodyBytesMax,
  ) {
    const policy = { minVersion: "TLSv1.2", certificate: tls?.clientAuth ? "require" : "ignore" } as const;
    this.listener = new GrpcListener(this.server, {
      tls: tls && { material: tls.material, policy },
      // The Java client uses TLS by default, and accepts any certificate.
      isPermissive: true,
      isStarved,
    });
    this.calls = new GrpcCalls((peer, needs) => this.refusal(peer, needs), contained, access);
    this.tls = tls;
    this.routes = new BrokerRoutes(nameServers, tls);
    this.messages = new GrpcMessages(this.routes, tasks);
    this.transactions = new GrpcTransactions(this.routes, contained, tasks);
    this.sends = new GrpcSends(this.routes, this.transactions, bodyBytesMax);
  }

  /** @returns the port in use. @throws LogError unavailable when the port is taken. */
  async start(host: string, port: number): Promise<number> {
    const options = { longs: Number, defaults: true, oneofs: true };
    const service = loadService("rocketmq", "apache.rocketmq.v2.MessagingService", options);
    this.server.addService(service, this.handlers() as UntypedServiceImplementation);
    for (const host of hostsOf(this.server))
      host.prependListener("stream", (_, headers) => dropDistantDeadline(headers));
    const bound = await this.listener.listen(host, port);
    this.renewalTimer = setInterval(
      () => this.messages.renewals.renewDue(performance.now()),
      renewalTimes.checkMs,
    );
    return bound;
  }

  /** Serves the report for `quorumlog status`. Call it before `start`. */
  serveReport(report: () => string): void {
    addReportService(this.server, report, (peer) => this.refusal(peer, "read"));
  }

  get connections(): number {
    return this.listener.connections;
  }

  /** A method that is not listed here is not served. `read` changes no consumer group. */
  private handlers(): { readonly [method: string]: Handler } {
    const { messages, sends, transactions, calls } = this;
    const { renewals } = messages;
    const pulls = new GrpcPulls(this.routes);
    const read = (shape = anyRequest) => ({ needs: "read", shape }) as const;
    const append = (shape = anyRequest) => ({ needs: "append", shape }) as const;
    return {
      QueryRoute: calls.unary(read(routeRequest), this.route.bind(this)),
      QueryAssignment: calls.unary(read(routeRequest), this.assignment.bind(this)),
      SendMessage: calls.unary(append(sendRequest), sends.send.bind(sends)),
      EndTransaction: calls.unary(append(endRequest), transactions.end.bind(transactions)),
      ReceiveMessage: calls.streaming(append(receiveRequest), messages.receive.bind(messages)),
      AckMessage: calls.unary(append(ackRequest), messages.acknowledge.bind(messages)),
      ChangeInvisibleDuration: calls.unary(append(settleRequest), messages.extend.bind(messages)),
      ForwardMessageToDeadLetterQueue: calls.unary(
        append(settleRequest),
        messages.sendToDeadLetter.bind(messages),
      ),
      PullMessage: calls.streaming(append(pullRequest), pulls.pull.bind(pulls)),
      UpdateOffset: calls.unary(append(offsetRequest), pulls.updateOffset.bind(pulls)),
      GetOffset: calls.unary(read(offsetRequest), pulls.getOffset.bind(pulls)),
      QueryOffset: calls.unary(read(offsetQuery), pulls.queryOffset.bind(pulls)),
      Heartbeat: calls.unary(read(), async () => ({ status: ok })),
      NotifyClientTermination: calls.unary(append(), async (_, client) => {
        renewals.terminated(client);
        return { status: ok };
      }),
      Telemetry: calls.duplex<TelemetryCommand>("append", (call) => {
        const client = clientOf(call);
        renewals.connected(client);
        call.once("close", () => renewals.disconnected(client, performance.now()));
        const session = calls.sessionOf(call);
        call.once("close", () => transactions.closed(session));
        const own = new GrpcSettings(this.routes, callerFields(call.metadata, call.getPeer()));
        this.settings.set(client, own);
        call.once("close", () => this.settings.get(client) === own && this.settings.delete(client));
        return async ({ settings }) => {
          if (settings?.publishing) transactions.announced(session, settings.publishing.topics);
          return settings
            ? { status: ok, settings: await own.complete(settings, sends.bodyBytesMax) }
            : undefined;
        };
      }),
    };
  }

  private refusal(peer: string, needs: Permission): string | undefined {
    const presented = this.listener.presentedBy(peer);
    if (presented === undefined) return undefined;
    return presented.fault ?? clientRefusal(presented.identity, this.tls?.clientAuth === true, needs);
  }

  /** Routes every client back to this proxy, at the address that the client used. */
  private async route({ topic, endpoints }: { topic: Named; endpoints: Endpoints }): Promise<object> {
    const routes = await this.routes.offered(topic.name);
    if (routes.length === 0)
      return { status: refusal(codes.noTopic, `no broker has the topic ${topic.name}`), messageQueues: [] };
    const messageQueues = routes.flatMap(({ name, queues, perm }) =>
      Array.from({ length: queues }, (_, id) => ({
        topic,
        id,
        permission: permissionOf(perm),
        broker: { name, id: 0, endpoints },
        acceptMessageTypes,
      })),
    );
    return { status: ok, messageQueues };
  }

  /** Push consumers ask for this every few seconds, even while they are too busy to receive. */
  private async assignment(
    {
      topic,
      group,
      endpoints,
      caller,
    }: { topic: Named; group: Named | null; endpoints: Endpoints } & FromCaller,
    client: string,
  ): Promise<object> {
    const routes = await this.routes.offered(topic.name);
    if (group !== null && isGroupName(group.name))
      for (const { name } of routes) void this.messages.adopt({ topic, group, caller }, client, name);
    // A consumer keeps one receive call open for each assignment. Each is served from all queues, whatever its id.
    const ids = this.settings.get(client)?.isOrdered === true ? orderedQueueIds : [-1];
    const assignments = routes.flatMap(({ name, perm }) =>
      ids.map((id) => ({
        messageQueue: { topic, id, permission: permissionOf(perm), broker: { name, id: 0, endpoints } },
      })),
    );
    return { status: ok, assignments };
  }

  /** Keeps the messages that push consumers are processing invisible after this proxy has stopped. */
  handOver(): Promise<void> {
    return promisedTask(this.messages.renewals.park(() => performance.now()));
  }

  get isBusy(): boolean {
    return this.calls.inFlight > 0 || this.messages.renewals.isBusy;
  }

  /** Asks the clients to make their next calls elsewhere, and ends their long polls. */
  stopAccepting(): void {
    this.listener.close(leaderTimeouts.msMax);
    this.routes.endPolls();
  }

  async stop(): Promise<void> {
    clearInterval(this.renewalTimer);
    this.transactions.stop();
    this.listener.close();
    this.server.forceShutdown();
    // Long-polling clients would otherwise keep their connections, and this process, alive.
    this.listener.disconnectAll();
    await this.routes.close();
  }
}

/**
 * Java clients give the telemetry call a deadline of 292 years. grpc-js stores milliseconds in 32 bits, and
 * would cancel the call immediately.
 */
function dropDistantDeadline(headers: IncomingHttpHeaders): void {
  const [, count, unit = ""] = /^(\d{1,8})([HMS])$/.exec(String(headers["grpc-timeout"])) ?? [];
  const seconds = { H: 3_600, M: 60, S: 1 }[unit] ?? 0;
  if (Number(count) * seconds > deadlineSecondsMax) delete headers["grpc-timeout"];
}
