import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { loadService } from "#prod/runtime/grpc/service-definition";
import { portOf } from "../cluster.ts";

const service = loadService("rocketmq", "apache.rocketmq.v2.MessagingService", { longs: Number });
/** A gRPC message starts with a compression flag and its length. */
const prefixBytes = 5;

/** A connection to the proxy. Neither RocketMQ's client nor grpc-js can drop one while a call is in flight. */
export class ProxyConnection {
  private readonly session: ClientHttp2Session = connect(`http://proxy:${portOf.proxy}`);

  async opened(): Promise<this> {
    await once(this.session, "connect");
    return this;
  }

  /** @param signal cancels the call. @returns all its responses. */
  async call<Response>(method: string, request: object, signal?: AbortSignal): Promise<Response[]> {
    const definition = service[method];
    if (definition === undefined) throw new Error(`the proxy has no method ${method}`);
    const stream = this.session.request(
      { ":method": "POST", ":path": definition.path, "content-type": "application/grpc", te: "trailers" },
      signal && { signal },
    );
    const message = definition.requestSerialize(request);
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(message.length, 1);
    stream.end(Buffer.concat([prefix, message]));
    const responses: Response[] = [];
    for (let rest = Buffer.concat(await stream.toArray()); rest.length > 0;) {
      const end = prefixBytes + rest.readUInt32BE(1);
      responses.push(definition.responseDeserialize(rest.subarray(prefixBytes, end)));
      rest = rest.subarray(end);
    }
    return responses;
  }

  /** Closes it without waiting for the calls in flight. */
  disconnect(): void {
    this.session.destroy();
  }
}
