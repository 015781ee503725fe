import type { Connection, ConnectionEvents } from "../../io/network.ts";
import { responseCodes } from "../protocol/codes.ts";
import { noBody } from "../protocol/remoting.ts";
import { encodeResponse, refuse } from "../protocol/remoting-server.ts";
import { decodeRequest, type ForwardedRequest, responseHeader } from "./frames.ts";
import { executeAsClient, type ForwardingHost } from "./host.ts";
import { type Queued, RequestQueue } from "./request-queue.ts";

interface Received extends ForwardedRequest, Queued {
  readonly channel: { readonly connection: Connection; isOpen: boolean };
}

const notReady = refuse(responseCodes.notServing, "the leader of this group is not ready to accept messages");

/** Executes the requests that other members forward. It never forwards them again, but returns them. */
export class ForwardReceiver {
  private readonly host: ForwardingHost;
  private readonly queue: RequestQueue<Received>;
  private isAccepting = true;

  constructor(host: ForwardingHost) {
    this.host = host;
    this.queue = new RequestQueue(host.clock, {
      dispatch: (request) => this.dispatch(request),
      refuse: (request) => respond(request, encodeResponse(0, notReady)),
    });
  }

  accept(connection: Connection): ConnectionEvents {
    const channel = { connection, isOpen: true };
    return {
      frame: (bytes) =>
        this.queue.add({ ...decodeRequest(bytes), channel, since: this.host.clock.monotonic() }),
      closed: () => {
        channel.isOpen = false;
      },
      opened: () => undefined,
      drained: () => undefined,
    };
  }

  roleChanged(): void {
    this.queue.endOutage();
    this.queue.advance();
  }

  stopAccepting(): void {
    this.isAccepting = false;
    this.queue.advance();
  }

  private dispatch(request: Received): boolean {
    const { host } = this;
    // Its client has been told that the outcome is unknown, and may have sent it again.
    if (!request.channel.isOpen) return true;
    const group = host.group();
    if (!this.isAccepting || group?.leader !== host.self || group.term !== request.term)
      respond(request, noBody);
    else if (host.canExecute()) executeAsClient(host, request, (frame) => respond(request, frame));
    else return false;
    return true;
  }
}

/** A member that does not read its responses is disconnected. */
function respond({ channel, id }: Received, frame: Uint8Array): void {
  if (!channel.isOpen || channel.connection.send(responseHeader(id), [frame])) return;
  channel.isOpen = false;
  channel.connection.close();
}
