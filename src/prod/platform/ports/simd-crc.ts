import { type CrcUpdate, crcTables } from "../../../core/base/crc-common.ts";
import { crc32Polynomial, provideCrc32 } from "../../../core/base/crc32.ts";
import { crc32cPolynomial, provideCrc32c } from "../../../core/base/crc32c.ts";
import { crcModuleBase64 } from "./crc-module.ts";

declare const WebAssembly:
  | {
      Module: new (bytes: Uint8Array) => object;
      Instance: new (module: object) => { readonly exports: CrcExports };
    }
  | undefined;

/** The exports of `crc.wat`. Each function returns the register after `length` bytes of input. */
interface CrcExports {
  readonly memory: { readonly buffer: ArrayBuffer };
  crc32(register: number, length: number): number;
  crc32c(register: number, length: number): number;
}

/** The input's position in the memory of an instance. */
const inputOffset = 16_704;
const inputBytesMax = 32_768;

let isDecided = false;

/** Makes core compute the checksums of long inputs in WebAssembly, if this process can run it. */
export function useSimdCrc(): void {
  if (isDecided) return;
  isDecided = true;
  const simd = loadSimdCrc();
  provideCrc32(simd?.crc32);
  provideCrc32c(simd?.crc32c);
}

/**
 * @returns undefined without WebAssembly (`node --jitless`), on a CPU without SIMD, or if a limit on virtual memory
 * leaves no address space for an instance.
 */
export function loadSimdCrc(): { readonly crc32: CrcUpdate; readonly crc32c: CrcUpdate } | undefined {
  if (typeof WebAssembly === "undefined") return undefined;
  try {
    const module = new WebAssembly.Module(Buffer.from(crcModuleBase64, "base64"));
    return {
      crc32: updateOf(new WebAssembly.Instance(module).exports, "crc32", crc32Polynomial),
      crc32c: updateOf(new WebAssembly.Instance(module).exports, "crc32c", crc32cPolynomial),
    };
  } catch (error) {
    // By name: in a `node:vm` context, the engine's errors may belong to another realm.
    if (["CompileError", "RangeError"].includes((error as Error).name)) return undefined;
    throw error;
  }
}

function updateOf(instance: CrcExports, name: "crc32" | "crc32c", polynomial: number): CrcUpdate {
  const { buffer } = instance.memory;
  const update = instance[name];
  // The memory of WebAssembly is little-endian on every CPU.
  const tables = new DataView(buffer);
  for (const [n, word] of crcTables(polynomial).entries()) tables.setInt32(4 * n, word, true);
  const input = new Uint8Array(buffer, inputOffset, inputBytesMax);
  return (register, bytes, start, end) => {
    // A corrupt length must not extend the range to the neighbors of `bytes` in its buffer.
    const stop = Math.min(end, bytes.length);
    let c = register;
    for (let at = start; at < stop; at += inputBytesMax) {
      const length = Math.min(stop - at, inputBytesMax);
      input.set(
        length === bytes.length ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset + at, length),
      );
      c = update(c, length);
    }
    return c;
  };
}
