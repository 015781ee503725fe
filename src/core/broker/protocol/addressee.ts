import { type Micros, second } from "../../base/units.ts";
import type { Clock } from "../../io/clock.ts";
import { requests, responseCodes } from "./codes.ts";
import type { RemotingCommand } from "./remoting.ts";
import { type RemotingResponse, refuse } from "./remoting-server.ts";

/**
 * Our own header fields, which Apache's clients and servers ignore. Other clusters use the same broker names, so a group
 * is identified by the cluster id of its log.
 */
export const groupIdFields = {
  /** In a registration, the broker's group. In a request to a broker, the group that the client expects; empty for any. */
  id: "quorumlogGroupId",
  /** Asks a name server to add the ids to its response. */
  wanted: "quorumlogGroupIds",
  /** In that response, followed by a group's name. */
  prefix: "quorumlogGroupId.",
} as const;

/** The requests with short field names, in which `bname` is `n`. */
const compactRequests: readonly number[] = [requests.sendMessageV2, requests.sendBatch, requests.sendReplyV2];
const sendRequests: readonly number[] = [requests.sendMessage, requests.sendMessageV2, requests.sendBatch];

/** How long a connection may carry only another group's requests. */
const misdirectedTimeMax: Micros = 5 * second;

export interface Addressee {
  readonly clock: Pick<Clock, "monotonic">;
  readonly name: string;
  /** Empty until the group is bootstrapped. */
  groupId(): string;
  hasTopic(topic: string): boolean;
}

/**
 * Checks that one connection's requests are meant for this broker's group. Clients cache routes, so a broker that has
 * received another's address would otherwise apply that group's offsets, receipts and commits to its own messages.
 */
export class AddresseeCheck {
  private readonly self: Addressee;
  /** A request has named this group, so the client knows which broker is at this address. */
  private isRecognised = false;
  private misdirectedSince: Micros | undefined;

  constructor(self: Addressee) {
    this.self = self;
  }

  /** @returns undefined if the request names this group, or none. */
  refusal(request: RemotingCommand): RemotingResponse | undefined {
    const { self } = this;
    const { code, fields } = request;
    const name = fields["bname"] || (compactRequests.includes(code) ? fields["n"] : undefined);
    if (!name) return undefined;
    const id = fields[groupIdFields.id];
    const isOtherCluster = Boolean(id) && id !== self.groupId();
    if (name === self.name && !isOtherCluster) {
      this.isRecognised = true;
      return undefined;
    }
    if (id === undefined && this.isRetriedSend(request)) return undefined;
    this.misdirectedSince ??= self.clock.monotonic();
    const wanted = name === self.name ? "a group of that name in another cluster" : name.slice(0, 255);
    return refuse(
      responseCodes.notServing,
      `this broker belongs to ${self.name}, but the request is for ${wanted}: the route is out of date`,
    );
  }

  /** Apache's Java producer retries an asynchronous send at another group of the topic, with the header unchanged. */
  private isRetriedSend({ code, fields }: RemotingCommand): boolean {
    const topic = fields[code === requests.sendMessage ? "topic" : "b"] ?? "";
    return this.isRecognised && sendRequests.includes(code) && this.self.hasTopic(topic);
  }

  /** Whether to close the connection. A route with a host name never changes, and only a new connection resolves it again. */
  get isStuck(): boolean {
    if (this.isRecognised || this.misdirectedSince === undefined) return false;
    return this.self.clock.monotonic() - this.misdirectedSince >= misdirectedTimeMax;
  }
}
