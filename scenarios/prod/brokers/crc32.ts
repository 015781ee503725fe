/** Replaces `@node-rs/crc32`'s native addon, which RocketMQ's client loads: addons cannot be simulated. */
import * as zlib from "node:zlib";

export const crc32 = (bytes: Uint8Array): number => zlib.crc32(bytes);
