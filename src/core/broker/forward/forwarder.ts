import type { NodeId } from "../../base/brand.ts";
import { kibibyte, type Micros, millisecond } from "../../base/units.ts";
import { frameBytesMax } from "../../io/network.ts";
import { ServerHealth } from "../../io/server-health.ts";
import type { RemoteEnd } from "../../io/wire.ts";
import { notLeader } from "../context.ts";
import { decodeCommand, encodeCommand, type RemotingCommand } from "../protocol/remoting.ts";
import { InvalidRequest } from "../protocol/shapes.ts";
import { oneWayRemark } from "./frames.ts";
import { GroupContact } from "./group-contact.ts";
import { executeAsClient, type ForwardingHost } from "./host.ts";
import { type HeldRequest, LeaderLink, type Origin } from "./leader-link.ts";
import { RequestQueue } from "./request-queue.ts";

const notForwarded = {
  ...notLeader,
  remark: "this broker is not the leader of its group, and the leader is unavailable or overloaded",
};

const requestBytesMax = frameBytesMax - kibibyte;
const redialDelay: Micros = 50 * millisecond;

/** Takes the producers' requests that this broker cannot execute now to the leader, in order and at most once. */
export class Forwarder {
  /** Requests sent to a leader since this process started. */
  count = 0;
  private readonly host: ForwardingHost;
  private readonly queue: RequestQueue<HeldRequest>;
  private readonly contact: GroupContact;
  private link: LeaderLink | undefined;
  /** The leaders, by term, whose channel has just closed. */
  private readonly closed: ServerHealth<number>;
  private isAccepting = true;

  constructor(host: ForwardingHost) {
    this.host = host;
    this.closed = new ServerHealth(host.clock, { memory: redialDelay });
    this.contact = new GroupContact(host.clock);
    this.queue = new RequestQueue(host.clock, {
      dispatch: (request) => this.dispatch(request),
      refuse: ({ reply }) => reply(notForwarded),
      isCongested: () => this.link?.isOpen === true && this.link.isBusy,
    });
  }

  get isBusy(): boolean {
    return !this.queue.isEmpty || this.link?.isBusy === true;
  }

  /** Whether the broker may execute a new request itself, without overtaking any. */
  get isBypassed(): boolean {
    return this.isAccepting && !this.isBusy && this.host.canExecute();
  }

  /** @throws InvalidRequest */
  submit(client: RemoteEnd, origin: Origin, request: RemotingCommand, reply: HeldRequest["reply"]): void {
    if (!this.isAccepting) return reply(notLeader);
    // The leader responds to a one-way request too, so that it can return it.
    const { isOneWay } = request;
    const frame = encodeCommand({ ...request, isOneWay: false, remark: isOneWay ? oneWayRemark : undefined });
    if (frame.length > requestBytesMax)
      throw new InvalidRequest(`the request has ${frame.length} bytes, which is too large for a message`);
    this.queue.add({ client, origin, frame, reply, isPaced: isOneWay, since: this.host.clock.monotonic() });
  }

  checkContact(): void {
    this.contact.update(Boolean(this.host.group()?.leader));
  }

  roleChanged(): void {
    const group = this.host.group();
    if (this.link?.term !== group?.term) this.link?.retire();
    if (group?.leader) this.queue.endOutage();
    this.queue.advance();
  }

  private dispatch(request: HeldRequest): boolean {
    const { host, link } = this;
    const { leader = "", term = 0 } = host.group() ?? {};
    this.checkContact();
    if (this.contact.mayBeStale(request.origin.acceptedAt)) {
      request.reply(notLeader);
      // That discards the rest of its backlog. The requests on the client's next connection are recent.
      host.clock.soon(() => request.origin.disconnect());
    } else if (link !== undefined) {
      // Until it closes, it may return earlier requests.
      if (link.term !== term) link.retire();
      if (leader === "" || !link.send(request)) return false;
      this.count += 1;
    } else if (host.canExecute())
      executeAsClient(host, request, (frame) => request.reply(decodeCommand(frame)));
    else {
      if (leader !== "" && leader !== host.self && !this.closed.hasFailed(term)) this.dial(leader, term);
      return false;
    }
    return true;
  }

  private dial(leader: NodeId, term: number): void {
    const { clock } = this.host;
    this.link = new LeaderLink({
      clock,
      members: this.host.members(),
      leader,
      term,
      writable: () => this.queue.advance(),
      closed: (returned) => {
        this.link = undefined;
        this.closed.failed(term);
        this.queue.putBack(returned);
        if (this.isAccepting) this.queue.advance();
        else this.queue.refuseAll();
      },
    });
  }

  stopAccepting(): void {
    this.isAccepting = false;
    this.queue.advance();
    this.queue.refuseAll();
  }

  stop(): void {
    this.isAccepting = false;
    this.queue.refuseAll();
    this.link?.close();
  }
}
