import { type Micros, second } from "../../base/units.ts";
import type { WireConnection } from "../../io/wire.ts";
import { type BrokerContext, notLeader } from "../context.ts";
import type { ForwardingHost } from "../forward/host.ts";
import { routeCacheTime } from "../forward/producer-activity.ts";
import { type Queued, RequestQueue } from "../forward/request-queue.ts";
import { responseCodes } from "../protocol/codes.ts";
import { type Fields, noBody } from "../protocol/remoting.ts";
import type { Reply } from "../protocol/remoting-server.ts";
import { followerId } from "../registration.ts";
import { pullFields } from "./pulls.ts";

interface HeldPull extends Queued {
  readonly connection: WireConnection;
  readonly fields: Fields;
  readonly reply: Reply;
}

/** By then, every client has a route in which the new leader has the id 0. */
const staleRouteTime: Micros = routeCacheTime + 10 * second;
/** A pull that returns within this time has not found the leader. Clients wait 3 s after an error. */
const bounceTime: Micros = 2 * second;
/** Per connection. */
const bouncesMax = 16_384;

/**
 * Sends Apache's consumers to the leader, although their cached route gives the id 0 to its predecessor. They pull
 * next from the id in `suggestWhichBrokerId`, under which that route lists the leader as a follower.
 */
export class PullRedirects {
  private readonly context: BrokerContext;
  private readonly host: ForwardingHost;
  /** The pulls that wait for an election or a transfer. */
  private readonly held: RequestQueue<HeldPull>;
  /** How often each pull of a connection has been redirected in quick succession. */
  private readonly bounces = new WeakMap<WireConnection, Map<string, { count: number; at: Micros }>>();
  private hasFollowed = false;
  private staleRoutesUntil: Micros = 0;

  constructor(context: BrokerContext, host: ForwardingHost) {
    this.context = context;
    this.host = host;
    this.held = new RequestQueue(context.clock, {
      dispatch: (pull) => this.dispatch(pull),
      refuse: (pull) => this.redirect(pull, "0"),
    });
  }

  /** The id under which the leader's consumers find it. With any but 0, their pulls carry no offsets to commit. */
  get ownId(): string {
    const isNew = this.context.clock.monotonic() < this.staleRoutesUntil;
    return isNew ? this.idOf(this.host.self) : "0";
  }

  private idOf(node: string): string {
    return String(followerId(node, this.host.group()?.nodes ?? []));
  }

  /** Call when the broker becomes the leader. */
  open(): void {
    if (this.hasFollowed) this.staleRoutesUntil = this.context.clock.monotonic() + staleRouteTime;
  }

  roleChanged(): void {
    const leader = this.host.group()?.leader;
    if (!leader) return;
    this.hasFollowed ||= leader !== this.host.self;
    this.held.endOutage();
  }

  /** Responds to a pull that this broker cannot serve now. */
  divert(connection: WireConnection, fields: Fields, reply: Reply): void {
    // Only Apache's consumers send this field. Our own clients fetch a new route after a refusal.
    if (fields["subVersion"] === undefined) return reply(notLeader);
    this.held.add({ connection, fields, reply, frame: noBody, since: this.context.clock.monotonic() });
  }

  private dispatch(pull: HeldPull): boolean {
    const { host } = this;
    const leader = host.group()?.leader;
    if (host.canExecute()) this.pullAgain(pull, this.ownId);
    else if (leader && leader !== host.self) this.redirect(pull, this.idOf(leader));
    else return false;
    return true;
  }

  /** A client whose route lacks the id may come back. It is then sent to the id 0, and after that made to wait. */
  private redirect(pull: HeldPull, id: string): void {
    const { connection, fields, reply } = pull;
    const now = this.context.clock.monotonic();
    const bounces = this.bounces.get(connection) ?? new Map<string, { count: number; at: Micros }>();
    const key = ["consumerGroup", "topic", "queueId", "queueOffset"].map((name) => fields[name]).join("@");
    const last = bounces.get(key);
    const count = last !== undefined && now - last.at < bounceTime ? last.count + 1 : 1;
    if (bounces.size === bouncesMax) bounces.clear();
    this.bounces.set(connection, bounces.set(key, { count, at: now }));
    if (count > 2) reply(notLeader);
    else this.pullAgain(pull, count === 1 ? id : "0");
  }

  private pullAgain({ fields, reply }: HeldPull, id: string): void {
    const { state } = this.context;
    const { topic = "", queueId, queueOffset = "" } = fields;
    const extent = pullFields(state, state.queue(topic, Number(queueId)), 0);
    reply({
      code: responseCodes.pullAgain,
      fields: { ...extent, nextBeginOffset: queueOffset, suggestWhichBrokerId: id },
    });
  }

  stop(): void {
    this.held.advance();
    this.held.refuseAll();
  }
}
