import { concatBytes } from "../../../../core/base/bytes.ts";
import { second } from "../../../../core/base/units.ts";
import { decodeRequest, decodeResponse } from "../../../../core/broker/forward/frames.ts";
import { requests } from "../../../../core/broker/protocol/codes.ts";
import { decodeCommand } from "../../../../core/broker/protocol/remoting.ts";
import type { MemberNetwork } from "../../../../core/io/member-network.ts";
import { objectsOfRequest } from "../describe.ts";
import { difference } from "../model/difference.ts";
import { type Frame, noBytes, oneWayFlag, readFrame } from "../model/frames.ts";
import { mismatch, notServing, outcomeUnknown } from "../model/responses.ts";
import type { MonitorContext } from "./context.ts";
import type { MonitoredLink, Pending } from "./link.ts";

const producerRequests: readonly number[] = [
  requests.sendMessage,
  requests.sendMessageV2,
  requests.sendBatch,
  requests.sendKeyedBatch,
  requests.endTransaction,
  requests.deleteTopicInBroker,
];
const consumerRequests: readonly number[] = [
  requests.updateConsumerOffset,
  requests.queryConsumerOffset,
  requests.sendMessageBack,
  requests.lockQueues,
  requests.unlockQueues,
];

export const isForwardable = (code: number): boolean =>
  producerRequests.includes(code) || consumerRequests.includes(code);

interface Diverted {
  readonly request: Frame;
  readonly receivedOn: MonitoredLink;
  readonly receivedBy: MonitorContext;
  state: "waiting" | "executed" | "refused";
  /** The leader that it was last sent to, unless that leader has returned it. */
  sentTo?: string | undefined;
  /** Whether it was sent to a leader that has not responded. */
  isInFlight?: boolean;
  executedBy?: MonitorContext;
  response?: Frame;
}

type Client = Pick<MonitoredLink, "host" | "port">;

const clientAddress = ({ host, port }: Client): string => `${host}:${port}`;
const requestKey = (link: Client, { opaque }: Frame): string => `${clientAddress(link)}#${opaque}`;
const notReturned = (leader: string): string =>
  `expected no second attempt, because it was sent to ${leader}, which has not returned it`;

/** Follows each request that a broker holds or forwards to the broker that executes it, and its response back. */
export class ForwardingModel {
  /** Observes each held or forwarded request when it is executed. */
  onExecuted: ((request: Frame) => void) | undefined;
  private readonly diverted = new Map<string, Diverted>();
  /** For each client connection, its latest request that was executed. Connections to two brokers may share a port. */
  private readonly latest = new WeakMap<MonitoredLink, { readonly opaque: number; readonly term: number }>();
  /** For each client connection, the diverted requests whose response has not been sent. */
  private readonly unanswered = new WeakMap<MonitoredLink, Set<Diverted>>();

  divert(context: MonitorContext, link: MonitoredLink, request: Frame): Pending {
    const diverted: Diverted = { request, receivedOn: link, receivedBy: context, state: "waiting" };
    this.diverted.set(requestKey(link, request), diverted);
    const unanswered = this.unanswered.get(link) ?? new Set();
    if ((request.flag & oneWayFlag) === 0) this.unanswered.set(link, unanswered.add(diverted));
    // The time in the queue, and the silence after which a link is closed.
    let ticksLeft = context.ticksFor(14 * second);
    return {
      mayWait: () => (diverted.state === "executed" && diverted.response === undefined) || ticksLeft-- > 0,
      check: (received) => {
        unanswered.delete(diverted);
        const { quorumlogForwarded: _, ...fields } = received.fields;
        const response = { ...received, fields };
        if (mismatch(response, outcomeUnknown) === undefined) return undefined;
        if (diverted.isInFlight)
          return `the code is ${response.code}, expected an unknown outcome, because ${diverted.sentTo} has not responded`;
        if (diverted.response !== undefined)
          return (
            mismatch({ ...response, body: noBytes }, diverted.response) ??
            difference("body", response.body, diverted.response.body)
          );
        if (diverted.state === "executed") return "the result is reported before the leader has one";
        diverted.state = "refused";
        return mismatch(response, notServing);
      },
    };
  }

