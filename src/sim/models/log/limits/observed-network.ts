import type { ClientRequest, ClientResponse } from "../../../../core/commitlog/protocol.ts";
import { decodeRequest } from "../../../../core/commitlog/request-codec.ts";
import { decodeResponse } from "../../../../core/commitlog/response-codec.ts";
import type { Network } from "../../../../core/io/network.ts";

export interface MessageObserver {
  sent(request: ClientRequest): void;
  /** Called before the client sees the response. */
  received(response: ClientResponse): void;
}

/** A log client's network that shows its messages to a checker. */
export function observedNetwork(network: Network, observer: MessageObserver): Network {
  return {
    listen: (address, accept, done) => network.listen(address, accept, done),
    connect: (address, service, events) => {
      const connection = network.connect(address, service, {
        opened: () => events.opened(),
        progress: () => events.progress?.(),
        frame: (frame) => {
          observer.received(decodeResponse(frame));
          events.frame(frame);
        },
        drained: () => events.drained(),
        closed: (reason) => events.closed(reason),
      });
      return {
        send: (frame, rest = []) => {
          // The connection takes ownership of the bytes.
          const copy = Uint8Array.from([frame, ...rest].flatMap((part) => [...part]));
          const isQueued = connection.send(frame, rest);
          if (isQueued) observer.sent(decodeRequest(copy));
          return isQueued;
        },
        queuedBytes: () => connection.queuedBytes(),
        close: () => connection.close(),
      };
    },
  };
}
