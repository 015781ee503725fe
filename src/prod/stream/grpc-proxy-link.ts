import { isIP } from "node:net";
import { checkServerIdentity, type SecureContext } from "node:tls";
import {
  type ChannelOptions,
  type ClientDuplexStream,
  credentials,
  Metadata,
  makeGenericClientConstructor,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import type { ProxyLink, ProxyLinkEvents, ProxyWrite } from "../../core/stream/proxy-protocol.ts";
import type { Turns } from "../base/turn.ts";
import {
  bytesOfWrite,
  deduplicationHeader,
  messageBytesMax,
  namespaceHeader,
  splitIntoMessages,
  streamsService,
  type WriteResult,
} from "./proxy-messages.ts";

const pingMsMax = 10_000;
const options: ChannelOptions = {
  "grpc.max_receive_message_length": 4 * messageBytesMax,
  "grpc.max_send_message_length": 4 * messageBytesMax,
  "grpc.keepalive_time_ms": 3_000,
  "grpc.keepalive_timeout_ms": 3_000,
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  // A shared connection would keep its backoff, and report a proxy that has returned as unreachable.
  "grpc.use_local_subchannel_pool": 1,
};

interface Dialling {
  readonly turns: Turns;
  readonly tls: SecureContext | undefined;
}

type Call = ClientDuplexStream<readonly ProxyWrite[], readonly WriteResult[]>;

const StreamsClient = makeGenericClientConstructor(streamsService, "Streams");

function clientOf(address: string, tls: SecureContext | undefined): InstanceType<typeof StreamsClient> {
  if (tls === undefined) return new StreamsClient(address, credentials.createInsecure(), options);
  const host = /^\[?(.*?)\]?:\d+$/.exec(address)?.[1] ?? address;
  if (isIP(host) === 0) return new StreamsClient(address, credentials.createFromSecureContext(tls), options);
  // SNI does not allow IP addresses (RFC 6066), so send a placeholder. The certificate must still name the address.
  const verified = credentials.createFromSecureContext(tls, {
    checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
  });
  return new StreamsClient(address, verified, { ...options, "grpc.ssl_target_name_override": "write-proxy" });
}

/** A connection to one write proxy. Records that are sent together share a message. */
export function dialProxy(
  address: string,
  events: ProxyLinkEvents,
  { turns, tls }: Dialling,
  namespaceId?: string,
): ProxyLink {
  const client = clientOf(address, tls);
  let isClosed = false;
  let waiting: ProxyWrite[] = [];
  const lost = (reason: string, isRefused = false): void => {
    if (isClosed) return;
    isClosed = true;
    client.close();
    turns.enter();
    if (isRefused) events.refused(reason);
    else events.lost(reason);
  };
  const opened = (deduplicates: boolean): void => {
    if (isClosed) return;
    turns.enter();
    events.opened(deduplicates);
  };
  const start = (method: "Write" | "WriteOnce"): Call => {
    const write = client[method] as unknown as (headers: Metadata) => Call;
    const headers = new Metadata();
    if (namespaceId !== undefined) headers.set(namespaceHeader, namespaceId);
    const started = write.call(client, headers);
    started.on("data", (responses: readonly WriteResult[]) => {
      if (isClosed) return;
      turns.enter();
      for (const { id, outcome } of responses) events.answered(id, outcome);
    });
    started.on("error", ({ code, details, message }: ServiceError) => {
      if (isClosed || isConfirmed || method === "Write" || code !== status.UNIMPLEMENTED)
        return lost(details || message, code === status.FAILED_PRECONDITION);
      call = start("Write");
      opened(false);
    });
    started.on("end", () => started === call && lost("it closed the connection"));
    return started;
  };
  let isConfirmed = false;
  let call = start("WriteOnce");
  call.on("metadata", (headers: Metadata) => {
    isConfirmed = headers.get(deduplicationHeader).length > 0;
    if (isConfirmed) opened(true);
  });
  const flush = (): void => {
    const writes = waiting;
    waiting = [];
    if (isClosed) return;
    for (const message of splitIntoMessages(writes, bytesOfWrite)) call.write(message);
  };
  return {
    send(write) {
      waiting.push(write);
      if (waiting.length === 1) setImmediate(flush);
    },
    ping(onResponse) {
      const { path, requestSerialize, responseDeserialize } = streamsService.Ping;
      const deadline = Date.now() + pingMsMax;
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, { deadline }, (error) => {
        if (error === null && !isClosed) onResponse();
      });
    },
    close() {
      if (isClosed) return;
      isClosed = true;
      call.cancel();
      client.close();
    },
  };
}
