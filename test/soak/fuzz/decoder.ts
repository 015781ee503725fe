import type * as fc from "fast-check";
import type { FaultCode } from "#core/base/errors";

/** A fuzz target. */
export interface Decoder {
  readonly name: string;
  /** Generates valid inputs. */
  readonly valid: fc.Arbitrary<Uint8Array>;
  /** A dictionary of meaningful tokens to insert into inputs. */
  readonly words?: readonly Uint8Array[];
  /** Recomputes the checksums of a mutated input, so that the code after the checksum test is reached too. */
  seal?(input: Uint8Array): void;
  /**
   * Decodes an input. Returns undefined if the decoder rejects it without an error.
   * @throws LogError with one of `codes`, and nothing else.
   */
  decode(input: Uint8Array): unknown;
  readonly codes: readonly FaultCode[];
  /** Bytes that it may allocate for an empty input; the default is `allocationBytesBase`. */
  readonly allocationBytes?: number;
}

/** What any decoder may allocate, whatever the input. */
export const allocationBytesBase: number = 256 * 1_024;
/**
 * Additional allocation allowed per input byte. A one-byte frame takes three bytes in a batch, and a view of
 * it takes about 110.
 */
export const allocationTimesInput = 48;
/** Time limit per input. Slow inputs are retried, in case the machine was busy. */
export const inputMsMax = 200;
