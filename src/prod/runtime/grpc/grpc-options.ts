import type { Settings } from "node:http2";
import type { ChannelOptions } from "@grpc/grpc-js";
import { frameBytesMax } from "../../../core/io/network.ts";
import { messageOverheadBytes } from "./frame-codec.ts";

/**
 * The HTTP/2 flow-control window, in both directions. The default would cap a stream at 64 KiB per round
 * trip.
 */
export const windowBytes: number = 1_024 * 1_024;

/** Concurrent calls per connection. Clients queue any further calls. */
export const streamsMax = 128;

/** The total size of a call's headers. */
const headerBytesMax = 16 * 1_024;

/**
 * The size of a gRPC message. A batch of frames never exceeds the larger of the frame limit and the batch
 * limit.
 */
const messageBytesMax = frameBytesMax + messageOverheadBytes;

/**
 * New calls are rejected on a connection with more unsent response bytes than this. Throttled reads stay
 * below it.
 */
export const unsentBytesMax: number = 64 * 1_024 * 1_024;

/**
 * Use with `limitUnsentBytes`. Do not set `grpc-node.max_session_memory`: Node never subtracts the unsent bytes of a cancelled
 * stream from that count, so a connection would end up refusing every call.
 */
export const serverOptions: ChannelOptions = {
  "grpc.max_receive_message_length": messageBytesMax,
  "grpc.max_send_message_length": messageBytesMax,
  "grpc.keepalive_time_ms": 5_000,
  "grpc.keepalive_timeout_ms": 3_000,
  "grpc.keepalive_permit_without_calls": 1,
  "grpc.enable_channelz": 0,
  "grpc.max_concurrent_streams": streamsMax,
  "grpc.max_connection_idle_ms": 60_000,
};

/** Settings that grpc-js has no option for. */
export const sessionSettings: Settings = {
  initialWindowSize: windowBytes,
  maxHeaderListSize: headerBytesMax,
};
