import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import {
  type ChannelOptions,
  type ClientDuplexStream,
  credentials,
  Metadata,
  makeGenericClientConstructor,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { upgradeAdvice } from "../../../core/base/releases.ts";
import { millisecond } from "../../../core/base/units.ts";
import { lookupReportInterval } from "../../../core/io/network.ts";
import type { ProxyLink, ProxyLinkEvents, ProxyWrite } from "../../../core/stream/proxy-protocol.ts";
import type { Turns } from "../../platform/process/turn.ts";
import { type PeerChain, watchTrust } from "../../platform/tls/distrust.ts";
import type { TlsContext } from "../../platform/tls/tls-context.ts";
import { abortableChannel } from "../../platform/wire/abortable-channel.ts";
import {
  bytesOfWrite,
  deduplicationHeader,
  keepaliveMsMax,
  messageBytesMax,
  namespaceHeader,
  splitIntoMessages,
  streamsService,
  type WriteResult,
} from "./proxy-messages.ts";

const commonOptions: ChannelOptions = {
  "grpc.max_receive_message_length": 4 * messageBytesMax,
  "grpc.max_send_message_length": 4 * messageBytesMax,
  "grpc.keepalive_time_ms": 3_000,
  "grpc.keepalive_timeout_ms": keepaliveMsMax,
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  // A shared connection would keep its backoff, and report a proxy that has returned as unreachable.
  "grpc.use_local_subchannel_pool": 1,
};

interface Dialling {
  readonly turns: Turns;
  readonly tls: TlsContext | undefined;
}

type Call = ClientDuplexStream<readonly ProxyWrite[], readonly WriteResult[]>;

const StreamsClient = makeGenericClientConstructor(streamsService, "Streams");

function clientOf(
  address: string,
  tls: TlsContext | undefined,
  channel: ReturnType<typeof abortableChannel>,
  onCertificate: (chain: PeerChain) => void,
): InstanceType<typeof StreamsClient> {
  const options = { ...commonOptions, ...channel.options };
  if (tls === undefined) return new StreamsClient(channel.target, credentials.createInsecure(), options);
  const host = /^\[?(.*?)\]?:\d+$/.exec(address)?.[1] ?? address;
  const verified = credentials.createFromSecureContext(tls.current, {
    checkServerIdentity: (_name, certificate) => {
      onCertificate(certificate);
      return checkServerIdentity(host, certificate);
    },
  });
  // SNI does not allow IP addresses (RFC 6066), so send a placeholder. The certificate must still name the address.
  const placeholder = isIP(host) !== 0 && { "grpc.ssl_target_name_override": "write-proxy" };
  return new StreamsClient(channel.target, verified, { ...options, ...placeholder });
}

/** A connection to one write proxy. Records that are sent together share a message. */
export function dialProxy(
  address: string,
  events: ProxyLinkEvents,
  { turns, tls }: Dialling,
  namespaceId?: string,
): ProxyLink {
  let peer: PeerChain = null;
  const sockets = new AbortController();
  const lookup = setInterval(() => {
    turns.enter();
    events.resolving?.();
  }, lookupReportInterval / millisecond);
  const channel = abortableChannel(address, sockets.signal, () => clearInterval(lookup));
  const client = clientOf(address, tls, channel, (chain) => {
    peer = chain;
  });
  const unwatch =
    tls &&
    watchTrust(
      tls.material,
      () => peer,
      () => lost("its CA is no longer trusted"),
    );
  let isClosed = false;
  let waiting: ProxyWrite[] = [];
  const close = (): void => {
    if (isClosed) return;
    isClosed = true;
    clearInterval(lookup);
    unwatch?.();
    call.cancel();
    client.close();
    sockets.abort();
  };
  const lost = (reason: string, isRefused = false): void => {
    if (isClosed) return;
    close();
    turns.enter();
    if (isRefused) events.refused(reason);
    else events.lost(reason);
  };
  const headers = new Metadata();
  if (namespaceId !== undefined) headers.set(namespaceHeader, namespaceId);
  const call = (client["WriteOnce"] as unknown as (headers: Metadata) => Call).call(client, headers);
  call.on("metadata", (received: Metadata) => {
    if (isClosed || received.get(deduplicationHeader).length === 0) return;
    turns.enter();
    events.opened();
  });
  call.on("data", (responses: readonly WriteResult[]) => {
    if (isClosed) return;
    turns.enter();
    for (const { id, outcome } of responses) events.answered(id, outcome);
  });
  call.on("error", ({ code, details, message }: ServiceError) => {
    if (code === status.UNIMPLEMENTED)
      lost(`it is not a write proxy, or one of an old version. ${upgradeAdvice}`);
    else lost(details || message, code === status.FAILED_PRECONDITION);
  });
  call.on("end", () => lost("it closed the connection"));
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
      const deadline = Date.now() + keepaliveMsMax;
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, {}, { deadline }, (error) => {
        if (error === null && !isClosed) onResponse();
      });
    },
    close,
  };
}
