import { joinPieces } from "../../../../core/base/bytes.ts";
import { millisecond } from "../../../../core/base/units.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import type { Clock } from "../../../../core/io/clock.ts";
import type { AcceptedEvents, Permission, WireConnection } from "../../../../core/io/wire.ts";
import { aboutGroup, objectsOfRequest, requestName } from "../describe.ts";
import { codes } from "../model/codes.ts";
import { type Frame, oneWayFlag, readFrame, responseFlag, senderOf } from "../model/frames.ts";
import { type Expected, forbidden, mismatch } from "../model/responses.ts";
import { AddresseeModel } from "./addressees.ts";
import type { Fail } from "./violations.ts";

/** What the model expects of a request that is not answered at once. */
export interface Pending {
  /**
   * @param isLate the connection was blocked meanwhile, so the response may reflect an earlier state.
   * @returns what is wrong with the response.
   */
  check(response: Frame, isLate: boolean): string | undefined;
  /** Whether the request has a reason to wait, such as an append in flight. Called once per tick. */
  mayWait(): boolean;
  /** The connection closed before the response was sent. */
  abandoned?(): void;
}

export type Expectation = Expected | Pending;

/**
 * Checks a request that a server sends to a client.
 * @returns a function that receives the client's response before the server does, or `undefined` as its
 * argument if the connection closes first.
 */
export type RequestObserver = (
  link: MonitoredLink,
  request: Frame,
) => ((response: Frame | undefined) => void) | undefined;

/** The model of a server, as its connections see it. */
export interface ServerModel {
  readonly checker: "broker-response" | "name-server-response";
  readonly fail: Fail;
  readonly clock: Clock;
  /** Called for a valid request, before the server sees it. */
  expect(link: MonitoredLink, request: Frame): Expectation;
  /** Whether the server may refuse an invalid request with this code before it validates the request. */
  refusesAll(code: number): boolean;
  /** Whether it may do so with a send, because its disk is full. */
  refusesSends?(): boolean;
  /** By request code. The server must not send any other request. */
  readonly requestsToClients: ReadonlyMap<number, RequestObserver>;
  /** Called before the server learns that the connection has closed. */
  closed(link: MonitoredLink): void;
  /** Called after the server has handled a request or a close. */
  handled(about: readonly string[]): void;
  /** Called for each response, after the server has sent it. */
  responded?(request: Frame, response: Frame, link: MonitoredLink): void;
  /** Whether it will hold or forward the request. */
  diverts?(link: MonitoredLink, request: Frame): boolean;
  /** Whether the send buffer should be full for the next response. */
  isBufferFull(): boolean;
}

interface Exchange {
  readonly request: Frame;
  readonly expectation: Expectation;
  isLate: boolean;
  idleTicks: number;
}

/** Longer than the slowest polling interval of a request. */
const idleTicksMax = 5;
const fullBufferTime = 20 * millisecond;
const adminRequests: readonly number[] = [
  requests.createTopic,
  requests.createTopics,
  requests.deleteTopicInBroker,
  requests.createConsumerGroup,
  requests.createConsumerGroups,
  requests.deleteConsumerGroup,
  requests.resetOffset,
  requests.cloneOffsets,
  requests.getConsumerRunningInfo,
  requests.consumeDirectly,
  requests.deleteTopicInNameService,
  requests.wipeWritePermission,
  requests.addWritePermission,
];
const producerRequests: readonly number[] = [
  requests.sendMessage,
  requests.sendMessageV2,
  requests.sendBatch,
  requests.sendKeyedBatch,
  requests.endTransaction,
  requests.pollTransactionChecks,
  requests.sendReply,
  requests.sendReplyV2,
];

const consumerRequests: readonly number[] = [
  requests.heartBeat,
  requests.lockQueues,
  requests.unlockQueues,
  requests.updateConsumerOffset,
  requests.startGroup,
  requests.popMessage,
  requests.withdrawPop,
  requests.ackMessage,
  requests.ackMessages,
  requests.changeInvisibleTime,
  requests.listParkedLeases,
  requests.sendMessageBack,
  requests.replayDeadLetter,
  requests.resolveDeadLetter,
];

