import type {
  Address,
  Connection,
  ConnectionEvents,
  Listener,
  Network,
  Service,
} from "../../../core/io/network.ts";
import type { Turns } from "../process/turn.ts";
import { dial } from "./dialled.ts";
import { bufferLimits, FrameStream } from "./frame-stream.ts";
import type { Refused } from "./greeting.ts";
import { RefusableConnection, type TlsDial } from "./tls-dial.ts";

export interface DialOptions {
  readonly turns: Turns;
  /** Without it, connections are plaintext. */
  readonly dial?: TlsDial | undefined;
  /** A dialled node rejected this one, failed verification, or speaks an incompatible protocol. */
  readonly distrusted?: (address: Address, service: Service, why: string) => void;
}

/** The outbound half of the network, which is all that clients need. It does not load gRPC. */
export class DialNetwork<Options extends DialOptions = DialOptions> implements Network {
  protected readonly options: Options;

  constructor(options: Options) {
    this.options = options;
  }

  listen(..._: Parameters<Network["listen"]>): Listener {
    throw new Error("a client does not listen");
  }

  connect(address: Address, service: Service, events: ConnectionEvents): Connection {
    const { turns, dial: secured, distrusted } = this.options;
    const stream = new FrameStream(turns, bufferLimits[service], service === "client");
    const refusable = service === "client" ? new RefusableConnection(events) : undefined;
    refusable?.attach(stream);
    const wrongProtocol = (why: string): void => distrusted?.(address, service, why);
    const refused = (refusal: Refused): void => {
      wrongProtocol(refusal.why);
      if (refusable === undefined) return stream.finish("protocol");
      turns.enter();
      refusable.refuse(refusal);
    };
    const { handles } = turns;
    stream.attach(dial({ address, service, stream, handles, dial: secured, refused, wrongProtocol }), events);
    return refusable ?? stream;
  }
}
