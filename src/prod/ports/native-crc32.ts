import * as zlib from "node:zlib";
import { provideCrc32 } from "../../core/base/crc32.ts";

/** Makes core use the native CRC32, which is about ten times as fast. Node.js has it since 20.15. */
export function useNativeCrc32(): void {
  const { crc32 } = zlib as { readonly crc32?: (bytes: Uint8Array, seed: number) => number };
  if (crc32 !== undefined) provideCrc32(crc32);
}