/** Whether a pull commits an offset, or reads as a group that is not a tool's. */
function isConsumersPull({ code, fields: { consumerGroup = "", sysFlag } }: Frame): boolean {
  if (code !== requests.pullMessage && code !== requests.litePullMessage) return false;
  return Number(sysFlag) % 2 === 1 || !/^$|^TOOLS_CONSUMER$|^CID_RMQ_SYS_/.test(consumerGroup);
}

function permissionFor(request: Frame): Permission {
  const { code } = request;
  if (code === requests.registerBroker || code === requests.unregisterBroker) return "node";
  if (adminRequests.includes(code)) return "admin";
  const writes =
    producerRequests.includes(code) || consumerRequests.includes(code) || isConsumersPull(request);
  return writes ? "append" : "read";
}

const permits = (role: string, needs: Permission): boolean =>
  role === "admin" || role === needs || (role === "append" && needs === "read");

/**
 * Sits between a server and one of its connections, and compares each response with the model's. Two header
 * fields are meant for it: `role` stands for the client's certificate, and `invalid` is the code with which
 * a deliberately invalid request must be refused.
 */
export class MonitoredLink {
  readonly host: string;
  readonly port: number;
  /** It carries one request that was held or forwarded, instead of a client's connection. */
  readonly isForwarded: boolean;
  sender: ReturnType<typeof senderOf> = senderOf(false);
  readonly addressee: AddresseeModel = new AddresseeModel();
  private readonly model: ServerModel;
  private readonly wire: WireConnection;
  private readonly server: AcceptedEvents;
  private readonly exchanges = new Map<number, Exchange>();
  /** The server's requests that the client has not responded to. */
  private readonly calls = new Map<number, (response: Frame | undefined) => void>();
  private role = "admin";
  isBlocked = false;
  private isOpen = true;

  constructor(
    model: ServerModel,
    wire: WireConnection,
    accept: (connection: WireConnection) => AcceptedEvents,
    isForwarded = false,
  ) {
    this.isForwarded = isForwarded;
    this.model = model;
    this.wire = wire;
    this.host = wire.remote.host;
    this.port = wire.remote.port;
    this.server = accept({
      remote: wire.remote,
      get queuedBytes() {
        return wire.queuedBytes;
      },
      send: (first, rest) => this.send(wire, first, rest),
      close: () => (this.isOpen ? this.close(() => wire.close()) : wire.close()),
      pause: () => wire.pause(),
      resume: () => wire.resume(),
      report: (error) => wire.report(error),
      refusal: (needs) => (permits(this.role, needs) ? undefined : `the role ${this.role} lacks ${needs}`),
    });
  }

  get events(): AcceptedEvents {
    return {
      frame: (bytes) => this.receive(bytes),
      drained: () => this.drained(),
      ended: () => this.close(() => this.server.ended()),
      closed: (reason) => this.close(() => this.server.closed(reason)),
    };
  }

  get hasPendingRequests(): boolean {
    return this.exchanges.size > 0;
  }

  /** Closes the connection as if the network had reset it. */
  reset(): void {
    if (!this.isOpen) return;
    this.close(() => {
      this.wire.close();
      this.server.closed("reset");
    });
  }

  tick(): void {
    for (const exchange of this.exchanges.values()) {
      const { expectation, request } = exchange;
      const mayWait = ("check" in expectation && expectation.mayWait()) || this.isBlocked;
      exchange.idleTicks = mayWait ? 0 : exchange.idleTicks + 1;
      if (exchange.idleTicks > idleTicksMax)
        this.model.fail(
          "broker-progress",
          objectsOfRequest(request),
          `${requestName(request.code)} gets no response, although it has nothing to wait for`,
        );
    }
  }

  private drained(): void {
    this.isBlocked = false;
    if (this.isOpen) this.server.drained();
  }

