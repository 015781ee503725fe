import type { NodeId } from "../../base/brand.ts";
import { type Micros, mebibyte, second } from "../../base/units.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { MemberNetwork } from "../../io/member-network.ts";
import type { CloseReason, Connection, ConnectionEvents } from "../../io/network.ts";
import { decodeCommand } from "../protocol/remoting.ts";
import { outcomeUnknown, type RemotingResponse } from "../protocol/remoting-server.ts";
import { type ClientRequest, decodeResponse, forwardedField, requestHeader } from "./frames.ts";
import type { Queued } from "./request-queue.ts";

/** The connection on which a producer's request has arrived. */
export interface Origin {
  readonly acceptedAt: Micros;
  disconnect(): void;
}

export interface HeldRequest extends ClientRequest, Queued {
  readonly origin: Origin;
  reply(response: RemotingResponse): void;
}

export interface LeaderLinkOptions {
  readonly clock: Clock;
  readonly members: MemberNetwork;
  readonly leader: NodeId;
  readonly term: number;
  /** It may accept requests again. */
  writable(): void;
  /** @param returned the requests that the leader has certainly not executed, in their order. */
  closed(returned: readonly HeldRequest[], reason: CloseReason): void;
}

const inFlightMax = 2_048;
/** Half of what a leader holds uncommitted. A larger request is sent alone. */
const inFlightBytesMax = 4 * mebibyte;
/** An idle link is closed too, because it may have broken unnoticed. */
const silenceMax: Micros = 10 * second;
/** How long the leader of a past term may take to respond, while later requests wait. */
const retiringTimeMax: Micros = second / 2;

/**
 * The connection to the leader of one term. A broker that has stopped serving in a term never resumes, so once it
 * returns a request, it executes no later one. Sending the returned ones to its successor therefore keeps the order.
 */
export class LeaderLink implements ConnectionEvents {
  readonly term: number;
  private readonly options: LeaderLinkOptions;
  private readonly connection: Connection;
  private readonly inFlight = new Map<number, HeldRequest>();
  private readonly returned: HeldRequest[] = [];
  private inFlightBytes = 0;
  private nextId = 0;
  private state: "connecting" | "open" | "retiring" | "closed" = "connecting";
  private timer: Timer | undefined;

  constructor(options: LeaderLinkOptions) {
    this.options = options;
    this.term = options.term;
    this.connection = options.members.connect(options.leader, this);
    this.closeAfter(silenceMax);
  }

  get isOpen(): boolean {
    return this.state === "open";
  }

  get isBusy(): boolean {
    return this.inFlight.size + this.returned.length > 0;
  }

  /** @returns false if the request was not sent. */
  send(request: HeldRequest): boolean {
    const { client, frame } = request;
    const { size } = this.inFlight;
    const isFull = size >= inFlightMax || (size > 0 && this.inFlightBytes + frame.length > inFlightBytesMax);
    if (this.state !== "open" || isFull) return false;
    if (!this.connection.send(requestHeader(this.nextId, this.term, client), [frame])) return false;
    if (size === 0) this.closeAfter(silenceMax);
    this.inFlight.set(this.nextId++, request);
    this.inFlightBytes += frame.length;
    return true;
  }

  /** Sends nothing more, and closes in a later turn, when the responses have arrived. */
  retire(): void {
    if (this.state === "retiring") return;
    this.state = "retiring";
    this.closeAfter(this.inFlight.size === 0 ? 0 : retiringTimeMax);
  }

  private closeAfter(time: Micros): void {
    const { clock } = this.options;
    this.timer?.cancel();
    this.timer = clock.at(clock.monotonic() + time, () => this.close());
  }

  close(): void {
    this.connection.close();
    this.closed("closed");
  }

  opened(): void {
    if (this.state === "connecting") this.state = "open";
    this.options.writable();
  }

  frame(bytes: Uint8Array): void {
    const { id, frame } = decodeResponse(bytes);
    const response = frame.length === 0 ? undefined : decodeCommand(frame);
    const request = this.inFlight.get(id);
    if (request === undefined) return;
    this.inFlight.delete(id);
    this.inFlightBytes -= request.frame.length;
    if (response === undefined) {
      this.returned.push(request);
      this.retire();
    } else request.reply({ ...response, fields: { ...response.fields, [forwardedField]: "true" } });
    if (this.state === "open") {
      this.closeAfter(silenceMax);
      this.options.writable();
    } else if (this.inFlight.size === 0) this.close();
  }

  drained(): void {
    this.options.writable();
  }

  closed(reason: CloseReason): void {
    this.state = "closed";
    this.timer?.cancel();
    const unknown = outcomeUnknown(
      `it was forwarded to the leader, ${this.options.leader}, which did not respond`,
    );
    for (const request of this.inFlight.values()) request.reply(unknown);
    this.options.closed(this.returned, reason);
  }
}