  /**
   * Observes a broker's links to its leaders. A request that was sent on one may have been executed, so the broker may
   * dispatch it again only after the leader has returned it. This holds whether or not the first attempt took effect.
   */
  watchLinks(members: MemberNetwork): MemberNetwork {
    return {
      listen: (accept) => members.listen(accept),
      connect: (leader, events) => {
        const inFlight = new Map<number, Diverted | undefined>();
        const connection = members.connect(leader, {
          opened: () => events.opened(),
          drained: () => events.drained(),
          closed: (reason) => events.closed(reason),
          frame: (bytes) => {
            const { id, frame } = decodeResponse(bytes);
            const diverted = inFlight.get(id);
            inFlight.delete(id);
            if (diverted !== undefined) {
              diverted.isInFlight = false;
              if (frame.length === 0) diverted.sentTo = undefined;
            }
            events.frame(bytes);
          },
        });
        return {
          queuedBytes: () => connection.queuedBytes(),
          close: () => connection.close(),
          send: (head, rest) => {
            // The connection takes ownership of the bytes, so they are copied first.
            const { id, term, client, frame } = decodeRequest(concatBytes([head, ...(rest ?? [])]));
            if (!connection.send(head, rest)) return false;
            inFlight.set(id, this.sent(client, frame, `${leader} in term ${term}`));
            return true;
          },
        };
      },
    };
  }

  private sent(client: Client, frame: Uint8Array, leader: string): Diverted | undefined {
    const request = readFrame(frame);
    if (request === undefined) return undefined;
    const key = requestKey(client, request);
    const diverted = this.diverted.get(key);
    // The leader's monitor reports a request that no client has sent.
    if (diverted === undefined) return undefined;
    if (diverted.sentTo !== undefined)
      diverted.receivedBy.fail(
        "broker-forwarding",
        objectsOfRequest(request),
        `request ${key} is sent to ${leader}, ${notReturned(diverted.sentTo)}`,
      );
    if ((decodeCommand(frame).remark === "one-way") !== ((diverted.request.flag & oneWayFlag) !== 0))
      diverted.receivedBy.fail(
        "broker-forwarding",
        objectsOfRequest(request),
        `request ${key} must be marked as one-way if, and only if, its client has sent it so`,
      );
    diverted.sentTo = leader;
    diverted.isInFlight = true;
    return diverted;
  }

  /** Called for direct requests too, which must not overtake the others. */
  executes(context: MonitorContext, link: MonitoredLink, request: Frame, term: number): void {
    const problem =
      (link.isForwarded ? this.claim(context, link, request) : this.overtaken(context, link)) ??
      this.order(link, request, term);
    if (problem !== undefined)
      context.fail(
        "broker-forwarding",
        objectsOfRequest(request),
        `request ${requestKey(link, request)} ${problem}`,
      );
  }

  /** Until another broker has responded, it may return the request, which would then be executed after this one. */
  private overtaken(context: MonitorContext, link: MonitoredLink): string | undefined {
    const earlier = [...(this.unanswered.get(link) ?? [])].find(({ executedBy }) => executedBy !== context);
    return (
      earlier &&
      `is executed at once, but should wait for request ${earlier.request.opaque} of its connection, which is being forwarded`
    );
  }

  private claim(context: MonitorContext, link: MonitoredLink, request: Frame): string | undefined {
    const diverted = this.diverted.get(requestKey(link, request));
    if (diverted === undefined) return "was not sent from that address";
    if (diverted.state !== "waiting") return `is executed, although it has already been ${diverted.state}`;
    if (diverted.receivedBy === context && diverted.sentTo !== undefined)
      return `is executed by the broker that forwarded it, ${notReturned(diverted.sentTo)}`;
    diverted.state = "executed";
    diverted.executedBy = context;
    this.onExecuted?.(request);
    const change = difference("request", { ...request, flag: 0 }, { ...diverted.request, flag: 0 });
    return change && `has changed: ${change}`;
  }

  /** A deposed leader may execute a request late, because its entry cannot follow those of a later term. */
  private order(link: MonitoredLink, request: Frame, term: number): string | undefined {
    const { opaque } = request;
    const connection = this.diverted.get(requestKey(link, request))?.receivedOn ?? link;
    const latest = this.latest.get(connection);
    if (latest === undefined || opaque > latest.opaque) this.latest.set(connection, { opaque, term });
    else if (term >= latest.term)
      return `is executed after request ${latest.opaque} of its connection, expected before it`;
    return undefined;
  }

  responded(link: MonitoredLink, request: Frame, response: Frame): void {
    const diverted = this.diverted.get(requestKey(link, request));
    if (diverted !== undefined) diverted.response = response;
  }
}