  private close(notify: () => void): void {
    this.isOpen = false;
    for (const { expectation } of this.exchanges.values())
      if ("check" in expectation) expectation.abandoned?.();
    this.exchanges.clear();
    this.model.closed(this);
    for (const responded of this.calls.values()) responded(undefined);
    this.calls.clear();
    notify();
    this.model.handled([aboutGroup]);
  }

  private receive(bytes: Uint8Array): void {
    const request = readFrame(bytes);
    if (request === undefined) return this.close(() => this.server.frame(bytes));
    if ((request.flag & responseFlag) !== 0) {
      this.calls.get(request.opaque)?.(request);
      this.calls.delete(request.opaque);
      this.server.frame(bytes);
      return this.model.handled([aboutGroup]);
    }
    if (request.code === requests.heartBeat) this.sender = senderOf(bytes[0] === 1);
    if (this.isBlocked && [...this.exchanges.values()].some(({ isLate }) => isLate))
      this.model.fail(
        this.model.checker,
        [aboutGroup],
        "a request is read while responses wait for buffer space",
      );
    this.role = request.fields["role"] ?? "admin";
    const expectation = this.expectationOf(request);
    if ((request.flag & oneWayFlag) === 0)
      this.exchanges.set(request.opaque, { request, expectation, isLate: false, idleTicks: 0 });
    this.server.frame(bytes);
    this.model.handled(objectsOfRequest(request));
  }

  private expectationOf(request: Frame): Expectation {
    const { invalid } = request.fields;
    if (invalid === undefined)
      return permits(this.role, permissionFor(request)) ? this.model.expect(this, request) : forbidden;
    // The leader's monitor checks the response, unless this broker refuses the request or cannot reach the leader.
    if (this.model.diverts?.(this, request) === true)
      return {
        check: ({ code }) =>
          [codes.systemError, codes.notServing, Number(invalid)].includes(code)
            ? undefined
            : `the code is ${code}`,
        mayWait: () => true,
      };
    const isRefusedAnyway =
      this.model.refusesAll(request.code) ||
      (producerRequests.includes(request.code) && this.model.refusesSends?.() === true);
    return {
      check: (response) =>
        isRefusedAnyway && response.code === codes.notServing
          ? undefined
          : mismatch(response, { code: Number(invalid) }),
      mayWait: () => false,
    };
  }

  private send(wire: WireConnection, first: Uint8Array, rest?: readonly Uint8Array[]): boolean {
    const { model } = this;
    const frame = readFrame(joinPieces(first, rest));
    if (frame !== undefined && (frame.flag & responseFlag) === 0) {
      const observer = model.requestsToClients.get(frame.code);
      if (observer === undefined)
        model.fail(model.checker, [aboutGroup], `the server sends ${requestName(frame.code)} to a client`);
      const responded = observer?.(this, frame);
      const isSent = wire.send(first, rest);
      if (!isSent) responded?.(undefined);
      else if (responded !== undefined) this.calls.set(frame.opaque, responded);
      return isSent;
    }
    const exchange = this.exchanges.get(frame?.opaque ?? -1);
    if (frame === undefined || exchange === undefined) {
      model.fail(model.checker, [aboutGroup], `the response ${frame?.opaque} belongs to no pending request`);
      return true;
    }
    // The broker that held the request passes the response on synchronously.
    if (this.isForwarded) model.responded?.(exchange.request, frame, this);
    const isFull = !this.isForwarded && model.isBufferFull();
    if (isFull) model.clock.at(model.clock.monotonic() + fullBufferTime, () => this.drained());
    if (isFull || !wire.send(first, rest)) {
      this.isBlocked = true;
      for (const one of this.exchanges.values()) one.isLate = true;
      return false;
    }
    this.exchanges.delete(frame.opaque);
    const { request, expectation, isLate } = exchange;
    if (!this.isForwarded) model.responded?.(request, frame, this);
    const problem = "check" in expectation ? expectation.check(frame, isLate) : mismatch(frame, expectation);
    if (problem !== undefined)
      model.fail(
        model.checker,
        objectsOfRequest(request),
        `in the response to ${requestName(request.code)}, ${problem}`,
      );
    return true;
  }
}
